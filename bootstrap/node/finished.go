package node

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/management/control"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/plugins/contract"
)

const (
	// comparisonInterval is how often the store of failed messages is compared with the mirror. A node that is killed within that time
	// after a message was finished on another one is updated when it returns.
	comparisonInterval = time.Second
	// comparisonTimeout is how long the mirror may take to answer.
	comparisonTimeout = 5 * time.Second
)

// compareFailed periodically removes the messages that other nodes have finished from this node's store, and offers the master those that
// the mirror lacks. The returned function stops that and compares once more, because this node may be the first to lead after a restart.
func (e *engine) compareFailed(ctx context.Context, commands *control.Service) (end func()) {
	var stopping atomic.Bool
	stop := repeat(ctx, comparisonInterval, func(ctx context.Context) {
		if stopping.Load() {
			e.removeFinished(ctx)
			return
		}
		commands.OfferFailed(ctx, func(ctx context.Context) []string {
			unheld, _ := e.compare(ctx)
			return unheld
		})
	})
	return func() {
		stopping.Store(true)
		stop()
	}
}

// repeat calls do at an interval, and a last time when the returned function is called, which waits for it. After a slow call the pause is
// longer, so that the comparisons of a large store take a small share of the time.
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
				began := time.Now()
				do(ctx)
				ticker.Reset(min(max(interval, 20*time.Since(began)), 10*interval))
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
	_, othersLed = e.compare(ctx)
	return othersLed
}

// compare is removeFinished. It also returns the remaining messages that the mirror does not hold for an operator: all of them on a node
// without a mirror, and none if the mirror does not respond.
func (e *engine) compare(ctx context.Context) (unheld []string, othersLed bool) {
	e.mu.Lock()
	store := e.failed
	e.mu.Unlock()
	if store == nil {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(ctx, comparisonTimeout)
	defer cancel()
	var unanswered error // a mirror that is away is reported elsewhere
	removed, err := store.RemoveFinished(ctx, func(ctx context.Context, ids []string, before contract.HeldMessages) (finished []string, held contract.HeldMessages, err error) {
		finished, held, unanswered = e.host().Mirror().Finished(ctx, ids, before)
		if unanswered == nil || errors.Is(unanswered, host.ErrNoMirror) {
			unheld = without(ids, finished, held.IDs)
		}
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
	return unheld, !last.IsZero() && last.Node != e.nodeID
}

// without returns the ids that are in none of the lists.
func without(ids []string, lists ...[]string) []string {
	listed := map[string]bool{}
	for _, id := range slices.Concat(lists...) {
		listed[id] = true
	}
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return listed[id] })
}

// maxNamedMessages is how many messages a line of the log names.
const maxNamedMessages = 20
