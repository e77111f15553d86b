package amqp

import (
	"slices"
	"testing"
)

func TestIdentities(t *testing.T) {
	host := &mirrorHost{}
	seen := map[string]bool{}
	takeNew := func(ids *identities, digest string) string {
		id, err := ids.take(t.Context(), digest)
		if must(t, err); seen[id] {
			t.Fatalf("the id %s was given to two messages", id)
		}
		seen[id] = true
		return id
	}
	first, err := loadIdentities(t.Context(), host, "a-")
	must(t, err)
	unfinished := takeNew(first, "equal")
	for range 2 * maxBlocks * blockSize {
		first.release(takeNew(first, "equal"), false)
	}
	host.awaited.Store(unfinished, nil)

	// The second master crashes before the redelivery.
	second, err := loadIdentities(t.Context(), host, "b-")
	must(t, err)
	takeNew(second, "other")

	third, err := loadIdentities(t.Context(), host, "c-")
	must(t, err)
	if id, err := third.take(t.Context(), "equal"); err != nil || id != unfinished {
		t.Errorf("the redelivery has the id %s (%v), want %s", id, err, unfinished)
	}
	takeNew(third, "equal")
	if !slices.Equal(third.consumers, []string{"a-", "b-", "c-"}) {
		t.Errorf("the consumers are %q", third.consumers)
	}
}
