package contract

import (
	"context"
	"errors"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	profilerv1 "github.com/understudy-ha/understudy/proto/gen/understudy/profiler/v1"
)

// Checker is an agent that can check its servers: whether they are reachable, accept the login, and provide the features and permissions
// that the node needs. bootstrap -configcheck calls it instead of Premain. It must leave nothing running.
type Checker interface {
	// Check returns warnings, and an error that joins all problems that would prevent the node from working. Each text gives a remedy, and
	// begins with the key of its property, if there is one, so that the host can add file and line. The node id is empty if it has not been
	// generated yet.
	Check(ctx context.Context, premain Premain) (warnings []string, err error)
}

func (s *agentServer) Check(ctx context.Context, r *profilerv1.CheckRequest) (*profilerv1.CheckResponse, error) {
	checker, ok := s.impl.(Checker)
	if !ok {
		return &profilerv1.CheckResponse{}, nil
	}
	warnings, err := checker.Check(ctx, fromPremain(r.GetPremain()))
	out := &profilerv1.CheckResponse{}
	for _, text := range warnings {
		out.Warnings = append(out.Warnings, brief(strings.ToValidUTF8(text, "\uFFFD")))
	}
	if err != nil {
		for fault := range strings.SplitSeq(err.Error(), "\n") {
			out.Faults = append(out.Faults, brief(strings.ToValidUTF8(fault, "\uFFFD")))
		}
	}
	return out, nil
}

// Check asks the agent to check its external servers. An agent that predates this call passes. The error joins all problems.
func (c *AgentClient) Check(ctx context.Context, premain Premain) (warnings []string, err error) {
	r, err := c.rpc.Check(ctx, &profilerv1.CheckRequest{Premain: toPremain(premain)})
	if status.Code(err) == codes.Unimplemented {
		return nil, nil
	}
	if err != nil {
		return nil, fromStatus(ctx, c.plugin, "check", err)
	}
	var faults []error
	for _, fault := range r.GetFaults() {
		faults = append(faults, errors.New(brief(fault)))
	}
	warnings = slices.Clone(r.GetWarnings())
	for i := range warnings {
		warnings[i] = brief(warnings[i])
	}
	return warnings, errors.Join(faults...)
}
