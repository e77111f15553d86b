package cachesync

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// Errors of a Replicator.
var (
	// ErrNotLeading: this node does not write the term, or no longer.
	ErrNotLeading = errors.New("this node does not write the mirror in that term")
	// ErrClosed: the Replicator has ended.
	ErrClosed = errors.New("the mirror has been shut down")
)

// positionInterval is how often watchers hear of a change that is nothing but progress.
const positionInterval = 100 * time.Millisecond

// Replicator keeps this node's copy of the table. It follows until Lead, and again after Follow or after a
// peer has shown a higher term. All methods may be called from several goroutines.
type Replicator struct {
	config   Config
	peers    Peers
	recorder Recorder // may be nil
	now      func() time.Time
	log      *slog.Logger
	settler  *settler
	links    sync.WaitGroup // the goroutines of all reigns; Run waits for them
	adopted  *undelivered[cluster.Entry]
	// elsewhere is what returning nodes had finished.
	elsewhere *undelivered[Elsewhere]

	mu     sync.Mutex // guards everything below, and what reigns, links and sessions say that it guards
	room   *sync.Cond // on mu: the backlog has shrunk, or the reign is over
	closed bool
	table  *ledger.Table
	// promise is the highest term that this node has led or followed; lower ones are refused. With it goes the last
	// in-sync set that this node has made or was told.
	promise   Promise
	refusedBy cluster.Term
	reign     *reign    // nil unless this node leads, or is about to
	following following // empty while there is a reign
	journal   *journal
	changed   chan struct{} // closed and replaced at every change that others must hear of at once
	resting   bool          // a watcher has seen no progress for a while, and wants to hear of the next one
}

// Parts are what a Replicator works with.
type Parts struct {
	Peers Peers
	// Store keeps the table on disk; nil keeps it in memory only. The caller closes it, after Run.
	Store Store
	// Recorder is nil without a quorum.
	Recorder Recorder
	// Now is the clock by which a standby judges how long its master has been silent, the same as that of the Peers. It
	// should go on while the machine is suspended, as Go's own does not on Linux; nil is time.Now all the same.
	Now func() time.Time
	Log *slog.Logger
}

// New returns a Replicator with the table that the store has kept, else with an empty one. Nothing happens before
// Run.
func New(config Config, parts Parts) (*Replicator, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	r := &Replicator{
		config:    config,
		peers:     parts.Peers,
		recorder:  parts.Recorder,
		now:       parts.Now,
		log:       parts.Log,
		settler:   newSettler(),
		adopted:   newUndelivered[cluster.Entry](0),
		elsewhere: newUndelivered[Elsewhere](maxUndelivered),
		table:     ledger.New(config.Limits),
		changed:   make(chan struct{}),
	}
	if r.now == nil {
		r.now = time.Now
	}
	r.room = sync.NewCond(&r.mu)
	r.journal = newJournal(parts.Store, &r.mu, r.writtenLocked)
	if parts.Store != nil {
		if err := r.recover(parts.Store); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// recover takes over what an earlier process has kept.
func (r *Replicator) recover(store Store) error {
	restorer := ledger.NewRestorer(r.config.Limits)
	promise, err := store.Load(func(c *ledger.Chunk) error {
		table, err := restorer.Add(c)
		if table != nil {
			r.table = table
		}
		return err
	})
	if err != nil {
		return err
	}
	r.promise = promise
	position := r.table.Position()
	if promise.Term.Less(position.Term) {
		r.promise.Term = position.Term // the promise of a term comes first, so this is a store of old
	}
	r.journal.durable = position
	r.log.Info("mirror: recovered from disk", "path", store.Path(), "messages", r.table.Len(), "bytes", r.table.Bytes(),
		"finished", r.table.FinishedLen(), "position", position.String(), "insync", promise.Record.String())
	return nil
}

// Run watches over the deadlines and answers commits until ctx ends. It is called once. When it returns, every
// open commit has been settled, what was written is in the store, and no goroutine is left. While the store can write nothing, what
// is not written is given up; nobody was told that it is committed. It fails if the store does.
func (r *Replicator) Run(ctx context.Context) error {
	settled := make(chan struct{})
	go func() {
		defer close(settled)
		r.settler.run()
	}()
	if r.journal.store != nil {
		go r.journal.run(r.settler.help)
	}
	r.watchOver(ctx)

	r.mu.Lock()
	r.closed = true
	r.following.session = nil
	r.endReignLocked()
	r.journal.stopLocked()
	r.mu.Unlock()
	err := r.awaitJournal()
	r.links.Wait()
	r.settler.stop()
	<-settled
	return err
}

// awaitJournal waits until the store has everything, if there is room for it.
func (r *Replicator) awaitJournal() error {
	if r.journal.store == nil {
		return nil
	}
	look := time.NewTicker(positionInterval)
	defer look.Stop()
	for r.journal.fault() == nil {
		select {
		case <-r.journal.ended:
			r.mu.Lock()
			defer r.mu.Unlock()
			if errors.Is(r.journal.failed, ErrClosed) {
				return nil
			}
			return r.journal.failed
		case <-look.C:
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.journal.failLocked(ErrClosed)
	return nil
}

// writtenLocked hears that more is in the store.
func (r *Replicator) writtenLocked() {
	r.room.Broadcast()
	g := r.reign
	if g == nil || g.stage < leading {
		return
	}
	if r.journal.writer == background { // which helps afterwards
		r.settler.expectHelp(true)
		defer r.settler.expectHelp(false)
	}
	if g.sets.effective.Version != g.sets.proposed.Version {
		r.reviewLocked(g)
	}
	g.advanceLocked(r)
}

// watchOver starts links to new peers and ends what has been silent for too long.
func (r *Replicator) watchOver(ctx context.Context) {
	// A deadline is never nearer than the lag timeout when it is set, so a look at every quarter finds all of
	// them in time.
	quarter := r.config.LagTimeout / 4
	timer := time.NewTimer(quarter)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.journal.ended:
			return // the store has failed
		case <-r.peers.Changed():
			r.mu.Lock()
			r.linkUpLocked()
			r.mu.Unlock()
		case now := <-timer.C:
			timer.Reset(min(quarter, max(r.expire(now), time.Millisecond)))
		}
	}
}

// expire ends what is due and returns the time until the next deadline.
func (r *Replicator) expire(now time.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.journal.lookLocked()
	r.publishLocked() // time alone changes some of what others must hear
	next := r.config.LagTimeout
	soon := func(left time.Duration) {
		if left > 0 {
			next = min(next, left)
		}
	}
	if !r.following.heard.IsZero() {
		soon(r.following.heard.Add(r.config.LagTimeout).Sub(r.now())) // then this node may count itself out
	}
	if r.reign == nil {
		return next
	}
	r.reign.markLocked(now, r.config.LagTimeout/8)
	for _, k := range r.reign.links {
		if k.set.counts() && k.stream != nil {
			soon(k.paceLocked(now))
		}
		silence := k.pulse.silence(now)
		if silence == 0 {
			continue
		}
		soon(k.underway.silenceLimit(r.config.LagTimeout) - silence)
		soon(r.config.aloneAfter() - silence)
		for _, other := range r.reign.links {
			soon(other.set.trustedFrom.Sub(now)) // then it may be left out
		}
		if k.overdueLocked(now) {
			k.expelLocked()
		}
	}
	r.reviewLocked(r.reign)
	r.reign.advanceLocked(r)
	return next
}

// publishLocked wakes the watchers.
func (r *Replicator) publishLocked() {
	close(r.changed)
	r.changed = make(chan struct{})
}

// movedLocked wakes the watchers that rest.
func (r *Replicator) movedLocked() {
	if r.resting {
		r.resting = false
		r.publishLocked()
	}
}

// Changed returns a channel that is closed after the next change of what Word says, and sometimes without one.
func (r *Replicator) Changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

// State returns how the mirror is now.
func (r *Replicator) State() cluster.MirrorState {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stateLocked()
}

func (r *Replicator) stateLocked() cluster.MirrorState {
	record := r.promise.Record
	if r.reign != nil && r.reign.sets.recorder != nil {
		record = r.reign.sets.offered
	}
	s := cluster.MirrorState{
		Position: r.table.Position(), RefusedBy: r.refusedBy,
		SetTerm: record.Term, SetVersion: record.Version, Recorded: record.Has(r.config.NodeID),
		SetMembers: record.Members, Async: r.config.Mode == Async, MinInSyncStandbys: r.config.MinInSync,
		Stalled: errors.Is(r.journal.fault(), ErrHung),
	}
	if g := r.reign; g != nil && g.stage == leading {
		s.Leading, s.SetBefore = true, g.beforeLocked()
		s.InSync = g.committed == s.Position.Index
		s.InSyncStandbys = g.members()
		s.Alone, s.Waiting = s.InSyncStandbys == 0, g.shortLocked(r)
		return s
	}
	s.InSync = r.inSyncLocked(r.now())
	return s
}

// Watch calls changed with the state, at once and after changes, until ctx ends. Mere progress is told ten
// times a second at most. It returns nil when ctx ends.
func (r *Replicator) Watch(ctx context.Context, changed func(cluster.MirrorState)) error {
	progress := time.NewTicker(positionInterval)
	defer progress.Stop()
	var last cluster.MirrorState
	for first, looked := true, false; ; first = false {
		r.mu.Lock()
		state, again := r.stateLocked(), r.changed
		same := !first && reflect.DeepEqual(state, last)
		// Whom no master counts on goes by what the others say, and nobody tells when that changes.
		rest := looked && same && (state.Leading || r.countedOnLocked(r.now()))
		r.resting = r.resting || rest
		r.mu.Unlock()
		if !same {
			changed(state)
			last = state
		}
		if rest {
			// There is nothing to look at before something moves.
			progress.Stop()
			select {
			case <-ctx.Done():
				return nil
			case <-again:
			}
			progress.Reset(positionInterval)
			continue
		}
		select {
		case <-ctx.Done():
			return nil
		case <-again:
			looked = false
		case <-progress.C:
			looked = true
		}
	}
}

// Follow ends the writing. Open commits end as NotLeading. It returns State's RefusedBy, which is forgotten then. Following
// twice is no fault.
func (r *Replicator) Follow() (refusedBy cluster.Term) {
	r.mu.Lock()
	defer r.mu.Unlock()
	refusedBy, r.refusedBy = r.refusedBy, cluster.Term{}
	r.endReignLocked()
	r.publishLocked()
	return refusedBy
}

// endReignLocked stops sealing or leading, if this node does. The links end by themselves.
func (r *Replicator) endReignLocked() {
	g := r.reign
	if g == nil {
		return
	}
	r.reign = nil
	g.cancel()
	g.abandonLocked(r.settler)
	r.room.Broadcast()
	r.publishLocked()
}

// refusedLocked ends a reign because a higher term has been seen.
func (r *Replicator) refusedLocked(g *reign, by cluster.Term, peer string) {
	if r.reign != g || g == nil || !g.term.Less(by) {
		return
	}
	if r.promise.Term.Less(by) {
		// Nobody may make this node write an older term than one it knows of.
		r.promise.Term = by
		r.journal.promisedLocked(r.promise)
	}
	r.refusedBy = by
	g.refused = &RefusedError{Peer: peer, Term: by}
	r.endReignLocked()
	r.log.Warn("mirror: a higher term has begun, this node stops writing", "term", g.term.String(), "higher", by.String(), "peer", peer)
}
