package adapter

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// At a takeover this node's store of failed messages and the mirror are brought into agreement, in both directions.

const (
	// storeWrites is how many messages of the mirror are written to the store at once. They share the flushes of the disk.
	storeWrites = 4
	// mirrorWrites is how many messages of the store are written to the mirror at once. They share the round trips to the standbys.
	mirrorWrites = 64
)

// eachFailed calls do for all items, with at most limit calls at once, until ctx ends.
func eachFailed[T any](ctx context.Context, limit int, items []T, do func(T)) {
	var next atomic.Int64
	var working sync.WaitGroup
	for range min(limit, len(items)) {
		working.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(items)) && ctx.Err() == nil; i = next.Add(1) - 1 {
				do(items[i])
			}
		})
	}
	working.Wait()
}

// storeScan is the state of the first reading of the failed-message store in a run, which runs concurrently with the workflows. It is safe
// for concurrent use.
type storeScan struct {
	// listed is closed when all messages of the store are idle messages of the run.
	listed chan struct{}

	mu sync.Mutex
	// storedSince are the messages that this run has stored during the reading. Guarded by mu.
	storedSince map[string]bool
	// unproven are the messages that only this node's store had when the run began, although another node has led since they failed.
	// That node may have finished them. Guarded by mu.
	unproven map[string]bool
}

func (s *storeScan) noteUnproven(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unproven[id] = true
}

// unprovenWarning warns of waiting messages that another node may have finished; nil if there are none.
func (s *storeScan) unprovenWarning(waits func(id string) bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	count, first := 0, ""
	for id := range s.unproven {
		if waits(id) {
			if count++; first == "" || id < first {
				first = id
			}
		}
	}
	if count == 0 {
		return nil
	}
	return fmt.Errorf("%d of them, %s for one, were on this node's disk only when it began to lead, and another node has led since they failed: that may "+
		"have finished them, so ask their receivers before you retry them", count, first)
}

// noteStored is called before this run puts a message into the store, which may be read at the same time.
func (s *storeScan) noteStored(id string) {
	select {
	case <-s.listed:
	default:
		s.mu.Lock()
		defer s.mu.Unlock()
		s.storedSince[id] = true
	}
}

func (s *storeScan) hasStored(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.storedSince[id]
}

// storeAllAdopted is storeAdopted for the failed messages of a takeover. It reads no file of a message that the store lists with its last
// failure: a node that has led before has most of them.
func (r *run) storeAllAdopted(records []*flow.Record) {
	if r.Store == nil || len(records) == 0 {
		return
	}
	index, _ := indexOf(r.Receiving, r.Store) // takeOverStored has logged the error
	eachFailed(r.Receiving, storeWrites, records, func(record *flow.Record) {
		reason, _ := flow.ParseReason(record.Reason)
		if i, stored := index.Position[record.MessageID]; stored && index.Messages[i].Attempts >= reason.Attempts {
			r.withStored(record.MessageID, func(*inflight.Claim) { r.Table.DropPayload(record.MessageID) })
		} else {
			r.storeAdopted(record)
		}
	})
}

// storeAdopted copies a message that has failed on another node from the mirror into this node's store, or updates its last failure
// there. The mirror keeps a message that the store cannot take.
func (r *run) storeAdopted(record *flow.Record) {
	if r.Store != nil {
		r.withStored(record.MessageID, func(*inflight.Claim) { r.copyToStore(record) })
	}
}

// copyToStore is storeAdopted for a caller that has the claim.
func (r *run) copyToStore(record *flow.Record) {
	adopted := *failedMessage(inflight.Waiting{Record: *record, Status: flow.InStore}).Failed
	if u := r.adapter.unit(record.WorkflowID); u != nil { // a reload may have removed it
		adopted.Channel = u.channel.id
	}
	if known, err := r.Store.Get(r.Receiving, record.MessageID); err != nil || known.Attempts < adopted.Attempts {
		// This node's copy is from an earlier attempt. If a receiver may have parts since, they must keep their numbers.
		adopted.Replace = known.Step != adopted.Step && known.Edited.IsZero() && adopted.PossibleDuplicate && r.Codec.Parts(adopted.Payload) > 1
		if err := r.StoreFailed(r.Receiving, adopted); err != nil {
			r.Log.Error("a failed message of another node could not be stored here, the mirror alone has it",
				"workflow", record.WorkflowID, "message-id", record.MessageID, "error", err)
			return
		}
	}
	r.Table.DropPayload(record.MessageID)
}

// withStored runs do with the claim of a message, if the message is still stored.
func (r *run) withStored(id string, do func(*inflight.Claim)) {
	claim := r.Table.Claim(r.Receiving, id) // an operator's retry may have it
	if claim == nil {
		return
	}
	defer claim.Release()
	if r.Table.Get(id).Status == flow.InStore {
		do(claim)
	}
}

// takeOverStored compares this node's store with entries, the mirror's content at the takeover. The function that it returns removes
// messages that another node has dealt with meanwhile, and gives the mirror those that it has lost. With a mirror this runs after the
// workflows have started, because a disk takes longer to read thousands of messages than a takeover may take.
func (r *run) takeOverStored(entries map[string]*ports.Entry) (settle func()) {
	succeeds := r.Succeeds
	if removeFinished := r.adapter.options.RemoveFinished; !r.Unmirrored && removeFinished != nil {
		succeeds = removeFinished(r.Receiving) || succeeds
	}
	list, err := r.Store.List(r.Receiving)
	if r.Receiving.Err() != nil {
		return func() {}
	}
	if err != nil {
		r.Log.Error("some messages of the failed-message store cannot be read", "error", err)
	}
	var rest []func()
	for _, f := range list {
		if r.storeScan.hasStored(f.MessageID) {
			continue // it failed just now, and is known
		}
		e, mirrored := entries[f.MessageID]
		if mirrored {
			f.Receipt, f.PossibleDuplicate = cmp.Or(e.Receipt, f.Receipt), f.PossibleDuplicate || e.PossibleDuplicate
		} else if succeeds {
			f.PossibleDuplicate = true
			r.storeScan.noteUnproven(f.MessageID)
		}
		// It was tried again on another node, or its source has delivered it again before this node knew it.
		if mirrored && e.State != cluster.EntryHeld || !r.putStored(&f, mirrored) {
			rest = append(rest, func() { r.Background.Go(func() { r.forgetUnlessStored(f.MessageID) }) })
		} else if !mirrored && r.adapter.unit(f.Workflow) != nil {
			rest = append(rest, func() {
				r.withStored(f.MessageID, func(claim *inflight.Claim) { r.remirror(r.Work, claim, f.MessageID) })
			})
		}
	}
	close(r.storeScan.listed)
	return func() { eachFailed(r.Receiving, mirrorWrites, rest, func(do func()) { do() }) }
}

// putStored makes a message wait as a stored one, whatever its status was before. It returns false if the message is under way.
func (r *run) putStored(f *ports.Failed, mirrored bool) bool {
	claim, _ := r.Table.TryClaim(f.MessageID)
	if claim == nil {
		return false
	}
	defer claim.Release()
	r.countLeft(r.Table.Get(f.MessageID), flow.PartStored)
	r.Table.Put(inflight.Waiting{Record: flow.RecordOf(f), Status: flow.InStore, StoreOnly: !mirrored})
	return true
}

// countLeft counts the end of a waiting message. The parts of a stored message have left the account before.
func (r *run) countLeft(w inflight.Waiting, how flow.Fate) {
	if u := r.adapter.unit(w.WorkflowID); u != nil && w.Status != flow.InStore {
		u.stats.Count(how, w.Parts)
	}
}

// forgetUnlessStored waits for the end of a message that is under way, and then removes it from the store, unless it has failed again.
func (r *run) forgetUnlessStored(id string) {
	claim := r.Table.Claim(r.Receiving, id)
	if claim == nil {
		return
	}
	defer claim.Release()
	if r.Table.Get(id).Status != flow.InStore {
		r.forgetStored(id)
	}
}

func (r *run) forgetStored(id string) {
	if err := r.Store.Remove(r.Work, id); err != nil {
		r.Log.Error("a message could not be removed from the failed-message store", "message-id", id, "error", err)
	}
}

// remirror gives the mirror a message if only the store has it, unless the mirror knows that it is done.
func (r *run) remirror(ctx context.Context, claim *inflight.Claim, id string) {
	known := r.Table.Get(id)
	if !known.StoreOnly {
		return
	}
	whole, err := r.Store.Get(ctx, id)
	if err != nil {
		r.Log.Error("a message of the failed-message store cannot be read", "workflow", known.WorkflowID, "message-id", id, "error", err)
		return
	}
	whole.PossibleDuplicate = known.PossibleDuplicate
	done, mirrored, err := r.writer().InsertFailed(ctx, flow.RecordOf(&whole).Entry)
	switch {
	case err != nil: // this node stops leading, and tries again in its next term
	case done:
		r.Log.Info("a failed message was finished by another node", "message-id", id)
		claim.Take(flow.InStore)
		r.forgetStored(id)
	case mirrored:
		r.Table.Put(inflight.Waiting{Record: known.Record, Status: flow.InStore})
	}
}
