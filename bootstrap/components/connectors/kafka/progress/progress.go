// Package progress decides what a Kafka consumer may commit for one partition, and what the next owner of the partition must deliver. It
// does no I/O.
//
// The committed offset is that of the first record that is not acknowledged, so any Kafka client can continue from it. The rest of the
// state goes into the metadata of the commit. With it, a record that waits for an operator does not cause all later ones to be repeated.
package progress

import (
	"cmp"
	"slices"
)

// State is the progress in one partition.
//
// Invariant: every record below next is acknowledged or in open, and no record from next on has been delivered by this owner.
type State struct {
	next int64
	// open ascends by offset.
	open []record
	// inherited is the offset below which an earlier owner may have delivered records, and claimed the same for all owners.
	inherited, claimed int64
}

// record was delivered and is not acknowledged.
type record struct {
	offset  int64
	written []span
}

// Part identifies one part that was made of a record: the batch that a producer got, and the index in it.
type Part struct {
	Batch uint64
	Index int
}

// span is the parts of a batch with from <= index < to. For WriteKeys, batch is the sum of the keys and from is 0.
type span struct {
	batch    uint64
	from, to int
}

// maxSpans is more than fits into the metadata of a commit.
const maxSpans = 300

// At returns the state of a partition that is read from this offset on.
func At(offset int64) *State { return &State{next: offset, inherited: offset, claimed: offset} }

// Clone returns an independent copy.
func (s *State) Clone() *State {
	clone := *s
	clone.open = slices.Clone(s.open)
	for i := range clone.open {
		clone.open[i].written = slices.Clone(clone.open[i].written)
	}
	return &clone
}

// Offset returns the offset to commit, from which the next owner fetches.
func (s *State) Offset() int64 {
	if len(s.open) > 0 {
		return s.open[0].offset
	}
	return s.next
}

// Next returns the offset after the last record that was delivered or passed.
func (s *State) Next() int64 { return s.next }

// Open returns the number of records that were delivered and are not acknowledged.
func (s *State) Open() int { return len(s.open) }

// Wants reports whether a fetched record has to be delivered.
func (s *State) Wants(offset int64) bool { return offset >= s.next || s.find(offset) != nil }

// Inherited reports whether an earlier owner may have delivered a record.
func (s *State) Inherited(offset int64) bool { return offset < s.inherited }

// Deliver records that a record is delivered. Records are first delivered in the order of their offsets.
func (s *State) Deliver(offset int64) {
	if offset >= s.next {
		s.open, s.next = append(s.open, record{offset: offset}), offset+1
	}
}

// Pass records an offset that has no message, such as the end of a transaction. All records before it have been delivered.
func (s *State) Pass(offset int64) { s.next = max(s.next, offset+1) }

// Acknowledge records that a record is done.
func (s *State) Acknowledge(offset int64) { s.Forget(offset, offset+1) }

// Forget removes the open records with from <= offset < to, for example because compaction has removed them.
func (s *State) Forget(from, to int64) {
	if from >= to {
		return
	}
	first, end := s.search(from), s.search(to)
	if first == 0 { // the usual case, which need not move the other records
		s.open = s.open[end:]
		return
	}
	s.open = slices.Delete(s.open, first, end)
}

// Confine adapts the state to a log that has only the offsets from start to end.
func (s *State) Confine(start, end int64) {
	s.open = s.open[s.search(start):s.search(max(start, end))]
	s.next = max(start, min(s.next, end))
}

// Claim announces that this owner may deliver the records below an offset. It may do so once the claim is committed.
func (s *State) Claim(offset int64) { s.claimed = max(s.claimed, offset) }

// Claimed returns the offset of the highest claim.
func (s *State) Claimed() int64 { return s.claimed }

// Release withdraws the unused claim of an owner that delivers nothing more.
func (s *State) Release() { s.claimed = s.inherited }

// Written reports whether a part of an open record was written in a transaction that included this state.
func (s *State) Written(offset int64, part Part) bool {
	r := s.find(offset)
	return r != nil && slices.ContainsFunc(r.written, func(w span) bool {
		return w.batch == part.Batch && w.from <= part.Index && part.Index < w.to
	})
}

// Write records that a part of an open record is written.
func (s *State) Write(offset int64, part Part) {
	r := s.find(offset)
	if r == nil {
		return
	}
	if i := slices.IndexFunc(r.written, func(w span) bool { return w.batch == part.Batch && w.to == part.Index }); i >= 0 {
		r.written[i].to++
	} else if len(r.written) < maxSpans {
		r.written = append(r.written, span{batch: part.Batch, from: part.Index, to: part.Index + 1})
	}
}

// WriteKeys records that consecutive parts of an open record are written. Each key is a hash. Only their sum and their number are kept,
// so that a message of any size fits into a commit.
func (s *State) WriteKeys(offset int64, keys []uint64) {
	if r := s.find(offset); r != nil && len(r.written) < maxSpans {
		r.written = append(r.written, span{batch: sums(keys)[len(keys)], to: len(keys)})
	}
}

// WrittenKeys reports for each key whether it is among consecutive ones that were given to one WriteKeys, wherever these are now.
func (s *State) WrittenKeys(offset int64, keys []uint64) []bool {
	written, before, r := make([]bool, len(keys)), sums(keys), s.find(offset)
	if r == nil {
		return written
	}
	for _, w := range r.written {
		for from := range len(keys) - w.to + 1 {
			if before[from+w.to]-before[from] == w.batch {
				copy(written[from:], slices.Repeat([]bool{true}, w.to))
			}
		}
	}
	return written
}

// sums returns the sum of the first i keys at index i.
func sums(keys []uint64) []uint64 {
	before := make([]uint64, len(keys)+1)
	for i, key := range keys {
		before[i+1] = before[i] + key
	}
	return before
}

// search returns the index of the first open record from this offset on.
func (s *State) search(offset int64) int {
	i, _ := slices.BinarySearchFunc(s.open, offset, func(r record, offset int64) int { return cmp.Compare(r.offset, offset) })
	return i
}

func (s *State) find(offset int64) *record {
	if i := s.search(offset); i < len(s.open) && s.open[i].offset == offset {
		return &s.open[i]
	}
	return nil
}
