package store

import (
	"fmt"
	"math/rand/v2"
	"os"
	"testing"

	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fillSegment writes one message of the workflow w, and fills its segment with the workflow fast.
func fillSegment(t *testing.T, s *Store, number int) {
	t.Helper()
	write(t, s, fmt.Sprint("slow", number))
	noise := make([]byte, s.segmentSize())
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	id := fmt.Sprint("fast", number)
	must(t, s.Append([]*historyv1.Record{{MessageId: id, Workflow: "fast"}, {MessageId: id, Workflow: "fast", Chunk: &historyv1.Chunk{Data: noise}}}))
}

func reopen(t *testing.T, old *Store) *Store {
	t.Helper()
	must(t, old.Close())
	s, err := Open(old.options)
	must(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func TestFastWorkflowLeavesTheRecordsOfASlowOne(t *testing.T) {
	const rounds = 48 // three times the size of the store
	s := open(t)
	for i := range rounds {
		fillSegment(t, s, i)
		must(t, s.Maintain())
		if closed, total := s.closedSegments(); total > s.options.MaxSize || len(closed) > 17 {
			t.Fatalf("the store has %d bytes in %d segments", total, len(closed))
		}
	}
	s, other := reopen(t, s), open(t)
	for offer := s.Offer(other.Progress()); len(offer.Frames) > 0; offer = s.Offer(other.Progress()) {
		accept(t, other, offer)
	}
	for i := range rounds {
		if id := fmt.Sprint("slow", i); copies(s, id) != 1 || copies(other, id) != 1 {
			t.Errorf("%s is there %d times, and on a new node %d times", id, copies(s, id), copies(other, id))
		}
	}
	if copies(s, "fast0") != 0 || copies(s, fmt.Sprint("fast", rounds-12)) == 0 || len(s.evicted) != 1 || s.evicted["fast"] == 0 {
		t.Errorf("want only the oldest records of fast deleted and reported: %v", s.evicted)
	}
}

func TestCrashWhileSegmentsAreJoined(t *testing.T) {
	s := open(t)
	fillSegment(t, s, 0)
	fillSegment(t, s, 1)
	second := s.segments[1]
	content, err := readLog(second.path)
	must(t, err)
	_, err = s.thin(second, s.segments[0], []string{"fast"})
	must(t, err)
	must(t, os.WriteFile(second.path+logSuffix, content, 0o600))
	if s = reopen(t, s); copies(s, "slow0") != 1 || copies(s, "slow1") != 1 {
		t.Error("a record is lost or duplicated")
	}
}
