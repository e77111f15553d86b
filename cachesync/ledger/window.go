package ledger

import "slices"

// window remembers finished ids, first in first out, bounded by number and by age. The age is measured by
// the times of the operations, so that every replica forgets the same ids at the same position. A writer
// whose clock is far ahead empties the window: time can only be as good as the clocks.
type window struct {
	limits Limits
	ids    map[string]int64 // id -> time of its last Done
	// elsewhere are those of the ids that another node has finished; nil if there are none, which is the rule.
	elsewhere map[string]bool
	// receipts are those of the ids that have one.
	receipts map[string]string
	// order[head:] are the ids of the map, as they came in; one that has come again is there twice. Snapshots share the array: it is appended to, and
	// replaced when it is worth compacting, but never overwritten.
	order []Finished
	head  int
	// bytes is about what order[head:] takes in a snapshot.
	bytes int
}

func newWindow(limits Limits) window {
	return window{limits: limits, ids: make(map[string]int64), receipts: make(map[string]string)}
}

// contains reports whether the id was finished, and not too long before now.
func (w *window) contains(messageID string, nowMilli int64) bool {
	finished, found := w.ids[messageID]
	return found && !w.expired(finished, nowMilli)
}

func (w *window) expired(finishedMilli, nowMilli int64) bool {
	return w.limits.Expired(finishedMilli, nowMilli)
}

// prune forgets what is too old at a time.
func (w *window) prune(nowMilli int64) {
	for w.head < len(w.order) && w.expired(w.order[w.head].UnixMilli, nowMilli) {
		w.forgetOldest()
	}
	w.compact()
}

// add remembers an id.
func (w *window) add(f Finished) {
	w.ids[f.MessageID] = f.UnixMilli
	delete(w.elsewhere, f.MessageID)
	if f.Elsewhere {
		if w.elsewhere == nil {
			w.elsewhere = make(map[string]bool)
		}
		w.elsewhere[f.MessageID] = true
	}
	delete(w.receipts, f.MessageID)
	if f.Receipt != "" {
		w.receipts[f.MessageID] = f.Receipt
	}
	w.order = append(w.order, f)
	w.bytes += finishedSize(f)
	for len(w.order)-w.head > max(w.limits.DedupeCount, 0) {
		w.forgetOldest()
	}
	w.compact()
}

func (w *window) forgetOldest() {
	if oldest := &w.order[w.head]; w.ids[oldest.MessageID] == oldest.UnixMilli { // else it has come again
		delete(w.ids, oldest.MessageID)
		delete(w.elsewhere, oldest.MessageID)
		delete(w.receipts, oldest.MessageID)
	}
	w.bytes -= finishedSize(w.order[w.head])
	w.head++
}

// compact gives the forgotten ids back to the collector, seldom enough to cost nothing per operation.
func (w *window) compact() {
	if w.head >= 1024 && w.head > len(w.order)/2 {
		w.order, w.head = slices.Clone(w.order[w.head:]), 0
	}
}

// remembered returns the ids, oldest first. The slice stays as it is whatever happens to the window.
func (w *window) remembered() []Finished {
	return w.order[w.head:len(w.order):len(w.order)]
}
