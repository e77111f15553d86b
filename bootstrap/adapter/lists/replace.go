package lists

import (
	"context"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/lists/baseline"
)

// Failure is what Engine.Replace reports of a change.
type Failure uint8

// The kinds of failures.
const (
	// NotFailed: the change does not wait in the failed-message store, or is in use.
	NotFailed Failure = iota
	// Replaceable: no receiver may have it, and no operator has edited it.
	Replaceable
	// ForOperator: only an operator ends it.
	ForOperator
)

// Replacement names a change that may have failed, and the newer one that makes it needless.
type Replacement struct {
	ID, By string
	// Prepare is called before the change is dropped, which lets the next one begin.
	Prepare func()
}

// replaceFailed drops the failed changes that newer ones replace. The caller has the turn.
func (s *State) replaceFailed(ctx context.Context) {
	var lines []baseline.Line
	s.Use(func(j *baseline.Journal) {
		lines = j.Lines()
		for i := range lines {
			lines[i].Later = slices.DeleteFunc(lines[i].Later, func(id string) bool { return s.offered[id] })
		}
	})
	engine, forOperator := s.set.engine, map[string]bool{}
	for _, line := range lines {
		by := slices.IndexFunc(line.Later, engine.InFlight)
		if by < 0 {
			continue
		}
		noteUnsent := func() { s.Use(func(j *baseline.Journal) { j.NoteUnsent(line.Key, line.First) }) }
		if s.forOperator[line.First] || engine.Replace(ctx, Replacement{ID: line.First, By: line.Later[by], Prepare: noteUnsent}) == ForOperator {
			forOperator[line.First] = true
		}
	}
	s.forOperator = forOperator
}

// Start returns how a change is sent whose turn has come. It does not wait for the state to be saved, because the next master gets the
// same kind from the same outcomes.
func (s *State) Start(ctx context.Context, id string, offered Origin) (start baseline.Start, _ error) {
	var earlier []string
	s.Use(func(j *baseline.Journal) { earlier = j.Before(offered.Key, id) })
	for _, predecessor := range earlier {
		if s.set.engine.InFlight(predecessor) {
			break
		}
		if err := s.settleOne(ctx, offered.Key, predecessor); err != nil {
			return start, err
		}
	}
	s.Use(func(j *baseline.Journal) { start = j.Start(offered.Key, id, offered.Kind) })
	return start, nil
}
