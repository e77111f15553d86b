package host

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// tally wraps the adapter's mirror and tracks the ids of the messages in flight. Takeover reports use it to count the messages that a term
// inherited and to list those that it left unfinished.
type tally struct {
	ports.Mirror

	mu   sync.Mutex
	open map[string]bool // guarded by mu; the id of each message under way, and whether it is held for an operator
	// inherited counts the messages in flight at the promotion. held and dropped count those that the takeover held or dropped; the rest
	// are replayed. Guarded by mu.
	inherited, held, dropped int
	// newlyHeld is the part of held that was not held at the promotion. Guarded by mu.
	newlyHeld int
}

// takingOver is the context key that marks the start of the workload. A change to the mirror under that context concerns an inherited
// message.
type takingOver struct{}

func duringTakeover(ctx context.Context) context.Context {
	return context.WithValue(ctx, takingOver{}, true)
}

func newTally(mirror ports.Mirror, inherited []ports.Entry) *tally {
	t := &tally{Mirror: mirror, open: make(map[string]bool, len(inherited))}
	for _, e := range inherited {
		if ports.IsMemo(e.MessageID) {
			continue
		}
		t.inherited++
		isHeld := e.State == cluster.EntryHeld
		t.open[e.MessageID] = isHeld
		if isHeld {
			t.held++
		}
	}
	return t
}

// adopt adds the messages that the mirror has adopted from a returning node. It returns how many are new here, and how many were in
// flight already.
func (t *tally) adopt(entries []ports.Entry) (fresh, known int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range entries {
		if ports.IsMemo(e.MessageID) {
			continue
		}
		if _, open := t.open[e.MessageID]; open {
			known++
			continue
		}
		t.open[e.MessageID] = e.State == cluster.EntryHeld
		fresh++
	}
	return fresh, known
}

// Commit implements ports.Mirror. It counts a new message before the call: after an error it is unknown whether the mirror has it.
func (t *tally) Commit(ctx context.Context, ops []cluster.Op) ports.Committed {
	before := make([]struct{ held, known bool }, len(ops))
	for i := range ops {
		switch op := &ops[i]; op.Kind {
		case cluster.OpReceived:
			before[i].held, before[i].known = t.begin(op.MessageID)
		case cluster.OpStepped, cluster.OpProducing:
			t.takeUp(op.MessageID)
		case cluster.OpHeld:
			before[i].held = t.isHeld(op.MessageID)
		}
	}
	committed := t.Mirror.Commit(ctx, ops)
	return func(ctx context.Context) []ports.CommitResult {
		results := committed(ctx)
		for i, r := range results {
			switch op := &ops[i]; {
			case op.Kind == cluster.OpReceived:
				t.answered(op.MessageID, r.Done, r.Err, before[i].held, before[i].known)
			case r.Err != nil:
			case op.Kind == cluster.OpDone:
				t.end(op.MessageID)
				t.decided(ctx, &t.dropped)
			case op.Kind == cluster.OpReleased:
				t.end(op.MessageID)
			case op.Kind == cluster.OpHeld:
				t.set(op.MessageID, true)
				t.decided(ctx, &t.held)
				if !before[i].held && !ports.IsMemo(op.MessageID) {
					t.decided(ctx, &t.newlyHeld)
				}
			case op.Kind == cluster.OpResumed:
				t.takeUp(op.MessageID)
			}
		}
		return results
	}
}

// begin records a message as in flight, and returns its previous state: whether it was held, and whether it was tracked at all.
func (t *tally) begin(id string) (isHeld, known bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	isHeld, known = t.open[id]
	if !ports.IsMemo(id) {
		t.open[id] = false
	}
	return isHeld, known
}

// answered undoes begin if the mirror has rejected the message or reports it as already done.
func (t *tally) answered(id string, done bool, err error, before, known bool) {
	switch refused := errors.Is(err, ports.ErrRefused); {
	case refused && known:
		t.set(id, before)
	case refused, done && err == nil:
		t.end(id)
	}
}

func (t *tally) isHeld(id string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.open[id]
}

func (t *tally) takeUp(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open[id] {
		t.open[id] = false
	}
}

func (t *tally) decided(ctx context.Context, count *int) {
	if ctx.Value(takingOver{}) == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	*count++
}

func (t *tally) set(id string, held bool) {
	if ports.IsMemo(id) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open[id] = held
}

func (t *tally) end(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.open, id)
}

// unfinished returns the sorted ids of the messages that are in flight and not held.
func (t *tally) unfinished() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	ids := make([]string, 0, len(t.open))
	for id, held := range t.open {
		if !held {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// takenOver counts the messages that were in flight at the promotion, by outcome.
func (t *tally) takenOver() (inherited, replayed, held, newlyHeld, dropped int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.inherited, max(0, t.inherited-t.held-t.dropped), t.held, t.newlyHeld, t.dropped
}
