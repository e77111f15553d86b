package adapter

import (
	"context"
	"errors"
	"time"

	"gopkg.in/yaml.v3"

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
	// Failures are those that a service has left on single parts, in the order of the parts; nil if there are none. (Benthos
	// marks a part and goes on.)
	Failures() []PartFailure
	// Err joins them.
	Err() error
	// ClearErr removes them, for the way to on-error.
	ClearErr()
	// Part returns a part as a batch of its own, which can be changed without changing this one.
	Part(i int) Batch
	// Replace puts all parts of other batches in the place of a part; without any it removes that.
	Replace(i int, with []Batch)
	// Copy returns a batch that can be changed without changing this one.
	Copy() Batch
}

// Codec turns batches into the bytes that the mirror holds, and back. A message is a list of batches: a
// service may split one into several.
type Codec interface {
	// Marshal writes nothing that is newer than forms.
	Marshal(batches []Batch, forms Forms) ([]byte, error)
	Unmarshal(payload []byte) ([]Batch, error)
	// Forms are those that the payload was written with.
	Forms(payload []byte) Forms
	// Parts is how many parts there are in a payload; 0 if it is none.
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
	// Settle ends the delivery, once: nil acknowledges it, an error gives it back, to be delivered again if
	// the source can do that (see Traits.Transient).
	Settle func(ctx context.Context, failure error) error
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
	// Redelivers: what was not acknowledged is delivered again with the same MessageID after a restart, on
	// whichever node leads. Such a message is not replayed from the mirror: its entry waits for the source.
	Redelivers() bool
}

// Rescanner is a Consumer that can tell when it has offered everything that was waiting in the source when
// it was opened, so that nobody waits for a redelivery that will not come.
type Rescanner interface {
	// Rescanned is closed then.
	Rescanned() <-chan struct{}
}

// Recognizer is a Consumer that gives its messages new ids, and has to know which ids of older deliveries may still come.
// It is found by assertion.
type Recognizer interface {
	// Recognize is called before the first Receive. undelivered reports whether a message with this id was in flight when this
	// mastership began and has not been delivered since. It may be called at any time, from any goroutine.
	Recognize(undelivered func(messageID string) bool)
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

// MergingService is a Service that may put several parts into one, so that those which are missing afterwards were not filtered. It is
// found by assertion.
type MergingService interface {
	Merges() bool
}

// The metadata that the engine sets on batches.
const (
	// MetaMessageID is the message's id. If a service has split the message, batchID names the second batch and those after it, so that no
	// receiver takes one for a repeat of the other.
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
	// Produce returns when the receiver has the batch. It must give up when ctx ends, and must not change
	// the batch, which may be produced again. PartErrors says which parts the receiver has not got, ContentError that it
	// never will take them.
	Produce(ctx context.Context, batch Batch) error
	// Close is called when no Produce is under way. Safe without Open.
	Close(ctx context.Context) error
	// Idempotent: a second produce of the same message id changes nothing. It is asked for each message: some receivers say only when there
	// is a connection what they can do.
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
	// MessageID is the expression by which a consumer names its messages, as it stands in the file; nil: it does so
	// itself, or not at all.
	MessageID *yaml.Node
	// Marked, of a service or a producer: parts that a service before it has failed can come here with their errors on them, as no
	// on-error takes them.
	Marked bool
}

// Traits are what the engine has to know of a component before it is built.
type Traits struct {
	// Forgets, of a consumer: what it has handed over will not be delivered again when this node is gone.
	Forgets bool
	// Transient, of a consumer: what is given back to it may end with it, as the ticks of a clock and the lines of a socket
	// do. The engine gives no message back while this node works, but brings each to its end itself, through restarts of the
	// workflow, too.
	Transient bool
	// Answers: it sends an answer to whoever has sent the message, and waits for it.
	Answers bool
	// Catches, of a service or a producer: it does something with the failures that parts carry, as catch and reject_errored do.
	Catches bool
	// Gathers, of a producer: so many messages may have to wait in it for each other, see Gathering; 0: none has to.
	Gathers int
	// Uses is what it is made from beside its own configuration, say a cache that several share, as any text: a component has
	// changed if that has.
	Uses string
}

// Factory builds components. It is made once per version of the adapter file. The components that a reload leaves as they are
// go on when the Factory that comes after theirs has changed over.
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
	// ChangeOver is called in a reload, when all components that differ are closed, and before new ones are opened: what several
	// share may change now.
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

// ErrNobodyWaits is what Producer.Produce returns if it answers a request and nobody waits for the answer: the message
// was replayed, and who has sent it is long gone. Such a message is done; to try again would not bring anybody back.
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

// StillLeads is for a component that must know whether this node leads now, not only when the engine has asked last. It returns an error
// that wraps ErrGateShut if the node does not, and nil where there is no gate.
func StillLeads(ctx context.Context) error {
	if gate, is := ctx.Value(gateKey{}).(Gate); is {
		return gate.Check()
	}
	return nil
}

// Entry is a message in flight as the mirror holds it.
type Entry struct {
	MessageID string
	Workflow  string
	State     cluster.EntryState
	// Step is the id of the last service that has finished; "" before the first.
	Step     string
	Payload  []byte
	Received time.Time
	// Changed is when the mirror heard of it last. For a message that is held or has failed: since when.
	Changed           time.Time
	PossibleDuplicate bool
	Reason            string
	// Released: an operator has let it go on since it was held last, or it is a part of another message, so no source is waited for.
	Released bool
	// FinishedElsewhere: another node has finished it; all that is left is to let it be done.
	FinishedElsewhere bool
	// Takeovers is how many masterships have ended since the mirror heard anything new of it; 0 if that was in this one.
	Takeovers int
	// produceTried: in this mastership a producer was given it. unsaid: the mirror has not taken what the last services have made of it.
	// suspect: it may be what ends nodes.
	produceTried, mirrorBehind, suspect bool
	// parts is how many of its workflow's parts in flight are this message's; 0: none has been counted in this mastership. diverted is that of the
	// message.
	parts    int
	diverted []string
}

// What a Mirror answers when it will not write.
var (
	// ErrNotLeading: this node no longer writes the term. The engine stops at once.
	ErrNotLeading = errors.New("the mirror is written by another term")
	// ErrRefused: the change makes no sense in the table's state, and will not later. The engine leaves the
	// message as it is.
	ErrRefused = errors.New("the mirror refused the change")
)

// Mirror holds the messages in flight for whoever leads next. All methods may be called from several
// goroutines; changes of one message are applied in the order of the calls. After any other error than
// ErrNotLeading and ErrRefused the engine calls again until the gate shuts, so a repeated call is answered
// like the first; that includes Receive of an id that is in flight.
type Mirror interface {
	// Receive commits a new message and returns when every in-sync standby has it. done is true, and nothing
	// is written, if the id was finished before.
	Receive(ctx context.Context, entry Entry) (done bool, err error)
	// Step says that a service has finished. payload is nil if it changed nothing. It waits for the standbys
	// only if wait is true. ErrRefused says that the mirror stays where it is, because the payload is too large for it.
	Step(ctx context.Context, messageID, step string, payload []byte, wait bool) error
	// Producing commits that the produce is about to begin.
	Producing(ctx context.Context, messageID string) error
	// Done commits that all is done: the entry goes, its id is remembered in the dedupe window.
	Done(ctx context.Context, messageID string) error
	// Release removes the entry without remembering the id: the source has the message still.
	Release(ctx context.Context, messageID string) error
	// Hold keeps the message for an operator. Any later change takes it up again.
	Hold(ctx context.Context, messageID, reason string) error
}

// Introducer is a Mirror that is told of a message ahead of its turn. It is found by assertion: without it each message is
// received when its turn comes.
type Introducer interface {
	// Introduce is Receive for a message whose reception travels with another change, which the caller makes right after this
	// one. In the state EntryProducing it is received, and committed as producing, too. done waits for the answer, which is
	// Receive's.
	Introduce(ctx context.Context, entry Entry) (done func(ctx context.Context) (bool, error))
}

// Resumer is a Mirror that can be told that a message goes on by itself, as it is. It is found by assertion: older mirrors, and
// those of tests, cannot. ErrRefused says that this one cannot either.
type Resumer interface {
	Resume(ctx context.Context, messageID string) error
}

// Run is what an adapter is started with: one mastership.
type Run struct {
	Gate   Gate
	Mirror Mirror
	// Unmirrored: Mirror keeps nothing. Then messages are not encoded for it; what it is given has no Payload.
	Unmirrored bool
	// Shared says whether another node has now what Mirror commits, so that a message is not lost with this one. nil: none has.
	// It may be called at any time, from any goroutine.
	Shared func() bool
	// Forms says which are the newest that every node of the cluster understands now. nil: there are no other nodes. It may be called at any
	// time, from any goroutine.
	Forms func() Forms
	// InFlight is what the mirror held when the term was sealed.
	InFlight []Entry
	// VacantSince is the last sign of life of the master that this one takes over from; zero if there was none. From then on no node
	// has certainly worked.
	VacantSince time.Time
	// Succeeds: another node led last. It may have finished messages of this node's store so long ago that the mirror does not know them any more.
	Succeeds bool
	// AtRest is called by Stop when nothing is under way any more and Mirror will not be written, before the components are stopped.
	// It must not wait. nil: nobody needs to know.
	AtRest func()
}

// Weaver says which hooks a component gets. Both methods are called at construction; nil means that nobody
// asked, and the component stays bare. path is adapter/channel/workflow/id, typ the component's type (fs, mapping, ...).
type Weaver interface {
	Lifecycle(kind profiler.Kind, path, typ string) profiler.Hook
	Steps(kind profiler.Kind, path, typ string) profiler.Sink
}
