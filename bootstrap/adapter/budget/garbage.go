package budget

// Go lets the heap double between two collections, which would double the peak of a large message. So the garbage collector runs more
// often while much content is in flight. A node with small messages is not affected.
const (
	usualGCPercent, tightGCPercent = 100, 25
	// The percentage is lowered when tightFrom bytes are reserved, and restored below tightUntil. The gap keeps changes rare: each
	// one pauses the process.
	tightFrom, tightUntil = 16 << 20, 8 << 20
)

// BoundGarbage lets the budget change the GC percentage with set, which is debug.SetGCPercent outside of tests.
func (b *Budget) BoundGarbage(set func(percent int) int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.setGCPercent = set
}

// adjustGCLocked is called after the reserved bytes have changed.
func (b *Budget) adjustGCLocked() {
	switch {
	case b.setGCPercent == nil:
	case !b.tight && b.used >= tightFrom:
		b.tight = true
		b.setGCPercent(tightGCPercent)
	case b.tight && b.used < tightUntil:
		b.tight = false
		b.setGCPercent(usualGCPercent)
	}
}
