package lists

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/understudy-ha/understudy/bootstrap/adapter/lists/baseline"
)

const (
	// lookups is how many outcomes are read at a time.
	lookups = 16
	// eraseEvery is the least time between two compactions that only erase removed keys.
	eraseEvery = 10 * time.Minute
)

// State is that of one workflow. It is safe for concurrent use, but only one list may be read or offered at a time.
type State struct {
	set      *Set
	workflow string

	mu sync.Mutex
	// The following are guarded by mu. inherited has the pieces until the first use, so that a takeover does not wait for them to be read.
	inherited map[string][]byte
	journal   *baseline.Journal
	// offered has the ids of the pending changes that are still on their way to the engine.
	offered map[string]bool
	// ordered is closed and replaced after each Order.
	ordered chan struct{}

	// turn is a lock for the use of the mirror, and is taken before mu. It guards the rest.
	turn chan struct{}
	// unwritten are the writes that the mirror has not confirmed.
	unwritten []baseline.Write
	erased    time.Time
	// forOperator has the ids of the failed changes that Engine.Replace has refused.
	forOperator map[string]bool
}

// Use calls a function with the journal, which that must not keep. Save stores what it has changed.
func (s *State) Use(use func(*baseline.Journal)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.journal == nil {
		s.journal, s.inherited = baseline.Load(s.inherited, unique()), nil
	}
	use(s.journal)
}

func (s *State) inherit(piece string, data []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.journal == nil {
		s.inherited[piece] = data
	} else {
		s.journal.Absorb(piece, data)
	}
}

// Status describes a State.
type Status struct {
	baseline.Counts
	baseline.Summary
	// Ordered is closed at the next Order.
	Ordered <-chan struct{}
}

// Status does not wait for the mirror.
func (s *State) Status() (status Status) {
	s.Use(func(j *baseline.Journal) { status = Status{Counts: j.Counts(), Summary: j.Summary, Ordered: s.ordered} })
	return status
}

// Open is called before the workflow delivers anything. It always writes a piece, so that those of an earlier master which is still at
// work cannot continue the chain.
func (s *State) Open(ctx context.Context) error {
	waiting := s.set.engine.Waiting(s.workflow)
	s.Use(func(j *baseline.Journal) {
		if !j.Expects(waiting) { // they are from such a master, and may replace newer values
			j.DoubtAll()
		}
		if j.Summary.Began.IsZero() {
			j.Summary.Began = time.Now().UTC()
		}
	})
	return s.Save(ctx)
}

// AwaitUsable returns when the workflow has no Set.Obstacle.
func (s *State) AwaitUsable(ctx context.Context) error {
	for {
		ordered, identities := s.Status().Ordered, s.set.engine.Identities()
		if identity, isUsed := identities[s.workflow]; isUsed && s.set.Obstacle(s.workflow, identities) == "" {
			s.Use(func(j *baseline.Journal) { j.Summary.Identity = identity })
			return nil
		}
		select {
		case <-ordered:
		case <-time.After(time.Second): // a deployment, or an order for another workflow, can end it too
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Offer makes pending changes of items. Save must succeed before the engine gets them, and Release must follow.
func (s *State) Offer(items []baseline.Item) []baseline.Change {
	changes, prefix := make([]baseline.Change, len(items)), idPrefix+unique()+"-"
	s.Use(func(j *baseline.Journal) {
		for i, item := range items {
			changes[i] = j.Offer(item, prefix+strconv.Itoa(i+1))
			s.offered[changes[i].ID] = true
		}
	})
	return changes
}

// Release ends an Offer. unsent are those of its changes that the engine has never got.
func (s *State) Release(unsent []baseline.Change) {
	s.Use(func(j *baseline.Journal) {
		for _, c := range unsent {
			j.Withdraw(c)
		}
		clear(s.offered)
	})
}

// Save settles the changes that have ended, and returns when the mirror has the whole state.
func (s *State) Save(ctx context.Context) error {
	return s.commit(ctx, (*baseline.Journal).Flush)
}

// Maintain is Save, but writes nothing if no key has changed. It also replaces failed changes, and erases the removed keys from the mirror
// if that is due.
func (s *State) Maintain(ctx context.Context) error {
	err := s.inTurn(ctx, func() error {
		s.replaceFailed(ctx)
		return nil
	})
	if err != nil {
		return err
	}
	return s.commit(ctx, func(j *baseline.Journal) []baseline.Write {
		switch {
		case !j.IsSaved():
			return j.Flush()
		case j.HasRemains() && time.Since(s.erased) >= eraseEvery:
			s.erased = time.Now()
			return j.Compact()
		}
		return nil
	})
}

// commit settles changes, and performs the writes that plan returns then. After an error, the next call continues with them.
func (s *State) commit(ctx context.Context, plan func(*baseline.Journal) []baseline.Write) error {
	return s.inTurn(ctx, func() error {
		if err := s.write(ctx); err != nil {
			return err
		}
		if err := s.settle(ctx); err != nil {
			return fmt.Errorf("read the outcome of a change: %w", err)
		}
		s.Use(func(j *baseline.Journal) { s.unwritten = plan(j) })
		return s.write(ctx)
	})
}

func (s *State) inTurn(ctx context.Context, do func() error) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
		return do()
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *State) write(ctx context.Context) error {
	engine, prefix := s.set.engine, MemoPrefix+s.workflow+"/"
	for len(s.unwritten) > 0 {
		var deleted []string
		for _, w := range s.unwritten {
			if w.Data != nil {
				break
			}
			deleted = append(deleted, prefix+w.Name)
		}
		var err error
		if len(deleted) > 0 {
			err = engine.Delete(ctx, deleted)
		} else {
			err = engine.Put(ctx, prefix+s.unwritten[0].Name, s.unwritten[0].Data)
		}
		if err != nil {
			return fmt.Errorf("save the keys of the list: %w", err)
		}
		s.unwritten = slices.Delete(s.unwritten, 0, max(len(deleted), 1))
	}
	return nil
}

// settle records outcomes until the oldest pending change of each key is unfinished.
func (s *State) settle(ctx context.Context) error {
	for {
		ended := map[string]string{}
		s.Use(func(j *baseline.Journal) {
			for key, id := range j.Pending {
				if !s.offered[id] {
					ended[key] = id
				}
			}
		})
		maps.DeleteFunc(ended, func(_, id string) bool { return s.set.engine.InFlight(id) })
		var calls errgroup.Group
		calls.SetLimit(lookups)
		for key, id := range ended {
			calls.Go(func() error { return s.settleOne(ctx, key, id) })
		}
		if err := calls.Wait(); err != nil || len(ended) == 0 {
			return err
		}
	}
}

func (s *State) settleOne(ctx context.Context, key, id string) error {
	outcome, err := s.set.engine.Outcome(ctx, id)
	if err == nil {
		s.Use(func(j *baseline.Journal) { j.Settle(key, id, outcome) })
	}
	return err
}
