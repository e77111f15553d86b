package adapter

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
)

// A part that has become a message of its own is still contained in its parent message, as long as the mirror has the parent as it was
// before the failed step. If the parent begins anew, after a takeover or a failure, the part may pass that step this time, and would
// come out twice. So the part is left out of the parent at that step.

// partForm matches the id of such a part: the parent's id, the step, and the number of the part.
var partForm = regexp.MustCompile(`(?s)^(.*)!([0-9]+)\.([0-9]+)$`)

// isPart reports whether a message was a part of another message. No source knows its id, so none delivers it again.
func isPart(id string) bool { return partForm.MatchString(id) }

// place is where a part was split off: the step that failed it, and its number at that step, both from 1.
type place struct{ step, number int }

// splitParts knows the parts that have become messages of their own, by the id of their parent. It is safe for concurrent use.
type splitParts struct {
	// used is set with the first part. It saves the lock for each message in the usual case that there is none.
	used   atomic.Bool
	mu     sync.Mutex
	places map[string][]place
}

// add records the part with this id. It ignores any other id.
func (a *splitParts) add(id string) {
	m := partForm.FindStringSubmatch(id)
	if m == nil {
		return
	}
	step, _ := strconv.Atoi(m[2])
	number, _ := strconv.Atoi(m[3])
	a.used.Store(true)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.places == nil {
		a.places = map[string][]place{}
	}
	if p := (place{step, number}); !slices.Contains(a.places[m[1]], p) {
		a.places[m[1]] = append(a.places[m[1]], p)
	}
}

// addFailed is add for a part that has just failed. Parts that later steps split off were numbered in an attempt that still contained
// this part. Their numbers mean other parts now, so they are forgotten. It reports whether there were any: the parent may then repeat
// them.
func (a *splitParts) addFailed(id string) (repeats bool) {
	m := partForm.FindStringSubmatch(id)
	step, _ := strconv.Atoi(m[2])
	number, _ := strconv.Atoi(m[3])
	a.mu.Lock()
	if known := a.places[m[1]]; !slices.Contains(known, place{step, number}) {
		valid := slices.DeleteFunc(slices.Clone(known), func(p place) bool { return p.step > step })
		if repeats = len(valid) < len(known); repeats {
			a.places[m[1]] = valid
		}
	}
	a.mu.Unlock()
	a.add(id)
	return repeats
}

// of returns the numbers of the parts that a step has failed, the highest first.
func (a *splitParts) of(message string, step int) (numbers []int) {
	if !a.used.Load() {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, p := range a.places[message] {
		if p.step == step {
			numbers = append(numbers, p.number)
		}
	}
	slices.Sort(numbers)
	slices.Reverse(numbers)
	return numbers
}

// has reports whether a part of this message has been split off.
func (a *splitParts) has(message string) bool {
	if !a.used.Load() {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.places[message]) > 0
}

// remove forgets a part that has returned to its parent.
func (a *splitParts) remove(id string) {
	m := partForm.FindStringSubmatch(id)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.places[m[1]] = slices.DeleteFunc(a.places[m[1]], func(p place) bool { return partID(m[1], p.step, p.number) == id })
}

// forget forgets all parts of a message that is finished.
func (a *splitParts) forget(message string) {
	if !a.used.Load() {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.places, message)
}

// markParents records the parents of a part as producing, before the part is finished. A parent in the mirror may still contain the
// part, and the next master would not know of the finished part. So it has to mark the parent as a possible duplicate.
func (l *loop) markParents(part string) {
	if !l.run.splitParts.used.Load() {
		return
	}
	for m := partForm.FindStringSubmatch(part); m != nil; m = partForm.FindStringSubmatch(m[1]) {
		parent := m[1]
		if s := l.run.idle.statusOf(parent); !l.run.splitParts.has(parent) || s == idleHeld || s == idleStored {
			continue // the parent is finished, or waits for an operator: a change would end its hold
		}
		_ = l.write(l.ctx, parent, "producing", func(ctx context.Context) error { // without it a repeat lacks its mark
			if err := l.run.Mirror.Producing(ctx, parent); !errors.Is(err, ErrRefused) {
				return err
			}
			return nil
		})
	}
}

// leaveOut takes the parts with these numbers, the highest first, out of a service's result.
func (l *loop) leaveOut(m *message, made *result, numbers []int) {
	changes := replacements{}
	for _, number := range numbers {
		batch, part := 0, number-1
		for batch < len(made.batches) && part >= made.batches[batch].Parts() {
			part -= made.batches[batch].Parts()
			batch++
		}
		if batch == len(made.batches) {
			continue // the service has made less of it this time
		}
		changes.add(batch, part, nil)
		made.failed = slices.DeleteFunc(made.failed, func(f failedPart) bool { return f.batch == batch && f.Part == part })
		for i := range made.failed {
			if f := &made.failed[i]; f.batch == batch && f.Part > part {
				f.Part--
			}
		}
		l.workflow.counters.parts.leave(m, partRepeated, 1)
		m.original = snapshot{} // the part is in there, too
	}
	changes.apply(made.batches)
	for batch, b := range slices.Backward(made.batches) {
		if b.Parts() > 0 {
			continue
		}
		made.batches = slices.Delete(made.batches, batch, batch+1)
		for i := range made.failed {
			if f := &made.failed[i]; f.batch > batch {
				f.batch--
			}
		}
	}
}

// leaveOutOfBatch takes the known split-off parts out of the batch that is produced next. numbers are the numbers of the batch's parts;
// it returns those that remain.
func (l *loop) leaveOutOfBatch(m *message, numbers, known []int) []int {
	removed := map[int][]Batch{}
	for _, number := range known {
		if i, found := slices.BinarySearch(numbers, number); found {
			removed[i] = nil
		}
	}
	if len(removed) == 0 {
		return numbers
	}
	m.unshare()
	m.partly = true
	m.batches[m.delivered].Replace(removed)
	l.workflow.counters.parts.leave(m, partRepeated, len(removed))
	var rest []int
	for i, number := range numbers {
		if _, isRemoved := removed[i]; !isRemoved {
			rest = append(rest, number)
		}
	}
	return rest
}

// concludeParts records the parts that an on-error has taken as done. It must not be called before the mirror has the parent without
// them.
func (l *loop) concludeParts(m *message) {
	for _, id := range m.diverted {
		err := l.run.write(l.run.ctx, l.workflow.log, id, "done", func(ctx context.Context) error { return l.run.Mirror.Done(ctx, id) })
		if err != nil {
			l.workflow.log.Info("a part of a message is with on-error, and the next master gives it there again", "message-id", id, "reason", err)
		}
	}
	m.diverted = nil
}
