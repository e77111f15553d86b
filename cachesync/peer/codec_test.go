package peer

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/cachesync/translate"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/clusterproto"
	"github.com/understudy-ha/understudy/internal/loggroup"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// The ledger's kinds and states are cast to those of the protocol.
func TestNumbersAreThoseOfTheProtocol(t *testing.T) {
	kinds := map[cluster.OpKind]mirrorv1.OpKind{
		cluster.OpReceived:  mirrorv1.OpKind_OP_KIND_RECEIVED,
		cluster.OpStepped:   mirrorv1.OpKind_OP_KIND_STEPPED,
		cluster.OpProducing: mirrorv1.OpKind_OP_KIND_PRODUCING,
		cluster.OpDone:      mirrorv1.OpKind_OP_KIND_DONE,
		cluster.OpReleased:  mirrorv1.OpKind_OP_KIND_RELEASED,
		cluster.OpHeld:      mirrorv1.OpKind_OP_KIND_HELD,
		cluster.OpTermBegun: mirrorv1.OpKind_OP_KIND_TERM,
		cluster.OpResumed:   mirrorv1.OpKind_OP_KIND_RESUMED,
		cluster.OpElsewhere: mirrorv1.OpKind_OP_KIND_ELSEWHERE,
	}
	states := map[cluster.EntryState]mirrorv1.EntryState{
		cluster.EntryReceived:  mirrorv1.EntryState_ENTRY_STATE_RECEIVED,
		cluster.EntryProducing: mirrorv1.EntryState_ENTRY_STATE_PRODUCING,
		cluster.EntryHeld:      mirrorv1.EntryState_ENTRY_STATE_HELD,
	}
	// The protocol has one more of each: unspecified.
	if len(kinds) != len(mirrorv1.OpKind_name)-1 || len(states) != len(mirrorv1.EntryState_name)-1 {
		t.Error("the protocol has kinds or states that the ledger does not know")
	}
	for kind, number := range kinds {
		if int32(kind) != int32(number) {
			t.Errorf("%v is %d in the ledger and %d in the protocol", kind, kind, number)
		}
	}
	for state, number := range states {
		if int32(state) != int32(number) {
			t.Errorf("%v is %d in the ledger", number, state)
		}
	}
	if clusterproto.Enum[cluster.OpKind](mirrorv1.OpKind(257)) != 0 || clusterproto.Enum[cluster.OpKind](mirrorv1.OpKind(-1)) != 0 {
		t.Error("a number that is no kind must not become one")
	}
}

// travel sends a message through its wire form.
func travel[M proto.Message](t *testing.T, from, to M) M {
	t.Helper()
	data, err := proto.Marshal(from)
	if err != nil {
		t.Fatal(err)
	}
	if err := proto.Unmarshal(data, to); err != nil {
		t.Fatal(err)
	}
	return to
}

func TestBatchesSurviveTheWire(t *testing.T) {
	term := cluster.Term{Number: 7, Node: "a"}
	at := func(index uint64) cluster.Position { return cluster.Position{Term: term, Index: index} }
	large := cachesync.Batch{
		Entries: []ledger.LogEntry{
			{Position: at(3), Op: cluster.Op{Kind: cluster.OpReceived, MessageID: "m", WorkflowID: "w", Payload: []byte("p"), Time: time.UnixMilli(9).UTC()}},
			{Position: at(4), Op: cluster.Op{Kind: cluster.OpStepped, MessageID: "m", Step: "s", Payload: []byte{}, Time: time.UnixMilli(-1).UTC()}},
			{Position: at(5), Op: cluster.Op{Kind: cluster.OpHeld, MessageID: "m", Reason: "why"}},
		},
		Member: true, Committed: at(2),
		Record: &cachesync.Record{InSyncSet: cluster.InSyncSet{Term: term, Version: 3, Members: []string{"a", "b"}}, AloneAfter: time.Second},
	}
	var encoder batchEncoder // one for all, as in a stream
	send := func(b *cachesync.Batch) (*cachesync.Batch, error) {
		defer encoder.release()
		return batchFromProto(travel(t, encoder.encode(b), &mirrorv1.ReplicateRequest{}).GetBatch(), term)
	}
	got, err := send(&cachesync.Batch{Groups: []*loggroup.Group{loggroup.Of(large.Entries[:2]...), loggroup.Of(large.Entries[2])}})
	if err != nil || len(got.Groups) != 2 || !reflect.DeepEqual(loggroup.AppendEntries(got.Entries, got.Groups), large.Entries) {
		t.Errorf("two groups arrive as %+v, %v", got, err)
	}
	for _, want := range []cachesync.Batch{large, {}, {Member: true}, {Entries: large.Entries[1:2]}, large} {
		if got, err := send(&want); err != nil || !reflect.DeepEqual(*got, want) {
			t.Errorf("got  %+v, %v\nwant %+v", got, err, want)
		}
	}
}

func TestChunksSurviveTheWire(t *testing.T) {
	at := cluster.Position{Term: cluster.Term{Number: 7, Node: "a"}, Index: 9}
	for _, want := range []ledger.Chunk{
		{First: true},
		{Last: true, Position: at, Seals: ledger.Seals{
			Ends: []cluster.Position{{Term: cluster.Term{Number: 5, Node: "b"}, Index: 4}}, From: cluster.Term{Number: 4, Node: "a"},
		}},
		{
			Entries: []cluster.Entry{{
				MessageID: "m", WorkflowID: "w", State: cluster.EntryProducing, Step: "s", Payload: []byte("p"),
				Received: time.UnixMilli(1).UTC(), Changed: time.UnixMilli(2).UTC(), Position: at, Arrival: cluster.Position{Term: at.Term, Index: 2}, Reason: "r", PossibleDuplicate: true,
				Released: true, FinishedElsewhere: true,
			}},
			Finished: []ledger.Finished{{MessageID: "d", UnixMilli: 3, Position: at, Elsewhere: true}},
		},
	} {
		got := translate.ToChunk(travel(t, translate.FromChunk(&want), &mirrorv1.SnapshotChunk{}))
		if !reflect.DeepEqual(*got, want) {
			t.Errorf("got  %+v\nwant %+v", *got, want)
		}
	}
}

// A table of a build that knows no seals has forgotten all earlier terms.
func TestSealsOfAnOlderBuild(t *testing.T) {
	at := cluster.Position{Term: cluster.Term{Number: 7, Node: "a"}, Index: 9}
	message := translate.FromChunk(&ledger.Chunk{Last: true, Position: at})
	message.Seals = nil
	if got := translate.ToChunk(message).Seals; got.From != at.Term || len(got.Ends) != 0 {
		t.Errorf("seals %+v", got)
	}
}

func announcement(change func(*mirrorv1.Announcement)) []byte {
	a := &mirrorv1.Announcement{Magic: magic, Version: version, MinVersion: minVersion, Cluster: "c", NodeId: "n", BootId: "b", Address: "127.0.0.1:1"}
	change(a)
	data, _ := proto.Marshal(a)
	return data
}

func TestAnnouncementsOfStrangers(t *testing.T) {
	if _, err := decodeAnnouncement(announcement(func(*mirrorv1.Announcement) {}), "c"); err != nil {
		t.Errorf("a good one: %v", err)
	}
	for want, change := range map[dropCause]func(*mirrorv1.Announcement){
		dropForeign:                func(a *mirrorv1.Announcement) { a.Magic = 1 },
		dropVersion:                func(a *mirrorv1.Announcement) { a.MinVersion = version + 1 },
		dropCluster:                func(a *mirrorv1.Announcement) { a.Cluster = "d" },
		dropBroken:                 func(a *mirrorv1.Announcement) { a.NodeId = "" },
		dropBroken + "/boot":       func(a *mirrorv1.Announcement) { a.BootId = "" },
		dropBroken + "/no port":    func(a *mirrorv1.Announcement) { a.Address = "host" },
		dropBroken + "/port":       func(a *mirrorv1.Announcement) { a.Address = "host:0" },
		dropBroken + "/named port": func(a *mirrorv1.Announcement) { a.Address = "host:http" },
		dropBroken + "/no host":    func(a *mirrorv1.Announcement) { a.Address = ":1" },
	} {
		_, err := decodeAnnouncement(announcement(change), "c")
		var drop *dropError
		if !errors.As(err, &drop) || len(want) < len(drop.cause) || want[:len(drop.cause)] != drop.cause {
			t.Errorf("%s: %v", want, err)
		}
	}
}

func TestCrowdsAndTwins(t *testing.T) {
	d := newDirectory(plainDial)
	defer d.close()
	now := time.Now()
	receiveDatagram := func(id, boot string) error {
		return d.heard(t.Context(), &mirrorv1.Announcement{NodeId: id, BootId: boot, Address: "127.0.0.1:1"}, time.Time{}, now, time.Minute)
	}
	for i := range maxPeers {
		if err := receiveDatagram(string(rune('A'+i)), "b"); err != nil {
			t.Fatal(err)
		}
	}
	if err := receiveDatagram("one too many", "b"); err == nil {
		t.Error("strangers can fill the memory")
	}
	// A new process replaces one whose connection does not stand.
	if err := receiveDatagram("A", "c"); err != nil || d.remotes["A"].boot != "c" {
		t.Errorf("a restarted peer: %v", err)
	}
	// A late goodbye of the old process means nothing.
	if err := d.heard(t.Context(), &mirrorv1.Announcement{NodeId: "A", BootId: "b", Address: "127.0.0.1:1", Leaving: true}, time.Time{}, now, time.Minute); err != nil || d.remotes["A"] == nil {
		t.Errorf("a late goodbye: %v", err)
	}
	d.forget(now.Add(time.Hour), time.Minute)
	if known := d.known(); len(known) != 0 {
		t.Errorf("%d are not forgotten", len(known))
	}
}

func FuzzAnnouncement(f *testing.F) {
	f.Add(announcement(func(*mirrorv1.Announcement) {}))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, data []byte) {
		a, err := decodeAnnouncement(data, "c")
		if err == nil && (a.NodeId == "" || a.BootId == "" || a.Cluster != "c" || checkAddress(a.Address) != nil) {
			t.Errorf("accepted %+v", a)
		}
	})
}

// FuzzReplicateRequest does with any bytes what the server does with a stream's messages.
func FuzzReplicateRequest(f *testing.F) {
	var encoder batchEncoder
	at := cluster.Position{Term: cluster.Term{Number: 1, Node: "a"}, Index: 1}
	for _, request := range []*mirrorv1.ReplicateRequest{
		encoder.encode(&cachesync.Batch{Groups: []*loggroup.Group{loggroup.Of(ledger.LogEntry{Position: at, Op: cluster.Op{Kind: cluster.OpTermBegun}})}}),
		{Body: &mirrorv1.ReplicateRequest_Snapshot{Snapshot: translate.FromChunk(&ledger.Chunk{
			First: true, Last: true, Position: at,
			Entries: []cluster.Entry{{MessageID: "m", State: cluster.EntryHeld, Position: at}}, Finished: []ledger.Finished{{MessageID: "d"}},
		})}},
	} {
		data, err := proto.Marshal(request)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data)
	}
	limits := ledger.Limits{DedupeCount: 10, DedupeTime: time.Minute}
	f.Fuzz(func(_ *testing.T, data []byte) {
		request := &mirrorv1.ReplicateRequest{}
		if proto.Unmarshal(data, request) != nil {
			return
		}
		switch body := request.GetBody().(type) {
		case *mirrorv1.ReplicateRequest_Batch:
			batch, err := batchFromProto(body.Batch, at.Term)
			if err != nil {
				return
			}
			table := ledger.New(limits)
			for _, e := range loggroup.AppendEntries(batch.Entries, batch.Groups) {
				if table.Apply(&e) != nil {
					return
				}
			}
		case *mirrorv1.ReplicateRequest_Snapshot:
			if table, err := ledger.NewRestorer(limits).Add(translate.ToChunk(body.Snapshot)); err == nil && table != nil {
				table.Entries()
			}
		}
	})
}

func plainDial(address string) (*grpc.ClientConn, error) {
	return dial(address, insecure.NewCredentials())
}

func TestRestartedPeerIsNoDuplicate(t *testing.T) {
	d, now := newDirectory(plainDial), time.Now()
	d.remotes["a"] = &remote{id: "a", boot: "old", address: "127.0.0.1:1", heard: now, ready: true}
	for address, isDuplicate := range map[string]bool{"127.0.0.1:1": false, "127.0.0.1:2": true} {
		err := d.heard(t.Context(), &mirrorv1.Announcement{NodeId: "a", BootId: "new", Address: address}, time.Time{}, now, time.Minute)
		if (err != nil) != isDuplicate {
			t.Errorf("at %s: %v", address, err)
		}
	}
}
