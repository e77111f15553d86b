package streamlog_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/nats/streamlog"
)

// TestRoom: a stream of limited size always has room for the messages in flight, however many come and go, if new ones are refused when it is full.
func TestRoom(t *testing.T) {
	payloads := []int{2000, 100, 0}
	if testing.Short() {
		payloads = payloads[:1]
	}
	for _, ids := range []int{0, 500} { // in the dedupe window
		for _, payload := range payloads {
			for _, busy := range []bool{false, true} {
				t.Run(fmt.Sprintf("%d ids, payloads of %d, busy %v", ids, payload, busy), func(t *testing.T) { fillRoom(t, ids, payload, busy) })
			}
		}
	}
}

// fillRoom has messages of a size come and go in a stream that is full. busy: there is always more to write than the servers take.
func fillRoom(t *testing.T, ids, payload int, busy bool) {
	const room, limit, headers = 512 << 10, 10 << 10, 200
	s, used := &servers{first: 1}, 0
	r := streamlog.NewReader(ledger.Limits{DedupeCount: ids, DedupeTime: time.Hour})
	s.store(r.Fence(cluster.Term{Number: 1, Node: "n"}, time.UnixMilli(1e12)))
	s.feed(t, r)
	w := streamlog.NewWriter(r, s.first, limit, room)
	received, done := 0, 0
	for w.Last() < 5000 {
		for begun := false; !begun || busy && !w.Behind(); begun = true {
			op := cluster.Op{Kind: cluster.OpReceived, WorkflowID: "w", Payload: make([]byte, payload), Time: time.UnixMilli(1e12)}
			id := &received
			if w.Full(payload + 200) {
				op.Kind, op.Payload, id = cluster.OpDone, nil, &done
			}
			op.MessageID = fmt.Sprintf("0d1c5c0e-0000-4000-8000-%012d", *id)
			*id++
			if verdict, err := w.Write(&op); verdict != ledger.Accept {
				t.Fatal(verdict, err)
			}
		}
		f := w.Next()
		if used += len(f.Body) + headers; used > room {
			t.Fatalf("no room after %d messages, with %d in flight", received, received-done)
		}
		s.store(f)
		w.Stored(f.Sequence())
		for before := w.Obsolete(); s.first < before; s.first++ {
			used -= len(s.frames[0].Body) + headers
			s.frames = s.frames[1:]
		}
	}
}

// TestFailedDiscard: what a checkpoint has replaced is dropped later if that has failed, also by the next master. A stream of limited size has no
// room for another checkpoint until then.
func TestFailedDiscard(t *testing.T) {
	s := &servers{first: 1}
	w := s.lead(t, streamlog.NewReader(limits), 1)
	var obsolete uint64
	for i := 0; obsolete == 0; i++ {
		if _, err := w.Write(&cluster.Op{Kind: cluster.OpReceived, MessageID: fmt.Sprint(i), WorkflowID: "w", Time: time.UnixMilli(1e12)}); err != nil {
			t.Fatal(err)
		}
		for f := w.Next(); f != nil; f = w.Next() {
			s.store(f)
			w.Stored(f.Sequence())
		}
		obsolete = w.Obsolete()
	}
	if !w.Resume(s.end) || w.Obsolete() != obsolete {
		t.Errorf("the master does not drop the messages before %d when it finds them", obsolete)
	}
	r := streamlog.NewReader(limits)
	s.feed(t, r)
	s.store(r.Fence(cluster.Term{Number: 2, Node: "n"}, time.UnixMilli(1e12)))
	s.feed(t, r)
	if got := streamlog.NewWriter(r, s.first, 200, 0).Obsolete(); got != obsolete {
		t.Errorf("the next master drops the messages before %d, want %d", got, obsolete)
	}
}

// TestNothingToDiscard: a checkpoint at the start of a new stream replaces nothing. NATS 2.9 would take sequence 1 for all messages.
func TestNothingToDiscard(t *testing.T) {
	w := (&servers{first: 1}).lead(t, streamlog.NewReader(limits), 1)
	w.Restart(0)
	for f := w.Next(); f != nil; f = w.Next() {
		w.Stored(f.Sequence())
	}
	if before := w.Obsolete(); before != 0 {
		t.Errorf("the messages before %d are to be dropped", before)
	}
}

// A window can fill the stream, and its first message may need another entry before any of them finishes.
func TestReserveForMessagesInFlight(t *testing.T) {
	s, r := &servers{first: 1}, streamlog.NewReader(ledger.Limits{})
	s.store(r.Fence(cluster.Term{Number: 1, Node: "n"}, time.UnixMilli(1e12)))
	s.feed(t, r)
	w := streamlog.NewWriter(r, s.first, 10<<10, 512<<10)
	receive := func(workflow, id string, size int) bool {
		op := cluster.Op{Kind: cluster.OpReceived, WorkflowID: workflow, MessageID: id, Payload: make([]byte, size), Time: time.UnixMilli(1e12)}
		if !w.Admits(&op) {
			return false
		}
		_, err := w.Write(&op)
		return err == nil
	}
	for n := 0; receive("w", fmt.Sprint("m", n), 100); {
		n++
	}
	for _, test := range []struct {
		workflow, id string
		size         int
		want         bool
	}{
		{"w", "new", 200, false},
		{"w", "new!1.1", 200, false},
		{"w", "m0", 100, true},
		{"w", "m0!1.1", 200, true},
		{"", "memo", 200, true},
		{"w", "m0!1.2", 10 << 10, false},
	} {
		if got := receive(test.workflow, test.id, test.size); got != test.want {
			t.Errorf("%+v: admitted %t", test, got)
		}
	}
}

// Inherited messages may wait behind a new one at their source, and their steps may have filled the stream beyond its share.
func TestReserveAfterATakeover(t *testing.T) {
	for _, growth := range []int{0, 9 << 10} {
		s := &servers{first: 1}
		var w *streamlog.Writer
		lead := func(term uint64) {
			r := streamlog.NewReader(ledger.Limits{})
			s.feed(t, r)
			s.store(r.Fence(cluster.Term{Number: term, Node: "n"}, time.UnixMilli(1e12)))
			s.feed(t, r)
			w = streamlog.NewWriter(r, s.first, 10<<10, 512<<10)
		}
		write := func(kind cluster.OpKind, workflow, id string, size int) bool {
			op := cluster.Op{Kind: kind, WorkflowID: workflow, MessageID: id, Step: "s", Payload: make([]byte, size), Time: time.UnixMilli(1e12)}
			if kind == cluster.OpReceived && !w.Admits(&op) {
				return false
			}
			if _, err := w.Write(&op); err != nil {
				t.Fatal(err)
			}
			for f := w.Next(); f != nil; f = w.Next() {
				s.store(f)
				w.Stored(f.Sequence())
			}
			return true
		}
		fill := func(workflow, prefix string) (n int) {
			for n < 1000 && write(cluster.OpReceived, workflow, fmt.Sprint(prefix, n), 1000) {
				n++
			}
			return n
		}
		lead(1)
		fill("w", "m")
		write(cluster.OpStepped, "w", "m0", 1000+growth)
		lead(2)
		if others, ahead, parts := fill("other", "other"), fill("w", "ahead"), fill("w", "m0!1."); others > 0 || ahead == 0 || parts == 0 || ahead+parts > 9 {
			t.Errorf("growth %d: admitted %d messages of another workflow, %d of the same, and %d parts", growth, others, ahead, parts)
			continue
		}
		write(cluster.OpDone, "w", "ahead1", 0)
		if !write(cluster.OpReceived, "", "memo", 1000) {
			t.Errorf("growth %d: a finished message has not returned its part of the reserve", growth)
		}
	}
}
