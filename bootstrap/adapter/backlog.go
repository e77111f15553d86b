package adapter

import (
	"slices"
	"sync"
)

// backlog has the messages in flight that wait for the start of their workflow, by the workflow's id. It is safe for concurrent use.
type backlog struct {
	mu sync.Mutex
	// leftovers were left unfinished when their workflow was stopped in this run; its next start replays them. undecided are from an
	// earlier term and found their workflow stopped; its next start applies on-takeover to them. Guarded by mu.
	leftovers, undecided map[string][]Entry
}

func (b *backlog) addLeftover(e Entry)  { b.add(b.leftovers, e) }
func (b *backlog) addUndecided(e Entry) { b.add(b.undecided, e) }

func (b *backlog) add(to map[string][]Entry, e Entry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	to[e.WorkflowID] = append(to[e.WorkflowID], e)
}

func (b *backlog) takeLeftovers(workflow string) []Entry { return b.takeAll(b.leftovers, workflow) }
func (b *backlog) takeUndecided(workflow string) []Entry { return b.takeAll(b.undecided, workflow) }

func (b *backlog) takeAll(from map[string][]Entry, workflow string) []Entry {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer delete(from, workflow)
	return from[workflow]
}

func (b *backlog) hasLeftover(workflow, id string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(b.leftovers[workflow], func(e Entry) bool { return e.MessageID == id })
}

// all returns the messages of all workflows.
func (b *backlog) all() (entries []Entry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, table := range []map[string][]Entry{b.leftovers, b.undecided} {
		for _, some := range table {
			entries = append(entries, some...)
		}
	}
	return entries
}

// findLocked returns the place of a message as table[workflow][i]; table is nil if the message is not here.
func (b *backlog) findLocked(id string) (table map[string][]Entry, workflow string, i int) {
	for _, table := range []map[string][]Entry{b.leftovers, b.undecided} {
		for workflow, entries := range table {
			if i := slices.IndexFunc(entries, func(e Entry) bool { return e.MessageID == id }); i >= 0 {
				return table, workflow, i
			}
		}
	}
	return nil, "", 0
}

// take removes a message. putBack undoes that.
func (b *backlog) take(id string) (e Entry, putBack func(), found bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	table, workflow, i := b.findLocked(id)
	if table == nil {
		return Entry{}, nil, false
	}
	e = table[workflow][i]
	table[workflow] = slices.Delete(table[workflow], i, i+1)
	return e, func() { b.add(table, e) }, true
}

// markDuplicate notes that a receiver may have a message. It reports whether the message is here.
func (b *backlog) markDuplicate(id string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	table, workflow, i := b.findLocked(id)
	if table != nil {
		table[workflow][i].PossibleDuplicate = true
	}
	return table != nil
}

// leftBefore reports whether the stopping workflow has left a message with this id for its next start. A second delivery of that
// message must neither begin anew nor take it out of the mirror. While the workflow receives, its leftovers are under way.
func (l *loop) leftBefore(id string) bool {
	return l.receiving.Err() != nil && l.run.backlog.hasLeftover(l.workflow.cfg.ID, id)
}
