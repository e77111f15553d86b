package adapter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/recovery"
	"github.com/understudy-ha/understudy/bootstrap/adapter/worker"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

// ErrNotRunning is returned by operations that need running workflows.
var ErrNotRunning = errors.New("the workflows do not run on this node: run the command on the master")

// RetryState is what has become of a message that was tried again.
type RetryState string

// The states.
const (
	// RetryDone: it came to its end.
	RetryDone RetryState = "done"
	// RetryDoneBefore: it had come to its end before, on another node; nothing was produced.
	RetryDoneBefore RetryState = "done before"
	// RetryOnError: it failed, and is with an on-error.
	RetryOnError RetryState = "with on-error"
	// RetryFailedAgain: it failed, and is where it was.
	RetryFailedAgain RetryState = "failed again"
	// RetryReturned: it failed, and its source has it.
	RetryReturned RetryState = "given back to its source"
	// RetryLeft: this node stopped leading meanwhile; it is where it was, or in the mirror for the next master.
	RetryLeft RetryState = "left"
	// RetryDropped: an operator has dropped it meanwhile.
	RetryDropped RetryState = "dropped"
	// RetryUnderWay: it is still under way.
	RetryUnderWay RetryState = "under way"
	// RetryGroupClosed: it is the member of a queue, and its group is delivered next.
	RetryGroupClosed RetryState = "group closed"
)

// Outcome is the end of a retry.
type Outcome struct {
	State RetryState
	// Error is why it failed, if it has. A text that begins with "warning: " may follow.
	Error string
}

var retryStates = map[flow.OutcomeKind]RetryState{
	flow.Done: RetryDone, flow.Repeated: RetryDoneBefore, flow.OnError: RetryOnError, flow.Stored: RetryFailedAgain, flow.Held: RetryFailedAgain,
	flow.Dropped: RetryDropped, flow.Returned: RetryReturned, flow.Left: RetryLeft,
}

// order is a retry or a release, with the loop that it is for.
type order struct {
	*worker.Retry
	loop    *worker.Loop
	warning string
	// inLine is set for a release that only waits for its turn. It has a warning, and nothing else.
	inLine bool
	// mayHaveArrived is set if a receiver may have the message from an earlier attempt.
	mayHaveArrived bool
	// keepsResults is that of its recovery.Plan.
	keepsResults bool
	// needsOperator is why only an operator may give the order, or "".
	needsOperator string
}

const adviceOnKeptResults = "the retry has used the results of the earlier attempt; if one of them is the cause, " +
	"bootstrap failed retry --from-start calls those services again, also those that write"

// warnings returns the warnings that are known so far.
func (o *order) warnings() string {
	if o.mayHaveArrived && o.Edited.Load() {
		return WithWarning(o.warning, "a receiver may have the original, and can take the edited content as a second message or ignore it; check there")
	}
	return o.warning
}

// await returns the end of the message as its operator sees it. refused may be nil.
func (o *order) await(ctx context.Context, refused <-chan error) (Outcome, error) {
	if o.inLine {
		return Outcome{RetryUnderWay, o.warning}, nil
	}
	var end flow.Outcome
	select {
	case end = <-o.Outcome:
	case err := <-refused:
		return Outcome{}, err
	case <-ctx.Done():
		if len(o.Outcome) == 0 {
			return Outcome{RetryUnderWay, o.warnings()}, nil
		}
		end = <-o.Outcome
	}
	text := o.warnings()
	if o.keepsResults && end.Kind == flow.Stored && component.IsContent(end.Err) && !strings.Contains(end.Err.Error(), "--from-start") {
		text = WithWarning(text, adviceOnKeptResults)
	}
	if end.Err != nil {
		text = strings.TrimSuffix(end.Err.Error()+"; "+text, "; ")
	}
	return Outcome{retryStates[end.Kind], text}, nil
}

// RetryFailed sends a message through its workflow again, with its id and its metadata, and waits for its end until ctx ends. The
// message continues after that. The workflow has to run.
func (a *Adapter) RetryFailed(ctx context.Context, id string) (Outcome, error) {
	only := a.RetryBatch(ctx, []string{id}, 0)[0]
	return only.Outcome, only.Refused
}

// startRetry returns when a worker has taken the message.
func (r *run) startRetry(ctx context.Context, id string, choice recovery.Choice, check func(id string) error) (*order, error) {
	held, err := r.reserveIf(ctx, id, check)
	if err != nil {
		return nil, err
	}
	retry, err := r.prepareRetry(ctx, held, choice)
	if err == nil && !retry.inLine {
		err = retry.loop.Inject(ctx, retry.Retry)
	}
	if err != nil {
		r.putBack(held)
		return nil, err
	}
	return retry, nil
}

// batchTime is how long RetryBatch starts messages. It bounds how long an operator is without a result while the receiver is slow.
const batchTime = 2 * time.Second

// BatchOutcome is the end of one message of a batch.
type BatchOutcome struct {
	Outcome
	// Refused is why the message was not retried; nil if it was.
	Refused error
}

// RetryBatch is RetryFailed for several messages. It hands them to the workers in their order, without waiting for the end of each, so
// all workers of a pool are used and a pool of one keeps the order. It stops starting messages after batchTime: the result has an
// outcome for the first ids, at least one, and the caller continues with the rest. timeout limits the wait for a worker, and the wait for
// the ends after the last start; 0 is no limit.
func (a *Adapter) RetryBatch(ctx context.Context, ids []string, timeout time.Duration) []BatchOutcome {
	return a.RetryChosen(ctx, ids, timeout, recovery.Choice{})
}

// RetryChosen is RetryBatch with an operator's choice for all the messages.
func (a *Adapter) RetryChosen(ctx context.Context, ids []string, timeout time.Duration, choice recovery.Choice) []BatchOutcome {
	return a.RetrySupervised(ctx, ids, timeout, choice, Supervision{})
}

// RetrySupervised is RetryChosen under a Supervision.
func (a *Adapter) RetrySupervised(ctx context.Context, ids []string, timeout time.Duration, choice recovery.Choice, s Supervision) []BatchOutcome {
	r := a.current.Load()
	if r == nil {
		return []BatchOutcome{{Refused: ErrNotRunning}}
	}
	limited := func(ctx context.Context) (context.Context, context.CancelFunc) {
		if timeout <= 0 {
			return context.WithCancel(ctx)
		}
		return context.WithTimeout(ctx, timeout)
	}
	var outcomes []BatchOutcome
	var ends []*order
	began := time.Now()
	for _, id := range ids {
		starting, cancel := limited(ctx)
		end, err := r.startRetry(starting, id, choice, s.Check)
		cancel()
		if err != nil && r.Receiving.Err() != nil { // the term ends, so the other messages would be refused too
			if len(outcomes) == 0 {
				return []BatchOutcome{{Refused: ErrNotRunning}}
			}
			break
		}
		outcomes, ends = append(outcomes, BatchOutcome{Refused: a.notFailed(id, err)}), append(ends, end)
		if ctx.Err() != nil || time.Since(began) >= batchTime {
			break
		}
	}
	waiting, cancel := limited(ctx)
	defer cancel()
	for i, end := range ends {
		if end != nil {
			outcomes[i].Outcome, outcomes[i].Refused = s.await(waiting, ids[i], end, nil)
		}
	}
	return outcomes
}

// notFailed explains why a message can be neither tried again nor dropped: mostly another operator has just sent it.
func (a *Adapter) notFailed(id string, err error) error {
	if f, known := a.Flight(id); known && errors.Is(err, ports.ErrNoSuchFailed) {
		return fmt.Errorf("message %s is in flight: %s; bootstrap inflight show %s has more", id, f.Activity, id)
	}
	return err
}

// reserved is a message that waited for an operator, with its claim.
type reserved struct {
	inflight.Waiting
	claim *inflight.Claim
}

// reserve claims a message that waits for an operator, and ends its wait.
func (r *run) reserve(ctx context.Context, id string) (reserved, error) {
	return r.reserveIf(ctx, id, nil)
}

// reserveIf is reserve with a Supervision.Check, which may be nil.
func (r *run) reserveIf(ctx context.Context, id string, check func(id string) error) (reserved, error) {
	select {
	case <-r.keeper.listed:
	case <-r.Receiving.Done():
	case <-ctx.Done():
		return reserved{}, fmt.Errorf("the failed-message store is still being read: %w", ctx.Err())
	}
	w := r.Table.Get(id)
	if w.Status.ForOperator() {
		claim := r.Table.Claim(ctx, id)
		if claim == nil {
			return reserved{}, fmt.Errorf("message %s is under way", id)
		}
		if now := r.Table.Get(id); now.Failed().Attempts > w.Failed().Attempts {
			claim.Release()
			return reserved{}, fmt.Errorf("message %s has just been retried, and has failed again: see bootstrap failed show %s", id, id)
		}
		if check != nil {
			if err := check(id); err != nil {
				claim.Release()
				return reserved{}, err
			}
		}
		var found bool
		if w, found = claim.Take(flow.OnHold, flow.InStore); found {
			return reserved{w, claim}, nil
		}
		claim.Release()
	}
	if w.Status == flow.Awaited {
		return reserved{}, fmt.Errorf("message %s waits for its source to deliver it again", id)
	}
	return reserved{}, fmt.Errorf("%w: %q", ports.ErrNoSuchFailed, id)
}

// putBack undoes reserve.
func (r *run) putBack(m reserved) {
	r.Table.Put(m.Waiting)
	m.claim.Release()
}

// prepareRetry returns the order to retry or release a message. It has released the claim if order.inLine is set.
func (r *run) prepareRetry(ctx context.Context, m reserved, choice recovery.Choice) (*order, error) {
	l := r.loopOf(m.WorkflowID)
	switch {
	case l == nil && r.adapter.unit(m.WorkflowID) != nil:
		return nil, r.notRunning(m.WorkflowID)
	case l == nil:
		return nil, fmt.Errorf("this adapter has no workflow %q: add it and try again, or drop the message", m.WorkflowID)
	}
	if waits, err := r.releaseIntoLine(m); waits != nil || err != nil {
		return waits, err
	}
	retry := &worker.Retry{
		Replay: worker.Replay{Claim: m.claim}, Order: flow.Order{From: m.Status}, Was: m.Waiting, Outcome: make(chan flow.Outcome, 1),
		Outdated: choice.Outdated,
	}
	var stored *ports.Failed
	if m.Status == flow.InStore && r.Store != nil {
		f, err := r.loadFailed(ctx, &retry.Was)
		if f.Payload == nil { // a store that cannot be written does not prevent a retry
			return nil, err
		}
		f = r.ForRetry(f)
		stored, retry.Order.Stored, retry.Order.Attempts = &f, true, f.Attempts
		retry.Corrected = r.isCorrected(f)
	}
	choice.Outdated = false
	plan := r.plan(&l.Workflow.Policy, &retry.Was, *cmp.Or(stored, new(retry.Was.Failed())), choice)
	if err := r.follow(ctx, plan, retry, stored); err != nil {
		return nil, err
	}
	record := &retry.Record
	if complete := r.adapter.options.WithCredentials; complete != nil && stored != nil {
		record.Payload = complete(ctx, m.MessageID, record.Payload)
	}
	at := flow.Bookmark{Route: r.RouteOf(record.Payload), Step: record.Step, Failed: m.Status == flow.InStore, Released: true}
	if _, _, err := l.Workflow.Policy.Locate(at); err != nil {
		return nil, fmt.Errorf("the message cannot continue in workflow %s: %w; change the adapter file back or give the services "+
			"the ids that the message knows, and try again, or drop the message", m.WorkflowID, err)
	}
	unordered, err := r.checkValue(l.Workflow, &m, record)
	if err != nil {
		return nil, err
	}
	warning := WithWarning(WithWarning(warningOf(&l.Workflow.Policy, at), unordered), plan.Warning)
	o := &order{Retry: retry, loop: l, warning: warning, mayHaveArrived: record.Writes().MayHaveArrived(), keepsResults: plan.KeepsResults}
	o.needsOperator = plan.NeedsReview
	if stored != nil {
		o.warning = WithWarning(warning, stored.AmendmentWarning())
		o.needsOperator = cmp.Or(o.needsOperator, stored.AmendmentWarning())
	}
	if stored != nil && !stored.Edited.IsZero() {
		o.needsOperator = "an operator has edited it"
	}
	return o, nil
}

// WithWarning adds a warning, which may be empty, to an Outcome.Error.
func WithWarning(text, warning string) string {
	switch {
	case warning == "":
		return text
	case text == "":
		return "warning: " + warning
	case strings.Contains(text, "warning: "):
		return text + "; " + warning
	}
	return text + "; warning: " + warning
}

// warningOf returns what a deployment has changed about the services of a message, or "".
func warningOf(p *flow.Policy, at flow.Bookmark) string {
	var changes []string
	if twice := p.Lookalike(at); twice != "" {
		changes = append(changes, "it passes "+twice)
	}
	for _, id := range p.Bypassed(at) {
		changes = append(changes, "it bypasses the new service "+id+", which comes before its next step")
	}
	for _, id := range p.Outdated(at) {
		changes = append(changes, "it keeps the result of an earlier version of the service "+id)
	}
	if len(changes) == 0 {
		return ""
	}
	return "warning: " + strings.Join(changes, "; ")
}

// loadFailed returns a failed message for its retry. That does not wait for the disk to take a message of an earlier master.
func (r *run) loadFailed(ctx context.Context, w *inflight.Waiting) (ports.Failed, error) {
	if w.Payload != nil {
		if _, err := r.Store.Get(ctx, w.MessageID); errors.Is(err, ports.ErrNoSuchFailed) {
			w.Correct(r.keeper.get(w.MessageID).Correction) // a returning node may have brought it after the message
			return w.Failed(), nil
		}
	}
	return r.keeper.sync(ctx, w)
}

// Release lets a held message continue at its step, as soon as a worker is free, and waits up to wait for its end. The message is held
// again if it fails and no on-error takes it, or if its workflow stops before a worker has it. The mirror records the release when a
// worker has the message, so that it also continues after a takeover; an older mirror learns of it with the message's next change.
func (a *Adapter) Release(ctx context.Context, id string, wait time.Duration, who string) (Outcome, error) {
	return a.ReleaseSupervised(ctx, id, wait, who, Supervision{})
}

// ReleaseSupervised is Release under a Supervision. The member of a queue is not checked.
func (a *Adapter) ReleaseSupervised(ctx context.Context, id string, wait time.Duration, who string, s Supervision) (Outcome, error) {
	r := a.current.Load()
	if r == nil {
		return Outcome{}, ErrNotRunning
	}
	if cluster.IsMember(id) {
		return r.releaseMember(ctx, id, who)
	}
	held, err := r.reserveIf(ctx, id, s.Check)
	switch {
	case errors.Is(err, ports.ErrNoSuchFailed):
		return Outcome{}, a.notHeld(id)
	case err != nil:
		return Outcome{}, err
	case held.Status == flow.InStore:
		r.putBack(held)
		return Outcome{}, fmt.Errorf("message %s has failed, and is not on hold: bootstrap failed retry %s sends it again", id, id)
	}
	retry, err := r.prepareRetry(ctx, held, recovery.Choice{})
	if err != nil {
		r.putBack(held)
		return Outcome{}, err
	}
	if retry.inLine {
		return retry.await(ctx, nil)
	}
	retry.Order.Release, retry.Who = true, who
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	return s.await(ctx, id, retry, retry.loop.Offer(retry.Retry)) //nolint:contextcheck // it waits for a worker also when the caller has gone
}

// notHeld returns why a message cannot be released.
func (a *Adapter) notHeld(id string) error {
	f, known := a.Flight(id)
	if !known {
		return fmt.Errorf("%w: %q", ErrNoSuchInFlight, id)
	}
	switch f.Activity {
	case ActivityStopped:
		return fmt.Errorf("message %s is not on hold: it continues when workflow %s is started", id, f.Workflow)
	case ActivityInLine:
		return fmt.Errorf("message %s is not on hold: it continues after message %s, which has the same value of order-by", id, f.Behind)
	case ActivityQueued:
		return fmt.Errorf("message %s is not on hold: it continues when a worker is free", id)
	}
	return fmt.Errorf("message %s is not on hold: %s", id, f.Activity)
}
