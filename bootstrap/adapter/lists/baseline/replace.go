package baseline

import "slices"

// This file is about a change that is offered while an earlier one of its key is pending. Its kind assumes that the earlier one arrives.

// Line is the pending changes of a key that has several.
type Line struct {
	Key, First string
	// Later are the others, oldest first.
	Later []string
}

// Lines returns the changes that wait for each other.
func (b *Baseline) Lines() (all []Line) {
	for key := range b.unsettled {
		waiting := b.entries[key].pending
		if len(waiting) == 1 {
			continue
		}
		line := Line{Key: key, First: waiting[0].id}
		for _, p := range waiting[1:] {
			line.Later = append(line.Later, p.id)
		}
		all = append(all, line)
	}
	return all
}

// Before returns the ids of the pending changes that precede one, oldest first.
func (b *Baseline) Before(key, id string) (earlier []string) {
	for _, p := range b.get(key).pending {
		if p.id == id {
			return earlier
		}
		earlier = append(earlier, p.id)
	}
	return nil
}

// NoteUnsent is called before the oldest pending change of a key is dropped, if no receiver may have it.
func (b *Baseline) NoteUnsent(key, id string) {
	if e := b.get(key); len(e.pending) > 0 && e.pending[0].id == id {
		e.pending = slices.Clone(e.pending)
		e.pending[0].isUnsent = true
		b.set(key, e)
	}
}

// skipFirst prepares the second pending change for the end of the first, which is not known to be delivered.
func (e *entry) skipFirst() {
	e.pending = slices.Clone(e.pending)
	first, next := e.pending[0], &e.pending[1]
	next.followsGap, next.followsDoubt = true, first.followsDoubt || !first.isUnsent
	if first.removes && !first.isUnsent {
		e.present = false
	}
}

// Start is how a change is sent.
type Start struct {
	Kind Kind
	// Repeats is set if it is unknown whether the receiver has the item.
	Repeats bool
}

// Start is called for a change whose predecessors are settled. If the last of them was not delivered, the change is Changed only if the
// receiver is known to have the item.
func (b *Baseline) Start(key, id string, offered Kind) Start {
	e := b.get(key)
	followsGap := len(e.pending) > 0 && e.pending[0].id == id && e.pending[0].followsGap
	if !followsGap {
		return Start{Kind: offered}
	}
	start := Start{Kind: Added, Repeats: e.pending[0].followsDoubt && !e.present}
	if offered == Removed {
		start.Kind = Removed
	} else if e.present {
		start.Kind = Changed
	}
	return start
}
