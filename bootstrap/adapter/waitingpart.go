package adapter

import (
	"sync"
	"time"
)

// divertPart gives a split-off part to the workflow's on-errors. If none takes it, for example because the failed-message store is full,
// the parent waits and the part is offered again: to fail the parent would send its delivered parts once more with every attempt. It does
// not wait if a sender or an operator is waiting for the parent's result.
func (l *loop) divertPart(parent, part *message, failure *stepError) error {
	for pauses := growing(100*time.Millisecond, 2, maxEndlessPause); ; {
		err := l.divert(part, failure)
		if err == nil || isHandled(err) || parent.retry != nil || l.isWaitedFor(parent) {
			return err
		}
		pause := pauses.NextBackOff()
		l.workflow.log.Warn("no on-error takes a failed part; its message waits", "message-id", part.id, "error", err, "pause", pause)
		parent.worker.notePendingRetry(err, pause)
		if !l.serveOperatorsFor(parent, pause) {
			return l.interrupted(parent)
		}
	}
}

// serveOperatorsFor pauses a message and meanwhile handles the retries of operators, which may be what makes room in the store. It returns
// false if receiving ended first, or the message is to be dropped.
func (l *loop) serveOperatorsFor(m *message, pause time.Duration) bool {
	m.stepWatch.fresh = false
	timer := time.NewTimer(pause)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
			return true
		case j := <-l.injected:
			l.handleAside(j, m.worker)
		case <-l.receiving.Done():
			return false
		case <-m.ctx.Done():
			return false
		}
	}
}

// handleAside runs a job on a temporary worker while w waits with its own message. A worker belongs to one goroutine.
func (l *loop) handleAside(j job, w *worker) {
	var aside sync.WaitGroup
	aside.Go(func() {
		substitute := l.newWorker()
		defer substitute.end()
		substitute.hasSlot, w.hasSlot = w.hasSlot, false
		l.handle(j, substitute)
	})
	aside.Wait()
}
