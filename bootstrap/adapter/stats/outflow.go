package stats

import (
	"sync/atomic"
	"time"
)

// Outflow records whether the messages of a workflow reach a receiver. Unlike Counts.Produced, it leaves out what the producer removes,
// as a switch without a matching case does. It is safe for concurrent use.
type Outflow struct {
	// delivered and undelivered are in Unix nanoseconds.
	delivered, undelivered atomic.Int64
	filtered               atomic.Uint64
}

// Deliver records that a receiver has accepted a part.
func (o *Outflow) Deliver(now time.Time) { o.delivered.Store(now.UnixNano()) }

// EndUndelivered records that a message has ended, and that no receiver has accepted a part of it.
func (o *Outflow) EndUndelivered(now time.Time) { o.undelivered.Store(now.UnixNano()) }

// Filter counts a message whose parts have all been removed, and returns the new count.
func (o *Outflow) Filter() uint64 { return o.filtered.Add(1) }

// Filtered returns that count.
func (o *Outflow) Filtered() uint64 { return o.filtered.Load() }

// LastDelivered returns the time of the last Deliver, or the zero time.
func (o *Outflow) LastDelivered() time.Time { return timeOf(&o.delivered) }

// LastUndelivered returns the time of the last EndUndelivered, or the zero time.
func (o *Outflow) LastUndelivered() time.Time { return timeOf(&o.undelivered) }

func timeOf(unixNanos *atomic.Int64) time.Time {
	if nanos := unixNanos.Load(); nanos != 0 {
		return time.Unix(0, nanos)
	}
	return time.Time{}
}
