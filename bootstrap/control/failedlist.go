package control

import (
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/components/failedstore"
	"github.com/understudy-ha/understudy/bootstrap/host"
	"github.com/understudy-ha/understudy/internal/redact"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

const (
	// maxListedError limits the bytes of an error in a list. bootstrap failed show prints the whole error.
	maxListedError = 1024
	// failedListTimeout is how long a standby waits for the master's list before it answers with its own.
	failedListTimeout = 8 * time.Second
)

// ListFailed implements management.Source.
func (s *Service) ListFailed(ctx context.Context, request *controlv1.ListFailedRequest) (*controlv1.ListFailedResponse, error) {
	if _, err := s.engine.FailedStore(); err != nil {
		return nil, err
	}
	if isForwarded(ctx) {
		return s.listFailed(ctx, request)
	}
	var list *controlv1.ListFailedResponse
	var unanswered error
	if master := s.otherMaster(); request.OfMaster && master != "" {
		list, unanswered = s.failedOfMaster(ctx, master, request)
	}
	if list == nil {
		var err error
		if list, err = s.listFailed(ctx, request); err != nil {
			return nil, err
		}
	}
	if unanswered != nil {
		list.Faults = append(list.Faults, Text(unanswered.Error()))
	}
	if request.OfMaster {
		list.Faults = append(list.Faults, s.strandedWarnings(ctx)...)
	} else if warning := s.StrandedWarning(); warning != "" {
		list.Faults = append(list.Faults, warning)
	}
	return list, CheckFiltered(request, list)
}

// failedOfMaster returns the master's list, or why there is none.
func (s *Service) failedOfMaster(ctx context.Context, master string, request *controlv1.ListFailedRequest) (*controlv1.ListFailedResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, failedListTimeout)
	defer cancel()
	list, err := askNode[*controlv1.ListFailedResponse](ctx, s, master, request)
	switch {
	case err != nil:
		return nil, fmt.Errorf("the list of the master, %s, is missing: %s", master, status.Convert(err).Message())
	case !list.GetMaster() && list.GetMasterId() != master: // with its own id it is starting or draining
		return nil, fmt.Errorf("the list of %s is missing, because that node is no longer the master", master)
	}
	return list, nil
}

// CheckFiltered returns an error if the node that made a list has ignored the filters or the page of the request.
func CheckFiltered(request *controlv1.ListFailedRequest, list *controlv1.ListFailedResponse) error {
	selects := request.Page+request.Workflow+request.Cause+request.Match != "" || request.SinceUnixNano != 0 || request.UntilUnixNano != 0
	if selects && list.Total == nil {
		return status.Errorf(codes.FailedPrecondition, "node %s is older than 0.3.0, and has neither filters nor pages; upgrade it, or omit them", list.NodeId)
	}
	return nil
}

// listFailed returns the failed messages of this node.
func (s *Service) listFailed(ctx context.Context, request *controlv1.ListFailedRequest) (*controlv1.ListFailedResponse, error) {
	store, err := s.engine.FailedStore()
	if err != nil {
		return nil, err
	}
	master := s.node.Host().Status().Phase == host.PhaseRunning
	all, unreadable := s.failedMessages(ctx, store)
	out, page, err := selectFailed(all, request)
	if err != nil {
		return nil, err
	}
	out.NodeId, out.Store, out.Master = s.nodeID, store.Dir(), master
	if !master {
		out.MasterId = s.masterID()
	}
	for _, m := range page {
		p := failedProto(*m, store)
		p.Error = redact.Shorten(p.Error, maxListedError)
		out.Messages = append(out.Messages, p)
	}
	if unreadable != nil {
		out.Faults = strings.Split(unreadable.Error(), "\n")
	}
	if warning := s.adoptions.warning(all); warning != "" {
		out.Faults = append(out.Faults, warning)
	}
	return out, nil
}

// failedMessages queries the adapter, or the store if no adapter has been built.
func (s *Service) failedMessages(ctx context.Context, store *failedstore.Store) ([]adapter.FailedMessage, error) {
	if a := s.engine.Adapter(); a != nil {
		return a.FailedMessages(ctx)
	}
	list, err := store.List(ctx)
	out := make([]adapter.FailedMessage, len(list))
	for i := range list {
		out[i].Failed = list[i]
	}
	return out, err
}
