package worker

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"

	"github.com/understudy-ha/understudy/bootstrap/adapter/counters"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// memosPerCommit bounds a commit of many small memos, such as the notes of a message with many parts.
const memosPerCommit = 2000

// stepNumbers implements ports.Numbers for one call of a service. Each number is a note of the message, so every later attempt finds it,
// wherever that attempt begins. The counter is committed before the note, and the note before the number is used.
type stepNumbers struct {
	task *task
	// leave is called if the workflow stops while the message waits for a counter. It may interrupt the service.
	leave func()
	// occurrence separates messages with the same id.
	occurrence string

	mu sync.Mutex
	// visits counts the parts with each identity. It separates pieces that have the same key. Guarded by mu.
	visits map[[2]string]int
}

func newStepNumbers(t *task, leave func()) *stepNumbers {
	e := &t.payload.Envelope
	return &stepNumbers{task: t, leave: leave, occurrence: *cmp.Or(e.FirstOccurrence, &e.Occurrence), visits: map[[2]string]int{}}
}

// withNumbers returns the context for a service that uses counters. end converts the result of the service.
func withNumbers(ctx context.Context, t *task, mayLeave bool) (_ context.Context, end func(error) error) {
	l := t.loop
	ctx, leave, end := leavable(ctx)
	numbers := newStepNumbers(t, func() {
		if mayLeave && (l.continues() || l.continuesAfterRestart()) {
			leave()
		}
	})
	return ports.WithCall(ctx, func(c *ports.Call) { c.Numbers = numbers }), end
}

// Assign implements ports.Numbers.
func (s *stepNumbers) Assign(ctx context.Context, counter string, parts []string) ([]uint64, error) {
	t, keys := s.task, s.noteKeys(counter, parts)
	numbers := make([]uint64, len(parts))
	var missing []int
	for i, key := range keys {
		var err error
		if numbers[i], err = strconv.ParseUint(t.loop.term.notes.read(t.id, key), 10, 64); err != nil {
			missing = append(missing, i)
		}
	}
	if len(missing) == 0 {
		return numbers, nil
	}
	first, err := s.take(ctx, counter, uint64(len(missing)))
	if err != nil {
		return nil, err
	}
	notes := make([]ports.Note, len(missing))
	for n, i := range missing {
		numbers[i] = first + uint64(n)
		notes[n] = ports.Note{Of: messageNotes{t}, Key: keys[i], Text: strconv.FormatUint(numbers[i], 10)}
	}
	for some := range slices.Chunk(notes, memosPerCommit) {
		if err := t.loop.setNotes(some); err != nil { //nolint:contextcheck // notes have the context of the workflow
			return nil, err
		}
	}
	return numbers, nil
}

func (s *stepNumbers) noteKeys(counter string, parts []string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys := make([]string, len(parts))
	for i, part := range parts {
		identity := [2]string{counter, part}
		s.visits[identity]++
		keys[i] = record.NumberNote(ports.DigestOf(s.occurrence, counter, part, strconv.Itoa(s.visits[identity])))
	}
	return keys
}

// take waits while the counter does.
func (s *stepNumbers) take(ctx context.Context, counter string, count uint64) (first uint64, _ error) {
	stopping := s.task.loop.receiving.Done()
	for {
		first, raised, err := s.task.loop.term.Counters.take(ctx, counter, count)
		if !errors.Is(err, counters.ErrWaits) {
			return first, err
		}
		select {
		case <-raised:
		case <-stopping:
			stopping = nil
			s.leave()
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		}
	}
}
