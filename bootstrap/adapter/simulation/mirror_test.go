package simulation_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/wait"
)

// mirror is the log of the cluster, with the real ledger. A change is committed when somebody has waited for it, or for a later one.
type mirror struct {
	table     *ledger.Table
	log       []ledger.LogEntry
	committed int
	// lost is the log that a blackout has erased. Only the invariants read it.
	lost []ledger.LogEntry
}

var limits = ledger.Limits{DedupeCount: 10_000, DedupeTime: 1000 * time.Hour}

// beginTerm keeps the committed changes and so many of the others, as a new master finds them.
func (m *mirror) beginTerm(term cluster.Term, uncommitted int) (entries []ports.Entry) {
	kept := m.log[:min(len(m.log), m.committed+uncommitted)]
	m.table, m.log = ledger.New(limits), nil
	for _, e := range kept {
		m.append(e.Position.Term, e.Op)
	}
	m.append(term, cluster.Op{Kind: cluster.OpTermBegun, Time: time.Now()})
	m.committed = len(m.log)
	for _, e := range m.table.Entries() {
		entries = append(entries, ports.Entry{Entry: e, Takeovers: int(term.Number - e.Position.Term.Number)})
	}
	return entries
}

func (m *mirror) append(term cluster.Term, op cluster.Op) {
	e := ledger.LogEntry{Position: cluster.Position{Term: term, Index: uint64(len(m.log) + 1)}, Op: op}
	if err := m.table.Apply(&e); err != nil {
		panic(err)
	}
	m.log = append(m.log, e)
}

// The methods below make a master a ports.Mirror, with all optional interfaces.

// send writes a change, and returns the function that waits for its commit.
func (m *master) send(op cluster.Op) func(context.Context) (done bool, err error) {
	w := m.world
	defer w.call(m, "mirror %d %s %s", op.Kind, op.MessageID, op.Step)()
	op.Time = time.Now().Truncate(time.Millisecond)
	verdict, invalid := w.mirror.table.Decide(&op)
	if verdict == ledger.Accept && !m.dead {
		w.mirror.append(m.term, op)
		if op.Kind == cluster.OpReleased && w.source == sender { // a crash may come before the answer
			w.givenBack[op.MessageID] = true
		}
	}
	index := len(w.mirror.log)
	due := time.Now().Add(time.Duration(w.draw("latency", op.MessageID)%4) * 300 * time.Microsecond)
	return func(ctx context.Context) (bool, error) {
		if !wait.Sleep(ctx, time.Until(due)) {
			return false, ctx.Err()
		}
		defer w.call(m, "committed %d %s", op.Kind, op.MessageID)()
		if m.dead {
			return false, ports.ErrNotLeading
		}
		if w.mirror.committed = max(w.mirror.committed, index); invalid != nil {
			return false, fmt.Errorf("%w: %w", ports.ErrRefused, invalid)
		}
		return verdict == ledger.DoneBefore, nil
	}
}

func (m *master) commit(ctx context.Context, op cluster.Op) error {
	_, err := m.send(op)(ctx)
	return err
}

func (m *master) Commit(_ context.Context, ops []cluster.Op) ports.Committed {
	var answers []func(context.Context) (bool, error)
	for _, op := range ops {
		answers = append(answers, m.send(op))
	}
	return func(ctx context.Context) []ports.CommitResult {
		results := make([]ports.CommitResult, len(ops))
		for i, answer := range answers {
			results[i].Done, results[i].Err = answer(ctx)
		}
		return results
	}
}

func (m *master) Receive(ctx context.Context, e ports.Entry) (bool, error) {
	return m.send(ports.Received(e))(ctx)
}

func (m *master) Step(ctx context.Context, id, step string, payload []byte, wait bool) (err error) {
	if committed := m.send(cluster.Op{Kind: cluster.OpStepped, MessageID: id, Step: step, Payload: payload}); wait && m.world.mutation != hastyReply {
		_, err = committed(ctx)
	}
	return err
}

func (m *master) Done(ctx context.Context, id string) error {
	return m.commit(ctx, cluster.Op{Kind: cluster.OpDone, MessageID: id})
}

func (*master) Pipelines() bool { return true }

func (m *master) Producing(ctx context.Context, id string) error {
	return m.commit(ctx, cluster.Op{Kind: cluster.OpProducing, MessageID: id})
}

func (m *master) Release(ctx context.Context, id string) error {
	return m.commit(ctx, cluster.Op{Kind: cluster.OpReleased, MessageID: id})
}

func (m *master) Hold(ctx context.Context, id, reason string) error {
	return m.commit(ctx, cluster.Op{Kind: cluster.OpHeld, MessageID: id, Reason: reason})
}

func (m *master) Resume(ctx context.Context, id string) error {
	return m.commit(ctx, cluster.Op{Kind: cluster.OpResumed, MessageID: id})
}

// store is the failed-message store of one node, as one of its masters sees it.
type store struct {
	*master
	items map[string]ports.Failed
}

func (store) Edit(context.Context, string, int, []byte) error { return errors.ErrUnsupported }

// storedMessage is a message that a store has taken. operated says that an operator may have sent it before.
type storedMessage struct {
	ports.Failed
	operated bool
}

var errNodeGone = errors.New("the node has crashed")

func (s store) Put(_ context.Context, f ports.Failed) error {
	defer s.world.call(s.master, "store %s: %s", f.MessageID, f.Error)()
	message, _, _ := strings.Cut(f.MessageID, "!")
	s.world.failed[message] = true
	old, known := s.items[f.MessageID]
	switch {
	case s.dead:
		return errNodeGone
	case known && f.Replace:
		f.Edited = time.Time{}
	case known:
		f.Payload, f.Step, f.Edited, f.PossibleDuplicate = old.Payload, old.Step, old.Edited, f.PossibleDuplicate || old.PossibleDuplicate
	case s.world.isFull():
		return ports.ErrStoreFull
	}
	s.items[f.MessageID] = f
	s.world.stored = append(s.world.stored, storedMessage{f, s.world.operated[message]})
	return nil
}

func (s store) Get(_ context.Context, id string) (ports.Failed, error) {
	defer s.world.lock()()
	if f, found := s.items[id]; found {
		return f, nil
	}
	return ports.Failed{}, ports.ErrNoSuchFailed
}

func (s store) List(context.Context) (list []ports.Failed, _ error) {
	defer s.world.lock()()
	for _, id := range slices.Sorted(maps.Keys(s.items)) {
		f := s.items[id]
		f.Payload = nil
		list = append(list, f)
	}
	return list, nil
}

func (s store) Remove(_ context.Context, id string) error {
	defer s.world.call(s.master, "unstore %s", id)()
	if s.dead {
		return errNodeGone
	}
	delete(s.items, id)
	return nil
}

func (s store) Edits(context.Context) map[string]time.Time {
	defer s.world.lock()()
	edits := map[string]time.Time{}
	for id, f := range s.items {
		if !f.Edited.IsZero() && s.world.mutation != unseenEdits {
			edits[id] = f.Edited
		}
	}
	return edits
}

func (s store) Index(ctx context.Context) (ports.FailedIndex, error) {
	list, err := s.List(ctx)
	messages := make([]*ports.Failed, len(list))
	for i := range list {
		messages[i] = &list[i]
	}
	return ports.NewFailedIndex(messages), err
}
