package cachesync

import (
	"sort"

	"github.com/understudy-ha/understudy/internal/loggroup"
)

// backlog is the tail of the log that some standby has not acknowledged yet.
type backlog struct {
	groups fifo[logged]
	before uint64 // index before the first retained group
	size   int    // total size of all groups pushed in this term
}

// logged is a group with the cumulative size of the log before and after it.
type logged struct {
	group      *loggroup.Group
	start, end int
}

func (b *backlog) last() uint64 {
	all := b.groups.all()
	if len(all) == 0 {
		return b.before
	}
	return all[len(all)-1].group.Last().Index
}

func (b *backlog) push(group *loggroup.Group) {
	start := b.size
	b.size += group.Size()
	b.groups.push(logged{group: group, start: start, end: b.size})
}

// beyond returns the retained groups that end after index.
func (b *backlog) beyond(index uint64) []logged {
	all := b.groups.all()
	return all[sort.Search(len(all), func(i int) bool { return all[i].group.Last().Index > index }):]
}

// after returns the total size of the retained groups that end after index.
func (b *backlog) after(index uint64) int {
	rest := b.beyond(index)
	if len(rest) == 0 {
		return 0
	}
	return b.size - rest[0].start
}

// dropTo drops the groups that end at index or before.
func (b *backlog) dropTo(index uint64) { b.drop(b.groups.len() - len(b.beyond(index))) }

// drop drops the n oldest groups.
func (b *backlog) drop(n int) {
	if n > 0 {
		b.before = b.groups.all()[n-1].group.Last().Index
		b.groups.drop(n)
	}
}

// discardPacked frees the encodings of the groups between two indexes. They would double the memory of a long backlog.
func (b *backlog) discardPacked(after, upTo uint64) {
	rest := b.beyond(after)
	for _, l := range rest[:len(rest)-len(b.beyond(upTo))] {
		l.group.DiscardPacked()
	}
}

// take returns the log after an index and its size: groups of up to limit bytes, but at least one if there is one.
func (b *backlog) take(after uint64, limit int) (groups []*loggroup.Group, size int) {
	for _, next := range b.beyond(after) {
		n := next.end - next.start
		if size > 0 && size+n > limit {
			break
		}
		groups, size = append(groups, next.group.After(after)), size+n
	}
	return groups, size
}
