package poll

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/poll/floor"
	"github.com/understudy-ha/understudy/plugins/component"
)

// store keeps the state of one consumer in the mirror.
type store struct {
	path string
	// source is the digest of Config.Identity.
	source string
	start  Value
	// byToken is set if the position is a token, which begins as startToken.
	byToken    bool
	startToken string
	// own is shared by the instances of this consumer, and readers by the consumers of this source.
	own, readers *guard
	// siblings has the source of each poller in the adapter file, by its path.
	siblings *siblings
}

type (
	siblings struct{ paths sync.Map }
	guards   struct{ byName sync.Map }
)

// guard serializes the writes of one memo.
type guard struct {
	// turn is a lock with room for one. It guards set.
	turn chan struct{}
	// set is closed and replaced when an operator sets the position.
	set chan struct{}
}

func (g *guards) of(name string) *guard {
	found, _ := g.byName.LoadOrStore(name, &guard{turn: make(chan struct{}, 1), set: make(chan struct{})})
	shared, _ := found.(*guard)
	return shared
}

func (g *guard) with(ctx context.Context, work func() error) error {
	select {
	case g.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-g.turn }()
	return work()
}

func newStore(config *Config) *store {
	sum := sha256.Sum256([]byte(config.Identity))
	s := &store{path: config.Env.Path, source: hex.EncodeToString(sum[:16]), start: config.Start}
	s.byToken, s.startToken = config.Order == ByToken, config.StartToken
	all := component.Shared(config.Env.Process, func() *guards { return &guards{} })
	s.own, s.readers = all.of(s.path), all.of(s.readersPath())
	s.siblings = component.Shared(config.Env.Adapter, func() *siblings { return &siblings{} })
	s.siblings.paths.Store(s.path, s.source)
	return s
}

// readersPath names the memo that lists the paths of the consumers of this source, one a line. It lets a renamed workflow find its state.
func (s *store) readersPath() string { return "position/" + s.source }

// mirror is the access to the memos of one term.
type mirror struct {
	host component.Host
	// memory has the memos of other consumers. It is nil outside of a node.
	memory *ports.Memory
}

func mirrorOf(ctx context.Context) mirror {
	return mirror{host: component.HostFrom(ctx), memory: ports.CallOf(ctx).Memory}
}

// found is the result of store.find.
type found struct {
	state floor.State
	// isSaved is set if state comes from the mirror. formerPath is set if it was saved under that other path.
	isSaved    bool
	formerPath string
	// refusal is why state must not be used before an operator has decided.
	refusal error
}

func (s *store) initial() floor.State {
	return floor.State{Source: s.source, Floor: Cursor{Value: s.start, Inclusive: !s.start.IsZero()}, Delta: floor.Delta{Token: s.startToken}}
}

func (s *store) find(ctx context.Context, m mirror) (found, error) {
	text, err := m.host.LoadState(ctx)
	if err != nil {
		return found{}, fmt.Errorf("load the position: %w", err)
	}
	if text == "" {
		return s.findFormer(m), nil
	}
	state, err := floor.Decode(text)
	if err != nil {
		return found{refusal: fmt.Errorf("the saved position cannot be read: %w; %s", err, s.remedy(""))}, nil
	}
	result := found{state: state, isSaved: true}
	if state.Source == s.source {
		return result, nil
	}
	if former := s.findFormer(m); former.isSaved { // either state may be the right one, as when workflows have exchanged their ids
		return found{state: state, refusal: fmt.Errorf("the source has changed since the position was saved, and %s has read the new one up to %q; %s",
			former.formerPath, former.state.Floor.Highest(), s.remedy(""))}, nil
	}
	result.refusal = errors.New("the source or the option position has changed since the position was saved; " + s.remedy(keepRemedy))
	return result, nil
}

// findFormer looks for the state of a consumer that has read this source, and is no longer in the adapter file or reads another source.
func (s *store) findFormer(m mirror) found {
	result := found{state: s.initial()}
	for _, path := range s.listedReaders(m) {
		state, err := floor.Decode(m.memory.Recall(path))
		if source, _ := s.siblings.paths.Load(path); source == s.source || err != nil {
			continue
		}
		if state.Source == s.source {
			refusal := fmt.Errorf("%s has read this source before, and is no longer in the adapter file or reads another source; %s", path, s.remedy(keepRemedy))
			return found{state: state, isSaved: true, formerPath: path, refusal: refusal}
		}
		result.refusal = fmt.Errorf("%s has read this source before, and its position has been replaced; %s", path, s.remedy(""))
	}
	return result
}

func (s *store) listedReaders(m mirror) []string {
	if m.memory == nil {
		return nil
	}
	return strings.FieldsFunc(m.memory.Recall(s.readersPath()), func(r rune) bool { return r == '\n' })
}

const keepRemedy = component.PositionKeep + " to continue with the same data, "

func (s *store) remedy(keep string) string {
	return fmt.Sprintf("run %s with %sa position, or %s to read everything", setCommand(s.path), keep, component.PositionStart)
}

// setCommand returns the command that sets the position of the consumer with this path, without a value.
func setCommand(path string) string {
	workflow := path
	if names := strings.SplitN(path, "/", 4); len(names) == 4 { // adapter, channel, workflow and step
		workflow = names[2]
	}
	return "bootstrap workflow position " + workflow + " --set"
}

// enlist adds this consumer to the readers of its source.
func (s *store) enlist(ctx context.Context, m mirror) error {
	return s.readers.with(ctx, func() error {
		listed := s.listedReaders(m)
		if m.memory == nil || slices.Contains(listed, s.path) {
			return nil
		}
		return m.memory.Remember(ctx, s.readersPath(), strings.Join(append(listed, s.path), "\n"))
	})
}

// load returns the state, and a channel that is closed when an operator replaces it.
func (s *store) load(ctx context.Context, m mirror) (result found, replaced <-chan struct{}, err error) {
	err = s.own.with(ctx, func() error {
		replaced = s.own.set
		if result, err = s.find(ctx, m); err != nil || result.refusal != nil {
			return err
		}
		return s.enlist(ctx, m)
	})
	return result, replaced, err
}

// save stores a state that descends from a load, unless an operator has replaced that.
func (s *store) save(ctx context.Context, m mirror, state *floor.State, replaced <-chan struct{}) error {
	return s.own.with(ctx, func() error {
		if isClosed(replaced) {
			return nil
		}
		if err := m.host.SaveState(ctx, state.Encode()); err != nil {
			return fmt.Errorf("save the position: %w", err)
		}
		return nil
	})
}

func isClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

// set replaces the state as an operator has ordered. A position of another kind is a mistake, unless polls fail: the source may have
// changed its kind.
func (s *store) set(ctx context.Context, m mirror, value string, pollsFail bool) error {
	return s.own.with(ctx, func() error {
		before, err := s.find(ctx, m)
		if err != nil {
			return err
		}
		state, err := s.stateFor(value, before, before.refusal == nil && !pollsFail)
		if err != nil {
			return err
		}
		if err := s.enlist(ctx, m); err != nil {
			return err
		}
		// A save that has failed may have taken effect, so the reader loads the state in any case.
		close(s.own.set)
		s.own.set = make(chan struct{})
		if err := m.host.SaveState(ctx, state.Encode()); err != nil {
			return fmt.Errorf("save the position: %w", err)
		}
		if before.formerPath != "" { // or a return to the former name would continue from there
			return m.memory.Remember(ctx, before.formerPath, "")
		}
		return nil
	})
}

func (s *store) stateFor(value string, before found, sameKind bool) (floor.State, error) {
	state := s.initial()
	switch {
	case value == component.PositionKeep:
		if !before.isSaved {
			return state, errors.New("there is no saved position to keep")
		}
		if s.byToken && before.state.Kind != floor.None || !s.byToken && before.state.Delta.Token != "" {
			return state, errors.New("a token and the position of an item cannot replace each other; set a value, or " + component.PositionStart)
		}
		before.state.Source = s.source
		before.state.NewBaseline()
		before.state.Delta.Restart()
		return before.state, nil
	case value == component.PositionStart:
	case s.byToken:
		state.Delta.Token = value
	default:
		position, err := floor.Parse(value)
		if err != nil {
			return state, fmt.Errorf("%w, or %s or %s", err, component.PositionStart, component.PositionKeep)
		}
		if sameKind {
			state.Kind = before.state.Kind
		}
		if state.Kind != floor.None && state.Kind != position.Kind() {
			return state, fmt.Errorf("%s is %s, but the position of this source is %s", value, position.Kind(), state.Kind)
		}
		state.Floor, state.Preset = Cursor{Value: position}, position
	}
	state.Epoch = strings.ToLower(rand.Text()[:8]) // a counter would repeat itself after a restore
	return state, nil
}
