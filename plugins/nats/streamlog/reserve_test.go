package streamlog_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/reserve"
	"github.com/understudy-ha/understudy/plugins/nats/streamlog"
)

const sharedRoom = 2 << 20

// sharedStream is a stream of limited size that several workflows write to.
type sharedStream struct {
	t        *testing.T
	servers  *servers
	writer   *streamlog.Writer
	messages int
}

func newSharedStream(t *testing.T, memo string) *sharedStream {
	s := &sharedStream{t: t, servers: &servers{first: 1}}
	s.lead(1)
	s.write(cluster.Op{Kind: cluster.OpReceived, MessageID: reserve.Memo, Payload: []byte(memo)})
	return s
}

func (s *sharedStream) lead(term uint64) {
	r := streamlog.NewReader(ledger.Limits{})
	s.servers.feed(s.t, r)
	s.servers.store(r.Fence(cluster.Term{Number: term, Node: "n"}, time.UnixMilli(1e12)))
	s.servers.feed(s.t, r)
	s.writer = streamlog.NewWriter(r, s.servers.first, 10<<10, sharedRoom)
}

func (s *sharedStream) write(op cluster.Op) bool {
	op.Time = time.UnixMilli(1e12)
	if op.Kind == cluster.OpReceived && !s.writer.Admits(&op) {
		return false
	}
	if _, err := s.writer.Write(&op); err != nil {
		s.t.Fatal(err)
	}
	for f := s.writer.Next(); f != nil; f = s.writer.Next() {
		s.servers.store(f)
		s.writer.Stored(f.Sequence())
	}
	return true
}

// fill receives messages until one is refused, and returns their number. prefix begins their ids.
func (s *sharedStream) fill(workflow, prefix string) (n int) {
	for s.write(cluster.Op{Kind: cluster.OpReceived, WorkflowID: workflow, MessageID: fmt.Sprint(prefix, s.messages), Payload: make([]byte, 2000)}) {
		s.messages++
		n++
	}
	return n
}

func TestReserveForSmallWorkflows(t *testing.T) {
	for _, memo := range []string{"", "yes"} {
		s := newSharedStream(t, memo)
		s.fill("flood", "m")
		if got := s.fill("orders", "m"); (got > 0) != (memo != "") {
			t.Errorf("memo %q: %d orders are admitted", memo, got)
		}
		for i := range 300 {
			s.fill(fmt.Sprint("w", i), "m")
			s.fill(fmt.Sprint(cluster.QueueWorkflowPrefix, i), cluster.MemberPrefix)
		}
		if use := s.writer.Usage(); use.Used > sharedRoom/8*3 || use.Workflow != "flood" {
			t.Errorf("memo %q: %+v", memo, use)
		}
	}
}

func TestReserveOutlastsGrowthAndATakeover(t *testing.T) {
	s := newSharedStream(t, "yes")
	s.fill("flood", "m")
	s.write(cluster.Op{Kind: cluster.OpStepped, MessageID: "m0", Step: "s", Payload: make([]byte, 100<<10)})
	s.lead(2)
	s.fill("flood", "m")
	if s.fill("orders", "m") == 0 {
		t.Error("no order is admitted")
	}
}

func TestReserveForSmallQueues(t *testing.T) {
	s := newSharedStream(t, "yes")
	s.fill(cluster.QueueWorkflowPrefix+"stuck", cluster.MemberPrefix)
	if s.fill(cluster.QueueWorkflowPrefix+"small", cluster.MemberPrefix) == 0 {
		t.Error("no member of the small queue is admitted")
	}
	for i := range 300 {
		s.fill(fmt.Sprint(cluster.QueueWorkflowPrefix, i), cluster.MemberPrefix)
	}
	if deliveries := s.fill("reader", "m"); deliveries*2000 < sharedRoom/32 {
		t.Errorf("the queues leave room for only %d deliveries", deliveries)
	}
}
