// Package baseline decides what a workflow with the setting changes sends. It is pure, and not safe for concurrent use.
//
// The baseline has, for each key, the digest of the newest change that was offered to the workflow. A list is compared with that, and not
// with what the receiver has accepted, or the return to A behind a waiting B would be missed.
//
// Invariant: when the pending changes of a key have been delivered, the receiver has the value of its digest, or the key is unsure. The
// next list sends the value or the removal of an unsure key again, as a possible duplicate.
package baseline

import (
	"slices"
	"strconv"
	"strings"
)

// The limits of a baseline. A key counts with its length and keyOverhead, until its removal has been delivered.
const (
	MaxKeys      = 250_000
	MaxBytes     = 16 << 20
	MaxKeyLength = 1024
	keyOverhead  = len(Digest{}) + 4
)

// Digest stands for what is compared of an item. The zero value stands for its absence.
type Digest [16]byte

// Item is what the baseline keeps of an item of a list.
type Item struct {
	Key string
	// IsJSON is set if Key is a number or a list, and not a text.
	IsJSON bool
	Digest Digest
}

// Kind is the value of the metadata change.
type Kind string

// The kinds of changes.
const (
	Added   Kind = "added"
	Changed Kind = "changed"
	Removed Kind = "removed"
)

// Change is a message for the workflow.
type Change struct {
	Item
	ID   string
	Kind Kind
	// Repeats is set if the receiver may have this value already.
	Repeats bool
	// before is the entry of the key without this change.
	before entry
}

// Outcome is how the message of a change has ended.
type Outcome uint8

// The outcomes.
const (
	// Unknown: the mirror has never had the message, or has forgotten it.
	Unknown Outcome = iota
	// Delivered includes a message that was filtered or edited.
	Delivered
	// Undelivered: the message was dropped, or has gone to an on-error.
	Undelivered
)

// entry is the state of a key. The zero value is that of a key which the receiver does not have.
type entry struct {
	digest Digest
	isJSON bool
	// present is set if the last delivered change has left the key with the receiver.
	present bool
	unsure  bool
	// lostID is that of the newest change, if its outcome is Unknown. An equal change gets it again, so that it is recognised as a repeat.
	lostID string
	// pending are the changes whose outcome is not recorded, oldest first.
	pending []pending
}

type pending struct {
	id string
	// removes is set if the receiver may lack the key afterwards.
	removes bool
	// followsGap is set if its predecessor is not known to be delivered, so that the kind with which it was offered may be wrong.
	// followsDoubt is set as well if the receiver may have got an earlier change that entry.present does not reflect.
	followsGap, followsDoubt bool
	// isUnsent is set if it is about to be dropped, and no receiver may have it. That is not saved.
	isUnsent bool
}

func (e *entry) isListed() bool { return e.digest != Digest{} }
func (e *entry) isGone() bool   { return !e.isListed() && !e.unsure && len(e.pending) == 0 }

// Counts describe a baseline.
type Counts struct {
	// Listed counts the keys that the receiver is meant to have, Unsure those that the next list sends again, and Pending unfinished changes.
	Listed, Unsure, Pending int
	// Keys and Bytes are what MaxKeys and MaxBytes limit.
	Keys, Bytes int
}

// UsedPercent refers to the nearer of the two limits.
func (c *Counts) UsedPercent() int { return max(c.Keys/(MaxKeys/100), c.Bytes/(MaxBytes/100)) }

// Baseline is the state of one workflow.
type Baseline struct {
	entries map[string]*entry
	counts  Counts
	// unsettled has the keys with pending changes, and unsaved those that have changed since the last piece of the Journal.
	unsettled, unsaved map[string]bool
}

// New returns an empty baseline.
func New() *Baseline {
	return &Baseline{entries: map[string]*entry{}, unsettled: map[string]bool{}, unsaved: map[string]bool{}}
}

// Counts returns the current size.
func (b *Baseline) Counts() Counts { return b.counts }

// Has reports whether a key is stored.
func (b *Baseline) Has(key string) bool { return b.entries[key] != nil }

// Mentions reports whether a text is a stored key, or an element of one that is a list.
func (b *Baseline) Mentions(text string) bool {
	quoted := strconv.Quote(text)
	for key, e := range b.entries {
		if key == text || e.isJSON && strings.Contains(key, quoted) {
			return true
		}
	}
	return false
}

func (b *Baseline) get(key string) entry {
	if e := b.entries[key]; e != nil {
		return *e
	}
	return entry{}
}

// put is set for a change that has to be saved.
func (b *Baseline) put(key string, e entry) {
	b.set(key, e)
	b.unsaved[key] = true
}

func (b *Baseline) set(key string, e entry) {
	if old := b.entries[key]; old != nil {
		b.counts.add(key, old, -1)
	}
	if len(e.pending) > 0 {
		b.unsettled[key] = true
	} else {
		e.pending = nil
		delete(b.unsettled, key)
	}
	if e.isGone() {
		delete(b.entries, key)
		return
	}
	b.entries[key] = &e
	b.counts.add(key, &e, 1)
}

func (c *Counts) add(key string, e *entry, sign int) {
	c.Keys += sign
	c.Bytes += sign * (len(key) + keyOverhead)
	c.Pending += sign * len(e.pending)
	if e.isListed() {
		c.Listed += sign
	}
	if e.unsure {
		c.Unsure += sign
	}
}

func (b *Baseline) differs(item Item) bool {
	e := b.get(item.Key)
	return e.unsure || e.digest != item.Digest
}

// Offer makes a pending change of an item that differs, or of a removal. It must be saved before the workflow gets it.
func (b *Baseline) Offer(item Item, newID string) Change {
	e := b.get(item.Key)
	c := Change{Item: item, ID: newID, Kind: Added, Repeats: e.unsure, before: e}
	if e.lostID != "" && e.digest == item.Digest {
		c.ID = e.lostID
	}
	present := e.present
	if n := len(e.pending); n > 0 {
		present = !e.pending[n-1].removes
	}
	if item.Digest == (Digest{}) {
		c.Kind = Removed
	} else if present {
		c.Kind = Changed
	}
	newest := pending{id: c.ID, removes: c.Kind == Removed}
	b.put(item.Key, entry{digest: item.Digest, isJSON: item.IsJSON, present: e.present, pending: append(slices.Clip(e.pending), newest)})
	return c
}

// Withdraw undoes the offer of a change that the workflow has not got, which spares it the mark of a duplicate. If anything else may have
// happened to the key meanwhile, the change stays pending, and ends as Unknown.
func (b *Baseline) Withdraw(c Change) {
	if e := b.get(c.Key); len(c.before.pending) == 0 && len(e.pending) == 1 && e.pending[0].id == c.ID && !e.unsure {
		b.put(c.Key, c.before)
	}
}

// Pending yields each key that has pending changes, with the id of the oldest.
func (b *Baseline) Pending(yield func(key, id string) bool) {
	for key := range b.unsettled {
		if !yield(key, b.entries[key].pending[0].id) {
			return
		}
	}
}

// Expects reports whether all these messages are pending changes.
func (b *Baseline) Expects(ids []string) bool {
	known := make(map[string]bool, b.counts.Pending)
	for key := range b.unsettled {
		for _, p := range b.entries[key].pending {
			known[p.id] = true
		}
	}
	return !slices.ContainsFunc(ids, func(id string) bool { return !known[id] })
}

// Settle records the outcome of the oldest pending change of a key, if that still has this id. No outcome ends a doubt.
func (b *Baseline) Settle(key, id string, outcome Outcome) {
	e := b.get(key)
	if len(e.pending) == 0 || e.pending[0].id != id {
		return
	}
	switch {
	case outcome == Delivered:
		e.present = !e.pending[0].removes
	case len(e.pending) > 1: // a later change replaces it
		e.skipFirst()
	case outcome == Unknown && !e.unsure:
		e.unsure, e.lostID = true, id
	default:
		e.unsure = true
	}
	e.pending = e.pending[1:]
	b.put(key, e)
}

// Abandon records that a change which a queue has accepted will not reach the receiver. It may precede the Settle of that change.
func (b *Baseline) Abandon(item Item, kind Kind) {
	if !b.Has(item.Key) && kind != Removed { // a removal has followed it
		return
	}
	if e := b.get(item.Key); kind == Added { // so that it is added again
		e.present, e.pending = false, slices.Clone(e.pending)
		for i := range e.pending {
			e.pending[i].removes = true
		}
		b.put(item.Key, e)
	}
	b.doubt(item.Key, item.IsJSON)
}

// DoubtAll makes every key unsure.
func (b *Baseline) DoubtAll() {
	for key, e := range b.entries {
		b.doubt(key, e.isJSON)
	}
}

func (b *Baseline) doubt(key string, isJSON bool) {
	e := b.get(key)
	e.unsure, e.lostID, e.isJSON = true, "", isJSON
	b.put(key, e)
}

// Replace makes the keys equal to those of another baseline.
func (b *Baseline) Replace(with *Baseline) {
	for key := range b.entries {
		b.put(key, entry{})
	}
	for key, e := range with.entries {
		b.put(key, *e)
	}
}
