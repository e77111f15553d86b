package stats

import (
	"math/bits"
	"sync"
	"sync/atomic"
	"time"
)

// Wait is something other than a step that a worker spends time on.
type Wait uint8

// The waits. WaitSource is the time without a message.
const (
	WaitSource Wait = iota
	WaitMirror
	WaitAcknowledgement
	WaitRetry
	WaitStore
	waits
)

// A histogram has 16 buckets for each power of two, so the middle of a bucket is within about 3 % of its durations. It ends at 73 minutes.
const (
	bucketBits  = 4
	longestBits = 42
)

// Timing is a histogram of durations. It is safe for concurrent use. A nil Timing records nothing.
type Timing struct {
	total   atomic.Int64
	errors  atomic.Uint64
	buckets [(longestBits - bucketBits + 1) << bucketBits]atomic.Uint64
}

// Add records a call for one message.
func (t *Timing) Add(took time.Duration, failed bool) {
	failures := 0
	if failed {
		failures = 1
	}
	t.AddGroup(took, 1, failures)
}

// AddGroup records one call for several messages. Each has waited for all of it, but the time was spent once.
func (t *Timing) AddGroup(took time.Duration, messages, failures int) {
	if t == nil {
		return
	}
	nanos := uint64(min(max(took, 0), 1<<longestBits-1))
	shift := max(bits.Len64(nanos)-bucketBits-1, 0)
	t.buckets[shift<<bucketBits+int(nanos>>shift)].Add(uint64(messages))
	t.total.Add(int64(took))
	if failures > 0 {
		t.errors.Add(uint64(failures))
	}
}

// Times is a Timing at one moment.
type Times struct {
	Count, Errors uint64
	Total         time.Duration
	// Histogram counts the calls by the middle of their bucket, in nanoseconds.
	Histogram map[int64]uint64
}

// Times returns the current values.
func (t *Timing) Times() Times {
	out := Times{Errors: t.errors.Load(), Total: time.Duration(t.total.Load()), Histogram: map[int64]uint64{}}
	for i := range t.buckets {
		if n := t.buckets[i].Load(); n > 0 {
			shift := max(i>>bucketBits-1, 0)
			out.Histogram[int64(i-shift<<bucketBits)<<shift+1<<shift/2] = n
			out.Count += n
		}
	}
	return out
}

// epoch is the origin of Now.
var epoch = time.Now()

// Now reads only the monotonic clock, which takes half as long as time.Now.
func Now() time.Duration { return time.Since(epoch) }

// TimeAt converts a value of Now. Only the differences between such times, and to time.Now, are exact.
func TimeAt(now time.Duration) time.Time { return epoch.Add(now) }

// Waited records a wait that began at a value of Now.
func (w *Workflow) Waited(what Wait, since time.Duration) { w.Waits[what].Add(Now()-since, false) }

// Idle tracks the workers that wait for a message now. Such a wait may last for hours before it is recorded. It is safe for concurrent use.
type Idle struct {
	mu      sync.Mutex // guards what follows
	workers int64
	starts  time.Duration
}

// Add counts 1 worker that waits since a value of Now, and -1 when that wait has ended.
func (i *Idle) Add(workers int64, since time.Duration) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.workers, i.starts = i.workers+workers, i.starts+time.Duration(workers)*since
}

// Total returns the sum of the current waits.
func (i *Idle) Total() time.Duration {
	i.mu.Lock()
	defer i.mu.Unlock()
	return time.Duration(i.workers)*Now() - i.starts
}
