// Package floor decides what a poller sends, and how far it may forget. It has no I/O, clock or randomness.
//
// A source gives out positions in rising order, but an item can become visible late, by at most the overlap. So once a position has been
// seen for that long, nothing more appears at or below it: it is settled. Each scan reads in order from the floor, and moves the floor
// over the settled items that the node has accepted. The items above the floor are remembered, so that the next scan skips them.
//
// The caller of a [Tracker] repeats:
//
//	Begin
//	for each page: Take, save the State, deliver and Accept each message, Advance, save the State
package floor

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"strconv"
	"time"
)

// Item is a row of a table, or an element of a list.
type Item struct {
	// Key distinguishes the items that have the same position.
	Key      string
	Position Value
	// Content and Metadata become the message.
	Content  []byte
	Metadata map[string]any
	// Version, if it is not nil, replaces Content in the test whether the item has changed.
	Version []byte
	// Fault makes the message fail before its first step.
	Fault error

	// digested replaces the content of an item that a Sorter knows to have been sent.
	digested digest
}

func (i *Item) slot() slot { return slot(hash([]byte(i.Position.canonical() + " " + i.Key))) }

func (i *Item) digest() digest {
	switch {
	case i.digested != 0:
		return i.digested
	case i.Version != nil:
		return digest(hash(i.Version))
	}
	return digest(hash(i.Content))
}

func hash(data []byte) uint64 {
	sum := sha256.Sum256(data)
	return binary.BigEndian.Uint64(sum[:])
}

// Batch is the next items of a scan, in order.
type Batch struct {
	Items []Item
	// Last is set if the source has no items behind these.
	Last bool
	// Clock is the time of the source. A later position is not trusted: its item is sent, but does not move the floor.
	Clock time.Time
	// Newest is the highest position in the source that is not after Clock. It may be zero.
	Newest Value
}

// Message is an item that has to be delivered.
type Message struct {
	*Item
	// ID has the key, the position and a digest of the content. It is the same on every node.
	ID string

	slot slot
}

// Progress is the result of a batch.
type Progress uint8

// The values of Progress.
const (
	// Continues: the scan goes on at Tracker.Cursor.
	Continues Progress = iota
	// Complete: the scan has reached the end of the source.
	Complete
	// Full: no more items can be remembered. The scan has ended, and one that begins at Tracker.NextSettled gets further.
	Full
)

// Tracker has the state of one poller.
type Tracker struct {
	// State must be saved after Take, before any message is delivered. The save after Advance only avoids repeats.
	State State

	limit   int
	horizon horizon

	// The following belong to the current scan. settled is the highest position that was settled when it began.
	settled Value
	cursor  Cursor
	// listedAhead has the items that it has found with a position after the clock.
	listedAhead map[slot]bool

	// The following belong to the current batch. passed are its settled items, and floor is where Advance moves the floor.
	passed   []slot
	floor    Cursor
	clock    time.Time
	progress Progress
	// endsEmpty is set if the batch that has completed the scan had no items.
	endsEmpty bool
}

// NewTracker continues from a state. It remembers at most limit items that are not settled.
func NewTracker(state State, overlap time.Duration, limit int) *Tracker {
	t := &Tracker{State: state, limit: limit, horizon: horizon{overlap: overlap}}
	if t.State.sent == nil {
		t.State.sent = map[slot]entry{}
	}
	return t
}

// Begin starts a scan at the floor. now is a reading of a monotonic clock from before the first request.
func (t *Tracker) Begin(now time.Time) {
	t.settled, t.cursor, t.listedAhead = t.horizon.settledAt(now), t.State.Floor, map[slot]bool{}
}

// Cursor returns where the next batch of the scan begins.
func (t *Tracker) Cursor() Cursor { return t.cursor }

// NextSettled returns when a scan can move the floor further than the current one, or false if no position waits for that.
func (t *Tracker) NextSettled() (time.Time, bool) { return t.horizon.next() }

// Take returns the messages of a batch, and announces them in the State. now is from after the batch was read. After an error nothing has
// changed.
func (t *Tracker) Take(batch Batch, now time.Time) ([]Message, error) {
	if err := t.check(batch); err != nil {
		return nil, err
	}
	t.passed, t.floor, t.clock, t.progress = nil, t.State.Floor, batch.Clock, Continues
	t.horizon.forgetAhead(batch.Clock)
	t.horizon.see(newestOf(batch), now)
	if t.settled.isAhead(batch.Clock) {
		t.settled = Value{}
	}
	var messages []Message
	for i := range batch.Items {
		item := &batch.Items[i]
		id, isSettled := item.slot(), item.Position.Compare(t.settled) <= 0
		if !isSettled {
			t.passSettled()
		}
		if _, known := t.State.sent[id]; !known && !isSettled && len(t.State.sent)-len(t.passed) >= t.limit {
			t.progress = Full
			return messages, nil
		}
		if message, due := t.announce(item, id); due {
			messages = append(messages, message)
		}
		t.State.Kind, t.cursor = item.Position.kind, t.cursor.past(item)
		if isSettled {
			t.passed, t.floor = append(t.passed, id), t.cursor
		} else if item.Position.isAhead(batch.Clock) {
			t.listedAhead[id] = true
		}
	}
	if batch.Last {
		t.complete(batch.Items)
	}
	return messages, nil
}

// complete ends a scan. The end of a list proves nothing about the positions behind its last item: a source that is not ready, or is being
// loaded again, may return too little.
func (t *Tracker) complete(last []Item) {
	t.progress, t.endsEmpty = Complete, len(last) == 0
	if !t.endsEmpty && t.cursor.Highest().Compare(t.settled) >= 0 {
		t.passSettled()
	}
}

// FallsBehindFloor reports whether the clock of the next batch has been set back to before the floor. New items are then below the floor.
// For times without an offset it is false: their clock is held back on purpose before daylight saving time ends.
func (t *Tracker) FallsBehindFloor(clock time.Time) bool {
	reached := t.State.Floor.Highest()
	if reached.kind != Instant || !reached.isAhead(clock) {
		return false
	}
	if t.clock.IsZero() { // after a start or a takeover, only a position that was read shows where the clock has been
		isStart := t.State.Floor.Inclusive && t.State.Floor.At.IsZero()
		return !isStart && reached.Compare(t.State.Preset) != 0
	}
	return !reached.isAhead(t.clock)
}

// kind returns the kind that all positions must have, or None.
func (t *Tracker) kind() Kind { return cmp.Or(t.State.Floor.Highest().kind, t.State.Kind) }

// check returns an error if a batch is not in order behind the cursor, or has two items that cannot be told apart.
func (t *Tracker) check(batch Batch) error {
	kind, cursor, listed := t.kind(), t.cursor, map[slot]bool{}
	for i := range batch.Items {
		item := &batch.Items[i]
		if kind == None {
			kind = item.Position.kind
		}
		if err := checkKind(item, kind); err != nil {
			return err
		}
		id := item.slot()
		switch {
		case cursor.covers(item.Position):
			return fmt.Errorf("the source is not sorted: it returned the position %s after %s", item.Position, cursor.Highest())
		case listed[id]:
			return duplicateError(item)
		}
		listed[id], cursor = true, cursor.past(item)
	}
	return nil
}

func checkKind(item *Item, want Kind) error {
	switch found := item.Position; {
	case found.IsZero():
		return fmt.Errorf("the item %.100q has no position", item.Key)
	case found.kind != want:
		return fmt.Errorf("the position %s is %s, but the saved or an earlier one is %s; correct the option position, or use workflow position --set",
			found, found.kind, want)
	}
	return nil
}

func duplicateError(item *Item) error {
	return fmt.Errorf("two items have the position %s and the key %.100q; the key must be unique", item.Position, item.Key)
}

// newestOf returns the highest position that a batch proves to have been given out.
func newestOf(batch Batch) (newest Value) {
	if !batch.Newest.isAhead(batch.Clock) {
		newest = batch.Newest
	}
	for i := range batch.Items {
		if position := batch.Items[i].Position; !position.isAhead(batch.Clock) && position.Compare(newest) > 0 {
			newest = position
		}
	}
	return newest
}

// passSettled is called when the scan has read all settled items.
func (t *Tracker) passSettled() {
	if !t.settled.IsZero() && !t.floor.covers(t.settled) {
		t.floor = Cursor{Value: t.settled}
	}
}

// announce records an item, and reports whether it has to be delivered.
func (t *Tracker) announce(item *Item, id slot) (Message, bool) {
	content := item.digest()
	e, known := t.State.sent[id]
	switch {
	case !known:
		e = entry{position: item.Position, digest: content}
	case e.digest != content:
		e = entry{position: item.Position, digest: content, changes: e.changes + 1}
	case e.accepted:
		return Message{}, false
	}
	name := fmt.Sprintf("%s@%s/%016x", item.Key, item.Position.canonical(), uint64(content))
	if e.changes > 0 {
		name += "." + strconv.FormatUint(e.changes, 10)
	}
	if t.State.Epoch != "" {
		name += "-" + t.State.Epoch
	}
	e.id = name
	t.State.sent[id] = e
	return Message{Item: item, ID: name, slot: id}, true
}

// Accept records that the node has taken a message of the current batch for good.
func (t *Tracker) Accept(m Message) {
	e := t.State.sent[m.slot]
	e.accepted, e.id = true, ""
	t.State.sent[m.slot] = e
}

// Offered returns the announced messages that are not known to be accepted, without their items. After a crash the node may have finished
// them, and can forget their ids before a scan reaches them again.
func (t *Tracker) Offered() (messages []Message) {
	for id, e := range t.State.sent {
		if !e.accepted && e.id != "" {
			messages = append(messages, Message{ID: e.id, slot: id})
		}
	}
	return messages
}

// Advance ends a batch whose messages have all been accepted. moved reports whether that has changed the State.
func (t *Tracker) Advance() (progress Progress, moved bool) {
	before := len(t.State.sent)
	for _, id := range t.passed {
		delete(t.State.sent, id)
	}
	if moved = t.floor != t.State.Floor; moved {
		t.State.Floor = t.floor
		maps.DeleteFunc(t.State.sent, func(_ slot, e entry) bool { return t.floor.covers(e.position) })
	}
	if t.progress == Complete && !t.endsEmpty && len(t.State.sent) >= t.limit/2 {
		// The floor may never reach an item whose date was wrong, and has been corrected.
		maps.DeleteFunc(t.State.sent, func(id slot, e entry) bool { return e.position.isAhead(t.clock) && !t.listedAhead[id] })
	}
	return t.progress, moved || len(t.State.sent) != before
}
