package amqp

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// The values of the option message-id.
const (
	idFromHeader  = "header"
	idFromContent = "content"
	idNone        = "none"
)

const (
	// blockSize is the number of ids in a block, and maxBlocks bounds the blocks that are saved and searched.
	blockSize = 64
	maxBlocks = 16
	// searchTime is how long a block is searched after its messages were returned to the broker.
	searchTime = 5 * time.Minute
	// maxConsumers bounds the earlier consumers whose connections are evicted.
	maxConsumers = 4
)

// state is what a consumer leaves in the mirror for its successor. Both lists end with the newest entry.
type state struct {
	// Consumers has the prefixes of the container ids of this consumer and those before it.
	Consumers []string `json:"consumers,omitempty"`
	// Blocks has the blocks that may contain unsettled ids.
	Blocks []string `json:"blocks,omitempty"`
	// Subscription is the one that was attached last.
	Subscription subscription `json:"subscription,omitzero"`
}

// subscription describes a durable subscription.
type subscription struct {
	Name     string `json:"name"`
	Topic    string `json:"topic"`
	Selector string `json:"selector"`
}

// identities names messages without a message id. It is safe for concurrent use.
//
// Two such messages may be equal and both must be delivered, so each gets a new id: its digest, the random name of a block, and a number
// in that block. The blocks in use are saved in the mirror. A message takes an old id only if the engine awaits the redelivery of a
// message with that id, and so with that digest. The engine then finishes the old one in its place, so the number of deliveries stays right.
type identities struct {
	host component.Host
	// consumers does not change after loadIdentities.
	consumers []string
	// current is the block of new ids. Only take uses it.
	current *block

	saving sync.Mutex // guards saved
	saved  state

	mu sync.Mutex // guards the following
	// blocks has the blocks that are in use.
	blocks map[string]*block
	// taken has the ids that have been given out and not settled.
	taken map[string]*block
}

type block struct {
	name string
	// used counts the ids that have been given out, and open those in identities.taken.
	used, open int
	// returned is when a message of the block last went back to the broker, and changed when the block was last needed.
	returned, changed time.Time
}

// loadIdentities reads the state of the previous consumer, and adds the prefix of this one's container ids.
func loadIdentities(ctx context.Context, host component.Host, prefix string) (*identities, error) {
	text, err := host.LoadState(ctx)
	if err != nil {
		return nil, fmt.Errorf("load the state of the consumer: %w", err)
	}
	var saved state
	if json.Unmarshal([]byte(text), &saved) != nil { // there is none, or the workflow had another type of consumer
		saved = state{}
	}
	ids := &identities{host: host, blocks: map[string]*block{}, taken: map[string]*block{}}
	// A shorter prefix would match the connections of others.
	ids.consumers = slices.DeleteFunc(saved.Consumers, func(other string) bool { return len(other) != len(prefix) })
	ids.consumers = newest(append(ids.consumers, prefix), maxConsumers)
	now := time.Now()
	for i, name := range saved.Blocks {
		ids.blocks[name] = &block{name: name, returned: now, changed: now.Add(time.Duration(i - len(saved.Blocks)))}
	}
	ids.saved = saved
	return ids, ids.save(ctx, func(s *state) { s.Consumers = ids.consumers })
}

func newest[T any](all []T, n int) []T { return all[max(0, len(all)-n):] }

func (ids *identities) lastSubscription() subscription {
	ids.saving.Lock()
	defer ids.saving.Unlock()
	return ids.saved.Subscription
}

func (ids *identities) save(ctx context.Context, change func(*state)) error {
	ids.saving.Lock()
	defer ids.saving.Unlock()
	next := ids.saved
	change(&next)
	text, err := json.Marshal(next)
	if err == nil {
		err = ids.host.SaveState(ctx, string(text))
	}
	if err != nil {
		return fmt.Errorf("save the state of the consumer: %w", err)
	}
	ids.saved = next
	return nil
}

func (b *block) id(digest string, n int) string { return digest + "-" + b.name + "-" + strconv.Itoa(n) }

func (b *block) isSearched() bool { return time.Since(b.returned) < searchTime }

// take returns the id for a message. It is called from one goroutine.
func (ids *identities) take(ctx context.Context, digest string) (string, error) {
	if id, found := ids.takeAwaited(digest); found {
		return id, nil
	}
	if ids.current == nil || ids.current.used == blockSize {
		next := &block{name: rand.Text()[:16], changed: time.Now()}
		if err := ids.save(ctx, func(s *state) { s.Blocks = append(ids.prune(), next.name) }); err != nil {
			return "", err
		}
		ids.current = next
	}
	ids.mu.Lock()
	defer ids.mu.Unlock()
	b := ids.current
	id := b.id(digest, b.used)
	b.used++
	b.open++
	ids.blocks[b.name], ids.taken[id] = b, b
	return id, nil
}

func (ids *identities) takeAwaited(digest string) (string, bool) {
	awaiter, is := ids.host.(component.Awaiter)
	if !is {
		return "", false
	}
	ids.mu.Lock()
	defer ids.mu.Unlock()
	for _, b := range ids.blocks {
		if !b.isSearched() {
			continue
		}
		for n := range blockSize {
			if id := b.id(digest, n); awaiter.Awaits(id) && ids.taken[id] == nil {
				b.open++
				ids.taken[id] = b
				return id, true
			}
		}
	}
	return "", false
}

// prune forgets the blocks that are no longer needed, and returns the names of the others, the newest last.
func (ids *identities) prune() (names []string) {
	ids.mu.Lock()
	defer ids.mu.Unlock()
	maps.DeleteFunc(ids.blocks, func(_ string, b *block) bool { return b.open == 0 && !b.isSearched() })
	kept := newest(slices.SortedFunc(maps.Values(ids.blocks), func(a, b *block) int { return a.changed.Compare(b.changed) }), maxBlocks-1)
	clear(ids.blocks)
	for _, b := range kept {
		ids.blocks[b.name] = b
		names = append(names, b.name)
	}
	return names
}

// release records that a message is settled, and whether the broker will redeliver it unfinished. It ignores other ids than those of take.
func (ids *identities) release(id string, returned bool) {
	ids.mu.Lock()
	defer ids.mu.Unlock()
	b := ids.taken[id]
	if b == nil {
		return
	}
	delete(ids.taken, id)
	if b.open--; returned {
		b.returned = time.Now()
		b.changed, ids.blocks[b.name] = b.returned, b
	}
}
