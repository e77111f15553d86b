package streamlog_test

import (
	"flag"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/nats/streamlog"
)

var seeds = flag.Int("seeds", 100, "how many runs TestSimulate makes")

var limits = ledger.Limits{DedupeCount: 20, DedupeTime: time.Hour}

// servers are a stream that takes a frame only after the one that it names, as NATS does.
type servers struct {
	frames []*streamlog.Frame // by sequence, from first
	first  uint64
	end    streamlog.Place
}

func (s *servers) store(f *streamlog.Frame) bool {
	if f.After != s.end.Sequence {
		return false
	}
	s.frames = append(s.frames, f)
	s.end = streamlog.Place{First: s.first, Sequence: f.Sequence(), Term: f.Term, Restarts: f.Restarts}
	return true
}

func (s *servers) discard(before uint64) {
	for s.first < before {
		s.frames, s.first = s.frames[1:], s.first+1
	}
	s.end.First = s.first
}

// forget keeps the first frames of those that are there, or nothing at all.
func (s *servers) forget(kept int) {
	if kept == 0 {
		*s = servers{first: 1}
		return
	}
	s.frames = slices.Clone(s.frames[:kept])
	last := s.frames[kept-1]
	s.end = streamlog.Place{First: s.first, Sequence: last.Sequence(), Term: last.Term, Restarts: last.Restarts}
}

// feed lets a reader read to the end.
func (s *servers) feed(t *testing.T, r *streamlog.Reader) {
	for _, f := range s.frames {
		if err := r.Take(f.Sequence(), f); err != nil {
			t.Fatal(err)
		}
	}
}

// world is a stream with two nodes, of which one leads, and the masters of before, who do not know yet that they are none.
type world struct {
	t       *testing.T
	random  *rand.Rand
	servers *servers
	clock   time.Time
	number  uint64
	writer  *streamlog.Writer
	standby *streamlog.Reader
	// underWay are frames that were sent and have not arrived. They may also come late, twice, or never.
	underWay []sent
	// stale are former masters, with what was confirmed to them when the next one had read the stream.
	stale map[*streamlog.Writer]uint64
	// tables has the digest of the table at each position that was ever written.
	tables map[cluster.Position]uint64
}

// sent is a frame on its way.
type sent struct {
	*streamlog.Frame
	by *streamlog.Writer
}

// TestSimulate: whatever is lost on the way, and whoever else still writes, a new master has all that was confirmed, exactly as it was
// written, and nothing is confirmed to the old one any more.
func TestSimulate(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := &world{
				t: t, random: rand.New(rand.NewPCG(uint64(seed), 0)), servers: &servers{first: 1}, clock: time.UnixMilli(1e12).UTC(),
				standby: streamlog.NewReader(limits), stale: map[*streamlog.Writer]uint64{}, tables: map[cluster.Position]uint64{},
			}
			w.lead()
			for range 400 {
				w.step()
			}
			w.lead()
		})
	}
}

func (w *world) step() {
	switch n := w.random.IntN(100); {
	case n < 45:
		w.write(w.writer)
	case n < 55: // Former masters go on.
		for old := range w.stale {
			w.write(old)
			w.send(old)
		}
	case n < 70:
		w.send(w.writer)
	case n < 90:
		w.arrive()
	case n < 95:
		w.mend(w.writer)
	case n < 98:
		w.servers.feed(w.t, w.standby)
		w.same("standby", w.standby.Table())
		fresh := streamlog.NewReader(limits)
		w.servers.feed(w.t, fresh)
		w.same("fresh node", fresh.Table())
		if !fresh.Whole(w.servers.first) || fresh.Table().Position() != w.standby.Table().Position() {
			w.t.Fatalf("a fresh node is at %v, a standby at %v", fresh.Table().Position(), w.standby.Table().Position())
		}
	case n < 99:
		w.lead()
	default:
		w.forget()
	}
	for old, confirmed := range w.stale {
		if old.Committed() > confirmed {
			w.t.Fatalf("the old master of term %v was confirmed %d, after %d when the next one had read the stream", old.Term(), old.Committed(), confirmed)
		}
	}
}

// lead has a node take over that has read the whole stream. It is the standby, or one that knows nothing.
func (w *world) lead() {
	next := w.standby
	if w.random.IntN(3) == 0 {
		next = streamlog.NewReader(limits)
	}
	w.servers.feed(w.t, next)
	at := next.Table().Position()
	if w.writer != nil {
		if confirmed := w.writer.Committed(); at.Term != w.writer.Term() || at.Index < confirmed {
			w.t.Fatalf("the new master is at %v, and %d of term %v was confirmed", at, confirmed, w.writer.Term())
		}
		w.same("new master", next.Table())
		w.stale[w.writer] = w.writer.Committed()
	}
	w.number++
	fence := next.Fence(cluster.Term{Number: w.number, Node: "n"}, w.clock)
	if !w.servers.store(fence) {
		w.t.Fatal("the fence was refused")
	}
	w.servers.feed(w.t, next)
	// The stream's room is small, so that there are many checkpoints.
	w.writer = streamlog.NewWriter(next, w.servers.first, 200, 8*1500)
	w.tables[w.writer.Table().Position()] = digest(w.writer.Table())
	w.standby = streamlog.NewReader(limits)
}

// write makes a change of any kind, which may make no sense.
func (w *world) write(to *streamlog.Writer) {
	w.clock = w.clock.Add(time.Duration(w.random.IntN(1000)) * time.Millisecond)
	op := cluster.Op{
		Kind: cluster.OpKind(1 + w.random.IntN(8)), MessageID: fmt.Sprint("m", w.random.IntN(12)), WorkflowID: "w", Step: "s", Time: w.clock,
	}
	if w.random.IntN(2) == 0 {
		op.Payload = make([]byte, w.random.IntN(500))
	}
	if verdict, _ := to.Write(&op); verdict == ledger.Accept {
		w.tables[to.Table().Position()] = digest(to.Table())
	}
}

func (w *world) send(from *streamlog.Writer) {
	for f := from.Next(); f != nil; f = from.Next() {
		w.underWay = append(w.underWay, sent{f, from})
	}
}

// arrive brings frames to the servers, mostly in order, and their answers back, mostly.
func (w *world) arrive() {
	for range w.random.IntN(6) {
		if len(w.underWay) == 0 {
			return
		}
		i := 0
		if w.random.IntN(10) == 0 {
			i = w.random.IntN(len(w.underWay))
		}
		f := w.underWay[i]
		if w.random.IntN(20) > 0 { // else it comes again
			w.underWay = slices.Delete(w.underWay, i, i+1)
		}
		if w.random.IntN(20) == 0 || !w.servers.store(f.Frame) || w.random.IntN(10) == 0 {
			continue // The frame is lost, refused, or its answer is lost.
		}
		w.confirm(f.by, f.Sequence())
	}
}

func (w *world) confirm(to *streamlog.Writer, sequence uint64) {
	to.Stored(sequence)
	if before := to.Obsolete(); before > 0 {
		w.servers.discard(before)
	}
}

// mend does what a master does that misses answers.
func (w *world) mend(master *streamlog.Writer) {
	if !master.Resume(w.servers.end) {
		w.t.Fatalf("the master of term %v cannot go on at %+v", master.Term(), w.servers.end)
	}
	w.confirm(master, w.servers.end.Sequence)
}

// forget has the servers lose everything, as when somebody deletes the stream, or the last messages, as when a server without a copy loses its
// power. A master that works writes it down anew.
func (w *world) forget() {
	kept := 0
	if w.random.IntN(2) == 0 {
		kept = w.random.IntN(len(w.servers.frames))
	}
	w.servers.forget(kept)
	w.underWay, w.stale = nil, map[*streamlog.Writer]uint64{}
	w.writer.Restart(w.servers.end.Sequence)
	defer w.standby.Rewind()
	for f := w.writer.Next(); f != nil; f = w.writer.Next() {
		if !w.servers.store(f) {
			w.t.Fatal("a frame was refused that follows the last one")
		}
		w.confirm(w.writer, f.Sequence())
	}
}

// same holds a table against the one that its master had at that position.
func (w *world) same(who string, table *ledger.Table) {
	if want, known := w.tables[table.Position()]; !known || want != digest(table) {
		w.t.Fatalf("the table of the %s at %v is not the one that was written", who, table.Position())
	}
}

func digest(table *ledger.Table) uint64 {
	h := fnv.New64a()
	for _, e := range table.Entries() {
		fmt.Fprintf(h, "%+v\n", e)
	}
	for part := range table.Snapshot().Chunks(1 << 20) {
		fmt.Fprintf(h, "%+v\n", part.Finished)
	}
	return h.Sum64()
}
