package componentrpc

import (
	"maps"
	"slices"
	"sync"
)

// table holds values that the other process refers to by number. The zero value is empty. It is safe for concurrent use.
type table[T any] struct {
	mu     sync.Mutex
	last   uint64
	values map[uint64]T
}

// add stores a value under a new number, which is not 0.
func (t *table[T]) add(value T) uint64 {
	t.mu.Lock()
	t.last++
	number := t.last
	t.mu.Unlock()
	t.put(number, value)
	return number
}

func (t *table[T]) put(number uint64, value T) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.values == nil {
		t.values = map[uint64]T{}
	}
	t.values[number] = value
}

func (t *table[T]) get(number uint64) (T, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	value, found := t.values[number]
	return value, found
}

// take removes a value and returns it.
func (t *table[T]) take(number uint64) (T, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	value, found := t.values[number]
	delete(t.values, number)
	return value, found
}

// takeAll empties the table, and returns the values in the order of their numbers.
func (t *table[T]) takeAll() []T {
	t.mu.Lock()
	defer t.mu.Unlock()
	var all []T
	for _, number := range slices.Sorted(maps.Keys(t.values)) {
		all = append(all, t.values[number])
	}
	clear(t.values)
	return all
}
