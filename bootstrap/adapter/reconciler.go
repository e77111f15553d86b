package adapter

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/adapter/recovery"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/wait"
)

const (
	// passInterval is the least pause between two passes. A large store gets a longer one.
	passInterval = time.Second
	// retryInterval is the pause before a write or an offer is repeated that has failed.
	retryInterval = 10 * time.Second
	// storeWrites and mirrorWrites are how many messages are written at once. They share flushes and round trips.
	storeWrites, mirrorWrites = 4, 64
	// maxLogged bounds the warnings of one term.
	maxLogged = 100
)

// Reconciler keeps the failed-message store of one node in agreement with the mirror: each pass applies recovery.Reconcile to every
// message. The adapter runs the passes during its term, and Run at all other times.
type Reconciler struct {
	Store ports.FailedStore
	Codec ports.Codec
	Log   *slog.Logger
	// Replica may be nil if Run is not called.
	Replica ports.Replica
	// AuditEdit is called for each edit of files that this node passes on. It may be nil.
	AuditEdit func(context.Context, *ports.Failed)

	// leading is the last term of this node. interrupt cancels the pass of Run.
	leading   atomic.Pointer[run]
	interrupt atomic.Pointer[context.CancelFunc]
	stranded  atomic.Pointer[Stranded]
}

// role is what differs between the passes of a master and those of a standby.
type role interface {
	// unstored returns the ids that need a pass even if they have no folder.
	unstored() []string
	// state compares the copies of a message without reading them. folder is nil if the store does not list it.
	state(id string, folder *ports.Failed) (recovery.Folder, recovery.Entry)
	// apply fails with ports.ErrTryLater if the message is under way.
	apply(ctx context.Context, id string, action recovery.Action) error
}

// passes are those of one node in one term.
type passes struct {
	*Reconciler
	role role
	// index and edits are those of the store, and held are the sorted ids that the mirror held at the last comparison.
	index ports.FailedIndex
	edits map[string]time.Time
	held  []string
	// failures has why a message could not be reconciled. It is left out until retryAt.
	failures map[string]error
	retryAt  time.Time
	// pause precedes the next pass. logged has the errors that are in the log.
	pause  time.Duration
	logged map[string]bool
}

// compare is the first half of a pass: it removes the messages that have ended. It reports whether the mirror has answered.
func (p *passes) compare(ctx context.Context) (answered bool) {
	if time.Now().After(p.retryAt) {
		p.failures = map[string]error{}
	}
	var err, unanswered error
	var finished []string
	var held cluster.HeldMessages
	if p.index, err = p.Store.Index(ctx); p.Replica != nil && len(p.index.Messages) > 0 {
		finished, held, unanswered = p.Replica.Finished(ctx, slices.Collect(maps.Keys(p.index.Position)), p.Store.Held())
	}
	p.held = slices.Sorted(slices.Values(held.IDs))
	var unremoved error
	if ids := p.plan(finished)[recovery.Remove]; len(ids) > 0 {
		flush := p.Store.GroupRemovals()
		if unremoved = errors.Join(p.apply(ctx, ids, recovery.Remove, 1), flush()); unremoved == nil {
			p.Log.Info("finished messages were removed from the failed-message store", "count", len(ids), "message_ids", ids[:min(len(ids), 20)])
		}
		p.index, err = p.Store.Index(ctx)
	}
	if len(held.IDs) > 0 && (unremoved == nil || len(finished) == 0) { // this discards the proof of their end
		err = errors.Join(err, p.Store.NoteHeld(held))
	}
	p.report(ctx, cmp.Or(err, unremoved))
	return unanswered == nil // the status reports a mirror that is down
}

// exchange is the second half. It makes so many offers at once.
func (p *passes) exchange(ctx context.Context, offers int) {
	began := time.Now()
	p.edits = p.Store.Edits(ctx)
	plan := p.plan(nil)
	p.pause = min(30*time.Since(began), time.Minute)
	p.report(ctx, cmp.Or(p.apply(ctx, plan[recovery.Offer], recovery.Offer, offers), p.apply(ctx, plan[recovery.Write], recovery.Write, storeWrites)))
}

// plan returns the ids of the messages by what they need.
func (p *passes) plan(finished []string) map[recovery.Action][]string {
	ids := slices.AppendSeq(slices.AppendSeq(p.role.unstored(), maps.Keys(p.edits)), maps.Keys(p.index.Position))
	slices.Sort(ids)
	slices.Sort(finished)
	plan := map[recovery.Action][]string{}
	for _, id := range slices.Compact(ids) {
		folder, entry := p.role.state(id, p.index.Get(id))
		_, ended := slices.BinarySearch(finished, id)
		if action := recovery.Reconcile(folder, entry, ended); action == recovery.Nothing || action == recovery.Remove || p.failures[id] == nil {
			delete(p.failures, id)
			plan[action] = append(plan[action], id)
		}
	}
	return plan
}

// apply carries out an action for so many messages at once, and returns the first error.
func (p *passes) apply(ctx context.Context, ids []string, action recovery.Action, limit int) error {
	var mu sync.Mutex
	var working errgroup.Group
	working.SetLimit(limit)
	for i := 0; i < len(ids) && ctx.Err() == nil; i++ {
		working.Go(func() error {
			err := p.role.apply(ctx, ids[i], action)
			if err != nil && action != recovery.Remove && !errors.Is(err, ports.ErrTryLater) {
				mu.Lock()
				defer mu.Unlock()
				p.failures[ids[i]], p.retryAt = err, time.Now().Add(max(retryInterval, time.Duration(len(p.failures))*time.Millisecond))
			}
			return err
		})
	}
	return cmp.Or(working.Wait(), ctx.Err())
}

func (p *passes) report(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil && !errors.Is(err, ports.ErrTryLater) && !p.logged[err.Error()] && len(p.logged) < maxLogged {
		p.logged[err.Error()] = true
		p.Log.Warn("the failed-message store of this node and the mirror differ; trying again", "error", err)
	}
}

// sleep waits for the next pass, and returns false if ctx ends first.
func (p *passes) sleep(ctx context.Context) bool { return wait.Sleep(ctx, max(passInterval, p.pause)) }

// Stranded are the failed messages on a standby's disk that the master lacks and has not taken.
type Stranded struct {
	IDs   []string
	Cause error
}

// Stranded returns nil if there are none. It may be called at any time.
func (c *Reconciler) Stranded() *Stranded { return c.stranded.Load() }

// Run reconciles until ctx ends. It then compares once more, because this node may be the first to lead after a restart.
func (c *Reconciler) Run(ctx context.Context) {
	s := newStandby(c, cluster.Term{})
	for s.sleep(ctx) {
		pass, cancel := context.WithCancel(ctx)
		var stranded *Stranded
		if c.interrupt.Store(&cancel); !c.leads() && c.hasMessages(pass) {
			term, follows := c.Replica.Following(pass)
			if follows && term != s.term {
				s = newStandby(c, term)
			}
			if s.compare(pass) && follows {
				s.exchange(pass, 1)
				maps.DeleteFunc(s.failures, func(id string, _ error) bool { return s.index.Get(id) == nil })
				if ids := slices.Sorted(maps.Keys(s.failures)); len(ids) > 0 {
					stranded = &Stranded{ids, s.failures[ids[0]]}
				}
			}
		}
		c.stranded.Store(stranded)
		cancel()
	}
	if !c.leads() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), retryInterval/2)
		defer cancel()
		s.compare(ctx)
	}
}

func (c *Reconciler) hasMessages(ctx context.Context) bool {
	index, _ := c.Store.Index(ctx) // every list reports unreadable messages
	return len(index.Messages) > 0
}

func (c *Reconciler) leads() bool {
	r := c.leading.Load()
	return r != nil && r.Work.Err() == nil
}

// standby is the role of a node that does not lead. It keeps its folders until the mirror proves that they are finished.
type standby struct {
	passes
	term cluster.Term
	// settled has the folders that the master is known to have, with the time of their edit.
	settled map[string]time.Time
}

func newStandby(c *Reconciler, term cluster.Term) *standby {
	s := &standby{term: term, settled: map[string]time.Time{}}
	s.passes = passes{Reconciler: c, role: s, logged: map[string]bool{}}
	return s
}

func (*standby) unstored() []string { return nil }

func (s *standby) state(id string, f *ports.Failed) (recovery.Folder, recovery.Entry) {
	edited, settled := s.settled[id]
	folder := recovery.Folder{Exists: f != nil, Revised: f != nil && (!edited.Equal(s.edits[id]) || !settled && f.Revised)}
	if _, held := slices.BinarySearch(s.held, id); held || settled {
		return folder, recovery.Held
	}
	return folder, recovery.Absent
}

func (s *standby) apply(ctx context.Context, id string, action recovery.Action) error {
	if action == recovery.Remove {
		return s.Store.Remove(ctx, id)
	}
	if err := s.offer(ctx, id); err != nil && !errors.Is(err, ports.ErrNoSuchFailed) { // an operator may have deleted the folder
		return err
	}
	s.settled[id] = s.edits[id]
	return nil
}

// offer gives the master a message, unless the mirror has the same revision or a later one.
func (s *standby) offer(ctx context.Context, id string) error {
	mirrored, err := s.Mirrored(ctx, id)
	absent := errors.Is(err, errNoCopy)
	if err != nil && !absent {
		return err
	}
	f, err := s.Store.Get(ctx, id)
	if err != nil {
		return err
	}
	own, its := recovery.CopyOf(s.Codec, f).StoredRevision(), recovery.CopyOf(s.Codec, mirrored).Revision()
	if !absent && own.Edited <= its.Edited && own.Attempts <= its.Attempts {
		return nil
	}
	f.Payload = recovery.Stamp(s.Codec, f.Payload, own)
	if err = s.Replica.Offer(ctx, f); err == nil && !f.Edited.IsZero() && own.Edited > its.Edited && s.AuditEdit != nil {
		s.AuditEdit(ctx, &f)
	}
	return err
}

var errNoCopy = errors.New("the mirror has no copy")

// Mirrored returns a failed message as the next master would take it from the mirror.
func (c *Reconciler) Mirrored(ctx context.Context, id string) (ports.Failed, error) {
	entry, err := c.Replica.Entry(ctx, id)
	if entry == nil {
		return ports.Failed{}, cmp.Or(err, errNoCopy)
	}
	held := flow.Record{Entry: ports.Entry{Entry: *entry}}
	if !held.HasFailed() {
		return ports.Failed{}, ports.ErrTryLater
	}
	memo, err := c.Replica.Entry(ctx, ports.CorrectionPrefix+id)
	if memo != nil {
		var edit record.Correction
		edit, err = record.ParseCorrection(memo.Payload)
		held.Correct(edit)
	}
	return held.Failed(), err
}
