package store

import (
	"log/slog"
	"os"
	"testing"
	"time"

	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

func open(t *testing.T) *Store {
	t.Helper()
	s, err := Open(Options{Dir: t.TempDir(), MaxAge: time.Hour, MaxSize: 1 << 20, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func write(t *testing.T, s *Store, ids ...string) {
	t.Helper()
	for _, id := range ids {
		if err := s.Append([]*historyv1.Record{{MessageId: id, Workflow: "w", UnixNano: 1}}); err != nil {
			t.Fatal(err)
		}
	}
}

func copies(s *Store, id string) (n int) {
	v := s.View()
	defer v.Close()
	v.Find([]Term{TextTerm(id)}, nil, func(*historyv1.Record) { n++ })
	return n
}

func accept(t *testing.T, s *Store, transfer *historyv1.Transfer) {
	t.Helper()
	if err := s.Accept(transfer); err != nil {
		t.Fatal(err)
	}
}

// The values are in the files of released versions.
func TestTermsDoNotChange(t *testing.T) {
	got := [...]Term{TextTerm("4711"), RelatedTerm(TextTerm("m")), PayloadTerm(TextTerm("m")), StateTerm("orders", "failed")}
	if want := [...]Term{0x38378432, 0x366d2023, 0xa6a93ed6, 0xb5aef8c3}; got != want {
		t.Errorf("terms %#x, want %#x", got, want)
	}
}

func TestOutdatedTransfers(t *testing.T) {
	a, b, replaced := open(t), open(t), open(t)
	write(t, a, "first")
	early := a.Offer(b.Progress())
	accept(t, b, early)
	accept(t, b, early)
	if copies(b, "first") != 1 {
		t.Error("a repeated transfer was stored again")
	}

	write(t, a, "second")
	accept(t, replaced, a.Offer(b.Progress())) // the sender has not noticed that the node has lost its files
	accept(t, replaced, a.Offer(replaced.Progress()))
	if copies(replaced, "first") != 1 || copies(replaced, "second") != 1 {
		t.Error("a transfer that assumed too much has left a hole")
	}

	underWay := a.Offer(b.Progress())
	if _, err := b.EraseMessage("second", "alice"); err != nil {
		t.Fatal(err)
	}
	if accept(t, b, underWay); copies(b, "second") != 0 {
		t.Error("a transfer from before an erasure has brought the record back")
	}
}

func TestFailedWriteCostsOneBlock(t *testing.T) {
	s := open(t)
	write(t, s, "before")
	writable := s.file
	readOnly, err := os.Open(writable.Name())
	if err != nil {
		t.Fatal(err)
	}
	defer readOnly.Close()
	if s.file = readOnly; s.Append([]*historyv1.Record{{MessageId: "lost"}}) == nil {
		t.Error("the failure is not reported")
	}
	s.file = writable
	write(t, s, "after")
	other := open(t)
	if accept(t, other, s.Offer(other.Progress())); copies(other, "before") != 1 || copies(other, "lost") != 0 || copies(other, "after") != 1 {
		t.Error("the blocks around the failure are not intact")
	}
}

func FuzzFrames(f *testing.F) {
	block := &historyv1.Block{Stream: 1, Sequence: 1}
	if err := pack(block, []*historyv1.Record{{MessageId: "m", Events: []*historyv1.Event{{Kind: "end"}}}}); err != nil {
		f.Fatal(err)
	}
	frame, _ := encodeFrame(block)
	f.Add([]byte(magic+"\xff\xff\xff\xff"), block.Records)
	f.Fuzz(func(t *testing.T, garbage, records []byte) {
		_, _ = unpack(&historyv1.Block{Records: records}, nil)
		for l := range frames(append(garbage, frame...)) {
			if l.block.Stream == 1 {
				return
			}
		}
		t.Error("the frame after the garbage was not found")
	})
}
