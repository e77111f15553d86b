package adapter

import (
	"context"
	"time"

	"github.com/cenkalti/backoff/v5"
)

// backOff gives the pauses between the attempts of one step.
func (r *Retry) backOff() *backoff.ExponentialBackOff {
	return growing(r.Delay, r.Factor, r.MaxDelay)
}

// newBackOff gives the pauses after failures: from 100 ms doubling up to 30 s.
func newBackOff() *backoff.ExponentialBackOff {
	return growing(100*time.Millisecond, 2, 30*time.Second)
}

// growing returns pauses from first to longest, each factor times as long as the one before. Each is up to 50 % longer or shorter by
// chance, so that nodes and workers do not keep in step.
func growing(first time.Duration, factor float64, longest time.Duration) *backoff.ExponentialBackOff {
	return &backoff.ExponentialBackOff{InitialInterval: first, Multiplier: factor, RandomizationFactor: 0.5, MaxInterval: longest}
}

// sleep returns false if ctx ended first.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
