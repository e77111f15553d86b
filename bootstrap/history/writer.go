package history

import (
	"context"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

const (
	// writeInterval is the least time between two rounds of writing. An event after a pause is written at once.
	writeInterval = 20 * time.Millisecond
	// maxRunDelay is how long the events of a message in a run wait for its end, so that they make one record.
	maxRunDelay = 500 * time.Millisecond
	// A block ends at either limit. A search decodes whole blocks.
	blockRecords, blockBytes = 128, 128 << 10
	// recordEvents and chunkSize keep a record, and so a block, smaller than a transfer between nodes.
	recordEvents, chunkSize = 64, 256 << 10
)

// writer turns trails into blocks. Only flush may be called by other goroutines.
type writer struct {
	history *History
	flushes chan chan struct{}
	// recordedLoss is the part of queue.lost that gap records have.
	recordedLoss uint64
	spare        []*trail
	// delayed are the trails that have left the queue, and wait for maxRunDelay.
	delayed []*trail
	// taken is what writeTrails has taken from its trails, and takenEvents has room for the events.
	taken       []pending
	takenEvents [blockRecords][usualEvents]event

	// The block that is being built. Its messages are reused for the next one.
	block         []*historyv1.Record
	weight        int
	records       slab[historyv1.Record]
	events        slab[historyv1.Event]
	fates         slab[historyv1.Fate]
	eventPointers []*historyv1.Event
	fatePointers  []*historyv1.Fate
	fateNames     []string
}

// slab hands out values that are valid until reset. The caller overwrites them.
type slab[T any] struct {
	values []*T
	used   int
}

func (s *slab[T]) next() *T {
	if s.used++; s.used > len(s.values) {
		s.values = append(s.values, new(T))
	}
	return s.values[s.used-1]
}

func (s *slab[T]) reset() { s.used = 0 }

func (w *writer) run(ctx context.Context) {
	w.fateNames = ports.FateNames()
	pause := time.NewTimer(writeInterval)
	defer pause.Stop()
	for wake := w.history.queue.wake; ; {
		select {
		case <-wake:
			w.drain(maxRunDelay)
			wake = nil
			pause.Reset(writeInterval)
		case <-pause.C:
			if wake = w.history.queue.wake; len(w.delayed) > 0 {
				w.history.queue.signal()
			}
		case done := <-w.flushes:
			w.drain(0)
			close(done)
		case <-ctx.Done():
			w.drain(0)
			return
		}
	}
}

// flush waits until what is queued has been written or lost. It returns false if ctx ends first.
func (w *writer) flush(ctx context.Context) bool {
	done := make(chan struct{})
	select {
	case w.flushes <- done:
	case <-ctx.Done():
		return false
	}
	select {
	case <-done:
		return true
	case <-ctx.Done():
		return false
	}
}

// drain writes the queued trails, except the unfinished ones of runs that are younger than runDelay.
func (w *writer) drain(runDelay time.Duration) {
	trails := w.withoutDelayed(w.history.queue.swap(w.spare), time.Now().Add(-runDelay))
	slices.SortStableFunc(trails, func(a, b *trail) int { return strings.Compare(a.subject.Workflow, b.subject.Workflow) })
	for rest := trails; len(rest) > 0; {
		n := 1
		for n < min(len(rest), blockRecords) && rest[n].subject.Workflow == rest[0].subject.Workflow { // retention deletes blocks by their workflow
			n++
		}
		w.writeTrails(rest[:n])
		rest = rest[n:]
	}
	clear(trails)
	w.spare = trails[:0]
	w.recordGap()
}

// withoutDelayed returns the trails that are due, among the delayed and the queued ones. It delays the others.
func (w *writer) withoutDelayed(queued []*trail, openedAfter time.Time) []*trail {
	all := slices.Insert(queued, 0, w.delayed...)
	clear(w.delayed)
	w.delayed = w.delayed[:0]
	return slices.DeleteFunc(all, func(t *trail) bool {
		delays := t.subject.InRun && t.opened.After(openedAfter) && !t.ended.Load()
		if delays {
			w.delayed = append(w.delayed, t)
		}
		return delays
	})
}

// writeTrails writes trails of one workflow. Chunks get blocks of their own, which a store.Scan skips.
func (w *writer) writeTrails(trails []*trail) {
	for i, t := range trails {
		w.taken = append(w.taken, t.take(w.takenEvents[i][:]))
		if p := &w.taken[i]; p.bulk != nil {
			w.addChunks(&t.subject, p.firstTime(), p.bulk)
		}
	}
	w.writeBlock()
	for i, t := range trails {
		w.addTrail(&t.subject, &w.taken[i])
	}
	w.writeBlock()
	clear(w.taken)
	w.taken = w.taken[:0]
}

// idText returns a message id as the history has it. Protocol buffers need valid UTF-8.
func idText(id string) string {
	if utf8.ValidString(id) {
		return id
	}
	return ports.EscapeID(id)
}

func (w *writer) addChunks(s *ports.Subject, at int64, b *bulk) {
	for offset := 0; offset < len(b.payload); offset += chunkSize {
		data := b.payload[offset:min(offset+chunkSize, len(b.payload))]
		w.newRecord(s, at).Chunk = &historyv1.Chunk{Offset: uint64(offset), Total: uint64(len(b.payload)), Data: data}
		w.grow(len(data))
	}
	for offset := 0; offset < len(b.correction); offset += chunkSize {
		data := b.correction[offset:min(offset+chunkSize, len(b.correction))]
		piece := &historyv1.Chunk{Offset: uint64(offset), Total: uint64(len(b.correction)), Data: data}
		w.newRecord(s, at).Chunk = &historyv1.Chunk{Offset: 1, Correction: piece, CorrectedUnixNano: b.corrected} // store.proto explains the offset
		w.grow(len(data))
	}
	for _, content := range b.contents {
		w.newRecord(s, at).Chunk = &historyv1.Chunk{Offset: 1, StepContent: content} // store.proto explains the offset
		w.grow(content.SizeVT())
	}
}

func (w *writer) addTrail(s *ports.Subject, p *pending) {
	at := p.firstTime()
	for i := range p.more {
		w.grow(describe(w.newRecord(s, at), &p.more[i]))
	}
	for results := range slices.Chunk(p.description.Results, recordEvents) {
		w.grow(addResults(w.newRecord(s, at), results))
	}
	r := w.newRecord(s, at)
	r.HasPayload = p.bulk != nil && p.bulk.payload != nil
	r.HasCorrection = p.bulk != nil && p.bulk.correction != nil
	weight := describe(r, &p.description)
	for events := p.events; ; r, weight = w.newRecord(s, at), 0 {
		first, n := len(w.eventPointers), min(len(events), recordEvents)
		for i := range n {
			e := w.newEvent(&events[i], p)
			w.eventPointers, weight = append(w.eventPointers, e), weight+len(e.Error)+len(e.Answer)
		}
		r.Events = w.eventPointers[first:]
		w.grow(weight)
		if events = events[n:]; len(events) == 0 {
			return
		}
	}
}

func (w *writer) newRecord(s *ports.Subject, at int64) *historyv1.Record {
	r := w.records.next()
	*r = historyv1.Record{
		MessageId: idText(s.MessageID), Workflow: s.Workflow, Node: w.history.options.Node, Term: s.Term,
		ReceivedUnixNano: s.Received.UnixNano(), UnixNano: at, ParentId: idText(s.Parent), OriginalId: idText(s.Original),
	}
	w.block = append(w.block, r)
	return r
}

// describe adds a description to a record, and returns its size.
func describe(r *historyv1.Record, d *ports.Description) (size int) {
	r.File, r.Source, r.KeysUncertain = d.File, d.Source, d.Uncertain
	for _, key := range d.Keys {
		r.Keys = append(r.Keys, &historyv1.Key{Name: key.Name, Values: key.Values})
		for _, value := range key.Values {
			size += len(value)
		}
		if len(key.Parts) > 0 {
			links := &historyv1.KeyParts{Key: key.Name}
			for _, p := range key.Parts {
				links.Parts, links.Values = append(links.Parts, uint64(p.Part)), append(links.Values, uint32(p.Value))
			}
			r.KeyParts, size = append(r.KeyParts, links), size+links.SizeVT()
		}
	}
	return size + len(d.File) + len(d.Source)
}

// addResults adds the results of parts to a record, and returns its size.
func addResults(r *historyv1.Record, results []ports.PartResult) (size int) {
	for _, from := range results {
		r.PartResults = append(r.PartResults, &historyv1.PartResult{
			Part: uint64(from.Part), Outcome: string(from.Outcome), Step: from.Step, Destination: from.Destination, Answer: from.Text,
			MessageId: idText(from.MessageID), MergedInto: uint64(from.MergedInto),
		})
	}
	return r.SizeVT()
}

func (w *writer) newEvent(from *event, p *pending) *historyv1.Event {
	e := w.events.next()
	*e = historyv1.Event{
		UnixNano: from.at, Kind: string(from.kind), Step: from.step, Attempt: from.attempt, TookNanos: from.took, Parts: from.parts,
		Answer: from.answer, Destination: from.destination, PossibleDuplicate: from.duplicate, Rebuilt: from.rebuilt,
	}
	if rare := from.rare; rare != nil {
		e.Error, e.RelatedId, e.Detail, e.Action, e.Operator = rare.err, idText(rare.related), rare.detail, rare.action, rare.operator
		e.MemberIds = rare.members
	}
	if !from.ends {
		return e
	}
	first := len(w.fatePointers)
	for i, parts := range p.fates {
		if parts > 0 {
			fate := w.fates.next()
			fate.Name, fate.Parts = w.fateNames[i], uint32(parts)
			w.fatePointers = append(w.fatePointers, fate)
		}
	}
	e.Outcome, e.Fates = string(p.outcome), w.fatePointers[first:]
	return e
}

// grow counts the size of the last record, and writes the block if it is full.
func (w *writer) grow(size int) {
	if w.weight += size; w.weight >= blockBytes || len(w.block) >= blockRecords {
		w.writeBlock()
	}
}

func (w *writer) writeBlock() {
	if len(w.block) == 0 {
		return
	}
	if !w.append(w.block) {
		w.history.queue.lose(max(1, len(w.eventPointers)))
	}
	for _, r := range w.block {
		r.Chunk, r.Keys, r.KeyParts, r.PartResults = nil, nil, nil, nil // they may be large
	}
	w.block, w.eventPointers, w.fatePointers, w.weight = w.block[:0], w.eventPointers[:0], w.fatePointers[:0], 0
	w.records.reset()
	w.events.reset()
	w.fates.reset()
}

func (w *writer) append(records []*historyv1.Record) bool {
	h := w.history
	s := h.store.Load()
	if s == nil || !h.problems.attempt(taskWrite, func() error { return s.Append(records) }) {
		return false
	}
	h.peers.written()
	return true
}

// recordGap writes a record about the events that were lost since the last one, so that searches on all nodes can report them.
func (w *writer) recordGap() {
	q := &w.history.queue
	lost := q.lost.Load()
	if lost == w.recordedLoss {
		return
	}
	gap := &historyv1.Record{Node: w.history.options.Node, UnixNano: q.lastLoss.Load(), Gap: &historyv1.Gap{Events: lost - w.recordedLoss}}
	if gap.ReceivedUnixNano = q.firstLoss.Load(); gap.ReceivedUnixNano == 0 {
		gap.ReceivedUnixNano = gap.UnixNano
	}
	if w.append([]*historyv1.Record{gap}) {
		w.recordedLoss = lost
		q.firstLoss.Store(0)
	}
}
