package floor

import (
	"cmp"
	"slices"
	"time"
)

// Sorter makes batches of a listing that comes in any order. It keeps the lowest items above the floor that fit into its limits, and leaves
// the others to the next scan. So a source that lists the newest first is sent from the oldest on, whatever its size.
type Sorter struct {
	tracker            *Tracker
	maxItems, maxBytes int

	kind  Kind
	items []sorted
	bytes int
	// listed has the digests of items.
	listed map[slot]digest
	// cut is the lowest item that was left out, or nil.
	cut    *Item
	clock  time.Time
	newest Value
}

type sorted struct {
	Item
	slot slot
	// size is 0 for an item that has been sent. It has no content, and is kept only for the floor to pass it.
	size int
}

// itemOverhead is roughly the memory of an item without its content.
const itemOverhead = 400

// NewSorter is called after Begin.
func (t *Tracker) NewSorter(maxItems, maxBytes int) *Sorter {
	return &Sorter{tracker: t, maxItems: maxItems, maxBytes: maxBytes, kind: t.kind(), listed: map[slot]digest{}}
}

// Add takes a page. The clock of the first page counts for all.
func (s *Sorter) Add(items []Item, clock time.Time) error {
	if s.clock.IsZero() {
		s.clock = clock
	}
	for _, item := range items {
		if s.kind == None {
			s.kind = item.Position.kind
		}
		if err := checkKind(&item, s.kind); err != nil {
			return err
		}
		if !item.Position.isAhead(s.clock) && item.Position.Compare(s.newest) > 0 {
			s.newest = item.Position
		}
		if err := s.add(item); err != nil {
			return err
		}
	}
	if s.bytes > s.maxBytes+s.maxBytes/4 || len(s.items) > 2*(s.maxItems+len(s.tracker.State.sent)) {
		s.trim()
	}
	return nil
}

func (s *Sorter) add(item Item) error {
	floor := s.tracker.cursor
	isBelow := floor.covers(item.Position) || item.Position.Compare(floor.At) == 0 && item.Key <= floor.Key
	if isBelow || s.cut != nil && compareItems(&item, s.cut) >= 0 {
		return nil
	}
	id, content := item.slot(), item.digest()
	if earlier, listed := s.listed[id]; listed && earlier != content {
		return duplicateError(&item)
	} else if listed { // a new item has pushed it onto the next page
		return nil
	}
	s.listed[id] = content
	size := len(item.Content) + len(item.Version) + len(item.Key) + itemOverhead
	if e := s.tracker.State.sent[id]; e.accepted && e.digest == content {
		item, size = Item{Key: item.Key, Position: item.Position, digested: content}, 0
	}
	s.items, s.bytes = append(s.items, sorted{Item: item, slot: id, size: size}), s.bytes+size
	return nil
}

func compareItems(a, b *Item) int {
	return cmp.Or(a.Position.Compare(b.Position), cmp.Compare(a.Key, b.Key))
}

// trim sorts the items, and drops those beyond the limits. It keeps at least one that has not been sent.
func (s *Sorter) trim() {
	slices.SortFunc(s.items, func(a, b sorted) int { return compareItems(&a.Item, &b.Item) })
	unsent := 0
	s.bytes = 0
	for i, item := range s.items {
		if item.size == 0 {
			continue
		}
		if unsent > 0 && (unsent >= s.maxItems || s.bytes+item.size > s.maxBytes) {
			s.cut = &Item{Key: item.Key, Position: item.Position}
			for _, dropped := range s.items[i:] {
				delete(s.listed, dropped.slot)
			}
			s.items = slices.Delete(s.items, i, len(s.items))
			return
		}
		unsent, s.bytes = unsent+1, s.bytes+item.size
	}
}

// Batches returns the result, in at least one batch of at most so many items. If the last is not Last, another scan has to follow.
func (s *Sorter) Batches(size int) []Batch {
	s.trim()
	batches := []Batch{{Clock: s.clock, Newest: s.newest}}
	for _, item := range s.items {
		if len(batches[len(batches)-1].Items) == size {
			batches = append(batches, Batch{Clock: s.clock})
		}
		last := &batches[len(batches)-1]
		last.Items = append(last.Items, item.Item)
	}
	batches[len(batches)-1].Last = s.cut == nil
	return batches
}
