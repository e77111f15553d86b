package kafka

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/kafka/progress"
)

const (
	// claimAhead is how many offsets a node claims at a time. After its crash, at most so many records are marked without need.
	claimAhead = 128
	// maxOpen limits the unacknowledged records of a partition on all nodes, so that their written parts fit into a commit.
	maxOpen = 100
	// recordOverhead is roughly the memory of an empty record.
	recordOverhead = 200
)

// partition is one period in which this node owns a partition. The consumer's mutex guards it.
type partition struct {
	id    int32
	state *progress.State
	// member is this node's id in the group when it got the partition, or "" on a master.
	member string
	phase  phase

	// queue has the fetched records that were not delivered yet, and queued is their memory.
	queue  []*kgo.Record
	queued int
	// fetched is the offset after the last fetched record, and end the last stable offset of the log.
	fetched, end int64
	paused       bool
	// returned has the records that were settled with a failure, by offset.
	returned []returned
	// unsettled counts the deliveries that the node has.
	unsettled int
	// blocker is the first record that was returned or parked, or is being tried again; nil if there is none. An ordered partition
	// revokes the later ones, and delivers nothing until all its deliveries are settled.
	blocker *kgo.Record

	// granted is the offset below which records may be delivered, because a commit has claimed them.
	granted int64
	// changed is set if the state differs from the last commit.
	changed bool
}

type phase int

const (
	delivering phase = iota
	// draining: nothing more is delivered, and progress is still committed.
	draining
	// gone: the partition may have another owner.
	gone
)

type returned struct {
	record *kgo.Record
	due    time.Time
}

// add queues fetched records, except those that an earlier owner has finished.
func (p *partition) add(records []*kgo.Record) {
	for _, r := range records {
		if r.Offset < p.fetched {
			continue
		}
		p.state.Forget(p.fetched, r.Offset)
		if p.fetched = r.Offset + 1; p.state.Wants(r.Offset) {
			p.queue, p.queued = append(p.queue, r), p.queued+sizeOf(r)+recordOverhead
		}
	}
	p.end = max(p.end, p.fetched)
	p.passControlRecords()
}

func (p *partition) pop() *kgo.Record {
	r := p.queue[0]
	p.queue[0], p.queue, p.queued = nil, p.queue[1:], p.queued-sizeOf(r)-recordOverhead
	return r
}

// passControlRecords lets the commit move beyond the end of a transaction, so that the lag reaches 0.
func (p *partition) passControlRecords() {
	for len(p.queue) > 0 && p.queue[0].Attrs.IsControl() {
		p.state.Pass(p.pop().Offset)
		p.changed = true
	}
}

// take returns the record to deliver next, or nil. again is set if it may have been delivered before.
// An ordered partition has several unsettled records only if the node keeps their order.
func (p *partition) take(now time.Time, ordered, nodeKeepsOrder bool) (r *kgo.Record, again bool) {
	if p.phase != delivering || ordered && p.unsettled > 0 && (p.blocker != nil || !nodeKeepsOrder) {
		return nil, false
	}
	p.blocker = nil
	if i := slices.IndexFunc(p.returned, func(r returned) bool { return !r.due.After(now) }); i == 0 || i > 0 && !ordered {
		if r = p.returned[i].record; !p.returned[i].due.IsZero() {
			p.blocker = r
		}
		p.returned = slices.Delete(p.returned, i, i+1)
		p.unsettled++
		return r, true
	}
	full := ordered && len(p.returned) > 0 || p.member != "" && p.unsettled+len(p.returned) >= maxOpen
	if full || len(p.queue) == 0 || p.queue[0].Offset >= p.granted {
		return nil, false
	}
	r = p.pop()
	p.unsettled++
	p.state.Deliver(r.Offset)
	p.passControlRecords()
	return r, p.state.Inherited(r.Offset)
}

// extendClaim claims more offsets when half of the claim is used, and reports whether it did.
func (p *partition) extendClaim() bool {
	head := p.state.Next()
	if len(p.queue) > 0 {
		head = p.queue[0].Offset
	}
	if p.member == "" || p.phase != delivering || head+claimAhead/2 < p.state.Claimed() {
		return false
	}
	p.state.Claim(head + claimAhead)
	p.changed = true
	return true
}

func (p *partition) acknowledge(r *kgo.Record) {
	p.unsettled--
	p.state.Acknowledge(r.Offset)
	p.changed = true
}

func (p *partition) giveBack(r *kgo.Record, due time.Time) {
	p.unsettled--
	p.blockAt(r)
	p.returned = append(p.returned, returned{record: r, due: due})
	slices.SortFunc(p.returned, func(a, b returned) int { return cmp.Compare(a.record.Offset, b.record.Offset) })
}

func (p *partition) blockAt(r *kgo.Record) {
	if !p.revokes(r) {
		p.blocker = r
	}
}

func (p *partition) revokes(r *kgo.Record) bool {
	return p.blocker != nil && p.blocker.Offset < r.Offset
}

// waiting returns how many offsets were not delivered yet, and the oldest fetched record among them or nil.
func (p *partition) waiting() (count int64, oldest *kgo.Record) {
	count = max(0, p.end-p.state.Next()) + int64(p.state.Open()-p.unsettled)
	switch {
	case len(p.returned) > 0:
		oldest = p.returned[0].record
	case len(p.queue) > 0:
		oldest = p.queue[0]
	}
	return count, oldest
}
