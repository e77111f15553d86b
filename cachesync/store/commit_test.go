package store_test

import (
	"slices"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/cachesync/store"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/loggroup"
)

// commit collects one write to a store, as a master's journal does. It has a group for each term.
type commit struct {
	terms   [][]ledger.LogEntry
	changes []ledger.Change
}

// add writes an operation to the table. One that the master would skip is applied as a replica would.
func (c *commit) add(table *ledger.Table, at cluster.Position, op cluster.Op) error {
	e := ledger.LogEntry{Position: at, Op: op}
	if verdict, previous, _ := table.Write(&e); verdict == ledger.Accept {
		e.Excerpt = loggroup.FindOriginal(op.Payload, previous)
	} else if err := table.Apply(&e); err != nil {
		return err
	}
	if len(c.terms) == 0 || op.Kind == cluster.OpTermBegun {
		c.terms = append(c.terms, nil)
	}
	last := len(c.terms) - 1
	c.terms[last], c.changes = append(c.terms[last], e), append(c.changes, table.Changed(&op))
	return nil
}

// preloadAndAppendTo first preloads every payload, and one that is never committed.
func (c *commit) preloadAndAppendTo(s *store.Store) error {
	abandoned := ledger.Change{MessageID: "abandoned", Payload: true, Entry: &cluster.Entry{Payload: abandonedPayload()}}
	for _, change := range append(slices.Clone(c.changes), abandoned) {
		if !change.Payload {
			continue
		}
		discard, err := s.Preload(change.MessageID, change.Entry.Payload)
		if err != nil {
			return err
		}
		defer discard()
	}
	return c.appendTo(s)
}

func (c *commit) appendTo(s *store.Store) error {
	groups := make([]*loggroup.Group, len(c.terms))
	for i, entries := range c.terms {
		groups[i] = loggroup.Of(entries...)
	}
	return s.AppendGroups(groups, c.changes)
}
