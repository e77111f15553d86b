package ports

import "context"

// Forms is the version of the formats in which this program writes what another node may have to continue with: ids, file names, the
// content of the mirror. Each version includes all earlier ones. The nodes of a cluster tell each other the newest version that they
// understand, and write only what all of them understand. docs/compatibility.md says how to add a form.
type Forms uint32

// The versions.
const (
	// ReleasedForms are those of version 0.1.0, which tells no number.
	ReleasedForms Forms = iota
	// PartForms: a part that fails becomes a message of its own, called 1001!2.3; batch 2 of message 1001 is 1001!0.2 and no more 1001#2, its
	// part 2 is the file 1001!%2F2 and no more 1001-2; fs marks the name of a claimed file where its filter leaves no room for that; the
	// mirror keeps the types of metadata.
	PartForms
	// RowForms: the id of a message of the sql consumer ends with a digest of its row. Version 0.2.0 uses the key alone.
	RowForms
	// NewestForms are all that this version understands.
	NewestForms = RowForms
)

type formsKey struct{}

// WithForms returns a context with forms. For Consumer.Open they are the forms that every node understands at any later time; for
// Producer.Produce, the forms of the message.
func WithForms(ctx context.Context, understood func() Forms) context.Context {
	return context.WithValue(ctx, formsKey{}, understood)
}

// FormsIn returns the forms of a context; NewestForms if it has none.
func FormsIn(ctx context.Context) func() Forms {
	if understood, ok := ctx.Value(formsKey{}).(func() Forms); ok {
		return understood
	}
	return func() Forms { return NewestForms }
}
