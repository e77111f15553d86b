package ports

import (
	"context"
	"fmt"
)

// NoMirror is the Mirror of an adapter that has none. It stores nothing.
type NoMirror struct{}

// Receive knows no id.
func (NoMirror) Receive(context.Context, Entry) (bool, error) { return false, nil }

// Step does nothing.
func (NoMirror) Step(context.Context, string, string, []byte, bool) error { return nil }

// Producing does nothing.
func (NoMirror) Producing(context.Context, string) error { return nil }

// Done does nothing.
func (NoMirror) Done(context.Context, string) error { return nil }

// Release does nothing.
func (NoMirror) Release(context.Context, string) error { return nil }

// Hold refuses.
func (NoMirror) Hold(_ context.Context, id, reason string) error {
	return fmt.Errorf("hold message %s (%s): there is no mirror: %w", id, reason, ErrRefused)
}
