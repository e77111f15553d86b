package cachesync

import "time"

// A standby drags if, for dragAfter and at least dragRun times in a row, it takes more than dragFloor to acknowledge a change, and dragFactor
// times as long as the standbys that would remain. It has recovered after as long a run of acknowledgements within half of that limit.
const (
	dragFloor  = 250 * time.Millisecond
	dragFactor = 10
	dragAfter  = 10 * time.Second
	dragRun    = 5
	// dragMemory is how long a verdict lasts without changes, which alone show the speed of a disk.
	dragMemory = time.Minute
)

// drag is the part of a link that detects a standby which stays within the lag timeout, but is much slower than its peers.
type drag struct {
	// took is how long the last change took to be acknowledged, at the time at.
	took time.Duration
	at   time.Time
	// slow is the verdict. run counts the consecutive acknowledgements that contradict it, the first of them at runFrom.
	slow    bool
	run     int
	runFrom time.Time
}

// acknowledge records how long a change took. others is how long one takes without this standby.
func (d *drag) acknowledge(now time.Time, took, others time.Duration) {
	d.slow = d.drags(now)
	d.took, d.at = took, now
	limit := max(dragFloor, dragFactor*others)
	if d.slow {
		limit /= 2
	}
	if took > limit == d.slow {
		d.run = 0
		return
	}
	if d.run++; d.run == 1 {
		d.runFrom = now
	}
	if d.run >= dragRun && now.Sub(d.runFrom) >= dragAfter {
		d.slow, d.run = !d.slow, 0
	}
}

func (d *drag) drags(now time.Time) bool { return d.slow && now.Sub(d.at) < dragMemory }
