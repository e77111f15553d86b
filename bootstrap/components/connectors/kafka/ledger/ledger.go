// Package ledger decides which parts a Kafka producer has written already. It does no I/O.
//
// Every transaction of the producer includes markers, which go to a compacted topic. They carry the term and the keys of the parts in the
// transaction, so they become visible exactly when the parts do. The next producer replays them and gets the same ledger.
//
// Markers are numbered. Number 0 begins a snapshot, which replaces all that came before. The number is the key of the Kafka record, so
// compaction keeps the last snapshot and all markers after it.
package ledger

import (
	"crypto/sha256"
	"slices"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Key stands for the key of a part.
type Key [16]byte

// KeyOf returns the Key of a part that goes to a topic.
func KeyOf(topic, key string) Key {
	sum := sha256.Sum256([]byte(topic + "\x00" + key))
	return Key(sum[:])
}

// Limits bound a ledger.
type Limits struct {
	// Window is how many of the latest keys are kept, and how many doubtful ones. The last transaction is kept whole in any case.
	Window int
	// Tail is how many of the latest keys may belong to messages that the node has not finished yet.
	Tail int
	// Markers is the number of markers after which a snapshot is written.
	Markers int
	// MarkerKeys is the largest number of keys in one marker.
	MarkerKeys int
}

// Ledger has the newest term and the keys that were written. If a transaction fails, discard the ledger and replay the markers.
//
// A key is doubtful if its part was written, but the node may not have recorded that: the answer was lost, or the master crashed. Such a
// message can wait for an operator for any time, so doubtful keys have a window of their own, which ordinary traffic does not move.
type Ledger struct {
	// Owner stands for the cluster whose terms these are. Release 0.3.0 records none.
	Owner string

	limits           Limits
	term             component.Term
	recent, doubtful []Key
	// known counts the occurrences of each key in recent and doubtful.
	known map[Key]int32
	// unsure is how many keys at the end of recent become doubtful at the next Doubt.
	unsure int
	// unrecorded is how many keys at the end of doubtful are in no marker yet.
	unrecorded int
	// next is the number of the next marker, and added the number of keys since the last snapshot.
	next, added int
}

// New returns an empty ledger.
func New(limits Limits) *Ledger {
	return &Ledger{limits: limits, known: map[Key]int32{}}
}

// Term returns the newest term that has written.
func (l *Ledger) Term() component.Term { return l.term }

// Refuses reports whether a newer term has written. A node without an election has no term, and is never refused.
func (l *Ledger) Refuses(term component.Term) bool { return !term.IsZero() && term.Less(l.term) }

// Admits reports whether no other cluster owns the ledger.
func (l *Ledger) Admits(owner string) bool { return l.Owner == "" || l.Owner == owner }

// Has reports whether a part with this key was written.
func (l *Ledger) Has(key Key) bool { return l.known[key] > 0 }

// Doubt makes the latest keys doubtful. Call it after a replay, and when a caller has stopped waiting for its transaction.
func (l *Ledger) Doubt() {
	if l.unsure == 0 {
		return
	}
	l.doubtful = l.add(l.trim(l.doubtful), l.recent[len(l.recent)-l.unsure:])
	l.unrecorded, l.unsure = min(l.unrecorded+l.unsure, len(l.doubtful)), 0
}

// Append records the keys of a transaction, and returns the markers that the transaction must include.
func (l *Ledger) Append(term component.Term, keys []Key) []Marker {
	if l.term.Less(term) {
		l.term = term
	}
	l.recent = l.add(l.trim(l.recent), keys)
	l.unsure = min(l.unsure+len(keys), max(l.limits.Tail, len(keys)), len(l.recent))
	written, doubtful := keys, l.doubtful[len(l.doubtful)-l.unrecorded:]
	l.added += len(written) + len(doubtful)
	if l.next == 0 || l.next >= l.limits.Markers || l.added > l.limits.Window {
		l.next, l.added, written, doubtful = 0, 0, l.recent, l.doubtful
	}
	l.unrecorded = 0

	var markers []Marker
	for len(markers) == 0 || len(written)+len(doubtful) > 0 {
		w := min(len(written), l.limits.MarkerKeys)
		d := min(len(doubtful), l.limits.MarkerKeys-w)
		markers = append(markers, Marker{
			Number: l.next, Term: l.term, Owner: l.Owner, Unsure: l.unsure, Written: slices.Clone(written[:w]), Doubtful: slices.Clone(doubtful[:d]),
		})
		l.next, written, doubtful = l.next+1, written[w:], doubtful[d:]
	}
	return markers
}

// Replay returns the ledger that committed markers describe. They are given in the order of the topic. It returns false if the last
// snapshot, or a marker after it, is missing.
func Replay(limits Limits, markers []Marker) (*Ledger, bool) {
	l := New(limits)
	first := len(markers) - 1
	for first > 0 && markers[first].Number != 0 {
		first--
	}
	for _, m := range markers[max(first, 0):] {
		if m.Number != l.next {
			return nil, false
		}
		l.recent, l.doubtful = l.add(l.recent, m.Written), l.add(l.doubtful, m.Doubtful)
		l.next, l.term, l.Owner, l.unsure = l.next+1, m.Term, m.Owner, min(m.Unsure, len(l.recent))
	}
	l.added = max(0, len(l.recent)-limits.Window)
	return l, true
}

func (l *Ledger) add(list, keys []Key) []Key {
	for _, key := range keys {
		l.known[key]++
	}
	return append(list, keys...)
}

func (l *Ledger) trim(list []Key) []Key {
	excess := max(0, len(list)-l.limits.Window)
	for _, key := range list[:excess] {
		if l.known[key]--; l.known[key] == 0 {
			delete(l.known, key)
		}
	}
	return list[excess:]
}
