package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/failedstore"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/queues"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/contract"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// The states of a message in flight.
const (
	MessageReceived  = "received"
	MessageProducing = "producing"
	MessageHeld      = "held"
	MessageFailed    = "failed"
)

// What the master does with a message in flight at the moment.
const (
	activityWorking = "working"
	activityWaiting = "waiting"
)

// ShownBeginning is how many bytes of a message's content are shown by default.
const ShownBeginning = 4 << 10

// mirrorListTimeout is how long the master waits for the list of its mirror before it answers without that.
const mirrorListTimeout = 10 * time.Second

// lookupTimeout is how long a drop waits for the mirror to look up the message.
const lookupTimeout = time.Second

// ReleaseTimeout is how long a release may wait for a worker. The time for processing the message is added to it.
const ReleaseTimeout = 20 * time.Second

const allNodesNotListed = "this does not list the messages that workflows with nodes: all are processing; bootstrap status counts them for each node"

// inflightHandler serves the commands for messages in flight.
type inflightHandler struct {
	*router
	records *historyHandler
}

// inflightView combines the messages in flight in this node's engine and in its mirror.
type inflightView struct {
	// master reports whether this node works. flights is what its engine does with each message, by id; it is empty on a standby.
	master   bool
	masterID string
	flights  map[string]adapter.Flight
	// mirrored reports whether there is a mirror that has answered with table.
	mirrored bool
	table    contract.EntryList
	// fault is the reason why the view is incomplete.
	fault string
	// leftOut counts the members of queues that messages has not returned.
	leftOut int
}

// inflight queries the mirror and the engine for one message, or for all if id is empty. It fails on a standby without a mirror.
func (s *inflightHandler) inflight(ctx context.Context, id string) (*inflightView, error) {
	if s.engine.Config() == nil {
		return nil, ErrNoAdapter
	}
	node := s.node.Host()
	v := &inflightView{master: node.Phase() == host.PhaseRunning}
	if role := node.Role(); role.Role != contract.RoleMaster {
		v.masterID = role.MasterID
	}
	// Query the mirror before the engine. A message that finishes in between is then still listed, and one that arrives in between is not
	// missed.
	asking, cancel := context.WithTimeout(ctx, mirrorListTimeout)
	defer cancel()
	table, err := node.Mirror().InFlight(asking, id)
	v.table, v.mirrored = table, err == nil
	switch {
	case err == nil:
	case !v.master && v.masterID != "":
		return nil, status.Errorf(codes.FailedPrecondition, "%s, and does not work, so it has no messages; ask the master, %s", err, v.masterID)
	case !v.master:
		return nil, status.Errorf(codes.FailedPrecondition, "%s, and does not work, so it has no messages", err)
	case !errors.Is(err, host.ErrNoMirror):
		v.fault = "only the engine's view: " + err.Error()
	}
	// A master that is draining still has messages, and its engine has newer state than the mirror.
	if a := s.engine.Adapter(); a != nil && (v.master || node.Phase() == host.PhaseStopping) {
		v.flights = a.Flights()
	}
	return v, nil
}

// messages returns the messages of the view, the oldest first, and then the members of queues.
func (v *inflightView) messages(s *inflightHandler) []*controlv1.InflightMessage {
	channels, term := s.channels(), s.term()
	var out []*controlv1.InflightMessage
	seen := map[string]bool{}
	for i := range v.table.Entries {
		e := &v.table.Entries[i]
		if ports.IsMemo(e.MessageID) {
			continue
		}
		seen[e.MessageID] = true
		m := mirroredMessage(e)
		if f, known := v.flights[e.MessageID]; known {
			addFlight(m, f, s.nodeID)
			m.Version = flightVersion(term, f)
		}
		out = append(out, m)
	}
	for _, id := range slices.Sorted(maps.Keys(v.flights)) {
		if f := v.flights[id]; !seen[id] && f.Activity != adapter.ActivityFailed { // those are in the failed-message store
			m := &controlv1.InflightMessage{
				MessageId: Text(id), Workflow: Text(f.Workflow), State: MessageReceived, NodeId: s.nodeID, Bytes: f.Bytes,
				ReceivedUnixNano: unixNano(f.Received), PossibleDuplicate: f.PossibleDuplicate, Version: flightVersion(term, f),
			}
			addFlight(m, f, s.nodeID)
			out = append(out, m)
		}
	}
	for _, m := range out {
		m.Channel = channels[m.Workflow]
	}
	slices.SortStableFunc(out, func(a, b *controlv1.InflightMessage) int { return cmp.Compare(a.ReceivedUnixNano, b.ReceivedUnixNano) })
	members, leftOut := v.members(s.engine.Adapter(), term)
	v.leftOut = leftOut
	return append(out, members...)
}

// channels returns the channel of each workflow of the adapter file.
func (s *inflightHandler) channels() map[string]string {
	channels := map[string]string{}
	for _, c := range s.engine.Config().Channels {
		for i := range c.Workflows {
			channels[c.Workflows[i].ID] = c.ID
		}
	}
	return channels
}

// mirroredMessage describes an entry of the mirror.
func mirroredMessage(e *contract.ListedEntry) *controlv1.InflightMessage {
	m := &controlv1.InflightMessage{
		MessageId: Text(e.MessageID), Workflow: Text(e.WorkflowID), State: MessageReceived, Step: Text(e.Step), Reason: Text(e.Reason),
		ReceivedUnixNano: unixNano(e.Received), ChangedUnixNano: unixNano(e.Changed), Bytes: int64(e.PayloadBytes),
		Term: e.Position.Term.String(), NodeId: e.Position.Term.Node, PossibleDuplicate: record.EntryWrites(&e.Entry).MayHaveArrived(), Mirrored: true,
	}
	switch e.State {
	case contract.EntryProducing:
		m.State = MessageProducing
	case contract.EntryHeld:
		m.State = MessageHeld
		if reason, failed := record.Describe(e.Reason); failed {
			m.State, m.Reason = MessageFailed, Text(reason)
		}
	}
	return m
}

// addFlight adds to a message what the engine of this node does with it. That is newer than what the mirror has.
func addFlight(m *controlv1.InflightMessage, f adapter.Flight, nodeID string) {
	switch f.Activity {
	case adapter.ActivityWorking:
		m.State, m.Activity, m.At, m.Reason, m.NodeId = MessageReceived, activityWorking, Text(f.At), Text(f.Reason), nodeID
		if f.Reason == "" && time.Now().Before(f.Due) {
			m.Reason = "waits as planned, until " + f.Due.UTC().Format(time.RFC3339) + " at the latest"
		}
		if f.Producing {
			m.State = MessageProducing
		}
		m.Step = Text(f.Step)
	case adapter.ActivityQueued:
		m.Activity, m.Reason = activityWaiting, "waits for a free worker"
	case adapter.ActivityInLine:
		m.Activity, m.Behind = activityWaiting, Text(f.Behind)
		m.Reason = "waits behind message " + m.Behind + ", which has the same value of order-by"
	case adapter.ActivityAwaited:
		m.Activity, m.Reason = activityWaiting, "waits for its source to deliver it again"
	case adapter.ActivityStopped:
		m.Activity, m.Reason = activityWaiting, "waits for the start of its workflow"
	case adapter.ActivityHeld:
		m.State, m.Reason = MessageHeld, Text(f.Reason)
	case adapter.ActivityFailed:
		m.State = MessageFailed
		if reason, failed := record.Describe(f.Reason); failed {
			m.Reason = Text(reason)
		}
	}
}

// ListInflight implements management.Source.
func (s *inflightHandler) ListInflight(ctx context.Context, request *controlv1.ListInflightRequest) (*controlv1.ListInflightResponse, error) {
	if s.uplink != nil {
		return fromWorker[*controlv1.ListInflightResponse](ctx, s.router, "inflight list", request)
	}
	own, err := s.listInflight(ctx, request.Most, request.Active)
	if err != nil || !request.OfMaster {
		return own, err
	}
	return listOfMaster(ctx, s.nodeID, own, func(ctx context.Context, master string) (*controlv1.ListInflightResponse, error) {
		return askNode[*controlv1.ListInflightResponse](ctx, s.router, master, request)
	}), nil
}

// listInflight returns the messages in flight on this node: the oldest most, or all if most is 0. With active it leaves out
// those that wait for an operator.
func (s *inflightHandler) listInflight(ctx context.Context, most uint32, active bool) (*controlv1.ListInflightResponse, error) {
	v, err := s.inflight(ctx, "")
	if err != nil {
		return nil, err
	}
	out := &controlv1.ListInflightResponse{NodeId: s.nodeID, Master: v.master, Mirror: v.mirrored, Messages: v.messages(s)}
	if !v.master {
		out.MasterId = s.masterID()
	}
	if active {
		out.Messages = slices.DeleteFunc(out.Messages, func(m *controlv1.InflightMessage) bool { return m.State == MessageHeld || m.State == MessageFailed })
	}
	if most > 0 && len(out.Messages) > int(most) {
		out.LeftOut = uint64(len(out.Messages) - int(most))
		out.Messages = out.Messages[:most]
	}
	for _, m := range out.Messages {
		if len(m.Reason) > maxListedError {
			m.Reason = Text(m.Reason[:maxListedError]) + "..."
		}
	}
	if v.mirrored {
		out.Position, out.InSync = v.table.State.Position.Proto(), v.table.State.InSync
	}
	if v.fault != "" {
		out.Faults = []string{v.fault}
	}
	if v.leftOut > 0 {
		out.Faults = append(out.Faults, fmt.Sprintf("this lists the oldest %d members of each queue, and leaves out %d", maxListedMembers, v.leftOut))
	}
	if s.engine.Config().HasAllNodes() {
		out.Faults = append(out.Faults, allNodesNotListed)
	}
	return out, nil
}

// ShowInflight implements management.Source.
func (s *inflightHandler) ShowInflight(ctx context.Context, request *controlv1.ShowInflightRequest) (*controlv1.ShowInflightResponse, error) {
	if s.uplink != nil {
		return fromWorker[*controlv1.ShowInflightResponse](ctx, s.router, "inflight show "+ShellWord(request.MessageId), request)
	}
	if request.OfMaster {
		if theirs, ok := askMaster[*controlv1.ShowInflightResponse](ctx, s.router, request); ok {
			return theirs, nil
		}
	}
	return s.showInflight(ctx, request)
}

// showInflight returns this node's state of a message in flight.
func (s *inflightHandler) showInflight(ctx context.Context, request *controlv1.ShowInflightRequest) (*controlv1.ShowInflightResponse, error) {
	if request.MessageId == "" {
		return nil, status.Error(codes.InvalidArgument, "name a message")
	}
	v, err := s.inflight(ctx, request.MessageId)
	if err != nil {
		return nil, err
	}
	// The engine has them all, the mirror was asked for one.
	maps.DeleteFunc(v.flights, func(id string, _ adapter.Flight) bool { return id != request.MessageId })
	messages := v.messages(s)
	if len(messages) == 0 {
		return nil, inflightError(fmt.Errorf("%w: %q", adapter.ErrNoSuchInFlight, request.MessageId))
	}
	out := &controlv1.ShowInflightResponse{NodeId: s.nodeID, Master: v.master, MasterId: v.masterID, Message: messages[0]}
	s.steps(out)
	if v.flights[request.MessageId].WaitsForOperator() {
		out.Message.Version = s.waitingVersion(ctx, request.MessageId)
	}
	if !out.Message.Mirrored {
		out.Fault = cmp.Or(v.fault, "no mirror has it: only its worker has its content")
		return out, nil
	}
	parts, err := failedstore.Parts(v.table.Entries[0].Payload)
	if err != nil {
		out.Fault = "its content cannot be read: " + Text(err.Error())
		return out, nil
	}
	room := ShownBeginning
	if request.Whole {
		room = contract.MaxPayload
	}
	out.Parts, out.Truncated = shownParts(parts, room)
	return out, nil
}

// roomFor returns how many bytes of a stored message are shown.
func roomFor(whole bool) int {
	if whole {
		return contract.MaxPayload
	}
	return maxShown
}

// shownParts returns the parts with room bytes of content at most, and whether something was cut off.
func shownParts(parts []failedstore.Part, room int) (out []*controlv1.MessagePart, truncated bool) {
	for _, p := range parts {
		part := &controlv1.MessagePart{Content: p.Content, Metadata: map[string]string{}, Bytes: uint64(len(p.Content))}
		for key, value := range p.Metadata {
			part.Metadata[Text(key)] = Text(value)
		}
		removeCredentials(part.Metadata)
		if len(part.Content) > room {
			part.Content, truncated = part.Content[:room], true
		}
		room -= len(part.Content)
		out = append(out, part)
	}
	return out, truncated
}

// metaCredentials is credential.MetaKey.
const metaCredentials = "http_server_credentials"

// removeCredentials leaves only the names of a sender's credentials, as the failed-message store does.
func removeCredentials(metadata map[string]string) {
	marks, _ := url.ParseQuery(metadata[metaCredentials]) // it returns all that it can read
	for name := range marks {
		if marks.Get(name) != "" { // otherwise an operator has added the value
			delete(metadata, Text(name))
			marks.Set(name, "")
			metadata[metaCredentials] = marks.Encode()
		}
	}
}

// steps adds the services of the workflow, and which of them are done with the message.
func (s *inflightHandler) steps(out *controlv1.ShowInflightResponse) {
	m := out.Message
	for _, c := range s.engine.Config().Channels {
		for i := range c.Workflows {
			if w := &c.Workflows[i]; w.ID == m.Workflow {
				out.Steps = serviceSteps(w, m)
			}
		}
	}
	if m.Step != "" && !slices.ContainsFunc(out.Steps, func(step *controlv1.InflightStep) bool { return step.Id == m.Step }) {
		out.Steps = append([]*controlv1.InflightStep{{Id: m.Step, Type: "unknown to the adapter file of this node", State: stepDone}}, out.Steps...)
	}
}

// The states of a step.
const (
	stepDone    = "done"
	stepWorking = "working"
)

func serviceSteps(w *spec.WorkflowConfig, m *controlv1.InflightMessage) []*controlv1.InflightStep {
	last := slices.IndexFunc(w.Services, func(s spec.ServiceConfig) bool { return s.ID == m.Step })
	var steps []*controlv1.InflightStep
	for i, service := range w.Services {
		step := &controlv1.InflightStep{Id: service.ID, Type: service.Type}
		switch {
		case i <= last:
			step.State = stepDone
		case service.ID == m.At:
			step.State = stepWorking
		}
		steps = append(steps, step)
	}
	producer := &controlv1.InflightStep{Id: w.Producer.ID, Type: w.Producer.Type}
	if m.State == MessageProducing {
		producer.State = stepWorking
	}
	return append(steps, producer)
}

// ReleaseInflight implements management.Source.
func (s *inflightHandler) ReleaseInflight(ctx context.Context, request *controlv1.ReleaseInflightRequest) (*controlv1.ReleaseInflightResponse, error) {
	return runOnMaster(ctx, s.router, "inflight release "+ShellWord(request.MessageId), request, s.releaseInflight)
}

// releaseInflight has a held message processed, if this node is the master.
func (s *inflightHandler) releaseInflight(ctx context.Context, request *controlv1.ReleaseInflightRequest) (*controlv1.ReleaseInflightResponse, error) {
	a, wait, err := s.changeInflight(request.MessageId, request.WaitNanos)
	if err != nil {
		return nil, err
	}
	id := request.MessageId
	audited := s.auditMessage(ctx, a, id, s.records.messageChange(ctx, request.Who, commandRelease, id, ""))
	check := s.records.checkOf(ctx, a, map[string]string{id: request.Version}, nil)
	ctx, cancel := context.WithTimeout(ctx, ReleaseTimeout+wait)
	defer cancel()
	began := time.Now()
	outcome, err := a.ReleaseSupervised(ctx, id, wait, Text(request.Who), audited.supervision(check))
	audited.end(ctx, id, outcome, err)
	if err != nil {
		return nil, inflightError(err)
	}
	s.records.recordAction(began, request.Who, timeline.ActionRelease, request.MessageId)
	return &controlv1.ReleaseInflightResponse{MessageId: request.MessageId, Outcome: string(outcome.State), Error: Text(outcome.Error)}, nil
}

// DropInflight implements management.Source.
func (s *inflightHandler) DropInflight(ctx context.Context, request *controlv1.DropInflightRequest) (*controlv1.DropInflightResponse, error) {
	command := "inflight drop "
	if request.Force {
		command += "--force "
	}
	return runOnMaster(ctx, s.router, command+ShellWord(request.MessageId), request, s.dropInflight)
}

// dropInflight removes a message in flight, if this node is the master.
func (s *inflightHandler) dropInflight(ctx context.Context, request *controlv1.DropInflightRequest) (*controlv1.DropInflightResponse, error) {
	a, wait, err := s.changeInflight(request.MessageId, request.WaitNanos)
	if err != nil {
		return nil, err
	}
	entry := s.records.messageChange(ctx, request.Who, commandDropInflight, request.MessageId, request.Reason)
	audited := s.auditMessage(ctx, a, request.MessageId, withDropEvidence(ctx, a, request.MessageId, entry))
	supervision := audited.supervision(s.flightCheck(ctx, a, request.Version))
	// The result matters only for a message that the engine does not have.
	asking, stop := context.WithTimeout(ctx, lookupTimeout)
	defer stop()
	table, err := s.node.Host().Mirror().InFlight(asking, request.MessageId)
	mirrored := err == nil && len(table.Entries) > 0
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	began := time.Now()
	dropped, err := a.DropSupervised(ctx, request.MessageId, adapter.DropOrder{
		Force: request.Force, Mirrored: mirrored, Who: Text(request.Who), Why: Text(request.Reason),
	}, supervision)
	audited.end(ctx, request.MessageId, adapter.DropOutcome(dropped), err)
	if err != nil {
		return nil, inflightError(err)
	}
	s.records.recordAction(began, request.Who, timeline.ActionDrop, request.MessageId)
	return &controlv1.DropInflightResponse{
		MessageId: request.MessageId, Dropped: !dropped.Pending, PossibleDuplicate: dropped.PossibleDuplicate, Workflow: Text(dropped.Workflow),
	}, nil
}

// FailInflight implements management.Source.
func (s *inflightHandler) FailInflight(ctx context.Context, request *controlv1.FailInflightRequest) (*controlv1.FailInflightResponse, error) {
	if shared := s.node.SharedAdapter(); shared != nil {
		if _, here := shared.Flight(request.MessageId); here {
			return s.failIn(ctx, shared, request)
		}
	}
	return runOnMaster(ctx, s.router, "inflight fail "+ShellWord(request.MessageId), request, s.failInflight)
}

func (s *inflightHandler) failInflight(ctx context.Context, request *controlv1.FailInflightRequest) (*controlv1.FailInflightResponse, error) {
	a, _, err := s.changeInflight(request.MessageId, request.WaitNanos)
	if err != nil {
		return nil, err
	}
	return s.failIn(ctx, a, request)
}

func (s *inflightHandler) failIn(ctx context.Context, a *adapter.Adapter, request *controlv1.FailInflightRequest) (*controlv1.FailInflightResponse, error) {
	audited := s.auditMessage(ctx, a, request.MessageId, s.records.messageChange(ctx, request.Who, commandFail, request.MessageId, request.Reason))
	supervision := audited.supervision(s.flightCheck(ctx, a, request.Version))
	s.logCommand(request.Who, "inflight fail "+loggedID(request.MessageId))
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(time.Duration(request.WaitNanos), 10*time.Second))
	defer cancel()
	began, reason := time.Now(), movedReason
	if request.Reason != "" {
		reason += ": " + Text(request.Reason)
	}
	stored, err := a.FailSupervised(ctx, request.MessageId, reason, supervision)
	audited.end(ctx, request.MessageId, doneWith(""), err)
	if err != nil {
		return nil, inflightError(err)
	}
	s.records.recordAction(began, request.Who, timeline.ActionFail, request.MessageId)
	return &controlv1.FailInflightResponse{MessageId: request.MessageId, Stored: uint32(stored)}, nil
}

// changeInflight checks a request to change a message, and returns the adapter that has it.
func (s *inflightHandler) changeInflight(id string, waitNanos int64) (*adapter.Adapter, time.Duration, error) {
	if id == "" || waitNanos < 0 {
		return nil, 0, status.Error(codes.InvalidArgument, "name a message, and a time that is not negative")
	}
	if workflow, memo := ports.StopMemo(id); memo {
		return nil, 0, status.Errorf(codes.InvalidArgument, "%q is no message; bootstrap workflow start %s starts the workflow", id, workflow)
	}
	if ports.IsMemo(id) && !cluster.IsMember(id) {
		return nil, 0, status.Errorf(codes.InvalidArgument, "%q is no message", id)
	}
	a, err := s.workingAdapter()
	return a, time.Duration(waitNanos), err
}

// inflightError converts an error of the engine to a gRPC status.
func inflightError(err error) error {
	switch {
	case errors.Is(err, adapter.ErrInDoubt):
		return unknownOutcome("%v", err)
	case errors.Is(err, adapter.ErrNoSuchInFlight):
		return status.Error(codes.NotFound, err.Error()+"; bootstrap inflight list shows those that there are")
	case isChanged(err):
		return status.Error(codes.Aborted, err.Error())
	case errors.Is(err, adapter.ErrBusy), errors.Is(err, adapter.ErrNotMoved), errors.Is(err, adapter.ErrNotRunning), errors.Is(err, queues.ErrState):
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	return grpcError(err)
}
