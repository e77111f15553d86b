package worker

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
)

// progress is the part of a task that other goroutines may read at any time.
type progress struct {
	// at is the step that has the message now, or nil. bookmark is nil until the message is loaded.
	at        atomic.Pointer[string]
	bookmark  atomic.Pointer[flow.Bookmark]
	producing atomic.Bool
	// ending is set before the sender gets the result of a message that does not keep its id.
	ending atomic.Bool
	// since is when the message came in, in Unix nanoseconds; 0 before that is known.
	since atomic.Int64
	// retry is why the current step has not finished; nil if nothing has failed.
	retry atomic.Pointer[pendingRetry]
	// latest is the step that has begun last, and failed the last one that had to repeat an attempt.
	latest, failed atomic.Pointer[string]
	// waitEnd is when the last planned wait ends or has ended, on the clock of stats.Now; 0 if there has been none.
	waitEnd atomic.Int64
}

// pendingRetry is the failure of the last attempt of a step, and when the next one is due.
type pendingRetry struct {
	failure error
	next    time.Time
}

func (r *pendingRetry) String() string {
	next := "it is tried again now"
	if wait := time.Until(r.next); wait > 0 {
		next = fmt.Sprintf("it is tried again in %s", max(wait.Round(time.Second), time.Second))
	}
	return fmt.Sprintf("%v; %s", r.failure, next)
}

// setStep notes the step that begins with the message or, with nil, that no step has it.
func (p *progress) setStep(step *string) {
	p.at.Store(step)
	if p.retry.Load() != nil {
		p.retry.Store(nil)
	}
	if step != nil {
		p.latest.Store(step)
	}
	p.endWait()
}

// setRetry notes that the latest step has failed, and repeats its attempt.
func (p *progress) setRetry(retry *pendingRetry) {
	p.retry.Store(retry)
	p.failed.Store(p.latest.Load())
	p.endWait()
}

func (p *progress) endWait() {
	if end := p.waitEnd.Load(); end != 0 {
		p.waitEnd.CompareAndSwap(end, min(end, int64(stats.Now())))
	}
}

// longestWait keeps the end of a planned wait from overflowing.
const longestWait = 10 * 365 * 24 * time.Hour

// planWait is ports.Call.PlanWait. A step that has failed cannot plan a wait, or each of its attempts would hide the outage.
func (w *worker) planWait(length time.Duration) {
	t := w.current.Load()
	if t == nil {
		return
	}
	p := &t.progress
	failed := p.failed.Load()
	if length <= 0 || failed != nil && failed == p.latest.Load() {
		p.endWait()
		return
	}
	p.waitEnd.Store(int64(stats.Now() + min(length, longestWait)))
	w.loop.Workflow.Stats.WaitPlanned()
}

func (p *progress) setReceived(t time.Time) {
	if !t.IsZero() {
		p.since.Store(t.UnixNano())
	}
}

func (p *progress) received() time.Time {
	if since := p.since.Load(); since != 0 {
		return time.Unix(0, since)
	}
	return time.Time{}
}

func (p *progress) showBookmark(content *payload.Payload) { p.bookmark.Store(new(bookmarkOf(content))) }

// Digest implements inflight.Owner. An ending message has none: its sender may correct it before the claim is released.
func (t *task) Digest() string {
	if t.progress.ending.Load() {
		return ""
	}
	return t.digest
}

// Progress implements inflight.Owner.
func (t *task) Progress() inflight.Progress { return t.progress.describe(t.loop.Workflow) }

func (p *progress) describe(w *Workflow) inflight.Progress {
	shown := inflight.Progress{Workflow: w.Config.ID, Producing: p.producing.Load(), Received: p.received()}
	if at := p.at.Load(); at != nil {
		shown.At = *at
	}
	if end := p.waitEnd.Load(); end != 0 {
		shown.Due = time.Now().Add(time.Duration(end) - stats.Now())
	}
	if b := p.bookmark.Load(); b != nil {
		shown.Step, shown.Route = b.Step, b.Route
	}
	if retry := p.retry.Load(); retry != nil {
		shown.Reason = retry.String()
	} else if shown.At == w.Producer.ID {
		if err := w.Producer.Unconnected(); err != nil {
			shown.Reason = fmt.Sprintf("the producer is unable to work: %v; it is tried again automatically", err)
		}
	}
	return shown
}
