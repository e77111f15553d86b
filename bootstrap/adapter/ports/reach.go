package ports

import "sync/atomic"

// Reach records what a producer with branches or processors has done with the parts of one message. Such a producer succeeds even if it
// removes every part. It is safe for concurrent use. A nil Reach records nothing.
type Reach struct{ removed, delivered atomic.Bool }

// Remove records that a part has ended without a receiver.
func (r *Reach) Remove() {
	if r != nil {
		r.removed.Store(true)
	}
}

// Deliver records that a receiver has accepted a part.
func (r *Reach) Deliver() {
	if r != nil {
		r.delivered.Store(true)
	}
}

// OnlyRemoved reports whether parts were removed, and none was delivered.
func (r *Reach) OnlyRemoved() bool { return r.removed.Load() && !r.delivered.Load() }
