// Package journey follows a message through queues, groups and workflows. It is pure: [Trace] reads the past from [Records], and
// [Path.Journey] adds the present, which only the master has.
package journey

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/queues"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	"github.com/understudy-ha/understudy/internal/cluster"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// The states of a journey or a stage, beside the outcomes of messages.
const (
	Waiting = "waiting"
	Passed  = "passed"
	Unknown = "unknown"
)

const (
	// MaxStages bounds a path. A file may have become thousands of messages.
	MaxStages = 100
	// maxOrigins is the most writers of a group that are shown before it. More are a collection, and not the pieces of one order.
	maxOrigins = 5
)

// Message is what the history has of a message. The Item of its Summary is that of the value which is followed.
type Message struct {
	*historyv1.Summary
	Events []*historyv1.Event
}

// Records is the history.
type Records interface {
	// Message returns nil if there is no record of an id. value is that of a business key, or empty.
	Message(id, value string) *Message
	// Group returns the id of the group that has got a member, or "". One of the writers has written the member.
	Group(writers []string, member string) string
	// Successors returns the ids of the messages that queues have made of what a message has written, and of the members that may have
	// been dropped before that. If there are more than MaxStages, it may leave some out, and begins with those that need attention.
	Successors(writer string) (ids []string, more bool)
}

// Path is the recorded part of a journey.
type Path struct {
	// origins lead to the message. stages begins with it, and alone decides the state.
	origins, stages []*historyv1.Stage
	// splitOff has the parts of stages that wait for an operator, by the id of the stage.
	splitOff map[string][]*historyv1.Stage
	// Open has the ids of the messages and members without a recorded end. Writers are the messages whose members are too many to be named.
	Open, Writers []string
	incomplete    bool
}

// tracer builds a Path.
type tracer struct {
	Path
	records Records
	value   string
	seen    map[string]bool
}

// Trace follows a message or, with a value of a business key, its parts with that value.
func Trace(records Records, id, value string) *Path {
	t := &tracer{records: records, value: value, seen: map[string]bool{}}
	t.splitOff = map[string][]*historyv1.Stage{}
	if m := records.Message(id, value); m != nil {
		t.forward(m)
		t.backward(m)
	}
	return &t.Path
}

func (t *tracer) stageOf(m *Message) *historyv1.Stage {
	s := &historyv1.Stage{Id: m.MessageId, Workflow: m.Workflow, UnixNano: m.ReceivedUnixNano, State: m.Outcome, Destination: m.Destination, Error: m.Error}
	s.EndedUnixNano = endOf(m)
	if item := m.Item; item != nil {
		s.State, s.Destination, s.Error, s.EndedUnixNano = item.Outcome, item.Destination, item.Error, t.endOfItem(m)
	}
	s.EndedUnixNano = notBefore(s.UnixNano, s.EndedUnixNano)
	if s.State == string(ports.OutcomeDelivered) && s.Destination == queueDestination {
		s.State, s.Destination = Passed, ""
	}
	return s
}

// queueDestination is the destination that the producer queue records.
const queueDestination = "queue"

// firstWrite returns when a message began to write to a queue. The next workflow may have the member before that write has ended.
func firstWrite(m *Message) int64 {
	for _, e := range m.Events {
		if strings.Contains(e.Answer, cluster.MemberPrefix) {
			return e.UnixNano - e.TookNanos
		}
	}
	return m.ReceivedUnixNano
}

// membersOf returns the members that a message or its item has written: a queue answers with their ids. all is false if there may be more.
func membersOf(m *Message) (ids []string, all bool) {
	all = true
	read := func(destinations, answers string) {
		if !slices.Contains(strings.Split(destinations, "; "), queueDestination) {
			return
		}
		for answer := range strings.SplitSeq(answers, "; ") {
			if cluster.IsMember(answer) && !slices.Contains(ids, answer) {
				ids = append(ids, answer)
			}
		}
		all = all && !timeline.IsShortened(answers) && len(ids) < MaxStages/2
	}
	if m.Item != nil {
		read(m.Item.Destination, m.Item.Answer)
		return ids, all
	}
	for _, e := range m.Events {
		read(e.Destination, e.Answer)
	}
	return ids, all
}

func (t *tracer) forward(m *Message) {
	if t.seen[m.MessageId] {
		return
	}
	t.seen[m.MessageId] = true
	stage := t.stageOf(m)
	t.stages = append(t.stages, stage)
	if stage.State == string(ports.OutcomePartial) || stage.State == string(ports.OutcomeInFlight) {
		t.splitOff[m.MessageId] = t.partsForOperator(m)
	}
	if stage.State == string(ports.OutcomeInFlight) || stage.State == string(ports.OutcomeReturned) {
		t.Open = append(t.Open, m.MessageId)
	}
	members, all := membersOf(m)
	if !all {
		t.forwardAll(m)
		return
	}
	for _, member := range members {
		t.forwardMember(m, member)
	}
}

func (t *tracer) forwardMember(writer *Message, member string) {
	stage := &historyv1.Stage{Id: member, Queue: queues.NameOf(member), State: Passed, UnixNano: firstWrite(writer), WrittenBy: writer.MessageId}
	t.stages = append(t.stages, stage)
	next := t.records.Message(queues.MessageID(member), t.value)
	if next == nil {
		next = t.records.Message(t.records.Group(append([]string{writer.MessageId}, writer.Item.GetMessageIds()...), member), t.value)
	}
	switch {
	case next == nil && t.dropOf(member) != nil:
		stage.State, stage.EndedUnixNano = string(ports.OutcomeDropped), notBefore(stage.UnixNano, t.dropOf(member).UnixNano)
	case next == nil:
		stage.State, t.Open = Unknown, append(t.Open, member)
	case isOnlyReadAhead(next):
		stage.State, t.Open = Unknown, append(t.Open, member, next.MessageId)
	case len(t.stages) >= MaxStages:
		stage.EndedUnixNano, t.incomplete = notBefore(stage.UnixNano, next.ReceivedUnixNano), true
	default:
		stage.EndedUnixNano = notBefore(stage.UnixNano, next.ReceivedUnixNano)
		t.forward(next)
	}
}

// isOnlyReadAhead reports whether a queue has made a message that its workflow has not begun. Its members are then still waiting.
func isOnlyReadAhead(m *Message) bool {
	return m.Outcome == string(ports.OutcomeInFlight) && len(timeline.Sources(m.Events)) == len(m.Events)
}

// dropOf returns the event with which an operator has dropped a member, or nil.
func (t *tracer) dropOf(member string) *historyv1.Event {
	if m := t.records.Message(member, ""); m != nil {
		return lastEvent(m, func(e *historyv1.Event) bool { return e.Action == timeline.ActionDrop })
	}
	return nil
}

// partsForOperator returns the stages of the parts that were split off a message or its item, and that are still failed or held.
func (t *tracer) partsForOperator(m *Message) (stages []*historyv1.Stage) {
	ids := m.Item.GetMessageIds()
	if m.Item == nil {
		for _, e := range m.Events {
			if e.Kind == string(ports.EventSplit) && len(ids) < MaxStages {
				ids = append(ids, e.RelatedId)
			}
		}
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		if part := t.records.Message(id, ""); part != nil && NeedsOperator(part.Outcome) {
			stages = append(stages, t.stageOf(part))
		}
	}
	return stages
}

// forwardAll follows a message that has written many members.
func (t *tracer) forwardAll(writer *Message) {
	t.Writers = append(t.Writers, writer.MessageId)
	ids, more := t.records.Successors(writer.MessageId)
	t.incomplete = t.incomplete || more
	for _, id := range ids {
		if len(t.stages) >= MaxStages {
			t.incomplete = true
			return
		}
		if cluster.IsMember(id) {
			if writer.Item == nil && t.dropOf(id) != nil { // the member may belong to another item
				t.forwardMember(writer, id)
			}
		} else if next := t.records.Message(id, t.value); next != nil {
			t.forward(next)
		}
	}
}

func (t *tracer) backward(m *Message) {
	writers := slices.Compact(slices.Sorted(slices.Values(timeline.Sources(m.Events))))
	if len(writers) > maxOrigins {
		return
	}
	for _, id := range writers {
		if t.seen[id] || len(t.origins) >= MaxStages {
			continue
		}
		t.seen[id] = true
		if writer := t.records.Message(id, t.value); writer != nil {
			t.backward(writer)
			queue := &historyv1.Stage{Queue: queues.NameOf(m.MessageId), State: Passed, UnixNano: firstWrite(writer), WrittenBy: id}
			queue.EndedUnixNano = notBefore(queue.UnixNano, m.ReceivedUnixNano)
			t.origins = append(t.origins, t.stageOf(writer), queue)
		}
	}
}

// Present is what the master reports for the Open ids and the Writers of paths.
type Present struct {
	Stages []*historyv1.Stage
	// Known is false if the master has not answered.
	Known bool
}

// Journey completes the path. It returns nil if the outcome of the message says it all.
func (p *Path) Journey(now Present) *historyv1.Journey {
	var stages []*historyv1.Stage
	for _, recorded := range p.stages {
		stage := recorded
		i := slices.IndexFunc(now.Stages, func(s *historyv1.Stage) bool { return s.Id == recorded.Id && s.Members == 0 })
		if i >= 0 && slices.Contains(p.Open, recorded.Id) {
			stage = proto.CloneOf(now.Stages[i])
			stage.UnixNano, stage.Workflow = recorded.UnixNano, cmp.Or(stage.Workflow, recorded.Workflow)
		}
		stages = append(stages, stage)
		for _, s := range now.Stages {
			if s.Members > 0 && s.WrittenBy == recorded.Id && slices.Contains(p.Writers, recorded.Id) {
				stages = append(stages, proto.CloneOf(s))
			}
		}
	}
	if len(stages) == 0 || len(p.origins)+len(stages) == 1 && stages[0].State != Waiting && stages[0].State != Passed {
		return nil
	}
	if slices.ContainsFunc(stages, isUnderWay) { // afterwards the state partial reports them
		stages = p.withSplitOff(stages)
	}
	uncertain := p.incomplete || len(p.Writers) > 0 && !now.Known
	return &historyv1.Journey{State: stateOf(stages, uncertain), Stages: slices.Concat(p.origins, stages), Incomplete: p.incomplete}
}

func (p *Path) withSplitOff(stages []*historyv1.Stage) (all []*historyv1.Stage) {
	for _, s := range stages {
		all = append(append(all, s), p.splitOff[s.Id]...)
	}
	return all
}

// NeedsOperator reports whether a message in a state continues only after the action of an operator.
func NeedsOperator(state string) bool {
	return state == string(ports.OutcomeFailed) || state == string(ports.OutcomeHeld)
}

func isUnderWay(s *historyv1.Stage) bool {
	return s.State == Waiting || s.State == string(ports.OutcomeInFlight)
}

// stateOf returns the state of a journey. A branch that needs an operator outranks one that is under way. Otherwise the state is an end
// only if all branches have ended.
func stateOf(stages []*historyv1.Stage, uncertain bool) string {
	ranking := []string{string(ports.OutcomeHeld)}
	if slices.ContainsFunc(stages, isUnderWay) {
		ranking = []string{string(ports.OutcomeFailed), string(ports.OutcomeHeld), Waiting, string(ports.OutcomeInFlight)}
	}
	for _, state := range ranking {
		if slices.ContainsFunc(stages, func(s *historyv1.Stage) bool { return s.State == state }) {
			return state
		}
	}
	var end string
	for _, s := range stages {
		if s.State == Unknown {
			uncertain = true
		} else if s.State != Passed {
			end = timeline.Together(end, s.State)
		}
	}
	isSuccess := end == string(ports.OutcomeDelivered) || end == string(ports.OutcomeFiltered)
	if end == "" || uncertain && isSuccess {
		return Unknown
	}
	return end
}
