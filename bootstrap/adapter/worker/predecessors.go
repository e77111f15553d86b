package worker

import (
	"context"
	"slices"
	"sync"
)

// predecessors has the id of the previous message, for each message that an operator has taken out of the queue of an ordered workflow.
// It is safe for concurrent use.
type predecessors struct {
	mu   sync.Mutex
	byID map[string]string
}

func (p *predecessors) set(id, previous string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byID == nil {
		p.byID = map[string]string{}
	}
	p.byID[id] = previous
}

// of returns the predecessors of a message, up to the first that has stayed in the queue.
func (p *predecessors) of(id string) (all []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for previous := p.byID[id]; previous != "" && previous != id && !slices.Contains(all, previous); previous = p.byID[previous] {
		all = append(all, previous)
	}
	return all
}

// awaitPredecessors keeps a retry from overtaking the messages behind which it was queued. It returns false if ctx or receiving ends first.
func (l *Loop) awaitPredecessors(ctx context.Context, id string) bool {
	for _, previous := range l.term.predecessors.of(id) {
		claim, released := l.term.Table.TryClaim(previous)
		if claim != nil {
			claim.Release()
			continue
		}
		select {
		case <-released:
		case <-ctx.Done():
			return false
		case <-l.receiving.Done():
			return false
		}
	}
	return true
}
