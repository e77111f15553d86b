package adapter

import (
	"context"
	"errors"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/budget"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/profiler"
)

// Batch is what travels from step to step: one or more parts that belong together. Only the components
// know what is inside. A batch is used by one goroutine at a time.
type Batch interface {
	// Parts is the number of parts.
	Parts() int
	// Meta returns the metadata value of the first part, "" if there is none.
	Meta(key string) string
	// SetMeta sets a metadata value on every part.
	SetMeta(key, value string)
	// Failures returns the errors that a service has left on single parts, in the order of the parts; nil if there are none. (Benthos
	// marks a failed part and passes it on.)
	Failures() []PartFailure
	// Err joins these errors.
	Err() error
	// ClearErr removes these errors, before the batch goes to an on-error.
	ClearErr()
	// Part returns a part as a batch of its own, which can be changed without changing this one.
	Part(i int) Batch
	// Place returns the index that a part had in its batch, and the size of that batch, before other parts were removed. Receivers derive
	// the part's key from them. A batch that Part returns has the place 0 of 1.
	Place(i int) (index, total int)
	// SetPlace sets the place of a batch that has one part.
	SetPlace(index, total int)
	// Replace changes the parts whose indexes are the keys of with: all parts of the batches there take the place of each, and without
	// batches it is removed. It costs as much as the batch has parts, so one call is for all changes.
	Replace(with map[int][]Batch)
	// Copy returns a batch that can be changed without changing this one.
	Copy() Batch
}

// Codec turns batches into the bytes that the mirror holds, and back. A message is a list of batches: a
// service may split one into several.
type Codec interface {
	// Marshal uses no format that is newer than forms.
	Marshal(batches []Batch, forms Forms) ([]byte, error)
	Unmarshal(payload []byte) ([]Batch, error)
	// Forms returns the forms that the payload was written with.
	Forms(payload []byte) Forms
	// Parts counts the parts in a payload; 0 if the payload is not valid.
	Parts(payload []byte) int
}

// ErrEndOfInput is returned by Consumer.Receive when nothing will ever come again.
var ErrEndOfInput = errors.New("end of input")

// Delivery is one message as a consumer hands it over.
type Delivery struct {
	// MessageID is the source's own id, the same each time the message is delivered, and unlike that of any
	// other source of the adapter: the mirror knows a message by nothing else. Empty: the source has none,
	// and the engine gives a new UUID.
	MessageID string
	Batch     Batch
	// Digest, if not empty, is a short line of text that stands for the content. A delivery with a known MessageID and another Digest is no
	// repeat, and is settled with ErrIDReused. A repeat is settled with the result of the first delivery.
	Digest string
	// Fault, if not nil, is why the message must not be processed without a decision of the operator. The message fails with it before
	// its first step, and goes to the on-error like any other.
	Fault error
	// Settle ends the delivery, once: nil acknowledges it, an error gives it back, to be delivered again if
	// the source can do that (see Traits.Transient).
	Settle func(ctx context.Context, failure error) error
	// Memory is what the consumer has reserved before it read the message; the engine releases it. If it is nil, the engine reserves
	// the size of Batch, and receives nothing more until the budget has room for that.
	Memory *budget.Reservation
}

// Consumer is where messages come from. Receive is called from one goroutine, Settle from any.
type Consumer interface {
	// Open connects. It returns when the consumer is ready or has started to try. ctx bounds the opening, not
	// the life of the consumer.
	Open(ctx context.Context) error
	// Receive waits for the next message, until ctx ends. Consumers limit by themselves how much they hold. See IsLast.
	Receive(ctx context.Context) (*Delivery, error)
	// Close is called when every delivery has been settled. Safe without Open, and twice.
	Close(ctx context.Context) error
	// Redelivers reports whether the source delivers an unacknowledged message again, with the same MessageID, after a restart on any
	// node. Such a message is not replayed from the mirror: its entry waits for the source.
	Redelivers() bool
}

// Rescanner is a Consumer that can tell when it has offered everything that was in the source when it was opened. The engine then stops
// waiting for redeliveries that will not come.
type Rescanner interface {
	// Rescanned is closed when everything has been offered.
	Rescanned() <-chan struct{}
}

// Service changes messages. Process may be called from as many goroutines as the workflow has in flight.
type Service interface {
	// Process takes the batch over. No batches back means that the message was filtered; several that it was
	// split. A part that failed carries its error (Batch.Failures); an error return is the whole batch's failure.
	// ContentError says that a repeat would fail alike.
	Process(ctx context.Context, batch Batch) ([]Batch, error)
	// Close is called when no Process is under way.
	Close(ctx context.Context) error
}

// PureService is a Service that may have no effect but its result; then the gate need not be asked ahead of it. It is found by assertion.
type PureService interface {
	Pure() bool
}

// MergingService is a Service that may put several parts into one: parts that are missing afterwards count as merged, not as filtered.
// It is found by assertion.
type MergingService interface {
	Merges() bool
}

// The metadata that the engine sets on batches.
const (
	// MetaMessageID is the message's id. If a service has split the message, batchID names the second batch and those after it, so that
	// no receiver takes one batch for a repeat of another.
	MetaMessageID = "message-id"
	// MetaTerm is the mastership that produces, see Gate.Term.
	MetaTerm = "term"
	// MetaPossibleDuplicate is "true" if the same batch may have been produced before.
	MetaPossibleDuplicate = "possible-duplicate"
	// MetaError and MetaErrorStep tell on-error what failed, and the id of the step.
	MetaError     = "error"
	MetaErrorStep = "error-step"
)

// Producer is where messages go. Produce may be called from as many goroutines as the workflow has in flight.
type Producer interface {
	// Open connects, as Consumer.Open does.
	Open(ctx context.Context) error
	// Produce returns when the receiver has the batch. It must give up when ctx ends, and must not change the batch, which may be
	// produced again. A PartErrors names the parts that the receiver has not got. A ContentError says that the receiver will never take
	// them.
	Produce(ctx context.Context, batch Batch) error
	// Close is called when no Produce is under way. Safe without Open.
	Close(ctx context.Context) error
	// Idempotent reports whether a second produce of the same message id changes nothing. It is asked for each message, because some
	// receivers say what they can do only once there is a connection.
	Idempotent() bool
}

// Spec is a component as it stands in the adapter file: a mapping with the component's type as key, say
// {fs: {directory: in}} or {mapping: "root = this"}.
type Spec struct {
	Kind profiler.Kind
	// ID is the step's id, unique in its workflow; Path is adapter/channel/workflow/id.
	ID, Path string
	// Type is the component's type, the key of the mapping.
	Type string
	// File is the adapter file, Node the part of it with line and column; the engine's own keys (id,
	// checkpoint) have been taken out.
	File string
	Node *yaml.Node
	// MessageID is the message-id expression of a consumer, as it stands in the file. It is nil if the consumer names its messages by
	// itself, or not at all.
	MessageID *yaml.Node
	// Marked is set for a service or a producer that can get parts with errors on them, because no on-error takes the parts that an
	// earlier service has failed.
	Marked bool
}

// Traits are what the engine has to know of a component before it is built.
type Traits struct {
	// Forgets is set for a consumer whose source does not deliver a message again when this node is gone.
	Forgets bool
	// Transient is set for a consumer that may lose a message that is given back to it, as the ticks of a clock and the lines of a
	// socket are lost. While this node works the engine gives such a consumer nothing back: it finishes each message itself, also
	// across restarts of the workflow.
	Transient bool
	// Answers is set for a component that sends an answer to the sender of the message, who waits for it.
	Answers bool
	// Catches is set for a service or a producer that handles the errors on parts, as catch and reject_errored do.
	Catches bool
	// Gathers is how many messages may have to wait in a producer until their batch is full, see Gathering; 0 if it makes no batches.
	Gathers int
	// Uses describes, as any text, what the component depends on beside its own configuration, say a shared cache. A reload builds the
	// component anew if this text changes.
	Uses string
}

// Factory builds components. There is one for each version of the adapter file. Components that a reload leaves unchanged keep working
// after the next Factory has changed over.
type Factory interface {
	// Check reports what is wrong with a component without building it; each error names file and line, and
	// what is allowed there.
	Check(spec Spec) []error
	// Traits is asked about components without faults.
	Traits(spec Spec) Traits
	Consumer(spec Spec) (Consumer, error)
	Service(spec Spec) (Service, error)
	Producer(spec Spec) (Producer, error)
	Codec() Codec
	// ChangeOver is called in a reload, after all components that differ are closed and before new ones are opened. Shared resources
	// may change now.
	ChangeOver(ctx context.Context) error
	Close(ctx context.Context) error
}

// ErrGateShut is returned by Gate.Check, and by whatever was cancelled because the gate was shut.
var ErrGateShut = errors.New("the gate is shut: this node does not lead")

// ErrFenced is what Producer.Produce returns if the receiver has heard of a newer term than the batch carries: another
// node leads, though this one does not know it yet. The message has not failed, so the engine leaves it as it is.
var ErrFenced = errors.New("fenced off by a newer master")

// FencedError is an ErrFenced of a receiver that says which term it knows, so that the election hears of it.
type FencedError struct {
	// By is the newer term.
	By cluster.Term
	// Err says more, and wraps ErrFenced.
	Err error
}

// Error is that of Err.
func (e *FencedError) Error() string { return e.Err.Error() }

// Unwrap gives Err.
func (e *FencedError) Unwrap() error { return e.Err }

// ErrNobodyWaits is what Producer.Produce returns if it answers a request whose sender is gone, because the message was replayed. Such
// a message is done: another attempt would find no sender either.
var ErrNobodyWaits = errors.New("nobody waits for the answer")

// Gate is asked before a message is received, before each service that may have an effect, each produce and each acknowledgement.
type Gate interface {
	// Check returns nil while this node may work, else an error that wraps ErrGateShut and says why. It costs
	// one clock read.
	Check() error
	// Context ends when the gate is shut. Work that has passed the gate runs under it. The engine asks for it
	// once, at the start: a gate that opens again needs another Adapter.
	Context() context.Context
	// Term is the mastership that the gate was opened for, as "number:node"; every produce carries it.
	Term() string
}

type gateKey struct{}

// WithGate returns a context in which StillLeads asks this gate.
func WithGate(ctx context.Context, gate Gate) context.Context {
	return context.WithValue(ctx, gateKey{}, gate)
}

// StillLeads is for a component that must know whether this node leads now, not only when the engine asked last. It returns an error
// that wraps ErrGateShut if the node does not lead, and nil if ctx has no gate.
func StillLeads(ctx context.Context) error {
	if gate, is := ctx.Value(gateKey{}).(Gate); is {
		return gate.Check()
	}
	return nil
}

// Entry is the mirror's entry of a message in flight, with what the engine knows beside it. The engine also sets Released for a part that
// was split off: like a released message, it does not wait for its source.
type Entry struct {
	cluster.Entry
	// Takeovers is how many terms have ended since the mirror recorded progress of the message; 0 if that was in this term.
	Takeovers int
	// The fields below live in this term only, not in the mirror. They keep the fields of the same names in message while no worker has
	// it.
	produceTried, mirrorBehind, suspect bool
	// parts is 0 as long as the message has not been counted in this term.
	parts    int
	diverted []string
}

// What a Mirror answers when it will not write.
var (
	// ErrNotLeading: this node no longer writes the term. The engine stops at once.
	ErrNotLeading = errors.New("the mirror is written by another term")
	// ErrRefused: the change does not fit the state of the mirror, and will not later. The engine leaves the message as it is.
	ErrRefused = errors.New("the mirror refused the change")
)

// Mirror keeps the messages in flight for the next master. All methods may be called from several goroutines; changes of one message
// are applied in the order of the calls. After any other error than ErrNotLeading and ErrRefused the engine calls again until the gate
// shuts, so a repeated call is answered like the first; that includes Receive of an id that is in flight.
type Mirror interface {
	// Receive commits a new message and returns when every in-sync standby has it. done is true, and nothing
	// is written, if the id was finished before.
	Receive(ctx context.Context, entry Entry) (done bool, err error)
	// Step says that a service has finished. payload is nil if it changed nothing. It waits for the standbys
	// only if wait is true. ErrRefused says that the mirror stays where it is, because the payload is too large for it.
	Step(ctx context.Context, messageID, step string, payload []byte, wait bool) error
	// Producing commits that the produce is about to begin.
	Producing(ctx context.Context, messageID string) error
	// Done commits that the message is finished: the entry is removed, and its id is remembered in the dedupe window.
	Done(ctx context.Context, messageID string) error
	// Release removes the entry without remembering the id: the source has the message still.
	Release(ctx context.Context, messageID string) error
	// Hold keeps the message for an operator. Any later change ends the hold.
	Hold(ctx context.Context, messageID, reason string) error
}

// Introducer is a Mirror that can receive a message ahead of its turn. It is found by assertion: without it each message is received
// when its turn comes.
type Introducer interface {
	// Introduce is Receive without waiting: the reception travels to the standbys together with the change that the caller makes next.
	// An entry in the state EntryProducing is committed as received and as producing. done waits for the result, which is the same as
	// that of Receive.
	Introduce(ctx context.Context, entry Entry) (done func(ctx context.Context) (bool, error))
}

// Resumer is a Mirror that can end the hold of a message without another change. It is found by assertion: older mirrors, and those of
// tests, lack it. Resume returns ErrRefused if the mirror behind it cannot do so after all.
type Resumer interface {
	Resume(ctx context.Context, messageID string) error
}

// Run is what an adapter is started with: one mastership.
type Run struct {
	Gate   Gate
	Mirror Mirror
	// Unmirrored says that Mirror keeps nothing. Messages are not encoded for it then, and its entries have no Payload.
	Unmirrored bool
	// Shared reports whether another node now gets what Mirror commits, so that a message is not lost with this node. nil means that
	// none does. It may be called at any time, from any goroutine.
	Shared func() bool
	// Forms returns the newest forms that every node of the cluster understands now. nil means that there are no other nodes. It may be
	// called at any time, from any goroutine.
	Forms func() Forms
	// InFlight is what the mirror held when the term was sealed.
	InFlight []Entry
	// Finished reports whether the mirror remembers a message as done, and changes nothing. nil means that it remembers none.
	Finished func(ctx context.Context, messageID string) (bool, error)
	// Receipt returns the receipt of a message that the mirror remembers as done; "" if it has none. nil means that it keeps none.
	Receipt func(ctx context.Context, messageID string) (string, error)
	// VacantSince is the last sign of life of the previous master; zero if there was none. No node is known to have worked since.
	VacantSince time.Time
	// Succeeds says that another node led last. That node may have finished messages of this node's store so long ago that the mirror
	// has forgotten their ids.
	Succeeds bool
	// AtRest is called by Stop when no message is under way any more and Mirror will not be written again, before the components are
	// stopped. It must not block. It may be nil.
	AtRest func()
}

// Weaver says which hooks a component gets. Both methods are called at construction; a nil result means that no agent wants the hook.
// path is adapter/channel/workflow/id, typ the component's type (fs, mapping, ...).
type Weaver interface {
	Lifecycle(kind profiler.Kind, path, typ string) profiler.Hook
	Steps(kind profiler.Kind, path, typ string) profiler.Sink
}
