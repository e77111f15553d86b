package ports

import (
	"context"
	"path"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/lists/baseline"
	"github.com/understudy-ha/understudy/profiler"
)

// Spec is the configuration of a component in the adapter file: a mapping with the component's type as key, such as {fs: {directory: in}}
// or {mapping: "root = this"}.
type Spec struct {
	Kind profiler.Kind
	// ID is the step's id, unique in its workflow; Path is adapter/channel/workflow/id.
	ID, Path string
	// Type is the component's type, the key of the mapping.
	Type string
	// File is the adapter file, and Node the component's YAML node, with line and column. The engine's keys (id, checkpoint) have been
	// removed.
	File string
	Node *yaml.Node
	// MessageID is the message-id expression of a consumer, as written in the file. It is nil if the workflow has none.
	MessageID *yaml.Node
	// Repeats and NeedsID are the settings repeats and without-id: fail of that workflow.
	Repeats Repeats
	NeedsID bool
	// Track maps the names of the business keys of a consumer's workflow to their expressions. It is nil if there are none.
	Track *yaml.Node
	// OrderBy is the order-by expression of a consumer's workflow, or nil.
	OrderBy *yaml.Node
	// Changes is that setting of a consumer's workflow, or nil.
	Changes *Changes
	// Interval is the average time between two messages that the throttle of a consumer's workflow allows, or 0.
	Interval time.Duration
	// Marked is set for a service or a producer that can receive parts with errors, because no on-error removes the parts that failed in an
	// earlier service.
	Marked bool
	// Errors is how the component treats failed parts, and Accepted has the risks that its workflow accepts.
	Errors   ErrorRule
	Accepted Risk
	// AllNodes is set if the component runs on every node at once, without a term and a mirror.
	AllNodes bool
	// MayStream is set for a consumer whose workflow does not need the content of a message; see Traits.Streams.
	MayStream bool
	// Unbuilt is set for the consumer of a workflow that cannot be built. It passes every check, and only turns its senders away.
	Unbuilt bool
	// Previous is the step before a service or the producer of a workflow, and nil for any other.
	Previous *Spec
	// Later is set for a service of a Benthos file.
	Later *Later
	// Handled is set for a step of an on-error.
	Handled *Handled
}

// Later has the steps after a service in its workflow.
type Later struct {
	Services []*yaml.Node
	Producer *yaml.Node
}

// Handled describes the messages that reach a step of an on-error.
type Handled struct {
	// Workflows has the last step of each workflow whose input the on-error can get: the producer, or with original the consumer.
	Workflows []Spec
	// Services are those of the on-error before the step.
	Services []Spec
}

// Workflow returns the path of the workflow that has a step.
func (s *Spec) Workflow() string { return path.Dir(s.Path) }

// Repeats is what a workflow states about deliveries with the same message-id. It is empty if the workflow states nothing.
type Repeats string

// The values of Repeats.
const (
	RepeatsIdentical Repeats = "identical"
	RepeatsMayDiffer Repeats = "may-differ"
)

// Traits are the properties of a component that the engine needs before it is built.
type Traits struct {
	// Forgets is set for a consumer whose source does not redeliver a message after this node has crashed.
	Forgets bool
	// Transient is set for a consumer that may lose a message that is returned to it, such as a clock tick or a line from a socket. While
	// this node works, the engine returns nothing to such a consumer: it finishes each message itself, even across restarts of the
	// workflow.
	Transient bool
	// OffersLatest is component.Declaration.OffersLatest.
	OffersLatest bool
	// ChangesIDs is component.Declaration.ChangesIDs.
	ChangesIDs bool
	// Answers is set for a component that sends an answer to the sender of the message, who waits for it.
	Answers bool
	// Responds is set for a service or a producer that may call Respond. OnlyResponds is set for a producer that does nothing else.
	Responds, OnlyResponds bool
	// Catches is set for a service or a producer that handles the errors on parts, as catch and reject_errored do.
	Catches bool
	// Gathers is how many messages may have to wait in a producer until their batch is full, see Gathering; 0 if it makes no batches.
	Gathers int
	// Waits is set for a service that only reads, and does so until a job is done. The engine may interrupt it at any time.
	Waits bool
	// Streams is set for a consumer whose messages leave their content in the source, and for a producer that can read it from there.
	Streams bool
	// Aliases is set for a consumer whose message-id becomes Delivery.Alias.
	Aliases bool
	// KeepsState is set for a component that needs the mirror and component.FormatState for what it keeps between messages.
	KeepsState bool
	// Target describes what a service writes, such as a statement or a topic, but not to which server. It stands for a missing id in keys.
	// It is empty for a service with nested steps.
	Target string
	// Uses is free text that describes what the component depends on besides its own configuration, such as a shared cache. A reload
	// rebuilds the component if this text changes.
	Uses string
}

// Factory builds components. There is one for each version of the adapter file. Components that a reload leaves unchanged keep working
// after the next Factory has changed over.
type Factory interface {
	// Check reports what is wrong with a component without building it; each error names file and line, and
	// what is allowed there.
	Check(spec Spec) []error
	// Traits is called only for components that have passed Check.
	Traits(spec Spec) Traits
	Consumer(spec Spec) (Consumer, error)
	Service(spec Spec) (Service, error)
	Producer(spec Spec) (Producer, error)
	Codec() Codec
	// ChangeOver is called in a reload, after all components that differ are closed and before new ones are opened. Shared resources
	// may change now.
	ChangeOver(ctx context.Context) error
	Close(ctx context.Context) error
	Inspect(spec Spec) Inspection
	// Tracker returns what reads the origin and the business keys of a consumer's messages, or nil.
	Tracker(consumer Spec) (Tracker, error)
	// UseMemory is called at the start of each term, with nil if there is no mirror. It applies to the factories of later reloads, too.
	UseMemory(memory *Memory)
}

// Inspection is what the configuration of a component shows.
type Inspection struct {
	Outline Outline
	// Writers are the steps in the component whose receivers may remove duplicates.
	Writers []Writer
	// Queues are the steps in the component that read or write a queue.
	Queues []QueueUse
	// List is set for a consumer with Spec.Changes.
	List baseline.Identity
	// Layout is a digest of the branches of a producer, with their receivers and keys.
	Layout string
	// NotedSends has the receivers in the component whose writes are recorded in Sends.
	NotedSends []string
	// SelfContained is set if the component works on the message alone, without a server, a database, a cache or a program.
	SelfContained bool
	// PerPart is set for a type of service that works on each part alone, unless a function in it reads the batch.
	PerPart bool
	// LooksUp is set for a service that only reads from its servers, databases and caches.
	LooksUp bool
	// GroupTables is Tables for a workflow's producer, without the branches whose messages end a group.
	Tables, GroupTables Tables
	// Names has, in lower case, every name by which the component may read metadata. For a consumer they are those that its answer reads.
	Names   map[string]bool
	Conduct Conduct
	// Logic is the text that determines what a service makes of a message, including its files, resources and variables. It has no paths,
	// which differ between nodes. Of a service that uses a server it has only the imported mappings: addresses and passwords may change.
	Logic string
	// ReadsLiveData is set for a self-contained service that may read a file for each message, or the date in a script.
	ReadsLiveData bool
}

// Weaver selects the agents' hooks for a component, at construction and after Changes; a nil result means that no agent wants the hook. path is
// adapter/channel/workflow/id, and typ the component's type (fs, mapping, ...).
type Weaver interface {
	Lifecycle(kind profiler.Kind, path, typ string) profiler.Hook
	Steps(kind profiler.Kind, path, typ string) profiler.Sink
	Messages(kind profiler.Kind, path, typ string) profiler.MessageHook
	Inside(kind profiler.Kind, path, typ string) *profiler.Weaver
	LogContext() *profiler.LogContext
	// Changes returns nil if the agents never change.
	Changes() *profiler.Changes
}

// Writer is a step that writes to a receiver. Two with the same Receiver write the same to one server. That server recognises a repeat only
// if their Keys are equal too, and for a message of a version up to 0.3.0 their Paths.
type Writer struct {
	Path     string `json:"-"`
	Receiver string `json:"to"`
	Key      string `json:"key,omitempty"`
	// Place is the rest of what decides the keys of a producer before component.FormatKeys. Version 0.4.0 does not record it.
	Place string `json:"place,omitempty"`
}

// SameKeys reports whether one receiver gets the same keys from both. positional is set for a message from before component.FormatKeys.
func (w Writer) SameKeys(other Writer, positional bool) bool {
	moved := positional && w.Place != other.Place && w.Place != "" && other.Place != ""
	return w.Receiver == other.Receiver && w.Key == other.Key && !moved
}
