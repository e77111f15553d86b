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

// sender is MSH-3 and MSH-4.
type sender struct{ application, facility string }

// progress is the state of a connection at one moment.
type progress struct {
	// sender is that of the latest message.
	sender sender
	// begun counts the messages, and confirmed those whose acknowledgement was written.
	begun, confirmed uint64
	// working is closed at the end of the current message. It is nil between messages.
	working chan struct{}
	ended   bool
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

func (a *activity) begin(from sender) (isFirst bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.current.sender, a.current.working = from, make(chan struct{})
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
func (w *watch) mayPass(p progress) bool {
	if p.ended || p.begun > 0 && p.sender != w.sender {
		return true
	}
	hasConfirmed := p.confirmed != w.last.confirmed
	if hasConfirmed || w.answered > 0 {
		w.answered++
	}
	w.quiet++
	if p.working != nil || p.begun != w.last.begun {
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
		all = slices.DeleteFunc(all, func(w watched) bool { return w.watch.mayPass(w.now()) })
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
