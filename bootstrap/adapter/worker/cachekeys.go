package worker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/cachekeys"
	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/wait"
)

// crowdedCacheLog is the time between two log lines about one cache that is full.
const crowdedCacheLog = 10 * time.Minute

// CacheKeys connects a cachekeys.Table with the mirror and the clock of a term. It is safe for concurrent use.
type CacheKeys struct {
	term     *Term
	expiring sync.Once
	// sending keeps the writes in their order.
	sending sync.Mutex
	// used is set once the table may have a key.
	used atomic.Bool

	mu    sync.Mutex
	table *cachekeys.Table // guarded by mu
	// returnable has the holders whose senders wait. A channel is closed when its holder leaves.
	returnable map[uint64]chan struct{} // guarded by mu
}

// holderOf returns the cachekeys.Entry.Holder of a message.
func holderOf(id string) uint64 { return uint64(ports.DigestOf(id)) }

// doneHolderOf returns the holder of the keys of a message that is done. Its split-off parts still need them.
func doneHolderOf(id string) uint64 { return uint64(ports.DigestOf(id, "done")) }

// ancestorsOf returns the holders that may have added a key for a split-off part.
func ancestorsOf(id string) (holders []uint64) {
	for _, ancestor := range lineage(id)[1:] {
		holders = append(holders, holderOf(ancestor), doneHolderOf(ancestor))
	}
	return holders
}

// Inherit reads the pages among the entries of another master. adopted is set for those of a returning node.
func (c *CacheKeys) Inherit(entries []ports.Entry, adopted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range entries {
		if c.table.Inherit(entries[i].MessageID, entries[i].Payload, adopted) {
			c.beginExpiring()
		}
	}
}

// Free removes the keys of a message that ends undelivered, so that its sender can send it again. The next commit covers that. batches is
// called only for a split-off part, whose keys may be those of the message that it came from.
func (c *CacheKeys) Free(id string, batches func() []ports.Batch) { c.free(id, batches, nil) }

// free leaves the keys of the parts that a receiver has.
func (c *CacheKeys) free(id string, batches func() []ports.Batch, delivered map[ports.PartName]bool) {
	own, names := holderOf(id), []ports.PartName(nil)
	c.mu.Lock()
	holders := slices.DeleteFunc(append(ancestorsOf(id), own), func(holder uint64) bool { return !c.table.Holds(holder) })
	c.mu.Unlock()
	if len(holders) == 0 {
		return
	}
	if holders[0] != own {
		names = payload.NamesOf(batches()...)
	}
	c.mu.Lock()
	for _, holder := range holders {
		c.table.Free(holder, func(part uint64) bool {
			name := ports.PartName(part)
			return !delivered[name] && (holder == own || slices.Contains(names, name))
		})
	}
	c.mu.Unlock()
	if c.term.Gate.Check() == nil {
		c.send(c.term.Work)
	}
}

// keep takes the keys from a message that is done, because its id can come again. A later write gives that change to the mirror.
func (c *CacheKeys) keep(id string) {
	if !c.used.Load() {
		return
	}
	from, to := holderOf(id), doneHolderOf(id)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.table.Transfer(from, to)
}

// send sends the unsaved pages, and returns the function that waits for them.
func (c *CacheKeys) send(ctx context.Context) func() ports.CommitResult {
	c.sending.Lock()
	defer c.sending.Unlock()
	c.mu.Lock()
	writes := c.table.Unsaved()
	c.mu.Unlock()
	var commits []ports.Committed
	for some := range slices.Chunk(writes, memosPerCommit/2) {
		ops := make([]cluster.Op, 0, 2*len(some))
		for _, w := range some {
			ops = append(ops, ports.NewMemo(w.ID, ""), ports.Stepped(w.ID, "written", w.Payload))
		}
		if !c.term.Unmirrored {
			commits = append(commits, c.term.Mirror.Commit(ctx, ops))
		}
	}
	return func() ports.CommitResult {
		for _, committed := range commits {
			if r := ports.JoinResults(committed(ctx)); r.Err != nil {
				return r
			}
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.table.Saved(writes)
		return ports.CommitResult{}
	}
}

// save implements ports.CacheKeys.Save.
func (c *CacheKeys) save(ctx context.Context, writer Writer) error {
	r, err := writer.repeat(ctx, new(ports.NewMemo(cachekeys.MemoPrefix, "")), func() ports.CommitResult { return c.send(ctx)() })
	if err = cmp.Or(err, r.Err); err != nil {
		return fmt.Errorf("the mirror has not recorded the keys of the cache: %w", err)
	}
	return nil
}

func (c *CacheKeys) beginExpiring() {
	c.used.Store(true)
	if c.term.Receiving.Err() == nil {
		c.expiring.Do(func() { c.term.Background.Go(c.expire) })
	}
}

// expire removes old keys until the term ends.
func (c *CacheKeys) expire() {
	t, warned := c.term, map[string]time.Time{}
	for wait.Sleep(t.Receiving, expiryInterval) && t.Halted() == nil {
		c.send(t.Receiving)() // a page that is unsaved stays until the next round
		c.mu.Lock()
		obsolete, crowded := c.table.Expire(time.Now().UnixMilli())
		c.mu.Unlock()
		for _, label := range crowded {
			if time.Since(warned[label]) >= crowdedCacheLog {
				warned[label] = time.Now()
				t.Log.Warn("a cache is full and forgets its oldest keys, so a late duplicate is delivered; shorten its TTL, or use message-id",
					"cache", label, "max-keys", cachekeys.MaxKeys, "max-bytes", cachekeys.MaxBytes)
			}
		}
		t.releaseMemos(obsolete)
	}
}
