package adapter

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// takeoverWrites is how many messages a takeover holds or drops at once. Their changes share the round trips to the standbys, which no
// workflow starts before.
const takeoverWrites = 256

// takeover is what a new master has found in flight.
type takeover struct {
	*run
	// records are the messages that are still to be decided about.
	records []flow.Record
	// onTrial has the reason for holding each message that the last master left on trial.
	onTrial map[string]string
	// table gets the messages. It is that of the run, except in late, the takeover of the backlog.
	table *inflight.Table
	late  *takeover
	// byID returns all messages, and failed are those that remain failed. keepFailed sets both.
	byID   func() map[string]*ports.Entry
	failed []*flow.Record
	// releases remove the marks of messages that have ended.
	releases []func()
}

func newTakeover(r *run, entries []ports.Entry) *takeover {
	t := &takeover{run: r, table: r.Table}
	if r.Backlog != nil {
		entries = t.deferBacklog(entries)
	}
	t.read(entries)
	t.afterStart(func() {
		eachFailed(t.Receiving, 1, t.releases, func(release func()) { release() })
	})
	return t
}

// read separates entries into messages and marks. The stop mark of a workflow that this file does not have stays in the mirror: the next
// master's file may have it.
func (t *takeover) read(entries []ports.Entry) {
	t.records = make([]flow.Record, 0, len(entries))
	for _, e := range entries {
		if workflow, is := ports.StopMark(e.MessageID); is {
			t.stopMarks.stopped[workflow] = true
		} else if !ports.IsMark(e.MessageID) {
			t.records = append(t.records, flow.Record{Entry: e})
		}
	}
	marks := t.inheritMarks(entries)
	t.onTrial = marks.onTrial
	t.inheritSplitMarks(marks.split)
	for _, id := range marks.onlyNoted {
		if release := t.ForgetNotes(id); release != nil {
			t.releases = append(t.releases, release)
		}
	}
}

// messageMarks is what is left to do with the marks of single messages.
type messageMarks struct {
	onTrial map[string]string
	split   []ports.Entry
	// onlyNoted are the messages that have notes and no entry.
	onlyNoted []string
}

// inheritMarks reads the marks of messages that come from another master: at a takeover, in the backlog, or from a returning node.
func (r *run) inheritMarks(entries []ports.Entry) messageMarks {
	m := messageMarks{onTrial: map[string]string{}, onlyNoted: slices.Sorted(maps.Keys(r.InheritNotes(entries)))}
	for _, e := range entries {
		if id, is := strings.CutPrefix(e.MessageID, ports.TrialPrefix); is {
			m.onTrial[id] = string(e.Payload)
		} else if id, is := strings.CutPrefix(e.MessageID, ports.CorrectionPrefix); is {
			r.corrections.inherit(id, e.Payload)
		} else if strings.HasPrefix(e.MessageID, ports.SplitPrefix) {
			m.split = append(m.split, e)
		}
	}
	return m
}

// inheritSplitMarks notes the parts that have ended before their parents, and removes the marks of those whose parents have ended since.
func (t *takeover) inheritSplitMarks(marks []ports.Entry) {
	if len(marks) == 0 {
		return
	}
	inFlight := map[string]bool{}
	for i := range t.records {
		inFlight[t.records[i].MessageID] = true
	}
	for _, mark := range marks {
		id := strings.TrimPrefix(mark.MessageID, ports.SplitPrefix)
		if part, _ := flow.ParsePartID(id); inFlight[part.Parent] {
			inheritSplitMark(t.table, id, mark.Payload)
		} else {
			t.releases = append(t.releases, func() { t.ReleaseSplitMark(id) })
		}
	}
}

// decideAll decides what becomes of each message, before anything new can come in.
func (t *takeover) decideAll(ctx context.Context) error {
	if err := t.releaseHalfInserted(ctx); err != nil {
		return err
	}
	t.keepFailed()
	if err := t.repairParts(ctx, t.byID); err != nil {
		return err
	}
	for i := range t.records {
		t.table.Inherit(&t.records[i], t.byID)
	}
	switch {
	case t.Store == nil:
	case t.Unmirrored: // only the store can recognize a stored message that its source delivers again, so it is read first
		t.afterStart(t.storeSync.takeOverStored(t.byID()))
	default:
		t.afterStart(func() { t.storeSync.takeOverStored(t.byID())() })
	}
	t.afterStart(func() { t.storeSync.storeAllAdopted(t.failed) })
	if err := t.holdOnTrial(ctx); err != nil {
		return err
	}
	t.suspectAll()
	slices.SortStableFunc(t.records, func(a, b flow.Record) int { return flow.ByArrival(&a, &b) })
	var writing errgroup.Group
	writing.SetLimit(takeoverWrites)
	for _, record := range t.records {
		if d := t.decide(record); d.verdict.Commits() {
			writing.Go(func() error { return t.enact(ctx, d) })
		} else if err := t.enact(ctx, d); err != nil { // replays keep their order
			return cmp.Or(writing.Wait(), err)
		}
	}
	return writing.Wait()
}

// releaseHalfInserted releases the failed messages whose entries are incomplete.
func (t *takeover) releaseHalfInserted(ctx context.Context) error {
	if len(t.onTrial) == 0 {
		return nil
	}
	var whole []flow.Record
	for _, record := range t.records {
		if !flow.IsHalfInserted(&record.Entry, t.onTrial[record.MessageID]) {
			whole = append(whole, record)
		} else if err := t.writer().Release(ctx, record.MessageID); err != nil {
			return err
		}
	}
	t.records = whole
	return nil
}

// keepFailed applies the corrections, and moves the records that remain failed messages into the table.
func (t *takeover) keepFailed() {
	for i := range t.records {
		t.corrections.apply(&t.records[i])
	}
	t.byID = indexLater(t.records)
	var others []flow.Record
	for i := range t.records {
		record := &t.records[i]
		if record.State != cluster.EntryHeld || !t.staysFailed(record) {
			others = append(others, *record)
			continue
		}
		t.failed = append(t.failed, record)
		t.table.Inherit(record, t.byID)
		t.table.Put(inflight.Waiting{Record: *record, Status: flow.InStore})
	}
	t.records = others
}

func (t *takeover) staysFailed(record *flow.Record) bool {
	verdict, _ := flow.TakeOver(record, nil, t.adapter.unit(record.WorkflowID) != nil)
	return verdict == flow.KeepFailed
}

// repairParts completes the records of parts, and releases those that cannot be completed.
func (t *takeover) repairParts(ctx context.Context, byID func() map[string]*ports.Entry) error {
	var whole []flow.Record
	for _, record := range t.records {
		id, isPart := flow.ParsePartID(record.MessageID)
		if !isPart || byID()[id.Parent] == nil || flow.RepairPart(&record, id, byID()[id.Parent]) {
			whole = append(whole, record)
			continue
		}
		delete(byID(), record.MessageID)
		if err := t.writer().Release(ctx, record.MessageID); err != nil {
			return err
		}
	}
	t.records = whole
	return nil
}

// holdOnTrial holds the messages that were on trial when the last term ended, and updates records accordingly.
func (t *takeover) holdOnTrial(ctx context.Context) error {
	for i := range t.records {
		e := &t.records[i].Entry.Entry
		reason, found := t.onTrial[e.MessageID]
		if !found || e.State == cluster.EntryHeld || e.FinishedElsewhere {
			continue
		}
		if strings.HasPrefix(reason, flow.ProvisionalTrial) {
			t.records[i].Retrial = true
			continue
		}
		t.Log.Error("a message is held for an operator", "workflow", e.WorkflowID, "message-id", e.MessageID, "reason", reason)
		if err := t.writer().Hold(ctx, e.MessageID, reason); err != nil {
			return err
		}
		t.records[i].Expose(flow.ExposureOf(e))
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
		l := t.loops.get(record.WorkflowID)
		return l != nil && record.State != cluster.EntryHeld && l.Workflow.Policy.IsSuspect(&record)
	})
	for i := range t.records {
		t.records[i].Suspect = suspected && t.records[i].State != cluster.EntryHeld
	}
}

// indexLater returns a function that indexes records by their ids when it is first called. Most takeovers need that only after the
// workflows have started. The records must not be changed.
func indexLater(records []flow.Record) func() map[string]*ports.Entry {
	return sync.OnceValue(func() map[string]*ports.Entry {
		byID := make(map[string]*ports.Entry, len(records))
		for i := range records {
			byID[records[i].MessageID] = &records[i].Entry
		}
		return byID
	})
}
