package lease

import "time"

// Timing holds the intervals and timeouts of the election.
type Timing struct {
	// Beat is the time between two renewals.
	Beat time.Duration
	// TTL is how long a node must have seen no renewal before it claims the role. Valid is how long a renewal extends the holder's lease:
	// the TTL less the drift of both clocks.
	TTL, Valid time.Duration
}

// NewTiming returns a Timing whose TTL is retries beats. drift is the fraction by which any node's clock may run fast or slow.
func NewTiming(beat time.Duration, retries int, drift float64) Timing {
	ttl := beat * time.Duration(retries)
	return Timing{Beat: beat, TTL: ttl, Valid: time.Duration(float64(ttl) * (1 - drift) / (1 + drift))}
}

// headStart is how long a node delays its claim for each node that ranks ahead of it.
func (t Timing) headStart() time.Duration { return t.Beat / 4 }

// retryDelay is the time between a failed request and the next one.
func (t Timing) retryDelay() time.Duration { return t.Beat / 4 }

// grace is how long a holder keeps the role while the servers do not confirm it. Its gate shuts much earlier, after Valid.
func (t Timing) grace() time.Duration { return 3 * t.TTL }
