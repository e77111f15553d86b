package ports

import "context"

// Forms is the format version of the data that another node may have to read: ids, file names, the content of the mirror. Each version
// includes all earlier ones. Each node announces the newest version that it supports, and writes only what all nodes support.
// docs/compatibility.md explains how to add a version.
type Forms uint32

// The versions.
const (
	// ReleasedForms is the format of version 0.1.0, which announces no format version.
	ReleasedForms Forms = iota
	// PartForms makes these changes: a failed part becomes a separate message, with an id such as 1001!2.3. Batch 2 of message 1001 is
	// 1001!0.2 instead of 1001#2, and part 2 of that message is the file 1001!%2F2 instead of 1001-2. fs marks the name of a claimed file
	// where its filter leaves no room for that. The mirror preserves the types of metadata.
	PartForms
	// RowForms: the id of a message of the sql consumer ends with a digest of its row. Version 0.2.0 uses the key alone.
	RowForms
	// NewestForms is the newest format version that this build supports.
	NewestForms = RowForms
)

type formsKey struct{}

// WithForms returns a context with a format version. For Consumer.Open, understood returns the version that every node supports at the time
// of the call; for Producer.Produce, it returns the version of the message.
func WithForms(ctx context.Context, understood func() Forms) context.Context {
	return context.WithValue(ctx, formsKey{}, understood)
}

// FormsIn returns the format version of a context; NewestForms if it has none.
func FormsIn(ctx context.Context) func() Forms {
	if understood, ok := ctx.Value(formsKey{}).(func() Forms); ok {
		return understood
	}
	return func() Forms { return NewestForms }
}
