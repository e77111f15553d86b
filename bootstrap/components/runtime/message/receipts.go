package message

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// When one of several outputs fails, Benthos gives the whole batch to that output again, and the workflow gives it to all of them again.
// Receipts let our own outputs skip the parts that they have written. They live as long as the message stays with
// its worker: after a takeover every output gets it again, marked.

// receipts is the table of one part for the outputs inside a Benthos output. These have no identity that outlasts the process, so the table
// stays with the part, and that of the message has the Benthos output as one writer. It is safe for concurrent use.
type receipts struct {
	// writes has the row wholePart, and one for each request that begins with the part.
	writes   ports.PartWrites
	mu       sync.Mutex
	refusals map[ports.Digest]error // by output; guarded by mu
}

const wholePart ports.Digest = 0

var writers atomic.Uint64

// NewWriter returns the identity of an output in the receipts.
func NewWriter() ports.Digest { return ports.Digest(writers.Add(1)) }

// receiptsKey is the key of a part's receipts in the workflow's batch, where they outlast an attempt. An on-error gets the same parts,
// so each producer has receipts of its own.
type receiptsKey struct{ producer any }

// writeKey is the key of a write in the copies that one producer gets.
type writeKey struct{}

type write struct {
	receipts *receipts
	use      ReceiptUse
}

// ReceiptUse specifies what outputs may do with receipts. Each use includes those before it.
type ReceiptUse uint8

const (
	// NoReceipts is for an output that gives a part to one output, once.
	NoReceipts ReceiptUse = iota
	// MarkRepeats lets an output detect that a write is a repeat.
	MarkRepeats
	// SkipWritten lets it skip a part that it has written. Each part has to reach it as one part, and by one way.
	SkipWritten
	// HideRefusals makes it report a fault of the content to Receipts.TakeRefusals, and success to Benthos, which would repeat the part
	// for ever.
	HideRefusals
)

// Receipts are those of the parts of one batch, in their order.
type Receipts []*receipts

// shelf has the records of one part for a producer and all of its branches, by producer. Branches get copies of the part, which would not
// keep a record until the next attempt.
type shelf struct{ sync.Map }

// branchKey is the key of the shelf in such a copy.
type branchKey struct{}

func shelfOf(producer any, m *service.Message) *shelf {
	found, _ := cmp.Or(m.Context().Value(branchKey{}), m.Context().Value(receiptsKey{producer})).(*shelf)
	return found
}

// Records returns the record that a producer keeps with each part of a batch, and attaches a new one to a part that has none.
func Records[T any](producer any, batch ports.Batch, create func() *T) ([]*T, error) {
	own, err := Own(batch)
	if err != nil {
		return nil, err
	}
	messages, all := slices.Clone(own.messages), make([]*T, len(own.messages)) // the old list may be that of a snapshot
	for i, m := range messages {
		records := shelfOf(producer, m)
		if records == nil {
			records = &shelf{}
			messages[i] = withValue(m, receiptsKey{producer}, records)
		}
		record, _ := records.LoadOrStore(producer, create())
		all[i] = record.(*T)
	}
	own.messages = messages
	return all, nil
}

// Select returns copies of some parts for a branch of a producer that has called Records. They keep their places, and another goroutine may
// use them.
func (b *Batch) Select(producer any, indexes []int) *Batch {
	b.shared = true // see LendRange
	selected := &Batch{messages: make(service.MessageBatch, len(indexes)), sharesParsed: true}
	for at, i := range indexes {
		index, total := b.Place(i)
		selected.messages[at] = withValue(withValue(b.messages[i].Copy(), placeKey{}, place{index, total}), branchKey{}, shelfOf(producer, b.messages[i]))
	}
	return selected
}

// LendWithReceipts is Lend for a producer that has several outputs, or repeats its writes.
func LendWithReceipts(producer any, batch ports.Batch, w Writes, use ReceiptUse) (service.MessageBatch, Receipts, error) {
	all, err := Records(producer, batch, func() *receipts { return &receipts{refusals: map[ports.Digest]error{}} })
	if err != nil {
		return nil, nil, err
	}
	lent, err := Lend(batch, w)
	for i, m := range lent {
		lent[i] = withValue(m, writeKey{}, write{all[i], use})
	}
	return lent, all, err
}

// IsRepeat records a request of an output for a part, and reports whether it needs the mark.
func IsRepeat(output ports.Digest, request string, part *service.Message) bool {
	w, found := part.Context().Value(writeKey{}).(write)
	if !found {
		return false
	}
	row := ports.DigestOf(request)
	w.receipts.mu.Lock()
	defer w.receipts.mu.Unlock()
	before := w.receipts.writes.State(row, output)
	w.receipts.writes.Raise(row, output, ports.InDoubt)
	return before.Marks(false)
}

// WriteOnce calls do, which writes a part to an output, unless the part has a receipt of that output.
func WriteOnce(output ports.Digest, part *service.Message, do func() error) error {
	if refusal := Refusal(part); refusal != nil {
		if _, temporary := errors.AsType[*ExternalError](refusal); temporary {
			return refusal
		}
		do = func() error { return &component.ContentError{Err: refusal} }
	}
	w, found := part.Context().Value(writeKey{}).(write)
	if !found || w.use < SkipWritten {
		return do()
	}
	w.receipts.mu.Lock()
	done := w.receipts.writes.State(wholePart, output) == ports.Accepted || w.receipts.refusals[output] != nil
	w.receipts.mu.Unlock()
	if done {
		return nil
	}
	err := do()
	if err != nil && (w.use < HideRefusals || !component.IsContent(err)) {
		return err
	}
	if w.receipts.writes.Raise(wholePart, output, ports.StateAfter(err)); err != nil {
		HideRefusal(output, part, err)
	}
	return nil
}

// HideRefusal records for Receipts.TakeRefusals why an output does not write a part. It returns false if the part has no receipts.
func HideRefusal(output ports.Digest, part *service.Message, reason error) bool {
	w, found := part.Context().Value(writeKey{}).(write)
	if found {
		w.receipts.mu.Lock()
		defer w.receipts.mu.Unlock()
		w.receipts.refusals[output] = reason
	}
	return found
}

// TakeRefusals returns the refusals that were hidden from Benthos, by the index of their parts. It removes their receipts, so that a
// later attempt asks these outputs again.
func (all Receipts) TakeRefusals() map[int]error {
	refusals := map[int]error{}
	for i, r := range all {
		r.mu.Lock()
		for _, refusal := range r.refusals {
			refusals[i] = ports.Inconclusive(refusal) // other outputs, or earlier writes, may have delivered it
		}
		clear(r.refusals)
		r.mu.Unlock()
	}
	return refusals
}
