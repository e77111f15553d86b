package control

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/contract"
	clusterv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cluster/v1"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// An action can carry the version of what its operator saw, and is refused if that has changed. An action without one is not checked.

// changedError is the refusal of an action whose version is out of date.
type changedError string

func (e changedError) Error() string { return string(e) }

const (
	errMessageChanged changedError = "the message has changed since it was shown; open it again"
	errPlanChanged    changedError = "the retry would no longer do what was shown; look at its plan again"
)

func isChanged(err error) bool { return errors.As(err, new(changedError)) }

// version is RetryPlan.version, whose text is MESSAGE-PLAN or MESSAGE-PLAN-w.
type version struct {
	message, plan string
	// warned is set if the operator saw that a later message was delivered first.
	warned bool
}

// versionDigits is the length of each digest in a version. Operators type it.
const versionDigits = 10

func versionOf(payload []byte, plan *controlv1.RetryPlan, warning string) version {
	return version{revision(payload)[:versionDigits], planDigest(plan)[:versionDigits], isOvertaken(warning)}
}

func parseVersion(text string) (v version) {
	text, v.warned = strings.CutSuffix(text, "-w")
	v.message, v.plan, _ = strings.Cut(text, "-")
	return v
}

func (v version) String() string {
	if v.warned {
		return v.message + "-" + v.plan + "-w"
	}
	return v.message + "-" + v.plan
}

// isOvertaken reports whether a warning of historyHandler.overtaken names a later message. A slow search must not change a version.
func isOvertaken(warning string) bool { return warning != "" && warning != notSearched }

// failedReader is the part of an adapter that versions are made from.
type failedReader interface {
	retryPlanner
	FailedMessage(ctx context.Context, id string) (adapter.FailedMessage, error)
}

// versionedPlan returns the plan of a retry with its version. warning is that of historyHandler.overtaken.
func versionedPlan(ctx context.Context, a failedReader, id string, payload []byte, choice *controlv1.RetryChoice, warning string) *controlv1.RetryPlan {
	plan, err := a.PlanRetry(ctx, id, choiceOf(choice))
	if err != nil {
		plan.Refusal = err
	}
	out := planProto(id, choice, plan)
	out.Version = versionOf(payload, out, warning).String()
	return out
}

// retryCheck returns the adapter.Supervision.Check for the versions of some messages. warnings are those of historyHandler.overtaken.
func retryCheck(ctx context.Context, a failedReader, versions map[string]string, choice *controlv1.RetryChoice, warnings map[string]string) func(string) error {
	return func(id string) error {
		if versions[id] == "" {
			return nil
		}
		m, err := a.FailedMessage(ctx, id)
		if err != nil {
			return err
		}
		shown, now := parseVersion(versions[id]), parseVersion(versionedPlan(ctx, a, id, m.Payload, choice, warnings[id]).Version)
		switch {
		case now.message != shown.message:
			return errMessageChanged
		case now.plan != shown.plan:
			return errPlanChanged
		case now.warned && !shown.warned:
			return changedError("there is a new warning since the plan was shown: " + warnings[id])
		}
		return nil
	}
}

// checkOf is retryCheck with the present warnings of the messages that have a version.
func (s *historyHandler) checkOf(ctx context.Context, a failedReader, versions map[string]string, choice *controlv1.RetryChoice) func(string) error {
	var ids []string
	for id, version := range versions {
		if version != "" {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return retryCheck(ctx, a, versions, choice, s.overtaken(ctx, ids...))
}

// dropCheck is retryCheck for a drop, on which the plan has no effect.
func dropCheck(ctx context.Context, a failedReader, shown string) func(string) error {
	return func(id string) error {
		if shown == "" {
			return nil
		}
		m, err := a.FailedMessage(ctx, id)
		if err == nil && revision(m.Payload)[:versionDigits] != parseVersion(shown).message {
			return errMessageChanged
		}
		return err
	}
}

// term returns the term of the master, also on a standby. It is zero if no master is known.
func (s *router) term() cluster.Term {
	role := s.node.Host().Role()
	if role.Role == contract.RoleMaster {
		return role.Term
	}
	return role.MasterTerm
}

// checkTerm refuses an action that was meant for the master of another term. A term without a node is compared by its number.
func checkTerm(shown *clusterv1.Term, now cluster.Term) error {
	meant := cluster.Term{Number: shown.GetNumber(), Node: cmp.Or(shown.GetNodeId(), now.Node)}
	if meant.Number == 0 || meant == now {
		return nil
	}
	if now.IsZero() {
		return status.Error(codes.Aborted, "nothing was done, because the master has changed since it was shown: no node leads now")
	}
	return status.Errorf(codes.Aborted, "nothing was done, because the master has changed since it was shown: its term is now %s", now)
}
