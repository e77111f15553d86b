package control

import (
	"context"
	"maps"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	clusterv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cluster/v1"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// A master of version 0.8.0 ignores versions and terms, so the node that forwards a request checks them. That master shows no versions:
// a request with one was meant for an earlier master.

const errOlderMaster changedError = "nothing was done: the master is now a node of 0.8.0, which cannot check that the message is unchanged; " +
	"look at it again, and repeat the request without a version"

// checkForOlderMaster returns a changedError if a master of version 0.8.0 would carry out a request that has to be refused.
func (s *router) checkForOlderMaster(ctx context.Context, request proto.Message, send sendFunc) error {
	refusal := s.refusalOfOlderMaster(request)
	if refusal == nil {
		return nil
	}
	response, err := send(ctx, 0, &historyv1.PlanCopyRequest{}) // it came with the checks
	if err != nil || codes.Code(response.Code) != codes.Unimplemented {
		return err
	}
	return refusal
}

func (s *router) refusalOfOlderMaster(request proto.Message) error {
	var versions []string
	switch r := request.(type) {
	case *historyv1.ResendHistoryRequest: // checkOlderMaster has checked it
	case *controlv1.RetryFailedBatchRequest:
		versions = slices.Collect(maps.Values(r.Versions))
	case interface{ GetVersion() string }:
		versions = []string{r.GetVersion()}
	case interface{ GetTerm() *clusterv1.Term }:
		if r.GetTerm() == nil || s.uplink != nil { // a worker has no term
			return nil
		}
		if err := checkTerm(r.GetTerm(), s.term()); err != nil {
			return changedError(status.Convert(err).Message())
		}
	}
	if slices.ContainsFunc(versions, func(version string) bool { return version != "" }) {
		return errOlderMaster
	}
	return nil
}
