package worker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// IsOutdated reports whether FollowAgents would hook or unhook the step, or one inside it.
func (s *Step) IsOutdated() bool {
	for _, nested := range s.Nested {
		if (nested.Hook == nil) != (nested.Agents.Hook() == nil) {
			return true
		}
	}
	return (s.Hook == nil) != (s.Agents.Hook() == nil)
}

// FollowAgents hooks the step and those inside it where agents want messages now. It must not be called for a workflow that is at work,
// whose policy depends on the result. A copy of the step is not changed.
func (s *Step) FollowAgents() {
	s.Hook, s.HookedInside, s.Nested = s.Agents.Hook(), false, maps.Clone(s.Nested)
	for id, shared := range s.Nested {
		own := *shared
		own.Hook = own.Agents.Hook()
		s.Nested[id], s.HookedInside = &own, s.HookedInside || own.Hook != nil
	}
}

// consult performs flow.Consult.
func (t *task) consult(r flow.Consult) flow.Event {
	if e := t.interruption(); e.Result != flow.OK {
		return e
	}
	w := t.loop.Workflow
	return t.askAgents(r.From, len(w.Services), &w.Producer.Step)
}

// askAgents shows the batches from an index on to the agents that want to see them before a step; before the first step also to those of
// the workflow. Their refusal is a failure of the step that they asked for.
func (t *task) askAgents(from, index int, step *Step) flow.Event {
	if t.fromRun.peekResult(index) != nil { // the agents have seen the message in its run
		return flow.Event{}
	}
	for _, s := range t.loop.Workflow.hookedAt(index) {
		t.payload.Unshare()
		for _, batch := range t.payload.Batches()[from:] {
			if err := t.loop.showToAgents(s.Hook, t.loop.messagePoint(s, t.id), agentView{Batch: batch, answers: t.preview.answers}); err != nil {
				t.watchRefusal(step.ID, batch, err)
				return t.interruptionOr(failed(&flow.Failure{Step: s.ID, Err: err, ByAgent: true, AgentLate: profiler.IsLate(err)}))
			}
		}
		if e := t.interruption(); e.Result != flow.OK { // the answer may have taken longer than the lease
			return e
		}
	}
	return flow.Event{}
}

func (l *Loop) messagePoint(s *Step, messageID string) profiler.MessagePoint {
	return profiler.MessagePoint{Kind: s.Probe.Event.StepType, ID: s.ID, WorkflowID: l.Workflow.Config.ID, MessageID: messageID}
}

// approver asks the agents before the steps inside a component. A refusal is a content failure, so it is not retried like an outage. A
// message waits in its step for a late agent, until ctx ends: a failure would send it to a catch or a fallback, or repeat earlier steps.
func (l *Loop) approver(ctx context.Context, outer *Step, messageID string) ports.Approver {
	return func(id string, batch ports.Batch) error {
		step := outer.Nested[id]
		if step == nil || step.Hook == nil {
			return nil
		}
		e := &step.Probe.Event
		at := profiler.MessagePoint{Kind: e.StepType, ID: e.StepInstanceID, WorkflowID: e.WorkflowID, MessageID: messageID}
		err := l.showToAgents(step.Hook, at, agentView{Batch: batch}) //nolint:contextcheck // agents are asked with the context of the workflow
		for try := 0; profiler.IsLate(err) && l.halted() == nil; try++ {
			pause := outagePauses.After(try)
			l.Workflow.Log.Warn(agentIsLate, "message-id", messageID, "step", at.ID, "error", err, "pause", pause)
			if !wait.Sleep(ctx, pause) {
				break
			}
			err = l.showToAgents(step.Hook, at, agentView{Batch: batch}) //nolint:contextcheck // as above
		}
		if halt := l.halted(); halt != nil { // the answer may have taken longer than the lease
			return fmt.Errorf("%w: %w", component.ErrNotSent, halt) // no fallback takes the message
		}
		if _, refused := errors.AsType[*profiler.RefusedError](err); refused {
			err = component.Content(err)
		}
		return err
	}
}

// processApproved is process in a context with an approver. A halt fails the whole service, even if a catch inside it has removed the error.
func processApproved(ctx context.Context, s ports.Service, r flow.Serve, batches []ports.Batch, shared bool) (payload.Draft, error) {
	approve := ports.ApproverOf(ctx)
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	made, err := process(ports.WithApprover(ctx, func(id string, batch ports.Batch) error {
		err := approve(id, batch)
		if halt, is := errors.AsType[*flow.HaltError](err); is {
			abort(halt)
		}
		return err
	}), s, r, batches, shared)
	if ctx.Err() != nil {
		return payload.Draft{}, context.Cause(ctx)
	}
	return made, err
}

func (l *Loop) showToAgents(hook profiler.MessageHook, at profiler.MessagePoint, view agentView) (err error) {
	defer ports.Recover("message hook", &err)
	if err = hook.Ahead(profiler.WithWaiting(l.ctx), at, view); errors.Is(err, profiler.ErrCrashesAgent) {
		return component.Content(err)
	}
	return err
}

const agentIsLate = "an agent is late, and the message waits for it"

// agentView is a batch as agents may change it: they cannot touch the metadata that the engine sets.
type agentView struct {
	ports.Batch
	answers *profiler.Answers
}

// Answers implements profiler.PreviewedView.
func (v agentView) Answers() *profiler.Answers { return v.answers }

// Parts implements profiler.MessageView.
func (v agentView) Parts() ([][]byte, error) { return v.Contents() }

// SetMeta implements profiler.MessageView.
func (v agentView) SetMeta(key, value string) bool {
	if isEngineMeta(key) {
		return false
	}
	v.Batch.SetMeta(key, value)
	return true
}

// RemoveMeta implements profiler.MessageView.
func (v agentView) RemoveMeta(key string) bool {
	if isEngineMeta(key) {
		return false
	}
	v.Batch.RemoveMeta(key)
	return true
}

// isEngineMeta reports whether agents must leave a metadata key alone. That includes the empty key.
func isEngineMeta(key string) bool {
	return slices.Contains([]string{"", ports.MetaMessageID, ports.MetaTerm, ports.MetaPossibleDuplicate, ports.MetaError, ports.MetaErrorStep}, key)
}
