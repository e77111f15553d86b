package ledger

import "slices"

// window is the dedupe window: a FIFO of finished ids, bounded by count and by age. Age is measured by the timestamps of the operations, so
// every replica drops the same ids at the same position. As a consequence, a writer whose clock is far ahead empties the window.
type window struct {
	limits Limits
	ids    map[string]int64 // id -> time of its last Done
	// elsewhere is the set of ids that another node finished. It is usually nil.
	elsewhere map[string]bool
	// receipts maps an id to its receipt, if it has one.
	receipts map[string]string
	// order[head:] lists the ids in the order they were added; an id that was finished again is listed again. Snapshots share the array, so
	// it is only appended to, or replaced by compact, and never overwritten.
	order []Finished
	head  int
	// bytes is the approximate size of order[head:] in a snapshot.
	bytes int
}

func newWindow(limits Limits) window {
	return window{limits: limits, ids: make(map[string]int64), receipts: make(map[string]string)}
}

// contains reports whether the id is in the window and has not expired by nowMilli.
func (w *window) contains(messageID string, nowMilli int64) bool {
	finished, found := w.ids[messageID]
	return found && !w.expired(finished, nowMilli)
}

func (w *window) expired(finishedMilli, nowMilli int64) bool {
	return w.limits.Expired(finishedMilli, nowMilli)
}

// prune drops the ids that have expired by nowMilli.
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
	if oldest := &w.order[w.head]; w.ids[oldest.MessageID] == oldest.UnixMilli { // otherwise the id was finished again later
		delete(w.ids, oldest.MessageID)
		delete(w.elsewhere, oldest.MessageID)
		delete(w.receipts, oldest.MessageID)
	}
	w.bytes -= finishedSize(w.order[w.head])
	w.head++
}

// compact releases the memory of dropped ids. It copies rarely enough that the amortised cost is constant.
func (w *window) compact() {
	if w.head >= 1024 && w.head > len(w.order)/2 {
		w.order, w.head = slices.Clone(w.order[w.head:]), 0
	}
}

// remembered returns the ids, oldest first. Later changes to the window do not affect the slice.
func (w *window) remembered() []Finished {
	return w.order[w.head:len(w.order):len(w.order)]
}
