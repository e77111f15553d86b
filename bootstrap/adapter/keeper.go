package adapter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/adapter/recovery"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
)

// lastPass bounds the search for edits at a stop, which delays a handover.
const lastPass = 250 * time.Millisecond

// keeper is the role of the master in the passes of its Reconciler. The table stands for the mirror.
type keeper struct {
	*run
	loop  passes
	began time.Time
	// listed is closed when the table has all messages of the store.
	listed chan struct{}

	mu    sync.Mutex
	facts map[string]kept // guarded by mu
}

// kept is what a master knows about the copies of a message, beyond its row in the table. For most messages that is nothing.
type kept struct {
	// Correction is the latest edit. Its Payload is nil once the store has it.
	record.Correction
	// edited is the time of the edit that the folder had at the last sync.
	edited time.Time
	// resumed says that the message has continued since its folder was written, if it has one.
	resumed bool
	// lost says that the folder has yet to be offered to the mirror. unproven says that a master may have finished the message meanwhile.
	lost, unproven bool
}

func newKeeper(r *run) *keeper {
	k := &keeper{run: r, began: time.Now(), listed: make(chan struct{}), facts: map[string]kept{}}
	c := cmp.Or(r.adapter.options.Reconciler, &Reconciler{Store: r.Store, Log: r.Log})
	k.loop = passes{Reconciler: c, role: k, logged: map[string]bool{}}
	c.leading.Store(r)
	if interrupt := c.interrupt.Load(); interrupt != nil {
		(*interrupt)()
	}
	return k
}

func (k *keeper) get(id string) kept {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.facts[id]
}

func (k *keeper) note(id string, change func(*kept)) {
	k.mu.Lock()
	defer k.mu.Unlock()
	m := k.facts[id]
	change(&m)
	if k.facts[id] = m; m.Edited == 0 && !m.resumed && !m.lost && !m.unproven {
		delete(k.facts, id)
	}
}

// list makes the first comparison of a term, and puts the folders into the table that the mirror does not have as failed messages.
func (k *keeper) list() {
	defer close(k.listed)
	if k.Store == nil {
		return
	}
	last := k.Store.Held().Position.Term
	othersLed := k.Succeeds || !k.Unmirrored && !last.IsZero() && !strings.HasSuffix(k.Gate.Term(), ":"+last.Node)
	k.loop.compare(k.Receiving)
	for _, f := range k.loop.index.Messages {
		if k.isOwn(f) {
			continue
		}
		if k.get(f.MessageID).resumed { // it is under way, and the next pass over a large store may be far off
			k.Background.Go(func() {
				if claim := k.Table.Claim(k.Receiving, f.MessageID); claim != nil {
					claim.Release()
					_ = k.apply(k.Work, f.MessageID, recovery.Remove) // that pass reports an error
				}
			})
		} else if claim, _ := k.Table.TryClaim(f.MessageID); claim != nil { // otherwise a later pass finds it
			k.enlist(*f, othersLed)
			claim.Release()
		}
	}
}

// isOwn reports whether a worker of this term has written a folder, and so deals with its entry. The name of a term can recur after a restart.
func (k *keeper) isOwn(f *ports.Failed) bool {
	return f != nil && !k.Unmirrored && f.Term == k.Gate.Term() && !f.Failed.Before(k.began) && !f.Failed.After(time.Now())
}

// enlist makes a folder wait as a failed message. The caller has its claim.
func (k *keeper) enlist(f ports.Failed, unproven bool) {
	w := k.Table.Get(f.MessageID)
	ticket := w.Ticket
	if w.Status == flow.NotWaiting {
		ticket = k.storedTicket(f)
	}
	f.Payload, f.Receipt = nil, cmp.Or(w.Receipt, f.Receipt)
	if unproven && w.Status == flow.NotWaiting {
		record.RaiseStored(&f, ports.MaybeSent)
	}
	stored := flow.RecordOf(&f)
	switch w.Status {
	case flow.NotWaiting:
		w = inflight.Waiting{Record: stored, Status: flow.InStore, StoreOnly: true}
		k.note(f.MessageID, func(m *kept) { m.lost, m.unproven = !k.Unmirrored, unproven })
	case flow.OnHold:
		k.countLeft(w, flow.PartStored)
		stored.Merge(w.Writes())
		w = inflight.Waiting{Record: stored, Status: flow.InStore, Interrupted: !w.HasFailed()}
	default:
		// A node that has led before has most folders, and need not read them.
		if splits, _ := k.Table.HasSplits(f.MessageID); w.Status == flow.InStore && !splits && w.Failed().Attempts <= f.Attempts {
			w.Payload = nil
		}
		w.Merge(stored.Writes())
	}
	w.Ticket = ticket
	k.Table.Put(w)
}

// reconcile runs the passes of a term that has a mirror.
func (k *keeper) reconcile() {
	if k.list(); k.Store == nil {
		return
	}
	for k.Receiving.Err() == nil {
		k.loop.exchange(k.Receiving, mirrorWrites)
		if k.forgetEnded(k.Receiving); k.loop.sleep(k.Receiving) {
			k.loop.compare(k.Receiving)
		}
	}
	ctx, cancel := context.WithTimeout(k.Work, lastPass)
	defer cancel()
	k.loop.edits = k.Store.Edits(ctx)
	edited := slices.DeleteFunc(slices.Sorted(maps.Keys(k.loop.edits)), func(id string) bool { return !k.isRevised(id) })
	_ = k.loop.apply(ctx, edited, recovery.Offer, mirrorWrites) // this node offers the rest as a standby
	k.forgetEnded(ctx)
}

// forgetEnded removes the facts and the corrections of messages that have ended.
func (k *keeper) forgetEnded(ctx context.Context) {
	for _, id := range k.noted() {
		if k.Table.Get(id).Status != flow.NotWaiting || k.get(id).resumed && k.loop.index.Get(id) != nil {
			continue
		}
		if claim, _ := k.Table.TryClaim(id); claim != nil {
			if k.Table.Get(id).Status == flow.NotWaiting && (k.get(id).Edited == 0 || k.writer().Release(ctx, ports.CorrectionPrefix+id) == nil) {
				k.note(id, func(m *kept) { *m = kept{} })
			}
			claim.Release()
		}
	}
}

func (k *keeper) noted() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Sorted(maps.Keys(k.facts))
}

func (k *keeper) unstored() (ids []string) {
	k.Table.Each(func(id string, w *inflight.Waiting, _ inflight.Owner) {
		if w != nil && w.Status == flow.InStore && w.Payload != nil {
			ids = append(ids, id)
		}
	})
	return append(ids, k.noted()...)
}

func (k *keeper) state(id string, f *ports.Failed) (recovery.Folder, recovery.Entry) {
	w, m := k.Table.Get(id), k.get(id)
	folder := recovery.Folder{Exists: f != nil || m.lost, Revised: k.isRevised(id)}
	switch {
	case w.Status != flow.InStore && m.resumed:
		return folder, recovery.Continued
	case w.Status == flow.NotWaiting && !k.isOwn(f), m.lost:
		return folder, recovery.Absent
	case w.Status != flow.InStore:
		return folder, recovery.Held
	case w.Payload != nil, m.Payload != nil:
		return folder, recovery.Unmerged
	}
	return folder, recovery.Merged
}

// isRevised reports whether a stored message has an edit that the mirror lacks.
func (k *keeper) isRevised(id string) bool {
	w, m := k.Table.Get(id), k.get(id)
	return w.Status == flow.InStore && (!k.loop.edits[id].Equal(m.edited) || m.Edited != w.Correction && k.mirrorsEdits(&w))
}

func (k *keeper) mirrorsEdits(w *inflight.Waiting) bool {
	return !w.StoreOnly && !k.Unmirrored
}

func (k *keeper) apply(ctx context.Context, id string, action recovery.Action) error {
	claim, _ := k.Table.TryClaim(id)
	if claim == nil {
		return ports.ErrTryLater
	}
	defer claim.Release()
	if action != recovery.Remove {
		return k.settle(ctx, claim, id)
	}
	if w, m := k.Table.Get(id), k.get(id); m.lost {
		claim.Take(flow.InStore)
	} else if w.Status == flow.InStore && (w.Payload == nil || m.resumed) { // it has failed again since the plan
		return nil
	}
	return k.Store.Remove(ctx, id)
}

// settle gives the folder and the mirror what each lacks of a claimed message.
func (k *keeper) settle(ctx context.Context, claim *inflight.Claim, id string) error {
	if w := k.Table.Get(id); w.Status == flow.NotWaiting || w.StoreOnly && k.get(id).lost {
		if err := k.insert(ctx, claim, id); err != nil {
			return err
		}
	}
	k.note(id, func(m *kept) { m.lost = false })
	w := k.Table.Get(id)
	if w.Status != flow.InStore {
		return nil
	}
	_, err := k.sync(ctx, &w)
	k.Table.Put(w)
	return err
}

// insert gives the mirror a message that only the store has, unless the mirror records it as done.
func (k *keeper) insert(ctx context.Context, claim *inflight.Claim, id string) error {
	f, err := k.Store.Get(ctx, id)
	if errors.Is(err, ports.ErrNoSuchFailed) { // it has ended since the store was listed
		claim.Take(flow.InStore)
		return nil
	} else if err != nil {
		return err
	}
	k.enlist(f, true)
	w, stored := k.Table.Get(id), flow.RecordOf(&f)
	stored.Merge(w.Writes())
	done, mirrored, err := k.writer().InsertFailed(ctx, stored.Entry)
	switch {
	case err != nil && !errors.Is(err, ports.ErrRefused):
		return err
	case done:
		k.Log.Info("a failed message was finished by another node", "message-id", id)
		claim.Take(flow.InStore)
		k.ForgetSplits(id)
		return k.Store.Remove(ctx, id)
	}
	if e, _ := record.ParseEnvelope(k.Codec.Envelope(f.Payload)); e.Part != 0 { // damage is reported when the part is loaded
		k.Table.EditSplits(id, func(s *flow.Splits, p record.PartID) { s.AddLost(p, e.Part) })
	}
	w.StoreOnly = !mirrored
	k.Table.Put(w)
	return nil
}

// sync merges a waiting message and its correction into the folder, mirrors the folder's edit, and returns the result. The caller has the
// claim, and puts w into the table.
func (k *keeper) sync(ctx context.Context, w *inflight.Waiting) (ports.Failed, error) {
	id, known, channel := w.MessageID, k.get(w.MessageID), ""
	if u := k.adapter.unit(w.WorkflowID); u != nil {
		channel = u.channelID
	}
	f, err := k.StoreWaiting(ctx, w, channel)
	if err == nil && known.Payload != nil {
		f, err = k.StoreFailed(ctx, ports.Failed{MessageID: id, Step: known.Step, Payload: known.Payload, Edited: time.Unix(0, known.Edited)})
	}
	if err != nil {
		return f, err
	}
	edit := record.Correction{Edited: max(recovery.CopyOf(k.Codec, f).StoredRevision().Edited, known.Edited), Step: f.Step}
	if known.Payload == nil && !f.Edited.Equal(known.edited) {
		edit.Edited = max(edit.Edited, known.Edited+1) // a file that was restored from a backup has an earlier time
	}
	if !f.Edited.IsZero() && !f.Edited.Equal(known.edited) {
		k.reportEdit(ctx, &f)
	}
	if k.note(id, func(m *kept) { m.Correction, m.edited = edit, f.Edited }); edit.Edited == w.Correction || !k.mirrorsEdits(w) {
		return f, nil
	}
	edit.Payload = f.Payload
	refused, err := k.writer().WriteMemo(ctx, ports.CorrectionPrefix+id, edit.String())
	if err != nil {
		return f, err
	}
	if w.Correction = edit.Edited; refused != nil {
		k.Log.Warn("the correction of a failed message is on this node only; retry it before the role moves", "message-id", id, "error", refused)
	} else if edit.Edited != known.Edited {
		k.Log.Info("the correction of a failed message is in the mirror", "message-id", id)
	}
	return f, nil
}

// reportEdit passes an edit on to the audit trail and the history.
func (r *run) reportEdit(ctx context.Context, f *ports.Failed) {
	if audit := r.keeper.loop.AuditEdit; audit != nil {
		audit(ctx, f)
	}
	report, u := r.adapter.options.Edited, r.adapter.unit(f.Workflow)
	if report != nil && (u == nil || u.cfg.History != spec.HistoryOff) {
		report(f.MessageID, r.Gate.Term(), slices.MinFunc([]time.Time{f.Edited, time.Now()}, time.Time.Compare))
	}
}

// unprovenWarning warns of waiting messages that a master may have finished; nil if there are none.
func (k *keeper) unprovenWarning() error {
	ids := slices.DeleteFunc(k.noted(), func(id string) bool { return !k.get(id).unproven || !k.Table.Get(id).Status.ForOperator() })
	if len(ids) == 0 {
		return nil
	}
	return fmt.Errorf("%d of them, %s for one, were only on the disk of a node, and another node has led since they failed: that may "+
		"have finished them, so ask their receivers before you retry them", len(ids), ids[0])
}
