package worker

import (
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// placedBatch has only the places of its parts.
type placedBatch struct {
	ports.Batch
	places []int
	total  int
}

func placed(total int, places ...int) ports.Batch { return &placedBatch{places: places, total: total} }

func (b *placedBatch) Parts() int                     { return len(b.places) }
func (b *placedBatch) Place(i int) (index, total int) { return b.places[i], b.total }

func TestRestsOfABatchShareNoKey(t *testing.T) {
	id := func(given ports.Batch, made ...ports.Batch) string { return idAfterServices("m", given, made) }
	for name, got := range map[string]string{
		"a whole batch is split":  id(placed(2, 0, 1), placed(3, 0, 1, 2)),
		"a rest keeps its places": id(placed(3, 1, 2), placed(3, 1, 2)),
	} {
		if got != "m" {
			t.Errorf("%s: the id is %s, want m", name, got)
		}
	}
	seen := map[string]string{"m": "the whole batch"}
	for name, got := range map[string]string{
		"one part is split":    id(placed(3, 2), placed(2, 0, 1)),
		"two parts are split":  id(placed(3, 1, 2), placed(3, 0, 1, 2)),
		"two parts are merged": id(placed(3, 0, 2), placed(3, 0)),
	} {
		if other, taken := seen[got]; taken {
			t.Errorf("%s: the id %s is also that of %s", name, got, other)
		}
		seen[got] = name
	}
}
