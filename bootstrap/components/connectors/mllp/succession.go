package mllp

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/wait"
)

// A sender that reconnects can leave messages behind in its old connection, where the end of that connection is hidden behind them. So the
// first message of a connection waits until each earlier connection of its sender has ended, has nothing more to deliver, or has proved to be
// in use beside it.

// Time is counted in looks, so that a stall of the process does not make a connection seem quiet.
const (
	lookEvery = 5 * time.Millisecond
	// quietLooks is for how long a connection must deliver nothing.
	quietLooks = 10
	// aliveLooks is for how long it must accept acknowledgements. One that its sender has closed fails soon after the first.
	aliveLooks = 40
)

// A frame that is still arriving may be the last of a connection that its sender has closed. One that never ends must not hold others up.
const (
	// arrivalPause is the longest pause of such a frame, and arrivalLasts how long it is awaited at most.
	arrivalPause = time.Second
	arrivalLasts = 10 * time.Second
)

// sender is MSH-3 and MSH-4.
type sender struct{ application, facility string }

// progress is the state of a connection at one moment.
type progress struct {
	// sender is that of the latest message. relays is set if an earlier one had another, so that the next may have any.
	sender sender
	relays bool
	// framed is when the first frame after the latest message began, or zero. heard is when a frame last began or grew.
	framed, heard time.Time
	// begun counts the messages, and confirmed those whose acknowledgement was written.
	begun, confirmed uint64
	// working is closed at the end of the current message. It is nil between messages.
	working chan struct{}
	ended   bool
}

func (p progress) isArriving(now time.Time) bool {
	return !p.framed.IsZero() && now.Sub(p.framed) < arrivalLasts && now.Sub(p.heard) < arrivalPause
}

// activity lets other connections follow the progress of one. It is safe for concurrent use.
type activity struct {
	mu      sync.Mutex
	current progress // guarded by mu
}

func (a *activity) now() progress {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.current
}

// hear notes that a frame has begun or grown.
func (a *activity) hear() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.current.heard = time.Now()
	if a.current.framed.IsZero() {
		a.current.framed = a.current.heard
	}
}

func (a *activity) begin(from sender) (isFirst bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.current.relays = a.current.relays || a.current.begun > 0 && a.current.sender != from
	a.current.sender, a.current.working, a.current.framed = from, make(chan struct{}), time.Time{}
	a.current.begun++
	return a.current.begun == 1
}

func (a *activity) finish(confirmed bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	close(a.current.working)
	a.current.working = nil
	if confirmed {
		a.current.confirmed++
	}
}

func (a *activity) end() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.current.ended = true
}

// watch decides when a new connection may pass an earlier one.
type watch struct {
	// sender is that of the new connection, and last the previous look at the earlier one.
	sender sender
	last   progress
	// quiet counts the looks since the last activity, and answered those since the first acknowledgement.
	quiet, answered int
}

// mayPass takes the next look.
func (w *watch) mayPass(p progress, now time.Time) bool {
	if p.ended || p.begun > 0 && p.sender != w.sender && !p.relays {
		return true
	}
	hasConfirmed := p.confirmed != w.last.confirmed
	if hasConfirmed || w.answered > 0 {
		w.answered++
	}
	w.quiet++
	if p.working != nil || p.begun != w.last.begun || p.isArriving(now) {
		w.quiet = 0
	}
	w.last = p
	return w.quiet > quietLooks || hasConfirmed && w.answered > aliveLooks
}

// awaitPredecessors returns when the first message of a connection may be delivered, or ctx has ended.
func awaitPredecessors(ctx context.Context, from sender, earlier []*activity) {
	type watched struct {
		*activity
		watch *watch
	}
	var all []watched
	for _, a := range earlier {
		all = append(all, watched{a, &watch{sender: from, last: a.now()}})
	}
	for {
		all = slices.DeleteFunc(all, func(w watched) bool { return w.watch.mayPass(w.now(), time.Now()) })
		if len(all) == 0 || !wait.Sleep(ctx, lookEvery) {
			return
		}
		// Behind a workflow that is full, many connections can wait for hours. They need not look meanwhile.
		if newest := all[len(all)-1].watch; newest.last.working != nil && newest.answered == 0 {
			select {
			case <-newest.last.working:
			case <-ctx.Done():
			}
		}
	}
}
