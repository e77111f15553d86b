package memorycache

import (
	"container/list"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

const (
	// entryOverhead estimates the bytes that an entry needs besides its key and its value.
	entryOverhead = 200
	// sweepInterval is the least time between two searches for expired entries.
	sweepInterval = 10 * time.Second
)

// limits are those of the service that sets an entry. Zero means no limit, except for size.
type limits struct {
	entries   int
	size      int64
	ttl, idle time.Duration
}

type entry struct {
	key           string
	value         []byte
	ttl, idle     time.Duration
	written, used time.Time
}

func (e *entry) size() int64 { return int64(len(e.key) + len(e.value) + entryOverhead) }

func (e *entry) expired(now time.Time) bool {
	return e.ttl > 0 && now.Sub(e.written) >= e.ttl || e.idle > 0 && now.Sub(e.used) >= e.idle
}

// cache has the entries of one term. Those of an earlier term are discarded, because other masters may have replaced them since.
type cache struct {
	mu    sync.Mutex
	term  component.Term
	byKey map[string]*list.Element
	// byUse has each *entry, the least recently used first.
	byUse list.List
	size  int64
	swept time.Time
}

// lock locks the cache for a call in a term.
func (c *cache) lock(term component.Term) {
	c.mu.Lock()
	if c.byKey == nil || c.term != term {
		c.term, c.byKey, c.size = term, map[string]*list.Element{}, 0
		c.byUse.Init()
	}
}

func (c *cache) get(term component.Term, key string) (value []byte, found bool) {
	c.lock(term)
	defer c.mu.Unlock()
	at, now := c.byKey[key], time.Now()
	if at == nil || entryAt(at).expired(now) {
		c.removeLocked(at)
		return nil, false
	}
	entryAt(at).used = now
	c.byUse.MoveToBack(at)
	return entryAt(at).value, true
}

// set stores a value. If it fails, the key has no value.
func (c *cache) set(term component.Term, key string, value []byte, limit limits) error {
	c.lock(term)
	defer c.mu.Unlock()
	now := time.Now()
	c.removeLocked(c.byKey[key])
	if now.Sub(c.swept) >= sweepInterval {
		c.swept = now
		for _, at := range c.byKey {
			if entryAt(at).expired(now) {
				c.removeLocked(at)
			}
		}
	}
	for limit.entries > 0 && len(c.byKey) >= limit.entries {
		c.removeLocked(c.byUse.Front())
	}
	e := &entry{key: strings.Clone(key), value: value, ttl: limit.ttl, idle: limit.idle, written: now, used: now}
	if c.size+e.size() > limit.size {
		return fmt.Errorf("the cache would have more than %d bytes; raise max-size, or set max-entries or ttl", limit.size)
	}
	e.value = append([]byte{}, value...) // the content may be a piece of a much larger one
	c.byKey[e.key], c.size = c.byUse.PushBack(e), c.size+e.size()
	return nil
}

func (c *cache) delete(term component.Term, key string) {
	c.lock(term)
	defer c.mu.Unlock()
	c.removeLocked(c.byKey[key])
}

func (c *cache) removeLocked(at *list.Element) {
	if at != nil {
		c.size -= entryAt(at).size()
		delete(c.byKey, entryAt(at).key)
		c.byUse.Remove(at)
	}
}

func entryAt(at *list.Element) *entry {
	e, _ := at.Value.(*entry)
	return e
}
