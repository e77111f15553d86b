package cachekeys_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/cachekeys"
)

// mirror has the memos of a table in the order of their creation.
type mirror struct {
	ids      []string
	payloads map[string][]byte
}

func (m *mirror) save(table *cachekeys.Table) {
	writes := table.Unsaved()
	for _, w := range writes {
		if _, exists := m.payloads[w.ID]; !exists {
			m.ids = append(m.ids, w.ID)
		}
		m.payloads[w.ID] = w.Payload
	}
	table.Saved(writes)
}

func (m *mirror) expire(table *cachekeys.Table, now int64) {
	obsolete, _ := table.Expire(now)
	m.ids = slices.DeleteFunc(m.ids, func(id string) bool { return slices.Contains(obsolete, id) })
}

func (m *mirror) takeOver(term string) *cachekeys.Table {
	table := cachekeys.New(term)
	for _, id := range m.ids {
		table.Inherit(id, m.payloads[id], false)
	}
	return table
}

func key(n int) cachekeys.Key { return cachekeys.KeyOf("seen", strconv.Itoa(n)) }

func TestTableMatchesAMapThroughTakeovers(t *testing.T) {
	const keys = 300
	random, m := rand.New(rand.NewPCG(1, 2)), &mirror{payloads: map[string][]byte{}}
	table, want := cachekeys.New("0"), map[int]cachekeys.Entry{}
	for now := int64(1); now < 20_000; now++ {
		n, holder := random.IntN(keys), random.Uint64N(20)
		switch action := random.IntN(100); {
		case action < 80:
			want[n] = cachekeys.Entry{Holder: holder, Part: random.Uint64N(2), Expires: now + random.Int64N(500), Value: []byte(strconv.Itoa(action))}
			table.Put(key(n), want[n], 0)
		case action < 90:
			delete(want, n)
			table.Delete(key(n))
		case action < 93:
			maps.DeleteFunc(want, func(_ int, e cachekeys.Entry) bool { return e.Holder == holder && e.Part == 1 })
			table.Free(holder, func(part uint64) bool { return part == 1 })
		case action < 95:
			for held, e := range want {
				if e.Holder == holder {
					e.Holder = (holder + 1) % 20
					want[held] = e
				}
			}
			table.Transfer(holder, (holder+1)%20)
		case action < 98:
			m.expire(table, now)
		default:
			m.save(table)
			table = m.takeOver(strconv.FormatInt(now, 10))
		}
		n = random.IntN(keys)
		got, found := table.Get(key(n), now)
		if e := want[n]; found != (e.Expires >= now) || found && (got.Holder != e.Holder || string(got.Value) != string(e.Value)) {
			t.Fatalf("at %d, key %d is %+v (found: %v), want %+v", now, n, got, found, e)
		}
	}
	m.save(table)
	if m.expire(table, 30_000); len(m.ids) > 0 {
		t.Errorf("the mirror keeps %d pages of expired keys", len(m.ids))
	}
}

func TestOldestKeysMakeRoom(t *testing.T) {
	const keys = 20_000
	for name, c := range map[string]struct {
		capacity, size, kept int
		crowded              bool
	}{
		"capacity": {capacity: 3, kept: 3},
		"bytes":    {size: cachekeys.MaxValue, kept: cachekeys.MaxBytes / (cachekeys.MaxValue + 44), crowded: true},
		"large":    {size: cachekeys.MaxValue + 1, kept: keys},
	} {
		table, value := cachekeys.New("1"), make([]byte, c.size)
		for n := range keys {
			table.Put(key(n), cachekeys.Entry{Value: value}, c.capacity)
		}
		for n := range keys {
			if _, found := table.Get(key(n), 1); found != (n >= keys-c.kept) {
				t.Errorf("%s: key %d is found: %v", name, n, found)
			}
		}
		if _, crowded := table.Expire(1); (len(crowded) > 0) != c.crowded {
			t.Errorf("%s: the crowded caches are %v", name, crowded)
		}
	}
}

func TestAdoptedPageTakesNoKeyFromItsHolder(t *testing.T) {
	own, other, m := cachekeys.New("1"), cachekeys.New("2"), &mirror{payloads: map[string][]byte{}}
	own.Put(key(1), cachekeys.Entry{Holder: 1}, 0)
	other.Put(key(1), cachekeys.Entry{Holder: 2}, 0)
	other.Put(key(2), cachekeys.Entry{Holder: 2}, 0)
	m.save(own)
	m.save(other)
	own.Inherit(m.ids[1], m.payloads[m.ids[1]], true)
	m.save(own)
	next := m.takeOver("3")
	for n := 1; n <= 2; n++ {
		if e, _ := next.Get(key(n), 1); e.Holder != uint64(n) {
			t.Errorf("key %d is held by %d", n, e.Holder)
		}
	}
}

func TestDamagedPageKeepsItsCompleteEntries(t *testing.T) {
	table := cachekeys.New("1")
	table.Put(key(1), cachekeys.Entry{Value: []byte("value")}, 0)
	table.Put(key(2), cachekeys.Entry{Value: []byte("value")}, 0)
	w := table.Unsaved()[0]
	for length := range w.Payload {
		next := cachekeys.New("2")
		next.Inherit(w.ID, w.Payload[:length], false)
		_, first := next.Get(key(1), 1)
		if _, second := next.Get(key(2), 1); second || first != (length >= len(w.Payload)/2) {
			t.Errorf("%d bytes have the keys: %v, %v", length, first, second)
		}
	}
}
