package adapter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/queues"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/plugins/component"
)

// This file connects the queues of a term, which package queues runs, with the adapter file, the history and the operators.

// queuePlan returns what an adapter file says about its queues.
func queuePlan(cfg *spec.Config, factory ports.Factory) queues.Plan {
	plan, steps := queues.Plan{}, cfg.QueueSteps(factory)
	for _, s := range steps {
		uses := plan[s.Name]
		if s.Reads {
			uses.Workflow, uses.Reader, uses.Lists = s.Workflow, s.QueueUse, cfg.ListsBefore(steps, s.Workflow)
		} else {
			uses.Writers = append(uses.Writers, s.QueueUse)
		}
		plan[s.Name] = uses
	}
	channels := map[string]string{}
	for _, c := range cfg.Channels {
		for i := range c.Workflows {
			channels[c.Workflows[i].ID] = c.ID
		}
	}
	for _, s := range steps {
		uses, channel := plan[s.Name], channels[s.Workflow]
		isCovered := channel == channels[uses.Workflow] || slices.ContainsFunc(uses.Foreign, func(id string) bool { return channels[id] == channel })
		if channel != "" && !isCovered {
			uses.Foreign = append(uses.Foreign, s.Workflow)
			plan[s.Name] = uses
		}
	}
	return plan
}

// newQueues gives the term its queues. Without a mirror no component can reach them.
func (r *run) newQueues() *queues.Set {
	term, _ := component.ParseTerm(r.Gate.Term()) // a node with a mirror has a term
	var deferred map[string]uint64
	if r.Backlog != nil {
		deferred = r.Backlog.Queued
	}
	set := queues.New(queues.Options{
		Work: r.Work, Halted: r.Halted, Term: term.Number, Mirror: r.Mirror, Payload: r.Payload, Codec: r.Codec, Log: r.Log, Delivered: r.recordMembers,
		Adoptions: r.Term,
	}, r.adapter.queuePlan, deferred)
	if !r.Unmirrored {
		r.Queues = set
	}
	return set
}

// loadMembers begins to load the members that the backlog has apart from its failed messages. Only the queues wait for them.
func (r *run) loadMembers() {
	if r.Backlog == nil || r.Backlog.Members == nil || r.Work.Err() != nil {
		return
	}
	r.Background.Go(func() {
		if r.Backlog.Members(r.Work, func(members []ports.Entry) { r.queues.Inherit(members) }) != nil {
			r.Cancel(ports.ErrGateShut)
			return
		}
		r.queues.Load()
	})
}

// The history links a group with up to maxLinks messages, so that a large one does not crowd out other records. A trail takes trailLinks.
const maxLinks, trailLinks = 10_000, 500

// recordMembers implements queues.Options.Delivered.
func (r *run) recordMembers(workflow, messageID string, sources []queues.Written) {
	if u := r.adapter.unit(workflow); r.Recorder == nil || u == nil || u.cfg.History == spec.HistoryOff {
		return
	}
	subject := ports.Subject{MessageID: messageID, Workflow: workflow, Term: r.Gate.Term()}
	for some := range slices.Chunk(sources[:min(len(sources), maxLinks)], trailLinks) {
		trail := r.Recorder.Open(subject)
		for _, source := range some {
			trail.Add(ports.Event{Kind: ports.EventMember, Related: source.Source, Members: source.IDs})
		}
	}
	if len(sources) > maxLinks {
		r.Recorder.Open(subject).Add(ports.Event{Kind: ports.EventNote, Detail: fmt.Sprintf("only the members of the first %d messages are listed", maxLinks)})
	}
}

// queuesAfter returns the plan of another adapter file, and whether that concerns any queue. Only then does a reload wait for the members.
func (a *Adapter) queuesAfter(cfg *spec.Config, factory ports.Factory) (next queues.Plan, concerned bool) {
	next = queuePlan(cfg, factory)
	return next, len(next)+len(a.queuePlan) > 0
}

// Queues returns the state of each queue that the adapter file names, or that has members. a may be nil or not running.
func (a *Adapter) Queues() []queues.Status {
	if a == nil {
		return nil
	}
	if r := cmp.Or(a.current.Load(), a.draining.Load()); r != nil {
		return r.queues.Status()
	}
	return nil
}

// Member returns what the member of a queue waits for, and the id of the message that has written it. Both are empty if that is unknown.
func (a *Adapter) Member(id string) (reason, source string) {
	if r := cmp.Or(a.current.Load(), a.draining.Load()); r != nil {
		return r.queues.Describe(id)
	}
	return "", ""
}

// EachMember is queues.Set.Each. It also returns false if the adapter is not running.
func (a *Adapter) EachMember(see func(*queues.Whereabouts)) (complete bool) {
	r := cmp.Or(a.current.Load(), a.draining.Load())
	return r != nil && r.queues.Each(see)
}

// MembersOf returns the ids of the members that these messages have written. a may be nil or not running.
func (a *Adapter) MembersOf(messages []string) []string {
	if a == nil {
		return nil
	}
	if r := a.current.Load(); r != nil {
		return r.queues.WrittenBy(messages)
	}
	return nil
}

// dropMember is Drop for the member of a queue.
func (r *run) dropMember(ctx context.Context, id string, with DropOrder) error {
	if _, begun := r.adapter.Flight(queues.MessageID(id)); begun {
		return fmt.Errorf("%w: the member is in flight as message %s; drop that", queues.ErrState, queues.MessageID(id))
	}
	_, source := r.queues.Describe(id)
	workflow, encoded, err := r.queues.Peek(ctx, id)
	if err != nil {
		return memberError(id, err)
	}
	r.abandon(r.Work, workflow, id, encoded)          //nolint:contextcheck // it belongs to the drop
	if err := r.queues.Drop(r.Work, id); err != nil { //nolint:contextcheck // a change that is on its way to the mirror cannot be taken back
		return memberError(id, err)
	}
	with.Log(r.Log, id, false, "written-by", source)
	return nil
}

// releaseMember is Release for the member of a queue.
func (r *run) releaseMember(ctx context.Context, id, who string) (Outcome, error) {
	if err := r.queues.Release(ctx, id); err != nil {
		return Outcome{}, memberError(id, err)
	}
	r.Log.Info("a group was closed at an operator's request", "member", id, "by", who)
	return Outcome{State: RetryGroupClosed}, nil
}

func memberError(id string, err error) error {
	switch {
	case errors.Is(err, queues.ErrNoMember):
		return fmt.Errorf("%w: %q", ErrNoSuchInFlight, id)
	case errors.Is(err, queues.ErrUncommitted):
		return inDoubt{err}
	}
	return err
}

// QueueReasons reports the queues that are full, or have members which the adapter file does not suit. a may be nil or not running.
func (a *Adapter) QueueReasons() (reasons []health.Reason) {
	for _, q := range a.Queues() {
		add := func(code health.Code, text, remedy string) {
			reasons = append(reasons, health.Reason{
				Code: code, Level: health.Degraded, Workflow: q.Workflow, Step: q.Name, Text: "queue " + q.Name + " " + text, Remedy: remedy,
			})
		}
		if q.IsFull() {
			add(health.QueueFull, fmt.Sprintf("is full with %d messages in %d open groups, so its producers wait", q.Depth, q.OpenGroups),
				"Nothing is lost. `bootstrap inflight list` shows what the messages wait for. Correct that, or raise the capacity of the consumer. "+
					"For a backlog that does not fit into memory, see docs/recipes/large-buffer.md.")
			for _, workflow := range q.Foreign {
				reasons = append(reasons, health.Reason{
					Code: health.QueueFull, Level: health.Degraded, Workflow: workflow, Step: q.Name,
					Text:   "queue " + q.Name + " is full, so workflow " + workflow + " cannot write to it",
					Remedy: "Nothing is lost. Another channel reads the queue, and has to catch up or raise its capacity.",
				})
			}
		}
		const restore = "Deploy the earlier consumer and producers of the queue again. `bootstrap inflight list` shows the messages, and " +
			"`bootstrap inflight drop ID` discards one."
		if q.Stranded > 0 {
			add(health.QueueStranded, fmt.Sprintf("has %d messages for which the adapter file has no suitable consumer", q.Stranded), restore)
		} else if q.Regrouped > 0 {
			add(health.QueueStranded, fmt.Sprintf("has %d messages that were written with another option group, and may miss their partners", q.Regrouped), restore)
		}
	}
	return reasons
}
