package loggroup_test

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/loggroup"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func payloadOf(content, original []byte) []byte {
	batch := &mirrorv1.PayloadBatch{Parts: []*mirrorv1.PayloadPart{{Content: content}}}
	return must(proto.Marshal(&mirrorv1.Payload{Batches: []*mirrorv1.PayloadBatch{batch}, Original: original, Envelope: []byte("{}")}))
}

func noise(seed byte, size int) []byte {
	data := make([]byte, size)
	must(rand.NewChaCha8([32]byte{seed}).Read(data))
	return data
}

// node has a table whose term has begun.
type node struct {
	*ledger.Table
}

func (n *node) Payload(id string) []byte {
	e, _ := n.Entry(id)
	return e.Payload
}

func newNode() *node {
	n := &node{Table: ledger.New(ledger.Limits{DedupeCount: 5, DedupeTime: time.Hour})}
	return must(n, n.Apply(&ledger.LogEntry{Position: n.next(), Op: cluster.Op{Kind: cluster.OpTermBegun}}))
}

func (n *node) next() cluster.Position {
	return cluster.Position{Term: cluster.Term{Number: 1, Node: "a"}, Index: n.Position().Index + 1}
}

// write applies the operations that are valid, and returns them with their group.
func (n *node) write(ops ...cluster.Op) ([]ledger.LogEntry, *mirrorv1.Group) {
	written := []ledger.LogEntry{}
	for _, op := range ops {
		e := ledger.LogEntry{Op: op}
		if verdict, previous, _ := n.Write(&e); verdict == ledger.Accept {
			e.Excerpt = loggroup.FindOriginal(op.Payload, previous)
			written = append(written, e)
		}
	}
	return written, proto.CloneOf(loggroup.Of(written...).Packed())
}

func (n *node) follow(packed *mirrorv1.Group) ([]ledger.LogEntry, error) {
	group, err := loggroup.Expand(packed, n.next())
	if err != nil {
		return nil, err
	}
	entries := group.Entries()
	for i := 0; err == nil && i < len(entries); i++ {
		err = n.Apply(&entries[i])
	}
	return entries, err
}

func randomOp(random *rand.Rand, master *node) cluster.Op {
	text := func() string { return []string{"", "a", "ä b"}[random.IntN(3)] }
	op := cluster.Op{
		Kind: cluster.OpKind(1 + random.IntN(9)), MessageID: fmt.Sprint("m", random.IntN(8)), Time: time.UnixMilli(1 + random.Int64N(2)).UTC(),
		WorkflowID: text(), Step: text(), Reason: text(), Receipt: text(),
	}
	content := noise(byte(random.Uint32()), []int{0, 1, 100, 16 << 10, 16<<10 + 1}[random.IntN(5)])
	switch random.IntN(3) {
	case 0:
		op.Payload = content
	case 1:
		op.Payload = payloadOf(content, master.Payload(op.MessageID))
	}
	return op
}

func TestGroupsExpandToTheirOperations(t *testing.T) {
	for _, size := range []int{1, 7, 512} {
		random, master, standby := rand.New(rand.NewPCG(1, uint64(size))), newNode(), newNode()
		for range 2048 / size {
			ops := make([]cluster.Op, size)
			for i := range ops {
				ops[i] = randomOp(random, master)
			}
			want, packed := master.write(ops...)
			if len(want) == 0 {
				continue
			}
			got, err := standby.follow(packed)
			if err != nil || !reflect.DeepEqual(got, want) || !reflect.DeepEqual(standby.Entries(), master.Entries()) {
				t.Fatalf("groups of %d: the standby differs at %v: %v", size, master.Position(), err)
			}
		}
	}
}

func received(payload []byte) cluster.Op {
	return cluster.Op{Kind: cluster.OpReceived, MessageID: "m", Payload: payload}
}

func result(content string, original []byte) cluster.Op {
	return cluster.Op{Kind: cluster.OpStepped, MessageID: "m", Step: "s", Payload: payloadOf([]byte(content), original)}
}

func TestOriginalIsSentOnce(t *testing.T) {
	master, standby, original := newNode(), newNode(), payloadOf(noise(1, 100_000), nil)
	sent := 0
	for _, op := range []cluster.Op{received(original), result("first", original), result("the second", original)} {
		_, packed := master.write(op)
		sent += packed.SizeVT()
		if _, err := standby.follow(packed); err != nil || !bytes.Equal(standby.Payload("m"), op.Payload) {
			t.Fatalf("the standby has another payload: %v", err)
		}
	}
	if sent > len(original)+200 {
		t.Errorf("%d bytes were sent for an original of %d", sent, len(original))
	}
}

func TestReplicaWithAnotherOriginalRefusesTheResult(t *testing.T) {
	for _, other := range []string{"pay 900", "pay"} {
		master, standby := newNode(), newNode()
		master.write(received([]byte("pay 100")))
		standby.write(received([]byte(other)))
		_, packed := master.write(result("paid", []byte("pay 100")))
		if _, err := standby.follow(packed); err == nil || string(standby.Payload("m")) != other {
			t.Errorf("a standby with %q has %q: %v", other, standby.Payload("m"), err)
		}
	}
}

func TestAGroupHasCommonPartsOnceAndNamesRanges(t *testing.T) {
	const messages, common, own = 256, 2000, 32 + 100
	master, standby := newNode(), newNode()
	for _, c := range []struct {
		kind  cluster.OpKind
		limit int
	}{{cluster.OpReceived, common + messages*(own+20)}, {cluster.OpProducing, 50}, {cluster.OpDone, 50}} {
		ops := make([]cluster.Op, messages)
		for i := range ops {
			random := noise(byte(i), 116)
			ops[i] = cluster.Op{Kind: c.kind, MessageID: hex.EncodeToString(random[:16])}
			if c.kind == cluster.OpReceived {
				ops[i].Payload = slices.Concat(random[16:], noise(0, common))
			}
		}
		want, packed := master.write(ops...)
		if got, err := standby.follow(packed); err != nil || len(got) != messages || !reflect.DeepEqual(got, want) {
			t.Fatalf("%v: the standby differs: %v", c.kind, err)
		}
		if packed.SizeVT() > c.limit {
			t.Errorf("%v takes %d bytes, want at most %d", c.kind, packed.SizeVT(), c.limit)
		}
	}
}

func TestReplicaWithoutTheReceptionRefusesAChange(t *testing.T) {
	master, standby := newNode(), newNode()
	master.write(received(nil))
	standby.write(cluster.Op{Kind: cluster.OpElsewhere, MessageID: "other"})
	_, packed := master.write(cluster.Op{Kind: cluster.OpDone, MessageID: "m"})
	if _, err := standby.follow(packed); err == nil {
		t.Error("the change was applied")
	}
}

func TestGroupKeepsItsEncodingUntilThatIsDiscarded(t *testing.T) {
	packed, _ := sample()
	group := must(loggroup.Expand(packed, cluster.Position{}))
	if group.Packed() != packed {
		t.Error("the group has a new encoding")
	}
	group.DiscardPacked()
	if again := group.Packed(); again == packed || again == group.Packed() || !proto.Equal(again, packed) {
		t.Error("want a new and equal encoding each time")
	}
}

func sample() (packed *mirrorv1.Group, rows []byte) {
	original := noise(1, 20_000)
	_, packed = newNode().write(received(original), result("small", original), cluster.Op{Kind: cluster.OpDone, MessageID: "m", Receipt: "="})
	return packed, must(s2.Decode(nil, packed.Rows))
}

func TestTruncatedGroupIsRefused(t *testing.T) {
	packed, rows := sample()
	for size := range rows {
		packed.Rows = s2.Encode(nil, rows[:size])
		if entries, err := newNode().follow(packed); err == nil || entries != nil {
			t.Errorf("%d of %d bytes give %d entries: %v", size, len(rows), len(entries), err)
		}
	}
}

func FuzzExpand(f *testing.F) {
	packed, rows := sample()
	f.Add(packed.Count, rows)
	f.Fuzz(func(t *testing.T, count uint32, rows []byte) {
		entries, err := newNode().follow(&mirrorv1.Group{Count: count, Headers: packed.Headers, Rows: s2.Encode(nil, rows), LargePieces: packed.LargePieces})
		if err == nil && len(entries) != int(count) {
			t.Errorf("%d entries, want %d", len(entries), count)
		}
		loggroup.FindOriginal(rows, rows[:len(rows)/2])
	})
}
