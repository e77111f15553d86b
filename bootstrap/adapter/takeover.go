package adapter

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/adapter/worker"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/logid"
	"github.com/understudy-ha/understudy/internal/wait"
)

// takeoverWrites is how many messages a takeover holds or drops at once. Their changes share the round trips to the standbys, which no
// workflow starts before.
const takeoverWrites = 256

// takeOver decides what becomes of each message that was in flight, before anything new can come in.
func (r *run) takeOver(ctx context.Context, entries []ports.Entry) error {
	if err := r.inheritCounters(ctx, entries); err != nil {
		return err
	}
	if err := r.inheritLists(ctx, entries); err != nil {
		return err
	}
	r.InheritRequests(entries)
	r.Books.Inherit(entries)
	r.CacheKeys.Inherit(entries, false)
	first, late := &takeover{run: r, table: r.Table}, &takeover{run: r}
	if entries = r.queues.Inherit(entries); r.Backlog == nil || len(r.Backlog.Queued) == 0 {
		r.queues.Load()
	}
	if r.Backlog != nil {
		entries = late.deferBacklog(entries) //nolint:contextcheck // the backlog is loaded within the term
	}
	err := first.inherit(ctx, entries)
	r.Background.Go(r.retryPostponed)
	if r.Unmirrored { // only the store can recognize a stored message that its source delivers again
		r.keeper.list() //nolint:contextcheck // it has the context of the term
		return err
	}
	r.Background.Go(func() { //nolint:contextcheck // it has the context of the term
		if !r.awaitStart() {
			return
		}
		if r.Backlog != nil && len(r.Backlog.Families) >= manyFailed {
			wait.Sleep(r.Receiving, headStart)
		}
		r.Table.Complete()
		r.loadMembers()
		r.Books.OpenInherited()
		first.findUnbegunLate()
		for _, release := range append(first.releases, late.releases...) {
			if r.Receiving.Err() == nil {
				release()
			}
		}
		r.keeper.reconcile()
	})
	return err
}

// TakeUp gives a running adapter messages that only a returning node had, and that are now committed in the mirror. They are treated like
// those of Run.InFlight. For a message that this adapter has already, only the mark of a possible duplicate is taken over. TakeUp returns
// when each message has been decided about. An error names the messages that could not be resumed; the others are still resumed.
func (a *Adapter) TakeUp(ctx context.Context, entries []ports.Entry) error {
	ids := []string{theFile}
	for i := range entries {
		ids = append(ids, entries[i].WorkflowID)
	}
	r, unlock, err := a.lockWorkflows(ctx, ids...)
	if err != nil {
		return err
	}
	defer unlock()
	if err := r.adoptCounters(ctx, entries); err != nil {
		return err
	}
	r.InheritRequests(entries)
	r.CacheKeys.Inherit(entries, true)
	if entries, err = r.adoptLists(ctx, entries); err != nil {
		return err
	}
	t := &takeover{run: r, table: r.Table, claims: map[string]*inflight.Claim{}}
	entries, err = r.queues.Adopt(ctx, entries)
	err = errors.Join(err, t.inherit(ctx, entries))
	for _, claim := range t.claims {
		claim.Release()
	}
	for _, u := range a.units() {
		awaited := func(e ports.Entry) bool { return e.WorkflowID == u.cfg.ID && r.Table.Awaits(e.MessageID) }
		if l := u.loop.Load(); l != nil && slices.ContainsFunc(entries, awaited) {
			l.AwaitSource()
		}
	}
	return err
}

// recordTransient lets the mirror of a later master adopt even the uncommitted receptions of a workflow whose source may lose them.
func (r *run) recordTransient(ctx context.Context, w *workflow) error {
	path, text := strings.TrimPrefix(cluster.TransientMemo, ports.MemoryPrefix)+w.Config.ID, ""
	if w.Policy.Source.Transient && !w.Policy.Source.OffersLatest {
		text = "yes"
	}
	if r.memory == nil || r.memory.Recall(path) == text {
		return nil
	}
	return r.memory.Remember(ctx, path, text)
}

// takeover is a set of entries from another master.
type takeover struct {
	*run
	// table gets the messages. It is that of the run, except for a backlog.
	table *inflight.Table
	// claims is nil unless the entries are from a returning node, so that this term may have the same messages.
	claims map[string]*inflight.Claim
	// records are the messages that are still to be decided about.
	records []flow.Record
	// onTrial has the reason for holding each message that the last master left on trial.
	onTrial map[string]string
	// sinceProgress is the result of record.TakeoversSinceProgress.
	sinceProgress map[string]int
	// releases remove the memos of messages that are not among the entries.
	releases []func()
	// heads are the records that are first in their lines of order-by, unless the backlog has an earlier message.
	heads []string
}

// deferBacklog prepares the takeover of the backlog, and returns the entries that are not memos of its messages.
func (t *takeover) deferBacklog(entries []ports.Entry) (rest []ports.Entry) {
	var memos []ports.Entry
	t.Table.Defer(t.Backlog.Families, t.Backlog.Counts, func(table *inflight.Table) {
		loaded, err := t.Backlog.Load(t.Work)
		if loaded = t.queues.Inherit(loaded); err == nil && t.Backlog.Members == nil {
			t.queues.Load()
		}
		if t.table = table; err != nil || t.inherit(t.Work, append(loaded, memos...)) != nil {
			t.Cancel(ports.ErrGateShut) // before any worker continues with an incomplete table
		}
	})
	for _, e := range entries {
		if m := record.ParseMemo(e.MessageID); (m.Prefix == ports.SplitPrefix || m.Prefix == ports.NotePrefix) && t.Table.IsDeferred(m.MessageID) {
			memos = append(memos, e)
		} else {
			rest = append(rest, e)
		}
	}
	for _, e := range memos {
		if record.ParseMemo(e.MessageID).Key == record.PostponedNote {
			t.Table.ExpectPostponed(string(e.Payload))
		}
	}
	return rest
}

// inherit is the one way in for entries that this term has not written: at a takeover or a restore, from the backlog, or from a returning node.
func (t *takeover) inherit(ctx context.Context, entries []ports.Entry) error {
	byID := make(map[string]*ports.Entry, len(entries))
	for i := range entries {
		byID[entries[i].MessageID] = &entries[i]
	}
	t.readMemos(ctx, entries, byID)
	for _, e := range entries {
		if ports.IsMemo(e.MessageID) {
			continue
		}
		if takeovers, found := t.sinceProgress[e.MessageID]; found {
			e.Takeovers = min(e.Takeovers, takeovers)
		}
		if err := t.admit(ctx, flow.Record{Entry: e}, byID); err != nil {
			return err
		}
	}
	if err := t.holdOnTrial(ctx); err != nil {
		return err
	}
	t.findUnbegun()
	t.suspectAll()
	slices.SortStableFunc(t.records, func(a, b flow.Record) int { return flow.ByArrival(&a, &b) })
	faults, replays := make([]error, len(t.records)), map[*worker.Loop][]worker.Replay{}
	var writing errgroup.Group
	writing.SetLimit(takeoverWrites)
	for i, record := range t.records {
		switch d, claim, l := t.decide(record), t.claims[record.MessageID], t.loopOf(record.WorkflowID); { //nolint:contextcheck // a note is removed with the context of the term
		case d.verdict.Commits():
			writing.Go(func() error {
				if err := t.enact(ctx, d); err != nil {
					faults[i] = fmt.Errorf("resume message %s: %w", logid.Of(record.MessageID), err)
				}
				return nil
			})
		case d.verdict == flow.Replay && claim != nil && l != nil:
			delete(t.claims, record.MessageID)
			replays[l] = append(replays[l], worker.Replay{Claim: claim, Record: d.record})
		default:
			t.table.Put(inflight.Waiting{Record: d.record, Status: waitsAs[d.verdict]})
		}
	}
	_ = writing.Wait() // faults has the errors
	// Only now does a message that was put on hold block the later ones of its key.
	for l, ordered := range replays {
		l.ReplayLater(ordered...)
	}
	return errors.Join(faults...)
}

func (t *takeover) readMemos(ctx context.Context, entries []ports.Entry, byID map[string]*ports.Entry) {
	t.onTrial = map[string]string{}
	t.sinceProgress = record.TakeoversSinceProgress(entries)
	if finished := t.InheritNotes(entries); t.claims == nil { // otherwise the messages may be those of this term
		t.ForgetNotes(slices.Sorted(maps.Keys(finished))...)
	}
	for _, e := range entries {
		memo := record.ParseMemo(e.MessageID)
		switch id := memo.MessageID; {
		case memo.Key == record.PostponedNote && t.mayLackWrites():
			t.EndPostponement(id)
		case memo.Prefix == ports.TrialPrefix:
			t.onTrial[id] = string(e.Payload)
		case memo.Prefix == ports.CorrectionPrefix:
			if edit, err := record.ParseCorrection(e.Payload); err != nil {
				t.Log.Error("the correction of a failed message cannot be read; edit the message again", "message-id", id, "error", err)
			} else if edit.Edited > t.keeper.get(id).Edited {
				t.keeper.note(id, func(m *kept) { m.Correction = edit })
			}
		case memo.Prefix == ports.SplitPrefix: // the part has ended before its parent
			if part, _ := record.ParsePartID(id); byID[part.Parent] != nil || t.claims != nil || t.IsReturned(part.Parent) {
				t.table.AddPart(id, record.ParseFailedStep(string(e.Payload)))
				t.table.AddSplitMemo(id)
			} else {
				t.releases = append(t.releases, func() { t.ReleaseSplitMemo(id) })
			}
		case t.claims != nil:
			t.stopMemos.takeUp(ctx, e.MessageID)
		}
	}
}

// mayLackWrites reports whether another master may have done work that the entries do not reflect.
func (t *takeover) mayLackWrites() bool { return t.claims != nil || t.Incomplete || t.MissingTerm != 0 }

// admit completes a record. It releases one that a crash has left incomplete, and puts a failed message straight into the table.
func (t *takeover) admit(ctx context.Context, r flow.Record, byID map[string]*ports.Entry) error {
	id := r.MessageID
	r.Ticket = record.TicketOf(t.Codec, r.Payload)
	r.Correct(t.keeper.get(id).Correction)
	part, isPart := record.ParsePartID(id)
	parent := byID[part.Parent]
	whole := !record.IsHalfInserted(&r.Entry, t.onTrial[id]) && (!isPart || parent == nil || flow.RepairPart(&r, part, parent))
	if whole && isPart {
		if r.Correction != 0 { // a correction has the step of the stored version, which does not show how far the part has come
			parent = nil
		}
		by := record.FailedStepOf(&r.Entry, parent)
		e, _ := record.ParseEnvelope(t.Codec.Envelope(r.Payload)) // damage is reported when the part is loaded
		by.Part = e.Part
		t.table.AddPart(id, by)
	}
	switch {
	case t.claims != nil && !t.claim(ctx, &r, whole):
		return nil
	case !whole:
		if record.IsPart(id) { // or it would keep the notes of its parent
			t.ForgetNotes(id)
		}
		return t.writer().Release(ctx, id)
	case t.claims == nil:
		t.table.Inherit(id)
	}
	if r.State != cluster.EntryHeld || r.FinishedElsewhere {
		t.keeper.note(id, func(m *kept) { m.resumed = true })
	} else if verdict, _ := flow.TakeOver(&r, nil, t.adapter.unit(r.WorkflowID) != nil); verdict == flow.KeepFailed {
		t.table.Put(inflight.Waiting{Record: r, Status: flow.InStore})
		return nil
	}
	t.records = append(t.records, r)
	return nil
}

// claim merges a returning node's record with what this term has of the message. It returns false if nothing is left to decide.
func (t *takeover) claim(ctx context.Context, r *flow.Record, whole bool) bool {
	id := r.MessageID
	if part, is := record.ParsePartID(id); is && t.table.HasWorker(part.Parent) {
		t.table.MarkSent(part.Parent) // its worker does not know that it has to leave the part out
	}
	if r.PossibleDuplicate && t.table.MarkSent(id) {
		return false
	}
	claim, _ := t.table.TryClaim(id)
	if claim == nil {
		return false
	}
	if t.claims[id] = claim; !whole {
		known := t.table.Get(id)
		return known.Status == flow.NotWaiting || known.StoreOnly // otherwise the mirror has kept the entry of this term
	}
	if r.State != cluster.EntryHeld {
		// Its source may have delivered it again. This changes nothing for an id that is in flight.
		if ports.Commit(ctx, t.Mirror, ports.Received(r.Entry)).Done {
			t.ConfirmAdopted(id) //nolint:contextcheck // a note is removed with the context of the term
			return false
		}
	}
	known, found := claim.Take(flow.Awaited, flow.OnHold, flow.InStore, flow.Leftover, flow.Undecided)
	if found {
		r.Parts = known.Parts
		r.Merge(known.Writes())
	} else if !r.Ticket.IsZero() { // later messages with its value wait while it is judged
		claim.Join(r.WorkflowID, r.Ticket)
	}
	if known.Status == flow.Leftover { // this term has received it from its source
		t.ConfirmAdopted(id) //nolint:contextcheck // likewise
	}
	return true
}

// holdOnTrial holds the messages that were on trial when the last term ended, and updates records accordingly.
func (t *takeover) holdOnTrial(ctx context.Context) error {
	for i := range t.records {
		e := &t.records[i].Entry.Entry
		reason, found := t.onTrial[e.MessageID]
		if !found || e.State == cluster.EntryHeld || e.FinishedElsewhere || t.claims != nil { // a trial on a node that led alone does not count
			continue
		}
		// Silence is no proof of a crash, so it counts only against a message that has outlasted other masters too.
		if l := t.loopOf(e.WorkflowID); t.FellSilent && l != nil && !l.Workflow.Policy.IsSuspect(&t.records[i]) {
			continue
		}
		// The trial of many parts is long. If one of them is poison, the next trial begins with it, and has no progress.
		progressed := t.sinceProgress[e.MessageID] == 1
		if progressed || strings.HasPrefix(reason, flow.ProvisionalTrial) {
			t.records[i].Retrial = true
			continue
		}
		t.Log.Error("a message is held for an operator", "workflow", e.WorkflowID, "message-id", e.MessageID, "reason", reason)
		if err := t.writer().Hold(ctx, e.MessageID, reason); err != nil {
			return err
		}
		t.records[i].Merge(record.EntryWrites(e))
		e.State, e.Reason = cluster.EntryHeld, reason
		t.recordEnd(&t.records[i], ports.OutcomeHeld, reason)
	}
	for _, id := range slices.Sorted(maps.Keys(t.onTrial)) {
		t.EndTrial(ctx, id)
	}
	return nil
}

// suspectAll makes all messages in flight suspects if one of them is. The last master had them all, and otherwise the real poison could
// crash this node while an innocent message is on trial.
func (t *takeover) suspectAll() {
	suspected := slices.ContainsFunc(t.records, func(record flow.Record) bool {
		l := t.loopOf(record.WorkflowID)
		return l != nil && record.State != cluster.EntryHeld && l.Workflow.Policy.IsSuspect(&record)
	})
	for i := range t.records {
		t.records[i].Suspect = suspected && t.records[i].State != cluster.EntryHeld && !t.records[i].Unbegun
	}
}
