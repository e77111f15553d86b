package adapter

import (
	"context"
	"errors"
	"maps"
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

// places has the numbers of the split-off parts of one message, by the step that failed them. Both count from 1.
type places map[int]map[int]bool

// parsePartID returns the parent, the step and the number of a part. ok is false for any other id.
func parsePartID(id string) (parent string, step, number int, ok bool) {
	m := partForm.FindStringSubmatch(id)
	if m == nil {
		return "", 0, 0, false
	}
	step, _ = strconv.Atoi(m[2])
	number, _ = strconv.Atoi(m[3])
	return m[1], step, number, true
}

// splitParts knows the parts that have become messages of their own, by the id of their parent. It is safe for concurrent use.
type splitParts struct {
	// used is set with the first part. It saves the lock for each message in the usual case that there is none.
	used   atomic.Bool
	mu     sync.Mutex
	places map[string]places
}

// add records the part with this id. It ignores any other id.
func (a *splitParts) add(id string) {
	parent, step, number, ok := parsePartID(id)
	if !ok {
		return
	}
	a.used.Store(true)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.places == nil {
		a.places = map[string]places{}
	}
	if a.places[parent] == nil {
		a.places[parent] = places{}
	}
	if a.places[parent][step] == nil {
		a.places[parent][step] = map[int]bool{}
	}
	a.places[parent][step][number] = true
}

// addFailed is add for a part that has just failed. Parts that later steps split off were numbered in an attempt that still contained
// this part. Their numbers mean other parts now, so they are forgotten. It reports whether there were any: the parent may then repeat
// them.
func (a *splitParts) addFailed(id string) (repeats bool) {
	parent, step, number, _ := parsePartID(id)
	a.mu.Lock()
	if known := a.places[parent]; !known[step][number] {
		steps := len(known)
		maps.DeleteFunc(known, func(other int, _ map[int]bool) bool { return other > step })
		repeats = len(known) < steps
	}
	a.mu.Unlock()
	a.add(id)
	return repeats
}

// of returns the numbers of the parts that a step has failed, in ascending order.
func (a *splitParts) of(message string, step int) []int {
	if !a.used.Load() {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Sorted(maps.Keys(a.places[message][step]))
}

// among returns those of the numbers whose parts a step has failed.
func (a *splitParts) among(message string, step int, numbers []int) (found []int) {
	if !a.used.Load() {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	known := a.places[message][step]
	for _, number := range numbers {
		if known[number] {
			found = append(found, number)
		}
	}
	return found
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
	parent, step, number, _ := parsePartID(id)
	a.mu.Lock()
	defer a.mu.Unlock()
	known := a.places[parent]
	if delete(known[step], number); len(known[step]) == 0 {
		delete(known, step)
	}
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

// leaveOut takes the parts with these numbers, which ascend, out of a service's result. The failed parts that remain keep their numbers.
func (l *loop) leaveOut(m *message, made *result, numbers []int) {
	before := offsets(made.batches)
	// removedUpTo returns how many of the first n parts are taken out.
	removedUpTo := func(n int) int {
		count, _ := slices.BinarySearch(numbers, n+1)
		return count
	}
	numbers = numbers[:removedUpTo(before[len(made.batches)])] // the service may have made less of it this time
	changes, index := replacements{}, make([]int, len(made.batches))
	var kept []Batch
	for i, b := range made.batches {
		for _, number := range numbers[removedUpTo(before[i]):removedUpTo(before[i+1])] {
			changes.add(i, number-1-before[i], nil)
		}
		if index[i] = len(kept); len(changes[i]) < b.Parts() {
			kept = append(kept, b)
		}
	}
	changes.apply(made.batches)
	var failed []failedPart
	for _, f := range made.failed {
		if _, removed := changes[f.batch][f.Part]; !removed {
			f.Part -= removedUpTo(f.number) - removedUpTo(before[f.batch])
			f.batch = index[f.batch]
			failed = append(failed, f)
		}
	}
	made.batches, made.failed = kept, failed
	if len(numbers) > 0 {
		l.workflow.counters.parts.leave(m, partRepeated, len(numbers))
		m.original = snapshot{} // the parts are in there, too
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
