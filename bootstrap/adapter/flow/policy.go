package flow

import (
	"errors"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Policy is what the core has to know of a workflow. It does not change.
type Policy struct {
	// Consumer and Producer are the ids of these steps.
	Consumer, Producer string
	Services           []Service
	// Route is NewRoute(Services).
	Route  record.Route
	Source Source
	Retry  Retry
	Errors ErrorPolicy
	// Imported says that the file may be one in which import has merged steps; see CheckImported.
	Imported bool
	// Hooked says that agents see each message before some step, HookedInside before a nested one, and Agents before the produce.
	Hooked, HookedInside, Agents bool
	// Window is that of the configuration. Gathers is the trait of the producer.
	Window, Gathers int
	// AcceptsDuplicates is the setting accept: [duplicates].
	AcceptsDuplicates bool
	// Output describes the producer.
	Output ports.Conduct
	// OrderBy is the digest of the expression of order-by, or 0.
	OrderBy ports.Digest
	// Responds says that a step or an on-error may make a response, and Throttled that the workflow has a throttle.
	Responds, Throttled bool
	// AllNodes is set for a workflow with nodes: all, also on the master, which retries its failed messages. Such a message fails as a
	// whole. If a part were split off, the node that gets a redelivery could not know to leave it out.
	AllNodes bool
	// Public has the ids of the steps whose errors a sender may see. It is nil if the workflow has no sender.
	Public map[string]bool
	// HoldOnTakeover and DropOnTakeover are the setting on-takeover; with neither, messages are replayed.
	HoldOnTakeover, DropOnTakeover bool
	// MaxTakeovers is how many masters may crash with a message before it is suspect; 0 is any number.
	MaxTakeovers int
	// Writers has those of each service, and then those of the producer.
	Writers [][]ports.Writer
	// HasLedger says that the receiver can be asked for a key; see Recall.
	HasLedger bool
	// NotedSends is a digest of the ports.Inspection.NotedSends of all steps, or "" if there are none.
	NotedSends string
	// Layout is the ports.Inspection.Layout of the producer.
	Layout string
}

// Service is one service of a workflow.
type Service struct {
	// Digest is that of its settings, and Target is that of ports.Traits.
	ID, Type, Digest, Target string
	// HasID says that the adapter file gives the ID, which may still equal the default.
	HasID bool
	// Affects says that it uses a server, a cache or a program. A service that only logs or waits is not Pure, and affects nothing.
	// LooksUp says that it only reads from them.
	Affects, LooksUp bool
	// Varies says that any other service may make another result of the same message, as a mapping with now() does. It comes from a search
	// of the text, on which the keys of older messages depend; Conduct.Steady corrects it.
	Varies bool
	// QueriesClock is set if it is not Steady and contains jq, whose now that search misses.
	QueriesClock bool
	// ReadsLiveData is set if it may read a file for each message, or the date in a script. Varies does not cover those.
	ReadsLiveData bool
	// LabelsParts is set if the service may split a part, and the metadata that it sets depends on nothing but that part.
	LabelsParts bool
	ports.Conduct
	// Logic is the digest of ports.Inspection.Logic. Unlike Digest it changes with a mapping file, so it does not identify the service.
	Logic string
	// Checkpoint says that the standbys get its result before the next step begins.
	Checkpoint bool
	// Waits is that of ports.Traits.
	Waits bool
	// Pure says that it has no effect but its result, Merges that it may put several parts into one.
	Pure, Merges bool
	// Transforms says that it only changes or logs the message, whether or not it is declared Pure.
	Transforms bool
	// PerPart says that it affects nothing, and always makes the same of a part, with or without the others.
	PerPart bool
}

// writes reports whether the service calls a receiver, and has no nested steps.
func (s Service) writes() bool { return s.Affects && s.Target != "" }

// mayWait reports whether the service can wait for a job, a counter or a receiver, so that a stop may have to interrupt it.
func (s Service) mayWait() bool { return s.Waits || len(s.Counters) > 0 || s.HasReceiver() }

func (s Service) changesServer() bool { return s.Affects && !s.LooksUp }

// HasReceiver reports whether the service makes writes that a repeat could duplicate.
func (s Service) HasReceiver() bool { return s.changesServer() && !s.NoReceiver }

// mayDiffer reports whether the service can have another result for the same input.
func (s Service) mayDiffer() bool { return s.Affects || s.QueriesClock || s.Varies && !s.Steady }

// HasJournal reports whether the results inside the service with this index are recorded; see ports.Journal.
func (p *Policy) HasJournal(index int) bool { return len(p.Services[index].Inner) > 0 }

// pieces returns the rule for the service with this index.
func (p *Policy) pieces(index int) payload.Pieces {
	switch s := &p.Services[index]; {
	case !s.Nested:
		return payload.PiecesFailAlone
	case p.Errors.Passes(index):
		return payload.PiecesContinue
	case s.Indivisible:
		return payload.PiecesFailAll
	}
	return payload.PiecesFailTheirPart
}

// Source describes where the messages of a workflow come from.
type Source struct {
	Sender Sender
	// Transient says that the source may lose a message that is given back to it. Its sender never wants a result.
	Transient bool
	// Redelivers says that the source delivers an unacknowledged message again, on any node.
	Redelivers bool
	// OffersLatest says that the next master reads the source again, and finds only the latest version of each item.
	OffersLatest bool
	// EarlyAck says that the source is acknowledged before the work if another node has the message; with AlwaysEarly also if none has.
	EarlyAck, AlwaysEarly bool
	// EarlyResponse says that a response is sent after the service that has made it, and not at the end of the message.
	EarlyResponse bool
	// Answered says that a step or an on-error may answer the sender. RepeatsMayDiffer is the setting repeats: may-differ.
	Answered, RepeatsMayDiffer bool
	// AnsweredByProducer says that any write of the producer may make that answer.
	AnsweredByProducer bool
	// Aliases says that the workflow's message-id is an alias, because the source names its messages itself.
	Aliases bool
	// Shared says that other nodes consume from the source too, and any of them may get a redelivery. This node then keeps nothing of a
	// message that it is not working on: an unfinished one goes back to the source, and a failed one to the master's store.
	Shared bool
}

// Sender is what the sender of a message expects of the workflow. Each value includes the one before.
type Sender uint8

// The kinds of senders.
const (
	// SenderAbsent: the message lies in a folder, a table or a queue.
	SenderAbsent Sender = iota
	// SenderWaits: the sender waits for an acknowledgement.
	SenderWaits
	// SenderWantsResult: the sender gets a failure even if an on-error or the store has taken the message.
	SenderWantsResult
)

// Waits reports whether the sender of a message waits for an acknowledgement.
func (s Source) Waits() bool { return s.Sender >= SenderWaits }

// deliversAgain reports whether the source redelivers what was in flight at a takeover, so that the next master waits for it.
func (s Source) deliversAgain() bool { return s.Redelivers && !s.EarlyAck && !s.Shared }

// forgets reports whether the mirror may have the only copy of a message, even if the source has delivered it a second time.
func (s Source) forgets() bool { return s.EarlyAck || s.Transient || s.Waits() }

// Retry says how often a failed step is repeated before an on-error gets the message.
type Retry struct {
	Max int
	// Explicit says that the adapter file sets retry. Services says that Max applies to services too.
	Explicit, Services bool
	// ByProducer says that the producer has made these retries itself.
	ByProducer bool
}

// ErrorPolicy says what becomes of failed messages:
//
//	on-error of the file   Handlers                     UntilSuccess
//	producers, store       these                        no
//	source                 those of nearer levels       no
//	pass                   the store, if there is one   with a store
//	none                   the store, if there is one   with a store
type ErrorPolicy struct {
	// Handlers get failed messages, the nearest first. Without any, failed messages go back to their source.
	Handlers []Handler
	// HasStore says that this node has a failed-message store.
	HasStore bool
	// UntilSuccess says that a temporary failure is repeated until the step works, unless the file sets retry.
	UntilSuccess bool
	// Passing is set, by the index of a service, if its failed parts continue with their errors on them. It may be shorter than the services.
	Passing []bool
	// Whole says that no part is split off a message, because an on-error wants the original or responds to the sender.
	Whole bool
}

// Passes reports whether the failed parts of the service with this index continue.
func (p *ErrorPolicy) Passes(index int) bool { return index < len(p.Passing) && p.Passing[index] }

// PassesAny reports whether those of any service do.
func (p *ErrorPolicy) PassesAny() bool { return slices.Contains(p.Passing, true) }

// Handler is an on-error: a producer, or the failed-message store.
type Handler struct {
	// ID and Path are those of the producer. ID is empty for the store.
	ID, Path string
	// Answers says that the producer sends an answer to the sender of the message.
	Answers bool
	// OnlyResponds says that the producer makes a response and keeps nothing, so it cannot take a message whose sender does not wait.
	OnlyResponds bool
	// Original says that it gets the message as it was received, HasServices that services run before the producer.
	// Affects is that of any of these.
	Original, HasServices, Affects bool
}

// StoreHandler is the failed-message store as an on-error.
var StoreHandler = Handler{Path: "store"}

// Endless reports whether temporary failures are repeated without a limit.
func (p *Policy) Endless() bool { return p.Errors.UntilSuccess && !p.Retry.Explicit }

// ShouldRetry reports whether a failed step is repeated. tries is the number of retries so far, and persistent says that the message is
// tried until it succeeds.
func (p *Policy) ShouldRetry(f *Failure, tries int, persistent bool) bool {
	counted := p.Retry.Services || f.Step == p.Producer || f.AgentLate
	_, givenUp := errors.AsType[*GivenUpError](f.Err)
	switch {
	case givenUp, p.Errors.HasStore && errors.Is(f.Err, ports.ErrUnsure), len(p.Errors.Handlers) > 0 && component.IsContent(f.Err):
		return false
	case counted && tries < p.Retry.Max && (!p.Retry.ByProducer || f.AgentLate):
		return true
	case f.ByAgent && !f.AgentLate:
		return false
	}
	return persistent && (!counted || !p.Retry.Explicit)
}

// GivenUpError is a failure that a producer has repeated as often as the policy allows.
type GivenUpError struct{ Err error }

// Error is that of Err.
func (e *GivenUpError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *GivenUpError) Unwrap() error { return e.Err }

// isPersistent reports whether the message is tried until it succeeds, unless its content is at fault. That is so if it is patient, and the
// file has no on-error for it.
func (m *Message) isPersistent() bool { return m.policy.Errors.UntilSuccess && m.origin.isPatient() }

// splits reports whether a failed part becomes a message of its own.
func (m *Message) splits() bool {
	if m.at.revisits && m.at.next < len(m.policy.Services) { // the parts would get other positions, and so other file names
		return false
	}
	step := m.at.number()
	return m.tracksParts() && !m.policy.Errors.Whole && !slices.Contains(m.children.renumbered, step) && !m.children.known.hasKeylessAfter(step)
}

// tracksParts reports whether the parts of a message can end one by one. They cannot with on-error: source, which takes whole messages.
func (m *Message) tracksParts() bool {
	return len(m.policy.Errors.Handlers) > 0 && !m.payload.Shape.ByReference && !m.policy.AllNodes
}

// mayLeave reports whether the message may be left to the next master while it waits. It may not if the mirror lacks its last step,
// or its sender waits. See also Produce.Partial.
func (m *Message) mayLeave() bool {
	return m.entry.isResumable() && (!m.origin.open || !m.policy.Source.Waits())
}
