package peer_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/cachesync/peer"
	"github.com/understudy-ha/understudy/internal/cluster"
	clusterv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cluster/v1"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// frame is a message with its length before it.
func frame(t testing.TB, m interface{ MarshalVT() ([]byte, error) }) []byte {
	t.Helper()
	data, err := m.MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(data))), data...)
}

// Whatever strangers say on a line ends it, and changes nothing.
func TestLinesOfStrangers(t *testing.T) {
	one := startNode(t, newAir(), "one", nil)
	hello := func(cluster string) []byte {
		return frame(t, &mirrorv1.ReplicateRequest{Body: &mirrorv1.ReplicateRequest_Hello{Hello: &mirrorv1.Hello{
			Cluster: cluster, NodeId: "two", Term: &clusterv1.Term{Number: 1, NodeId: "two"}, Version: 1, MinVersion: 1,
		}}})
	}
	batch := frame(t, &mirrorv1.ReplicateRequest{Body: &mirrorv1.ReplicateRequest_Batch{Batch: &mirrorv1.Batch{}}})
	for name, c := range map[string]struct {
		says    []byte
		answers int
	}{
		"nothing more":        {nil, 0},
		"half a length":       {[]byte{0, 0}, 0},
		"a long hello":        {[]byte{0, 1, 0, 1}, 0},
		"half a message":      {[]byte{0, 0, 0, 9, 1}, 0},
		"no message":          {[]byte{0, 0, 0, 3, 0xff, 0xff, 0xff}, 0},
		"no hello":            {batch, 0},
		"of another cluster":  {hello("other"), 1},
		"a message too large": {append(hello("test"), 0xff, 0xff, 0xff, 0xff), 1},
		"garbage":             {append(hello("test"), 0, 0, 0, 2, 0xff, 0xff), 1},
	} {
		t.Run(name, func(t *testing.T) {
			conn, err := net.Dial("tcp", one.hub.Address())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if err := conn.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
				t.Fatal(err)
			}
			if _, err := conn.Write(append([]byte("UMIR"), c.says...)); err != nil {
				t.Fatal(err)
			}
			if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
				t.Fatal(err)
			}
			said, err := io.ReadAll(conn)
			if err != nil {
				t.Fatal(err)
			}
			answers := 0
			for ; len(said) >= 4; answers++ {
				said = said[min(len(said), 4+int(binary.BigEndian.Uint32(said))):]
			}
			if answers != c.answers || len(said) > 0 {
				t.Errorf("%d answers and %d bytes", answers, len(said))
			}
		})
	}
	if s := one.State(); s.Position != (cluster.Position{}) {
		t.Errorf("it says %+v", s)
	}
}

// A node ends although somebody has not said yet what he wants, or is on a line and says nothing.
func TestClosedWithLinesOpen(t *testing.T) {
	one := startNode(t, newAir(), "one", nil)
	for _, says := range []string{"", "UM", "UMIR", "UMIR\x00\x00"} {
		conn, err := net.Dial("tcp", one.hub.Address())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := io.WriteString(conn, says); err != nil {
			t.Fatal(err)
		}
	}
	one.stop()
}

// FuzzFrames reads whatever comes: it never takes more than it is allowed to, and what was written is read.
func FuzzFrames(f *testing.F) {
	f.Add([]byte{0, 0, 0, 1, 8})
	f.Add(frame(f, &mirrorv1.ReplicateRequest{Body: &mirrorv1.ReplicateRequest_Batch{Batch: &mirrorv1.Batch{FirstIndex: 7}}}))
	f.Add([]byte{0xff, 0xff, 0xff, 0xff})
	f.Add([]byte{0, 0, 0, 6, 0x0a, 4, 0x0a, 2, 0xd6, 4}) // a text that is not UTF-8
	f.Fuzz(func(t *testing.T, data []byte) {
		messages, err := peer.ReadFrames(bytes.NewReader(data), 1<<10)
		if err == nil {
			t.Fatal("it never ends")
		}
		if len(messages)*4 > len(data) {
			t.Errorf("%d messages in %d bytes", len(messages), len(data))
		}
		for _, m := range messages {
			again, err := peer.ReadFrames(bytes.NewReader(frame(t, m)), 1<<20)
			if !errors.Is(err, io.EOF) || len(again) != 1 || !proto.Equal(again[0], m) {
				t.Errorf("%v became %v, %v", m, again, err)
			}
		}
	})
}
