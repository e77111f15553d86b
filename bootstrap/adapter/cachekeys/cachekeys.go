// Package cachekeys has the keys that messages have added to the caches in memory, so that a takeover does not forget them. It is pure: its
// caller commits each [Write] to the mirror.
//
// Each key is in exactly one page, which is a memo of the mirror. A change rewrites that page, so the mirror needs no record of a removal.
package cachekeys

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// MemoPrefix is followed by a text without spaces that no other page has, a space, and the label of a cache.
const MemoPrefix = "understudy//cache/"

// The limits of the pages of one cache, beyond which it forgets its oldest keys.
const (
	MaxKeys  = 500_000
	MaxBytes = 64 << 20
)

// MaxValue is the size of the largest value in a page. A larger one stays with its table, so that it takes no room from other keys.
const MaxValue = 4 << 10

// A page is a list of entries. Each has the digest of its key, Holder, Part, Expires, the length of its value, and the value.
const (
	digestSize = 16
	headerSize = digestSize + 3*8 + 4
	// omitted is the length of a value that the page does not have.
	omitted = math.MaxUint32
	// pageSize is the size from which a page takes no further key.
	pageSize = 2048
)

// Key identifies a key without containing it.
type Key struct {
	cache  string
	digest [digestSize]byte
}

// KeyOf returns the Key of a key in the cache with a label.
func KeyOf(cache, key string) Key {
	sum := sha256.Sum256([]byte(key))
	return Key{cache, [digestSize]byte(sum[:])}
}

// Entry is what a cache has under a key.
type Entry struct {
	// Holder identifies the message that has added the key, and Part its part.
	Holder, Part uint64
	// Expires is in Unix milliseconds, or 0 for a key that stays.
	Expires int64
	Value   []byte
	// Lost is set if an earlier term has had a value of more than MaxValue.
	Lost bool
}

func (e *Entry) isExpired(now int64) bool { return e.Expires != 0 && e.Expires < now }

func (e *Entry) omitsValue() bool { return e.Lost || len(e.Value) > MaxValue }

// size returns what the entry takes of its page.
func (e *Entry) size() int {
	if e.omitsValue() {
		return headerSize
	}
	return headerSize + len(e.Value)
}

// Table has the caches of one term. It is not safe for concurrent use.
type Table struct {
	term string
	// serial counts the pages of this term.
	serial int
	caches map[string]*cache
	// newest has the last item of each holder.
	newest map[uint64]*item
	// unsaved has the pages whose latest version the mirror may lack.
	unsaved []*page
}

type cache struct {
	items map[[digestSize]byte]*item
	bytes int
	// pages begin with the oldest. Those before oldest are empty. open takes new keys, and may be nil.
	pages  []*page
	oldest int
	open   *page
	// crowded is set if a key has left for MaxKeys or MaxBytes since the last Expire.
	crowded bool
}

type page struct {
	id    string
	cache *cache
	items []*item
	// written is the size of all entries that it has got.
	written int
	// version counts its changes, and saved those that the mirror has.
	version, saved uint64
}

type item struct {
	Entry
	digest [digestSize]byte
	page   *page
	// older and newer link the items of one holder.
	older, newer *item
}

// New returns the table of a term, without the keys of earlier terms.
func New(term string) *Table {
	return &Table{term: term, caches: map[string]*cache{}, newest: map[uint64]*item{}}
}

func (t *Table) cache(label string) *cache {
	if t.caches[label] == nil {
		t.caches[label] = &cache{items: map[[digestSize]byte]*item{}}
	}
	return t.caches[label]
}

// Get returns the entry of a key that has not expired by now, which is in Unix milliseconds.
func (t *Table) Get(key Key, now int64) (_ Entry, found bool) {
	it := t.cache(key.cache).items[key.digest]
	if it == nil || it.isExpired(now) {
		return Entry{}, false
	}
	return it.Entry, true
}

// Put adds or replaces an entry. If the cache then has more keys than a positive capacity, the oldest leave.
func (t *Table) Put(key Key, e Entry, capacity int) {
	c := t.cache(key.cache)
	if c.open == nil || c.open.written >= pageSize {
		t.serial++
		c.open = &page{id: fmt.Sprintf("%s%s/%d %s", MemoPrefix, strings.ReplaceAll(t.term, " ", "_"), t.serial, key.cache), cache: c}
		c.pages = append(c.pages, c.open)
	}
	t.change(c.open)
	t.Delete(key)
	t.link(&item{Entry: e, digest: key.digest, page: c.open})
	for capacity > 0 && len(c.items) > capacity {
		t.removeOldest(c)
	}
	for len(c.items) > MaxKeys || c.bytes > MaxBytes {
		c.crowded = true
		t.removeOldest(c)
	}
}

func (t *Table) removeOldest(c *cache) {
	for len(c.pages[c.oldest].items) == 0 {
		c.oldest++
	}
	t.remove(c.pages[c.oldest].items[0])
}

// Delete removes a key, if it exists.
func (t *Table) Delete(key Key) {
	if it := t.cache(key.cache).items[key.digest]; it != nil {
		t.remove(it)
	}
}

// Holds reports whether a holder has any key.
func (t *Table) Holds(holder uint64) bool { return t.newest[holder] != nil }

// Free removes the keys of a holder whose parts match.
func (t *Table) Free(holder uint64, matches func(part uint64) bool) {
	for it := t.newest[holder]; it != nil; it = it.older {
		if matches(it.Part) {
			t.remove(it)
		}
	}
}

// Transfer gives all keys of a holder to another one.
func (t *Table) Transfer(from, to uint64) {
	it := t.newest[from]
	delete(t.newest, from)
	for it != nil {
		older := it.older
		it.Holder, it.newer = to, nil
		t.linkToHolder(it)
		t.change(it.page)
		it = older
	}
}

func (t *Table) link(it *item) {
	p := it.page
	p.items, p.written = append(p.items, it), p.written+it.size()
	p.cache.items[it.digest], p.cache.bytes = it, p.cache.bytes+it.size()
	t.linkToHolder(it)
}

func (t *Table) linkToHolder(it *item) {
	if it.older = t.newest[it.Holder]; it.older != nil {
		it.older.newer = it
	}
	t.newest[it.Holder] = it
}

// unlink leaves it.older as it is, so that a walk can continue.
func (t *Table) unlink(it *item) {
	p := it.page
	p.items = slices.DeleteFunc(p.items, func(other *item) bool { return other == it })
	p.cache.bytes -= it.size()
	delete(p.cache.items, it.digest)
	if it.older != nil {
		it.older.newer = it.newer
	}
	switch {
	case it.newer != nil:
		it.newer.older = it.older
	case it.older != nil:
		t.newest[it.Holder] = it.older
	default:
		delete(t.newest, it.Holder)
	}
}

func (t *Table) remove(it *item) {
	t.change(it.page)
	t.unlink(it)
}

func (t *Table) change(p *page) {
	if p.version == p.saved {
		t.unsaved = append(t.unsaved, p)
	}
	p.version++
}

// Inherit reads an entry of the mirror, and reports whether it is a page. Of two entries for one key the later counts, unless its page is
// adopted from a second master: this term may have relied on the earlier one.
func (t *Table) Inherit(id string, payload []byte, adopted bool) (isPage bool) {
	name, isPage := strings.CutPrefix(id, MemoPrefix)
	if !isPage {
		return false
	}
	_, label, _ := strings.Cut(name, " ")
	c := t.cache(label)
	if adopted && slices.ContainsFunc(c.pages, func(p *page) bool { return p.id == id }) {
		return true
	}
	p := &page{id: id, cache: c}
	c.pages, c.open = append(c.pages, p), nil // new keys belong into the last page
	for it, rest := decode(payload); it != nil; it, rest = decode(rest) {
		earlier := c.items[it.digest]
		if earlier != nil && adopted {
			t.change(p)
			continue
		}
		if earlier != nil {
			t.remove(earlier)
		}
		it.page = p
		t.link(it)
	}
	return true
}

// decode returns the first entry of a page, or nil if that is incomplete.
func decode(data []byte) (_ *item, rest []byte) {
	if len(data) < headerSize {
		return nil, nil
	}
	numbers, rest := data[digestSize:headerSize], data[headerSize:]
	length := uint64(binary.BigEndian.Uint32(numbers[24:]))
	isLost := length == omitted
	if isLost {
		length = 0
	}
	if length > uint64(len(rest)) {
		return nil, nil
	}
	e := Entry{
		Holder: binary.BigEndian.Uint64(numbers), Part: binary.BigEndian.Uint64(numbers[8:]), Expires: int64(binary.BigEndian.Uint64(numbers[16:])),
		Value: append([]byte(nil), rest[:length]...), Lost: isLost,
	}
	return &item{Entry: e, digest: [digestSize]byte(data)}, rest[length:]
}

func (it *item) appendTo(data []byte) []byte {
	data = append(data, it.digest[:]...)
	for _, number := range [...]uint64{it.Holder, it.Part, uint64(it.Expires)} {
		data = binary.BigEndian.AppendUint64(data, number)
	}
	if it.omitsValue() {
		return binary.BigEndian.AppendUint32(data, omitted)
	}
	return append(binary.BigEndian.AppendUint32(data, uint32(len(it.Value))), it.Value...)
}

// Write creates the memo of a page, or replaces its payload. Writes must reach the mirror in the order in which Unsaved has returned them.
type Write struct {
	ID      string
	Payload []byte

	page    *page
	version uint64
}

// Unsaved returns the writes that give the mirror all changes so far, including those of writes that are still under way.
func (t *Table) Unsaved() (writes []Write) {
	for _, p := range t.unsaved {
		w := Write{ID: p.id, Payload: []byte{}, page: p, version: p.version}
		for _, it := range p.items {
			w.Payload = it.appendTo(w.Payload)
		}
		writes = append(writes, w)
	}
	return writes
}

// Saved records that the mirror has committed writes.
func (t *Table) Saved(writes []Write) {
	for _, w := range writes {
		w.page.saved = max(w.page.saved, w.version)
	}
	t.unsaved = slices.DeleteFunc(t.unsaved, func(p *page) bool { return p.saved == p.version })
}

// Expire removes the keys that have expired by now. It returns the ids of the memos that have become obsolete, and the labels of the caches
// that have lost keys for lack of room since the last call.
func (t *Table) Expire(now int64) (obsolete, crowded []string) {
	for _, label := range slices.Sorted(maps.Keys(t.caches)) {
		c := t.caches[label]
		if c.crowded {
			crowded = append(crowded, label)
		}
		var kept []*page
		for _, p := range c.pages {
			for i := len(p.items) - 1; i >= 0; i-- {
				if p.items[i].isExpired(now) {
					t.unlink(p.items[i]) // the next master ignores it too, so its page needs no write
				}
			}
			if len(p.items) > 0 || p.saved < p.version {
				kept = append(kept, p)
				continue
			}
			if obsolete = append(obsolete, p.id); p == c.open {
				c.open = nil
			}
		}
		c.pages, c.oldest, c.crowded = kept, 0, false
	}
	return obsolete, crowded
}
