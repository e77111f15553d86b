package incident

import (
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/health"
)

// flapping is the number of times from which the end of an alarm is announced only after FlapWindow.
const flapping = 3

// Announcer selects what a node writes into its log. Every node announces from its own copy, so the log of a standby has the incidents too.
type Announcer struct {
	log *Log
	// began is the start of the node. Incidents that ended earlier are not announced.
	began    Instant
	revision uint64
	// waits is set while the time alone can make an announcement due.
	waits     bool
	announced map[id]announcement
}

// announcement is the last one that covered an alarm: that its incident is open at a level, or has ended.
type announcement struct {
	open health.Level
	end  Instant
}

// NewAnnouncer returns the announcer of a node that starts now.
func NewAnnouncer(log *Log, now time.Time) *Announcer { return &Announcer{log: log, began: At(now)} }

// Step returns the incidents that have been open for Grace, have become worse, or have ended, each once.
func (n *Announcer) Step(now time.Time) (due []Incident) {
	if n.revision == n.log.Revision() && !n.waits {
		return nil
	}
	before := n.announced
	n.revision, n.waits, n.announced = n.log.Revision(), false, map[id]announcement{}
	for _, i := range slices.Backward(Group(n.log.Snapshot().Alarms, now)) {
		level, changed, flaps := health.OK, false, false
		for k := range i.Alarms {
			a := &i.Alarms[k]
			last := before[a.id()]
			level, changed, flaps = max(level, last.open), changed || last.end != a.Seen, flaps || a.Times >= flapping
		}
		isYoung := i.Open && level == health.OK && At(now).Sub(i.Start) < Grace
		mayReturn := !i.Open && changed && flaps && At(now).Sub(i.End) <= FlapWindow
		switch {
		case isYoung, mayReturn:
			n.waits = true
		case i.Open && i.Level > level:
			due, level = append(due, i), i.Level
		case !i.Open && changed && (level != health.OK || i.End >= n.began):
			due = append(due, i)
		}
		for k := range i.Alarms {
			if a := &i.Alarms[k]; i.Open || mayReturn {
				n.announced[a.id()] = announcement{open: level}
			} else {
				n.announced[a.id()] = announcement{end: a.Seen}
			}
		}
	}
	return due
}
