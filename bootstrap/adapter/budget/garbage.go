package budget

// Go lets the heap double between two collections, which would double the peak of a large message. So the garbage collector runs more
// often while much content is in flight. With many small messages and a small heap it runs less often: it would take a quarter
// of the processor time.
const (
	usualGCPercent, tightGCPercent, looseGCPercent = 100, 25, 250
	// The percentage is lowered when tightFrom bytes are reserved, and restored below tightUntil. The gap keeps changes rare: each
	// one pauses the process.
	tightFrom, tightUntil = 16 << 20, 8 << 20
	// It is raised, in steps of looseStep, as far as live data and garbage fit into looseHeap bytes. The aim is that a master with its
	// plugins stays under 300 MB. The heap is read after every heapEvery changes. That is several times between two collections,
	// because the live data doubles and halves with the groups in flight.
	looseHeap, looseStep, heapEvery = 76 << 20, 25, 256
	// A heap that has largeHeap bytes more than the workflows need consists largely of waiting messages, which reserve nothing.
	largeHeap, largeGCPercent = 96 << 20, 40
	// heapPerWorkflow is about what an idle workflow needs on the master, with the versions of its settings during a deployment.
	heapPerWorkflow = 256 << 10
)

// BoundGarbage lets the budget change the GC percentage with set, which is debug.SetGCPercent outside of tests.
func (b *Budget) BoundGarbage(set func(percent int) int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.setGCPercent, b.gcPercent = set, usualGCPercent
}

// SetWorkflows states how many workflows the node has, so that their memory is not taken for that of waiting messages.
func (b *Budget) SetWorkflows(count int) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.workflows = count
}

// adjustGCLocked is called after the reserved bytes have changed.
func (b *Budget) adjustGCLocked() {
	percent := b.gcPercent
	switch b.changes++; {
	case b.setGCPercent == nil:
	case b.use.Total() >= tightFrom, percent == tightGCPercent && b.use.Total() >= tightUntil:
		percent = tightGCPercent
	case percent == tightGCPercent:
		percent = usualGCPercent
	case b.changes%heapEvery == 0:
		percent = percentFor(b.heap(false), b.workflows)
	}
	if percent != b.gcPercent {
		b.gcPercent = percent
		b.setGCPercent(percent)
	}
}

// percentFor returns the GC percentage for a live heap while little content is in flight.
func percentFor(live int64, workflows int) int {
	if live >= largeHeap+int64(workflows)*heapPerWorkflow {
		return largeGCPercent
	}
	percent := looseGCPercent
	for percent > usualGCPercent && live+live*int64(percent)/100 > looseHeap {
		percent -= looseStep
	}
	return percent
}
