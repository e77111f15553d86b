package wait

import (
	"context"
	"iter"
	"math/rand/v2"
	"time"
)

// Doubled returns the pause that follows so many earlier ones, in a series that doubles from first up to longest.
func Doubled(first, longest time.Duration, earlier int) time.Duration {
	if earlier = max(earlier, 0); first > longest>>earlier {
		return longest
	}
	return first << earlier
}

// Backoff is a series of pauses that double from First up to Longest. It is not safe for concurrent use.
type Backoff struct {
	First, Longest time.Duration
	// Jitter shortens each pause by up to a half, so that callers that have collided do not collide again.
	Jitter  bool
	earlier int
}

// Next returns the next pause.
func (b *Backoff) Next() time.Duration {
	pause := Doubled(b.First, b.Longest, b.earlier)
	b.earlier++
	if b.Jitter {
		return pause - rand.N(pause/2+1)
	}
	return pause
}

// Reset makes First the next pause.
func (b *Backoff) Reset() { b.earlier = 0 }

// Attempts runs the body of a loop once, and again after each pause of a [Backoff], until ctx ends. The body may reset the backoff.
func Attempts(ctx context.Context, first, longest time.Duration) iter.Seq[*Backoff] {
	return func(yield func(*Backoff) bool) {
		pauses := &Backoff{First: first, Longest: longest}
		for yield(pauses) && Sleep(ctx, pauses.Next()) {
		}
	}
}
