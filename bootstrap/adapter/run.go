package adapter

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/lists"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/queues"
	"github.com/understudy-ha/understudy/bootstrap/adapter/worker"
	"github.com/understudy-ha/understudy/plugins/component"
)

// run is one term as master: what the adapter has while it is started.
type run struct {
	*worker.Term
	adapter *Adapter
	keeper  *keeper
	memory  *ports.Memory
	queues  *queues.Set

	stopMemos stopMemos
	catchUp   catchUp
	// inOrder is described in opening.go.
	inOrder bool
	// started is closed when the workflows may work, or the start has failed. admitted is set before in the first case.
	started  chan struct{}
	admitted bool
	ended    sync.Once
}

func newRun(a *Adapter, with ports.Run) *run {
	r := &run{adapter: a, inOrder: !a.options.Independent, started: make(chan struct{})}
	r.stopMemos = stopMemos{run: r, stopped: map[string]bool{}}
	for i := range with.InFlight { // also for a workflow that this file lacks: that of the next master may have it
		if workflow, is := ports.StopMemo(with.InFlight[i].MessageID); is {
			r.stopMemos.stopped[workflow] = true
		}
	}
	options := worker.Options{
		Table: &a.table, Codec: a.codec, Log: a.log, Store: a.options.Failed, HandOver: a.options.HandOver, Memory: a.options.Memory,
		MaxMirrored: a.options.MaxMirrored, RedeliveryWait: a.options.RedeliveryWait, Grace: a.options.Grace, Recorder: a.options.Recorder,
		DurableMirror: a.options.DurableMirror,
		Watches:       a.options.Watches,
		WaitingLimit:  a.options.WaitingLimit,
		Abandon:       r.abandonChange,
	}
	options.Raised = a.options.Raised
	r.catchUp.ends, options.CatchingUp = map[string]time.Time{}, r.catchUp.covers
	if a.weaver != nil {
		options.LogContext = a.weaver.LogContext()
	}
	r.Term = worker.NewTerm(with, options)
	r.keeper, r.queues = newKeeper(r), r.newQueues()
	if !with.Unmirrored {
		r.Lists = lists.New(listEngine{r})
		r.memory = ports.NewMemory(with.InFlight, func(ctx context.Context, id, text string) error {
			refused, err := r.writer().WriteMemo(ctx, id, text)
			return cmp.Or(err, refused)
		})
	}
	if r.Cluster == nil {
		r.Cluster = r.identify(a.options.Cluster)
	}
	return r
}

func (r *run) writer() worker.Writer { return r.Writer(r.Log) }

// consumerContext returns the context for Consumer.Open.
func (r *run) consumerContext(ctx context.Context) context.Context {
	return ports.WithCall(ctx, func(c *ports.Call) {
		c.Format, c.History, c.Memory = r.Understood, history{r}, r.memory
		c.Cluster, c.Term = r.Cluster, r.Gate.Term()
		c.Queues, c.Lists, c.Annotate = r.Queues, r.Lists, r.Annotate
		c.Takeover = component.Takeover{Since: r.VacantSince, Mirrored: !r.Unmirrored}
	})
}

// history implements ports.History.
type history struct{ run *run }

func (h history) Undelivered(messageID string) bool { return h.run.Table.Undelivered(messageID) }

func (h history) Awaits(messageID string) bool { return h.run.Table.Awaits(messageID) }

// AwaitedIDs implements bridge.AwaitedLister.
func (h history) AwaitedIDs() []string { return h.run.Table.AwaitedIDs() }

func (h history) Finished(ctx context.Context, messageID string) (bool, error) {
	if h.run.Finished == nil {
		return false, nil
	}
	return h.run.Finished(ctx, messageID)
}

// CountFinished implements bridge.FinishedCounter.
func (h history) CountFinished(ctx context.Context, messageIDs []string) (count int) {
	if h.run.FinishedOf == nil {
		return 0
	}
	finished, _ := h.run.FinishedOf(ctx, messageIDs) // after an error, each message is recognised when it is delivered
	isFinished := make(map[string]bool, len(finished))
	for _, id := range finished {
		isFinished[id] = true
	}
	for count < len(messageIDs) && isFinished[messageIDs[count]] {
		count++
	}
	return count
}

// loopOf returns the loop of a workflow, or nil if that is not running.
func (r *run) loopOf(workflow string) *worker.Loop {
	if u := r.adapter.unit(workflow); u != nil {
		return u.loop.Load()
	}
	return nil
}

// notRunning returns the error of an operator's action that needs a workflow for which loopOf is nil.
func (r *run) notRunning(workflow string) error {
	if u := r.adapter.unit(workflow); u != nil && State(u.state.Load()) == StateRestarting {
		return fmt.Errorf("workflow %s has failed and will restart automatically: try again when it runs", workflow)
	}
	return fmt.Errorf("workflow %s does not run: start it, then try again", workflow)
}

// checkEnd closes the adapter's done if all workflows have come to the end of their input. It does not once receiving has ended,
// because messages may have been left then.
func (r *run) checkEnd() {
	for _, u := range r.adapter.units() {
		if l := u.loop.Load(); l == nil || l.Ended().IsZero() || r.Receiving.Err() != nil {
			return
		}
	}
	r.ended.Do(func() { close(r.adapter.done) })
}

// drain ends the run: it waits for messages under way until ctx ends, then cancels them. An error means that goroutines are left.
func (r *run) drain(ctx context.Context) error {
	r.StopReceiving()
	finished := make(chan struct{})
	go func() {
		defer close(finished)
		r.Background.Wait()
	}()
	select {
	case <-finished:
	case <-ctx.Done():
	}
	r.Cancel(ports.ErrStopping)
	if err := awaitEnd(finished, r.Grace, r.adapter.units()...); err != nil {
		return err
	}
	r.giveBackParked(ctx, "", r.Halted())
	r.queues.Stop()
	r.reportLost()
	if r.AtRest != nil {
		r.AtRest()
	}
	return nil
}

// reportLost logs the waiting messages that end with a term without a mirror.
func (r *run) reportLost() {
	if !r.Unmirrored {
		return
	}
	r.Table.Each(func(id string, w *inflight.Waiting, _ inflight.Owner) {
		if w != nil && (w.Status == flow.Leftover || w.Status == flow.OnHold) {
			r.Log.Error(worker.LostText, "workflow", w.WorkflowID, "message-id", id)
		}
	})
}

// giveBackParked fails the open deliveries of held messages, of one workflow or, with "", of all.
func (r *run) giveBackParked(ctx context.Context, workflow string, why error) {
	if settle := r.Table.UnparkAll(workflow); settle != nil {
		ctx, cancel := worker.Extended(ctx, r.Grace)
		defer cancel()
		_ = settle(ctx, why) // a source that cannot be reached has the message all the same
	}
}

// awaitEnd waits for work that has been cancelled. Its error names those of the units that have not given up.
func awaitEnd(ended <-chan struct{}, grace time.Duration, units ...*unit) error {
	select {
	case <-ended:
		return nil
	case <-time.After(grace):
	}
	var stuck []string
	for _, u := range units {
		if l := u.loop.Load(); l != nil && !isClosed(l.Finished()) {
			stuck = append(stuck, u.cfg.ID)
		}
	}
	return fmt.Errorf("a component did not give up %s after it was cancelled, in workflow %s: end the process", grace, strings.Join(stuck, ", "))
}

// awaitStart waits until the workflows may work. It returns false if the start has failed.
func (r *run) awaitStart() bool {
	<-r.started
	return r.admitted
}
