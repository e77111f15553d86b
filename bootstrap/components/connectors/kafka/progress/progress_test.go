package progress_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/kafka/progress"
)

var topic = [16]byte{1}

func successor(t *testing.T, s *progress.State) *progress.State {
	t.Helper()
	offset, metadata := s.Encode(topic)
	next, current := progress.Decode(topic, offset, metadata)
	if !current || len(metadata) > 4096 || next.Offset() != s.Offset() {
		t.Fatalf("the commit of offset %d has %d bytes, and decodes to %+v", offset, len(metadata), next)
	}
	return next
}

// TestHistories delivers and acknowledges the records of a log with gaps in random order. After each step, the next owner must get exactly
// the unacknowledged records, with a mark on each that was delivered, and with the parts that were written.
func TestHistories(t *testing.T) {
	t.Parallel()
	for seed := range uint64(60) {
		random := rand.New(rand.NewPCG(seed, 0))
		log := []int64{random.Int64N(1 << 50)}
		for range 60 {
			log = append(log, log[len(log)-1]+[]int64{1, 1, 2, 1 << 33}[random.IntN(4)])
		}
		s, delivered := progress.At(log[0]), 0
		open := map[int64]int{} // the number of written parts
		for step := 0; delivered < len(log) || len(open) > 0; step++ {
			offsets := slices.Sorted(maps.Keys(open))
			switch action := random.IntN(8); {
			case action < 3 && delivered < len(log):
				s.Deliver(log[delivered])
				open[log[delivered]] = 0
				delivered++
			case action == 3:
				s = successor(t, s)
			case len(offsets) == 0:
			case action < 6:
				offset := offsets[random.IntN(len(offsets))]
				s.Clone().Write(offset, progress.Part{Batch: 1 << 63, Index: open[offset] + 1}) // an aborted transaction
				s.Write(offset, progress.Part{Batch: 1 << 63, Index: open[offset]})
				open[offset]++
			default:
				offset := offsets[random.IntN(len(offsets))]
				s.Acknowledge(offset)
				delete(open, offset)
			}

			next := successor(t, s)
			for i, offset := range log {
				written, isOpen := open[offset]
				wanted := isOpen || i >= delivered
				switch {
				case next.Wants(offset) != wanted, wanted && offset < next.Offset():
					t.Fatalf("seed %d, step %d: record %d is lost or repeated", seed, step, i)
				case wanted && next.Inherited(offset) != isOpen:
					t.Fatalf("seed %d, step %d: record %d has the wrong mark", seed, step, i)
				case written > 0 && !next.Written(offset, progress.Part{Batch: 1 << 63, Index: written - 1}),
					next.Written(offset, progress.Part{Batch: 1 << 63, Index: written}), next.Written(offset, progress.Part{}):
					t.Fatalf("seed %d, step %d: record %d has the wrong parts", seed, step, i)
				}
			}
		}
	}
}

// TestMoreThanFits: what a commit has no room for is repeated with a mark, and never lost.
func TestMoreThanFits(t *testing.T) {
	t.Parallel()
	s := progress.At(0)
	const records, apart = 5000, 1 << 49
	for i := range int64(records) {
		s.Deliver(i * apart)
		s.Write(i*apart, progress.Part{Batch: 1 << 63, Index: 1 << 30})
	}
	next := successor(t, s)
	for i := range int64(records) {
		if !next.Wants(i*apart) || !next.Inherited(i*apart) {
			t.Fatalf("record %d is lost or has no mark", i)
		}
	}
}

func TestClaims(t *testing.T) {
	t.Parallel()
	s := progress.At(10)
	s.Claim(20)
	s.Deliver(10)
	crashed := successor(t, s)
	s.Release()
	released := successor(t, s)
	crashed.Release()
	if twice := successor(t, crashed); !twice.Inherited(19) || twice.Inherited(20) || !released.Inherited(10) || released.Inherited(11) {
		t.Errorf("after a crash and a release: %+v; after a release: %+v", twice, released)
	}
}

func TestConfine(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ start, end, offset, next int64 }{{0, 9, 2, 6}, {3, 9, 3, 6}, {7, 9, 7, 7}, {0, 4, 2, 4}, {0, 1, 1, 1}} {
		s := progress.At(2)
		for offset := range int64(4) {
			s.Deliver(2 + offset)
		}
		if s.Confine(c.start, c.end); s.Offset() != c.offset || s.Next() != c.next {
			t.Errorf("%+v: got %+v", c, s)
		}
	}
}

func TestCommitsOfOthers(t *testing.T) {
	t.Parallel()
	s := progress.At(5)
	s.Deliver(5)
	s.Pass(9)
	_, ours := s.Encode(topic)
	if want := "understudy1:AQAAAAAAAAAAAAAAAAAAAAUBAAUA"; ours != want {
		t.Errorf("the stored form has changed from %s to %s", want, ours)
	}
	if _, current := progress.Decode([16]byte{2}, 5, ours); current {
		t.Error("the commit counts for another topic of the same name")
	}
	for _, metadata := range []string{"", "member-1", ours, ours[:len(ours)-2]} { // an operator has moved the offset
		if got, current := progress.Decode(topic, 3, metadata); !current || got.Offset() != 3 || !got.Wants(6) {
			t.Errorf("%q: got %+v", metadata, got)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(int64(5), "understudy1:AQAAAAAAAAAAAAAAAAAAAAUBAAUA")
	f.Add(int64(5), "understudy1:AQAAAAAAAAAAAAAAAAAAAAUBAAUAAAEAAw")
	f.Fuzz(func(t *testing.T, offset int64, metadata string) {
		if s, current := progress.Decode(topic, offset, metadata); current && (s.Offset() != offset || !s.Wants(offset)) {
			t.Errorf("the commit of offset %d decodes to %+v", offset, s)
		}
	})
}
