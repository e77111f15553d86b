package worker

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/recent"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/retention"
	"github.com/understudy-ha/understudy/internal/wait"
)

// This file marks a request without an id that equals a recent one. The mark is only passed on: it is no part of ports.Writes, so no
// decision about the message depends on it.

const (
	equalRequestNote = "an equal request without an id has arrived within the last five minutes, so this one is marked as a possible duplicate"
	// expiryInterval is the time between two removals of old requests.
	expiryInterval = 10 * time.Second
)

// recentRequests connects recent.Requests with the mirror and the clock of a term.
type recentRequests struct {
	term     *Term
	expiring sync.Once

	mu       sync.Mutex
	requests *recent.Requests // guarded by mu
}

// recentRequest is what a delivery without an id has in common with others. It is zero for any other message.
type recentRequest struct {
	digests []ports.Digest
	// equals is set if one of the digests was known. version is that with which recent.Requests has them.
	equals  bool
	version recent.Version
}

// InheritRequests reads the recent requests among the entries of another master: those in its pages, and those in flight.
func (t *Term) InheritRequests(entries []ports.Entry) {
	r, found := &t.recent, false
	cutoff := retention.Cutoff(recent.Period)
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range entries {
		found = r.requests.Inherit(entries[i].MessageID, entries[i].Payload) || found
	}
	for i := range entries {
		e := &entries[i]
		if ports.IsMemo(e.MessageID) || e.Received.Before(cutoff) {
			continue
		}
		for _, digest := range record.RequestsOf(t.Codec, e.Payload) {
			r.requests.Add(e.WorkflowID, uint64(digest), e.Received)
			found = true
		}
	}
	if found && t.Receiving.Err() == nil {
		r.beginExpiring()
	}
}

// remembersRequest reports whether a delivery without an id is compared with the recent ones.
func (l *Loop) remembersRequest(d *ports.Delivery) bool {
	return len(d.Likenesses) > 0 && !l.Workflow.Policy.AllNodes && !isQuery(d.Batch)
}

func isQuery(b ports.Batch) bool {
	verb := b.Meta("http_server_verb")
	return verb == "GET" || verb == "HEAD"
}

// add records the requests of a delivery.
func (r *recentRequests) add(workflow string, d *ports.Delivery, now time.Time) (added recentRequest) {
	r.beginExpiring()
	for _, likeness := range d.Likenesses {
		digest := ports.DigestOf(workflow, likeness)
		r.mu.Lock()
		previous, found := r.requests.Add(workflow, uint64(digest), now)
		added.version = r.requests.Version()
		r.mu.Unlock()
		added.digests = append(added.digests, digest)
		added.equals = added.equals || found && !retention.Expired(previous, recent.Period)
	}
	if added.equals {
		d.Notes = append(d.Notes, equalRequestNote)
	}
	return added
}

// neededRequests returns the version that the mirror must have before the request of the task takes its envelope away, or 0.
func (t *task) neededRequests() recent.Version {
	if len(t.payload.Envelope.Requests) == 0 {
		return 0
	}
	switch t.request.(type) {
	case flow.Finish, flow.Drop, flow.Release:
		return cmp.Or(t.recent.version, recent.Latest)
	}
	return 0
}

func (r *recentRequests) isMirrored() bool { return !r.term.Unmirrored }

// commitAfterRequests commits changes, after the pages that the mirror lacks of a version. It returns the results of ops alone: a page that
// finds no room delays no message.
func (l *Loop) commitAfterRequests(ctx context.Context, needed recent.Version, ops []cluster.Op) []ports.CommitResult {
	if needed == 0 {
		return l.term.Mirror.Commit(ctx, ops)(ctx)
	}
	r, workflow := &l.term.recent, l.Workflow.Config.ID
	l.sendingRequests <- struct{}{}
	r.mu.Lock()
	writes := r.requests.Unsaved(workflow, needed)
	r.mu.Unlock()
	if len(writes) == 0 || !r.isMirrored() {
		<-l.sendingRequests
		return l.term.Mirror.Commit(ctx, ops)(ctx)
	}
	all := make([]cluster.Op, 0, len(writes)+len(ops))
	for _, w := range writes {
		if w.Create {
			all = append(all, cluster.Op{Kind: cluster.OpReceived, MessageID: w.ID, Payload: w.Payload})
		}
		if w.Replace {
			all = append(all, ports.Stepped(w.ID, "written", w.Payload))
		}
	}
	pages := len(all)
	committed := l.term.Mirror.Commit(ctx, append(all, ops...))
	<-l.sendingRequests

	results := committed(ctx)
	if ports.JoinResults(results[:pages]).Err != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, w := range writes {
			r.requests.Failed(workflow, w)
		}
	}
	return results[pages:]
}

func (r *recentRequests) beginExpiring() {
	r.expiring.Do(func() { r.term.Background.Go(r.expire) })
}

// expire removes old requests until the term ends.
func (r *recentRequests) expire() {
	t, warned := r.term, map[string]time.Time{}
	for wait.Sleep(t.Receiving, expiryInterval) {
		cutoff := retention.Cutoff(recent.Period)
		r.mu.Lock()
		obsolete, crowded := r.requests.Expire(cutoff)
		r.mu.Unlock()
		for _, workflow := range crowded {
			if time.Since(warned[workflow]) >= recent.Period {
				warned[workflow] = time.Now()
				t.Log.Warn("there are too many requests without an id to remember each for five minutes, so a late repeat is not marked; "+
					"have the senders set Idempotency-Key, or set message-id", "workflow", workflow, "limit", recent.Limit)
			}
		}
		t.releaseMemos(obsolete)
	}
}

// releaseMemos does not wait for the mirror. If that keeps a memo, the next term removes it.
func (t *Term) releaseMemos(ids []string) {
	if t.Unmirrored {
		return
	}
	for some := range slices.Chunk(ids, memosPerCommit) {
		ops := make([]cluster.Op, len(some))
		for i, id := range some {
			ops[i] = ports.Change(cluster.OpReleased, id)
		}
		if t.Writer(t.Log).Send(t.Work, ops...) != nil {
			return
		}
	}
}
