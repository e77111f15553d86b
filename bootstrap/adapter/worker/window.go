package worker

import (
	"context"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// The round trip to the standbys is most of what a mirror costs, and a message needs three commits: received, producing and done. This
// file has the two ways in which one round trip covers several of them.

// lookAhead takes the next task, if there is one, right before the current message is recorded as done. The reception of the next message
// then travels with that record, and a message needs one round trip. Nothing else is done for the next message before its turn.
func (w *worker) lookAhead() {
	l := w.loop
	mirror := l.term.Mirror
	if !mirror.Pipelines() || !w.pooled || w.next != nil || l.slots != nil || l.window != nil || l.term.Unmirrored {
		return
	}
	select {
	case w.next = <-l.queue.fed:
		if t := w.next; t != nil && t.delivery != nil && l.receiving.Err() == nil {
			if claimed, _ := t.tryClaim(); claimed {
				t.receiveAhead(mirror.Introduce)
			}
		}
	case w.next = <-l.queue.injected: // or operators would wait for a pause in the work
	default:
	}
}

// receiveAhead loads a new message and sends its reception to the mirror, without waiting for the commit. It does nothing if the id
// waits in the table.
func (t *task) receiveAhead(send func(context.Context, ports.Entry) func(context.Context) (bool, error)) {
	l := t.loop
	if l.term.Table.Get(t.id).Status != flow.NotWaiting || l.halted() != nil || !t.begin() {
		return
	}
	t.step(t.perform(t.request))
	r, receives := t.request.(flow.Receive)
	if !receives {
		return
	}
	state := cluster.EntryReceived
	if r.Producing {
		state = cluster.EntryProducing
	}
	answer := send(l.ctx, t.entry(state))
	t.mirror.answer = func(ctx context.Context) (flow.Event, error) {
		done, err := answer(ctx)
		e := inserted(done, nil)
		e.Attempted, e.Producing = true, r.Producing
		return e, err
	}
}

// window lets no worker wait for a round trip while work is ready. The feeder sends the reception of each message, with the record of its
// produce, as soon as the window has a place. A worker waits for that commit, runs the steps, and sends the end. One more goroutine waits
// for the commits of the ends, and acknowledges the source.
//
// The mirror commits changes in the order of sending. So the entries that a crash leaves are consecutive messages, at most one window of
// them, and the next master replays them in their order.
type window struct {
	loop   *Loop
	mirror ports.Mirror
	// places has one element for each message in the window.
	places    chan struct{}
	finishing chan *task
}

// newWindow returns nil if the workflow has no window, or the mirror has no use for one.
func newWindow(l *Loop) *window {
	mirror := l.term.Mirror
	if !mirror.Pipelines() || l.term.Unmirrored || !l.Workflow.Policy.Windowed {
		return nil
	}
	size := max(l.Workflow.Config.Window, l.Workflow.Config.Pool+l.Workflow.Gathers) // or workers would be idle, and batches never full
	return &window{loop: l, mirror: mirror, places: make(chan struct{}, size), finishing: make(chan *task, size)}
}

// admit waits for a place, claims the id and sends the reception. It returns false if ctx or receiving ends first.
func (w *window) admit(ctx context.Context, t *task) bool {
	if !send(ctx, w.places, struct{}{}) {
		return false
	}
	// The feeder waits for the claim. If a worker did, a later delivery of the same id could get it first, and wait behind that worker.
	for {
		claimed, released := t.tryClaim()
		if claimed {
			t.inWindow = true
			t.receiveAhead(w.mirror.SendReceived) //nolint:contextcheck // ctx only bounds the wait for a place
			return true
		}
		if released != nil {
			select {
			case <-released:
				continue
			case <-w.loop.receiving.Done():
			}
		}
		w.vacate()
		return false
	}
}

func (w *window) vacate() { <-w.places }

// runUntilLastCommit is run up to a request that window.finishLater can send. It returns false if there is none.
func (t *task) runUntilLastCommit() bool {
	for {
		switch r := t.request.(type) {
		case flow.Finish:
			return t.loop.halted() == nil
		case flow.Release:
			return r.AtStop
		case flow.End:
			return false
		}
		t.step(t.perform(t.request))
	}
}

// finishLater sends the end of a message whose request is Finish, or Release at a stop, and takes over its task.
func (w *window) finishLater(t *task) {
	if _, releases := t.request.(flow.Release); releases { // a stop has no time for a round trip for each message of the window
		released := make(chan flow.Event, 1)
		go func() { released <- t.mirror.releaseAtStop() }()
		t.mirror.answer = func(context.Context) (flow.Event, error) { return <-released, nil }
	} else {
		committed := w.mirror.SendDone(w.loop.ctx, t.id)
		t.mirror.answer = func(ctx context.Context) (flow.Event, error) { return flow.Event{}, committed(ctx) }
	}
	w.finishing <- t
}

// finishAll completes the tasks of finishLater in their order, until close.
func (w *window) finishAll(finisher *worker) {
	for t := range w.finishing {
		t.worker = finisher
		t.setScope()
		t.run()
		t.complete()
	}
}

func (w *window) close() {
	if w != nil {
		close(w.finishing)
	}
}
