package node

import (
	"context"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
)

const (
	// comparisonInterval is how often the store of failed messages is compared with the mirror. A node that is killed within that time after a
	// message was finished on another one is told when it is back.
	comparisonInterval = time.Second
	// comparisonTimeout is how long the mirror may take to answer.
	comparisonTimeout = 5 * time.Second
)

// compareFailed removes what other nodes have finished from this node's store of failed messages, again and again until the returned function is
// called. That does it once more, because this node may be the first to lead when the whole cluster is started again.
func (e *engine) compareFailed(ctx context.Context) (end func()) {
	return repeat(ctx, comparisonInterval, func(ctx context.Context) { e.removeFinished(ctx) })
}

// repeat calls do at an interval, and a last time when the returned function is called, which waits for it.
func repeat(ctx context.Context, interval time.Duration, do func(context.Context)) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				do(ctx)
			case <-ctx.Done():
				return
			}
		}
	}()
	return func() {
		cancel()
		<-ended
		do(context.WithoutCancel(ctx))
	}
}

// removeFinished removes the messages that, as the mirror proves, have come to their end on another node from the store of this one.
// It reports whether another node led when the mirror had messages of this store last.
func (e *engine) removeFinished(ctx context.Context) (othersLed bool) {
	e.mu.Lock()
	store := e.failed
	e.mu.Unlock()
	if store == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, comparisonTimeout)
	defer cancel()
	var unanswered error // a mirror that is away is reported elsewhere
	removed, err := store.RemoveFinished(ctx, func(ctx context.Context, ids []string, before contract.HeldMessages) (finished []string, held contract.HeldMessages, err error) {
		finished, held, unanswered = e.host().Finished(ctx, ids, before)
		return finished, held, unanswered
	})
	if len(removed) > 0 {
		e.log.Info("failed messages have come to their end, and are removed from the store of this node", "count", len(removed),
			"message_ids", removed[:min(len(removed), maxNamedMessages)])
	}
	fault := ""
	if err != nil && unanswered == nil {
		fault = err.Error()
	}
	if before := e.comparisonFault.Swap(&fault); fault != "" && (before == nil || *before != fault) {
		e.log.Warn("the store of failed messages may have messages that another node has finished: they could not be removed, or it could not be "+
			"noted which the mirror has; it is tried again", "error", fault)
	}
	last := store.MirroredIn()
	return !last.IsZero() && last.Node != e.nodeID
}

// maxNamedMessages is how many messages a line of the log names.
const maxNamedMessages = 20
