package ports

import (
	"context"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/profiler"
)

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

// Inspector is a Factory that can tell what a component works with. It is found by assertion.
type Inspector interface {
	Inspect(spec Spec) Inspection
}

// Inspection is what the configuration of a component shows.
type Inspection struct {
	// SelfContained is set if the component works on the message alone, without a server, a database, a cache or a program.
	SelfContained bool
	// Names has, in lower case, every name by which the component may read metadata. For a consumer they are those that its answer reads.
	Names map[string]bool
}
