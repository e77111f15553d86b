package worker

import (
	"context"
	"math"
	"math/rand/v2"
	"time"
)

// Pauses grow from First to Longest, each Factor times as long as the one before.
type Pauses struct {
	First, Longest time.Duration
	Factor         float64
}

var (
	// failurePauses follow a failed message or a failed change of the mirror.
	failurePauses = Pauses{First: 100 * time.Millisecond, Longest: 30 * time.Second, Factor: 2}
	// outagePauses are the backoff for operations that are retried until they succeed. They stay short, so that work resumes soon after a
	// server returns.
	outagePauses = Pauses{First: 100 * time.Millisecond, Longest: 5 * time.Second, Factor: 2}
)

// After returns the pause that follows so many earlier ones. It is up to 50 % longer or shorter by chance, so that nodes and workers do
// not keep in step. The clock is the seed, so a run in virtual time can be repeated.
func (p Pauses) After(earlier int) time.Duration {
	pause := min(float64(p.First)*math.Pow(p.Factor, float64(earlier)), float64(p.Longest))
	return time.Duration(pause * (0.5 + rand.New(rand.NewPCG(0, uint64(time.Now().UnixNano()))).Float64()))
}

// retryPause returns the pause before a step is repeated.
func (w *Workflow) retryPause(earlier int) time.Duration {
	retry := &w.Config.Retry
	pauses := Pauses{First: retry.Delay, Longest: retry.MaxDelay, Factor: retry.Factor}
	if w.Policy.Endless() {
		pauses.Longest = outagePauses.Longest
	}
	return pauses.After(earlier)
}

// Extended moves the deadline of ctx by grace, so that work which must not be left half done can end after the deadline, too.
func Extended(ctx context.Context, grace time.Duration) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok && ctx.Err() == nil {
		return context.WithCancel(ctx)
	}
	if now := time.Now(); ctx.Err() != nil || deadline.Before(now) {
		deadline = now
	}
	return context.WithDeadline(context.WithoutCancel(ctx), deadline.Add(grace))
}

// outlasting returns a context that ends a while after ctx, for what must not be cut off in the middle.
func outlasting(ctx context.Context, by time.Duration) (context.Context, context.CancelFunc) {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(by, cancel) })
	return longer, func() {
		stop()
		cancel()
	}
}
