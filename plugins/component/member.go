package component

import "context"

// Member is a producer in the list of a producer with Spec.HasMembers; see [Host.Members]. It can be of any type, and runs in the node or
// in its own plugin. The node checks, builds, opens and closes it.
type Member interface {
	// Type returns the name of the member's type.
	Type() string
	// RemovesDuplicates reports whether the member has that capability now.
	RemovesDuplicates() bool
	// Produce is [Producer.Produce] for some parts of the current call, in their order. Call one member at a time.
	//
	// The member gets the parts as they came from the node, with two exceptions: a copy of a part may have a suffix on its Key, and the
	// PossibleDuplicate of the first part applies to all.
	Produce(ctx context.Context, parts []*Message) error
}

// Receipt records which members have a part. The producer updates it, and the node passes it to the next attempt.
//
// After a takeover, a restart of the workflow or an operator's retry the part has a new receipt. If the part is a possible duplicate then,
// or if a plugin fails to return the receipt, Exposed includes all members.
type Receipt struct {
	// Accepted is the number of members, from the first on, that have accepted the part.
	Accepted int
	// Exposed is the number of members, from the first on, that must get the part as a possible duplicate.
	Exposed int
}
