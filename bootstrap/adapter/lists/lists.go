// Package lists keeps, for one term, the state of the workflows with the setting changes. Package baseline makes the decisions. The engine
// connects this package with the mirror and the operators, and the package components/runtime/changes with the sources.
package lists

import (
	"context"
	"crypto/rand"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/understudy-ha/understudy/bootstrap/adapter/lists/baseline"
)

const (
	// MemoPrefix begins the ids of the memos. The id of a workflow, a slash and the name of a piece follow.
	MemoPrefix = "understudy//changes/"
	// idPrefix begins the id of each change. It has no path, so that the state can move to another workflow.
	idPrefix = "change-"
)

var changeID = regexp.MustCompile(`^` + idPrefix + `[a-z2-7]{16}-[0-9]+$`)

// IsChange reports whether a message is a change.
func IsChange(messageID string) bool { return changeID.MatchString(messageID) }

func parseMemo(id string) (workflow, piece string, ok bool) {
	rest, ok := strings.CutPrefix(id, MemoPrefix)
	workflow, piece, _ = strings.Cut(rest, "/")
	return workflow, piece, ok
}

// DoubtMemo returns the id of an empty memo that makes every key unsure, in the state to which another memo belongs. ok is false for the
// id of anything else.
func DoubtMemo(id string) (doubt string, ok bool) {
	workflow, _, ok := parseMemo(id)
	return MemoPrefix + workflow + "/doubt", ok
}

// unique returns 80 random bits as text.
func unique() string { return strings.ToLower(rand.Text()[:16]) }

// Engine is what the lists need of their term. It is safe for concurrent use.
type Engine interface {
	// Identities returns those of the workflows that have the setting changes now.
	Identities() map[string]baseline.Identity
	// Put creates a memo, and Delete removes memos in their order. Both return when that is committed, and may be repeated.
	Put(ctx context.Context, id string, data []byte) error
	Delete(ctx context.Context, ids []string) error
	// Waiting returns the ids of the changes that wait in a workflow.
	Waiting(workflow string) []string
	// InFlight reports whether a message is unfinished, which includes failed and held ones.
	InFlight(id string) bool
	// Outcome returns how a message that is not in flight has ended.
	Outcome(ctx context.Context, id string) (baseline.Outcome, error)
	// Replace drops a change if it has failed and is Replaceable.
	Replace(ctx context.Context, r Replacement) Failure
}

// Set has the State of each workflow, including workflows that were renamed or removed. It is safe for concurrent use.
type Set struct {
	engine Engine

	mu     sync.Mutex
	states map[string]*State // guarded by mu
}

// New returns a set without any state.
func New(engine Engine) *Set { return &Set{engine: engine, states: map[string]*State{}} }

// Inherit takes a memo that another master has written. It ignores the memos of other packages.
func (s *Set) Inherit(id string, data []byte) {
	if workflow, piece, ok := parseMemo(id); ok {
		s.Of(workflow).inherit(piece, data)
	}
}

// Of returns the state of a workflow.
func (s *Set) Of(workflow string) *State {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.states[workflow] == nil {
		s.states[workflow] = &State{
			set: s, workflow: workflow, inherited: map[string][]byte{}, offered: map[string]bool{}, ordered: make(chan struct{}), turn: make(chan struct{}, 1),
		}
	}
	return s.states[workflow]
}

// Workflows returns the ids of those that have keys, sorted.
func (s *Set) Workflows() []string {
	s.mu.Lock()
	ids := slices.Sorted(maps.Keys(s.states))
	s.mu.Unlock()
	return slices.DeleteFunc(ids, func(id string) bool { return s.Of(id).Status().Keys == 0 })
}

// Obstacle returns why a workflow would read nothing until an operator decides, with these Engine.Identities, or "".
func (s *Set) Obstacle(workflow string, identities map[string]baseline.Identity) string {
	own := s.Of(workflow).Status()
	switch wanted, isUsed := identities[workflow]; {
	case !isUsed:
		return ""
	case own.Keys > 0 && own.Identity.Source != wanted.Source:
		return "its source has changed since the keys were saved"
	case own.Keys > 0 && own.Identity.Key != wanted.Key:
		return "changes.key has changed since the keys were saved"
	}
	if former := s.predecessor(workflow, identities); former != nil {
		return "the former workflow " + former.workflow + " has saved the keys of this source"
	}
	return ""
}

// predecessor returns the state that a workflow without keys may have had under another id, or nil.
func (s *Set) predecessor(workflow string, identities map[string]baseline.Identity) *State {
	source := identities[workflow].Source
	if own := s.Of(workflow).Status(); own.Keys > 0 || own.Identity.Source == source {
		return nil
	}
	for _, other := range s.Workflows() {
		if identities[other].Source != source && s.Of(other).Status().Identity.Source == source {
			return s.Of(other)
		}
	}
	return nil
}
