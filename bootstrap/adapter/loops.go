package adapter

import (
	"maps"
	"slices"
	"sync"

	"github.com/understudy-ha/understudy/bootstrap/adapter/worker"
)

// loopTable has the loops of a run, by the ids of their workflows. It is safe for concurrent use.
type loopTable struct {
	mu   sync.Mutex
	byID map[string]*worker.Loop // guarded by mu
	// ended says that checkEnd has closed the adapter's done. Guarded by mu.
	ended bool
}

func (t *loopTable) add(l *worker.Loop) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.byID[l.Workflow.Config.ID] = l
}

// remove forgets a loop, unless a newer loop of its workflow has taken its place.
func (t *loopTable) remove(l *worker.Loop) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byID[l.Workflow.Config.ID] == l {
		delete(t.byID, l.Workflow.Config.ID)
	}
}

// get returns the loop of a workflow, or nil if that is not running.
func (t *loopTable) get(workflow string) *worker.Loop {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byID[workflow]
}

// all returns a copy of the table.
func (t *loopTable) all() map[string]*worker.Loop {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.byID)
}

// unfinished returns the ids of the workflows whose loops have not ended.
func (t *loopTable) unfinished() []string {
	var ids []string
	for id, l := range t.all() {
		select {
		case <-l.Finished():
		default:
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// checkEnd closes the adapter's done if all workflows have come to the end of their input. It does not once receiving has ended,
// because messages may have been left then.
func (r *run) checkEnd() {
	units, t := r.adapter.units(), &r.loops
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended || r.Receiving.Err() != nil {
		return
	}
	for _, u := range units {
		if l := t.byID[u.cfg.ID]; l == nil || l.Ended().IsZero() {
			return
		}
	}
	t.ended = true
	close(r.adapter.done)
}
