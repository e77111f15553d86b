// Package formerkey recognises the repeat of a write that a receiver has recorded under a key from before component.FormatKeys.
//
// A producer that can query its receiver looks for both keys. Other receivers get only the current key. Once one such repeat has been
// found, a sender is evidently replaying old messages, so for a while the writes to those receivers are marked as possible duplicates.
package formerkey

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// replayTime is how long after a repeat further ones are expected.
const replayTime = 10 * time.Minute

// Watch is shared by the components of a process. It is safe for concurrent use.
type Watch struct {
	possible func() bool
	found    atomic.Pointer[time.Time]
}

// Share returns the Watch of a process. possible reports whether receivers may have former keys; only that of the first call counts.
func Share(process *component.Scope, possible func() bool) *Watch {
	return component.Shared(process, func() *Watch { return &Watch{possible: possible} })
}

// Key is the former key of a part. Its Text is empty if the part has none, and for a component outside of a node.
type Key struct {
	Text  string
	watch *Watch
}

// Found records that the receiver has the key.
func (k Key) Found() { k.watch.found.Store(new(time.Now())) }

type keysKey struct{}

// Attach returns the context for a call with these parts. former returns the former key of a part, or "". Unless the component looks
// for former keys or needs none, marks must be set.
func (w *Watch) Attach(ctx context.Context, parts []*component.Message, marks bool, former func(i int) string) context.Context {
	if w.possible == nil || !w.possible() {
		return ctx
	}
	keys, found := make([]Key, len(parts)), w.found.Load()
	for i, part := range parts {
		if keys[i] = (Key{former(i), w}); keys[i].Text != "" && marks && found != nil && time.Since(*found) < replayTime {
			part.PossibleDuplicate = true
		}
	}
	return context.WithValue(ctx, keysKey{}, keys)
}

// Of returns the former key of a part of a call.
func Of(ctx context.Context, part *component.Message) Key {
	if keys, _ := ctx.Value(keysKey{}).([]Key); part.Origin < len(keys) {
		return keys[part.Origin]
	}
	return Key{}
}
