package adapter

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/recovery"
)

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

// storeSync reconciles the failed-message store with the mirror for one term, while the workflows run. It is safe for concurrent use.
type storeSync struct {
	*run
	// listed is closed when all messages of the store are idle messages of the run.
	listed chan struct{}

	mu sync.Mutex
	// storedSince are the messages that this run has stored during the reading. Guarded by mu.
	storedSince map[string]bool
	// unproven are the messages that only this node's store had when the run began, although another node has led since they failed.
	// That node may have finished them. Guarded by mu.
	unproven map[string]bool
}

func (s *storeSync) noteUnproven(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unproven[id] = true
}

// unprovenWarning warns of waiting messages that another node may have finished; nil if there are none.
func (s *storeSync) unprovenWarning(waits func(id string) bool) error {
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
func (s *storeSync) noteStored(id string) {
	select {
	case <-s.listed:
	default:
		s.mu.Lock()
		defer s.mu.Unlock()
		s.storedSince[id] = true
	}
}

func (s *storeSync) hasStored(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.storedSince[id]
}

// storeAllAdopted is storeAdopted for the failed messages of a takeover. It reads no file of a message that the store lists with its last
// failure: a node that has led before has most of them.
func (s *storeSync) storeAllAdopted(records []*flow.Record) {
	if s.Store == nil || len(records) == 0 {
		return
	}
	index, _ := indexOf(s.Receiving, s.Store) // takeOverStored has logged the error
	eachFailed(s.Receiving, storeWrites, records, func(record *flow.Record) {
		i, stored := index.Position[record.MessageID]
		splits, _ := s.Table.HasSplits(record.MessageID)
		if stored && !splits && recovery.FailedOf(record).Attempts <= index.Messages[i].Attempts {
			s.withStored(record.MessageID, func(*inflight.Claim) {
				if s.Table.Get(record.MessageID).Reason == record.Reason { // otherwise it has been retried since
					s.Table.DropPayload(record.MessageID)
				}
			})
		} else {
			s.storeAdopted(record.MessageID)
		}
	})
}

// storeAdopted merges a message that has failed on another node into this node's store. The mirror keeps one that the store cannot take.
func (s *storeSync) storeAdopted(id string) {
	if s.Store == nil {
		return
	}
	s.withStored(id, func(*inflight.Claim) {
		w := s.Table.Get(id)
		if _, err := s.storeWaiting(s.Receiving, &w); err != nil {
			s.Log.Error("a failed message of another node could not be stored here, the mirror alone has it",
				"workflow", w.WorkflowID, "message-id", id, "error", err)
		}
		s.Table.Put(w)
	})
}

func (r *run) storeWaiting(ctx context.Context, w *inflight.Waiting) (ports.Failed, error) {
	channel := ""
	if u := r.adapter.unit(w.WorkflowID); u != nil { // a reload may have removed it
		channel = u.channelID
	}
	return r.StoreWaiting(ctx, w, channel)
}

// withStored runs do with the claim of a message, if the message is still stored.
func (s *storeSync) withStored(id string, do func(*inflight.Claim)) {
	claim := s.Table.Claim(s.Receiving, id) // an operator's retry may have it
	if claim == nil {
		return
	}
	defer claim.Release()
	if s.Table.Get(id).Status == flow.InStore {
		do(claim)
	}
}

// takeOverStored compares this node's store with entries, the mirror's content at the takeover. The function that it returns removes
// messages that another node has dealt with meanwhile, and gives the mirror those that it has lost. With a mirror this runs after the
// workflows have started, because a disk takes longer to read thousands of messages than a takeover may take.
func (s *storeSync) takeOverStored(entries map[string]*ports.Entry) (settle func()) {
	succeeds := s.Succeeds
	if removeFinished := s.adapter.options.RemoveFinished; !s.Unmirrored && removeFinished != nil {
		_, _ = s.Store.Index(s.Receiving) // the comparison needs a store that has been read; List reports the errors
		succeeds = removeFinished(s.Receiving) || succeeds
	}
	list, err := s.Store.List(s.Receiving)
	if s.Receiving.Err() != nil {
		return func() {}
	}
	if err != nil {
		s.Log.Error("some messages of the failed-message store cannot be read", "error", err)
	}
	var rest []func()
	for _, f := range list {
		if s.hasStored(f.MessageID) {
			continue // it failed just now, and is known
		}
		f, action := recovery.Reconcile(f, entries[f.MessageID], succeeds)
		mirrored := action != recovery.Remirror
		if !mirrored && succeeds {
			s.noteUnproven(f.MessageID)
		}
		if action == recovery.Forget || !s.putStored(&f, mirrored) {
			rest = append(rest, func() { s.Background.Go(func() { s.forgetUnlessStored(f.MessageID) }) })
		} else if !mirrored && s.adapter.unit(f.Workflow) != nil {
			rest = append(rest, func() {
				s.withStored(f.MessageID, func(claim *inflight.Claim) { s.remirror(s.Work, claim, f.MessageID) })
			})
		}
	}
	close(s.listed)
	return func() { eachFailed(s.Receiving, mirrorWrites, rest, func(do func()) { do() }) }
}

// putStored makes a message wait as a stored one, whatever its status was before. It returns false if the message is under way or has
// ended. f and mirrored may be out of date: they were read without the claim.
func (s *storeSync) putStored(f *ports.Failed, mirrored bool) bool {
	claim, _ := s.Table.TryClaim(f.MessageID)
	if claim == nil {
		return false
	}
	defer claim.Release()
	was, record := s.Table.Get(f.MessageID), flow.RecordOf(f)
	if mirrored && was.Status == flow.NotWaiting { // the takeover has put every held entry into the table, unless it was finished
		return false
	}
	s.countLeft(was, flow.PartStored)
	if mirrored && was.Status == flow.InStore { // storeAdopted merges the two
		was.Merge(&record)
		s.Table.Put(was)
		return true
	}
	record.Merge(&was.Record)
	s.Table.Put(inflight.Waiting{Record: record, Status: flow.InStore, StoreOnly: !mirrored, Interrupted: mirrored && !was.HasFailed()})
	return true
}

// forgetUnlessStored waits for the end of a message that is under way, and then removes it from the store, unless it has failed again.
func (s *storeSync) forgetUnlessStored(id string) {
	claim := s.Table.Claim(s.Receiving, id)
	if claim == nil {
		return
	}
	defer claim.Release()
	if s.Table.Get(id).Status != flow.InStore {
		s.forgetStored(id)
	}
}

func (s *storeSync) forgetStored(id string) {
	if err := s.Store.Remove(s.Work, id); err != nil {
		s.Log.Error("a message could not be removed from the failed-message store", "message-id", id, "error", err)
	}
}

// remirror gives the mirror a message if only the store has it, unless the mirror knows that it is done.
func (s *storeSync) remirror(ctx context.Context, claim *inflight.Claim, id string) {
	known := s.Table.Get(id)
	if !known.StoreOnly {
		return
	}
	whole, err := s.Store.Get(ctx, id)
	if err != nil {
		s.Log.Error("a message of the failed-message store cannot be read", "workflow", known.WorkflowID, "message-id", id, "error", err)
		return
	}
	record := flow.RecordOf(&whole)
	record.Merge(&known.Record)
	done, mirrored, err := s.writer().InsertFailed(ctx, record.Entry)
	switch {
	case err != nil: // this node stops leading, and tries again in its next term
	case done:
		s.Log.Info("a failed message was finished by another node", "message-id", id)
		claim.Take(flow.InStore)
		s.ForgetSplits(id)
		s.forgetStored(id)
	case mirrored:
		s.Table.Put(inflight.Waiting{Record: known.Record, Status: flow.InStore})
	}
}
