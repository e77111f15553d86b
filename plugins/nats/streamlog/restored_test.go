package streamlog_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/nats/streamlog"
)

// lead has a reader take over that reads all that is there.
func (s *servers) lead(t *testing.T, r *streamlog.Reader, number uint64) *streamlog.Writer {
	t.Helper()
	s.feed(t, r)
	if !s.store(r.Fence(cluster.Term{Number: number, Node: "n"}, time.UnixMilli(1e12))) {
		t.Fatal("the fence was refused")
	}
	s.feed(t, r)
	w := streamlog.NewWriter(r, s.first, 200, 8*1500)
	s.write(t, w)
	return w
}

// write has messages come in, and stores all that there is to store.
func (s *servers) write(t *testing.T, w *streamlog.Writer, ids ...string) {
	t.Helper()
	for _, id := range ids {
		if _, err := w.Write(&cluster.Op{Kind: cluster.OpReceived, MessageID: id, WorkflowID: "w", Payload: make([]byte, 100), Time: time.UnixMilli(1e12)}); err != nil {
			t.Fatal(err)
		}
	}
	for f := w.Next(); f != nil; f = w.Next() {
		if !s.store(f) {
			t.Fatal("a frame was refused that follows the last one")
		}
		w.Stored(f.Sequence())
		s.discard(w.Obsolete())
	}
}

func ids(prefix string, n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprint(prefix, i))
	}
	return all
}

// TestForgottenEnd: the servers come back without the last messages, and nobody leads. The standby that has them writes them down when it takes over.
// If another node does that lacks them, the standby follows it.
func TestForgottenEnd(t *testing.T) {
	for _, other := range []bool{false, true} {
		s, standby := &servers{first: 1}, streamlog.NewReader(limits)
		master := s.lead(t, streamlog.NewReader(limits), 1)
		s.write(t, master, ids("kept", 20)...)
		if s.first == 1 {
			t.Fatal("the stream does not begin with a checkpoint")
		}
		kept := *s
		kept.frames = slices.Clone(s.frames)
		s.write(t, master, ids("forgotten", 5)...)
		s.feed(t, standby)
		s = &kept

		want := 25
		standby.Rewind()
		if s.feed(t, standby); standby.Table().Len() != want || !standby.Complete() {
			t.Fatalf("the standby has %d messages, complete: %v", standby.Table().Len(), standby.Complete())
		}
		if other {
			s.write(t, s.lead(t, streamlog.NewReader(limits), 2), "later")
			s.feed(t, standby)
			want = 21
		}
		s.lead(t, standby, 3)
		fresh := streamlog.NewReader(limits)
		s.feed(t, fresh)
		if n := fresh.Table().Len(); n != want || !fresh.Whole(s.first) {
			t.Errorf("another node had led: %v; the next one finds %d messages, want %d", other, n, want)
		}
	}
}

// TestMasterOutlivesServers: a master loses its role with a change unconfirmed, because the servers are away, and leads again when they are back.
// It has the confirmed messages also if the servers have lost them.
func TestMasterOutlivesServers(t *testing.T) {
	for _, wiped := range []bool{false, true} {
		s := &servers{first: 1}
		master := s.lead(t, streamlog.NewReader(limits), 1)
		s.write(t, master, "a", "b")
		if _, err := master.Write(&cluster.Op{Kind: cluster.OpReceived, MessageID: "unconfirmed", WorkflowID: "w", Time: time.UnixMilli(1e12)}); err != nil {
			t.Fatal(err)
		}
		standby, want := master.End(), 2
		if wiped {
			s, want = &servers{first: 1}, 3
			standby.Rewind()
		}
		s.lead(t, standby, 2)
		fresh := streamlog.NewReader(limits)
		if s.feed(t, fresh); fresh.Table().Len() != want || !fresh.Whole(s.first) {
			t.Errorf("the servers were wiped: %v; the next node finds %d messages, want %d", wiped, fresh.Table().Len(), want)
		}
	}
}

// TestEmptied: somebody has taken all messages out of the stream, but its sequences go on.
func TestEmptied(t *testing.T) {
	for _, knows := range []bool{false, true} {
		s, next := &servers{first: 1}, streamlog.NewReader(limits)
		s.write(t, s.lead(t, streamlog.NewReader(limits), 1), "a", "b")
		if knows {
			s.feed(t, next)
		}
		s.discard(s.end.Sequence + 1)
		next.SkipTo(s.first)
		s.lead(t, next, 2)
		fresh := streamlog.NewReader(limits)
		s.feed(t, fresh)
		if n := fresh.Table().Len(); (n == 2) != knows || !fresh.Whole(s.first) {
			t.Errorf("the next master had the messages: %v; the one after it finds %d", knows, n)
		}
	}
}

// TestForeignMessage: what somebody else writes into the stream is passed over, also within a record, and the master goes on after it.
func TestForeignMessage(t *testing.T) {
	s := &servers{first: 1}
	master := s.lead(t, streamlog.NewReader(limits), 1)
	s.write(t, master, "a")
	foreign := &streamlog.Frame{After: s.end.Sequence, Body: []byte("hello")}
	if s.store(foreign); master.Resume(s.end) {
		t.Fatal("the master does not see that somebody else has written")
	}
	master.Restart(s.end.Sequence)
	s.write(t, master, "b")
	fresh := streamlog.NewReader(limits)
	s.feed(t, fresh)
	if got := fresh.Table().Entries(); len(got) != 2 || !slices.Equal([]string{got[0].MessageID, got[1].MessageID}, []string{"a", "b"}) {
		t.Errorf("%+v", got)
	}
}
