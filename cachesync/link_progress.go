package cachesync

import (
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/loggroup"
)

// mostKept bounds the log that is kept for a standby that commits do not wait for, as a multiple of Config.Backlog.
const mostKept = 8

// logProgress is the part of a link that tracks the standby's log position, and how much log the master retains for it.
type logProgress struct {
	// position is the last position that the standby has reported. It may lie on another master's log.
	position cluster.Position
	// has is the index up to which the standby has acknowledged this master's log.
	has uint64
	// floor is the index after which the log is kept for the standby: has, or the index of the snapshot that it gets.
	floor uint64
	// next is the index of the next entry to send.
	next uint64
	// keep is how many bytes of the log are kept for the standby while commits do not wait for it.
	keep int
	// keepExhausted is set if keep was already at its maximum when the standby last fell more than keep bytes behind.
	keepExhausted bool
	// behind is set from when the standby connects at a position from which the log cannot continue, until it has acknowledged a snapshot.
	behind bool
	// foreign is set while the master fetches what the standby has written on a diverged log; the snapshot is sent afterwards. No log is
	// retained for the standby meanwhile, because the fetched messages may be larger than the backlog.
	foreign bool
	// offered is the position on the standby's diverged log up to which the master has adopted the ids of finished messages.
	offered cluster.Position
}

// beginStream records the position that the standby reports on a new stream, and reports whether the log can continue from there. If not,
// the standby needs a snapshot. onLog is true if the position is on this master's log.
func (p *logProgress) beginStream(position cluster.Position, onLog bool, log *backlog, backlogBytes int) (continues bool) {
	continues = onLog && position.Index <= log.last() && position.Index >= log.before && position.Index >= p.has
	p.position, p.behind, p.foreign = position, !continues, false
	p.keep = max(p.keep, backlogBytes)
	if continues {
		p.has, p.floor, p.next = position.Index, position.Index, position.Index+1
	}
	return continues
}

// beginSnapshot notes that the standby gets a snapshot taken at index. The log after it is kept, at least as many bytes as the snapshot has.
func (p *logProgress) beginSnapshot(index uint64, bytes int) {
	p.floor, p.next = index, index+1
	p.keep = max(p.keep, bytes)
}

// take returns the next groups, about limit bytes at most, and counts them as sent. It returns their size, too.
func (p *logProgress) take(log *backlog, limit int) ([]*loggroup.Group, int) {
	groups, size := log.take(p.next-1, limit)
	if len(groups) > 0 {
		p.next = groups[len(groups)-1].Last().Index + 1
	}
	return groups, size
}

// acknowledge records an acknowledged index of this master's log. It ignores an index before floor and returns false: the standby is still
// receiving its snapshot.
func (p *logProgress) acknowledge(index uint64) bool {
	if index < p.floor {
		return false
	}
	p.floor, p.has, p.behind = index, index, false
	return true
}

// unsent is the size of the entries that have not been sent to the standby.
func (p *logProgress) unsent(log *backlog) int { return log.after(p.next - 1) }

// kept is the size of the entries that are kept for the standby.
func (p *logProgress) kept(log *backlog) int { return log.after(p.floor) }

// outrun reports whether the standby needs more of the log than may be kept for it.
func (p *logProgress) outrun(log *backlog) bool { return p.kept(log) > p.keep }

// keepMore doubles keep for the next attempt of a standby that fell too far behind. It returns false if keep was already at its maximum.
func (p *logProgress) keepMore(backlogBytes int) bool {
	most := mostKept * backlogBytes
	p.keepExhausted = p.keep >= most
	p.keep = min(2*p.keep, most)
	return !p.keepExhausted
}

// mark records the last log index at a point in time. Marks are used to measure a standby's lag.
type mark struct {
	at    time.Time
	index uint64
}

// lag is how long ago the oldest entry that the standby lacks was written. Its precision is a quarter of the lag timeout.
func (p *logProgress) lag(marks []mark, now time.Time) time.Duration {
	for _, m := range marks {
		if m.index > p.has {
			return now.Sub(m.at)
		}
	}
	return 0
}

// keepsUp reports whether the standby has what was written a quarter of the lag timeout ago.
func (p *logProgress) keepsUp(marks []mark, now time.Time, lagTimeout time.Duration) bool {
	return p.lag(marks, now) < lagTimeout/4
}
