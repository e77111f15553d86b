package cachesync

import (
	"slices"

	"github.com/understudy-ha/understudy/cachesync/ledger"
)

// backlog is the tail of the log that some standby has not acknowledged yet. It is stored in fixed-size blocks: a joining standby needs a
// long tail, and growing or clearing one large slice would block every commit.
type backlog struct {
	blocks fifo[[]logged]
	spare  [][]logged // unused blocks, kept for reuse
	head   int        // number of dropped entries in the first block
	count  int        // number of retained entries
	before uint64     // index before the first retained entry
	size   int        // total size of all entries pushed in this term
}

// logged is a log entry with the cumulative size of the log up to and including it.
type logged struct {
	ledger.LogEntry
	size int
	// joined says that the entry must be sent in the same batch as the one before it.
	joined bool
}

// blockEntries is how many entries a block has.
const blockEntries = 256

// spareBlocks is enough for the entries of the largest group.
const spareBlocks = 8

func (b *backlog) last() uint64 { return b.before + uint64(b.count) }

// at returns the entry at index+1, which must be retained.
func (b *backlog) at(index uint64) *logged {
	i := b.head + int(index-b.before)
	return &b.blocks.all()[i/blockEntries][i%blockEntries]
}

func (b *backlog) push(e ledger.LogEntry) {
	b.size += e.Size()
	if b.head+b.count == b.blocks.len()*blockEntries {
		b.blocks.push(b.newBlock())
	}
	b.count++
	*b.at(b.last() - 1) = logged{LogEntry: e, size: b.size}
}

func (b *backlog) newBlock() []logged {
	last := len(b.spare) - 1
	if last < 0 {
		return make([]logged, blockEntries)
	}
	block := b.spare[last]
	b.spare = slices.Delete(b.spare, last, last+1)
	return block
}

// join keeps the entries from index to the end of the log in one batch.
func (b *backlog) join(index uint64) {
	for index = max(index, b.before); index < b.last(); index++ {
		b.at(index).joined = true
	}
}

// after returns the total size of the retained entries after index.
func (b *backlog) after(index uint64) int {
	if index = max(index, b.before); index >= b.last() {
		return 0
	}
	first := b.at(index)
	return b.size - first.size + first.Size()
}

// dropTo drops the entries up to and including index.
func (b *backlog) dropTo(index uint64) {
	for index = min(index, b.last()); b.before < index; {
		block := b.blocks.all()[0]
		n := min(int(index-b.before), blockEntries-b.head)
		if n < blockEntries || len(b.spare) < spareBlocks { // otherwise the whole block becomes garbage
			clear(block[b.head : b.head+n])
		}
		b.head, b.count, b.before = b.head+n, b.count-n, b.before+uint64(n)
		if b.head == blockEntries {
			b.head = 0
			b.blocks.drop(1)
			if len(b.spare) < spareBlocks {
				b.spare = append(b.spare, block)
			}
		}
	}
}

// take appends the entries after an index to batch, up to limit bytes but at least one if there is one. It never splits joined entries.
// It returns the bytes taken.
func (b *backlog) take(batch []ledger.LogEntry, after uint64, limit int) ([]ledger.LogEntry, int) {
	size := 0
	for ; after < b.last(); after++ {
		e := b.at(after)
		n := e.Size()
		if size > 0 && size+n > limit && !e.joined {
			break
		}
		batch, size = append(batch, e.LogEntry), size+n
	}
	return batch, size
}
