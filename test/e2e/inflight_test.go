package e2e_test

import (
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// askJSON runs a subcommand and reads what it prints.
func askJSON[T proto.Message](tb testing.TB, node *cluster.Node, answer T, args ...string) T {
	tb.Helper()
	out, err := node.Command(within(tb), append(args, "-o", "json")...)
	if err != nil {
		tb.Fatal(err)
	}
	if err := protojson.Unmarshal([]byte(out), answer); err != nil {
		tb.Fatalf("%v: %v in %s", args, err, out)
	}
	return answer
}

// inFlight waits until a node says that so many messages are in flight, all of them as good says.
func inFlight(tb testing.TB, node *cluster.Node, n int, good func(*controlv1.InflightMessage) bool) (list *controlv1.ListInflightResponse) {
	tb.Helper()
	eventually(tb, fmt.Sprintf("%d messages are in flight on %s, as they should", n, node.ID), func() error {
		list = askJSON(tb, node, &controlv1.ListInflightResponse{}, "inflight", "list")
		if len(list.Messages) != n || slices.ContainsFunc(list.Messages, func(m *controlv1.InflightMessage) bool { return !good(m) }) {
			return fmt.Errorf("%v", list)
		}
		return nil
	})
	return list
}

// turnedDown wants a subcommand to fail with these words.
func turnedDown(tb testing.TB, node *cluster.Node, want string, args ...string) {
	tb.Helper()
	if out, err := node.Command(within(tb), args...); err == nil || !strings.Contains(err.Error(), want) {
		tb.Errorf("%s: %v: %s, %v; want %q", node.ID, args, out, err, want)
	}
}

// holding lays out a cluster whose workflow has messages stand still in a service as long as a file exists, which goOn removes,
// and holds what is in flight at a takeover.
func holding(t *testing.T, nodes int) (c *cluster.Cluster, goOn func()) {
	t.Helper()
	return holdingWith(t, nodes, nil)
}

func holdingWith(t *testing.T, nodes int, properties map[string]string) (c *cluster.Cluster, goOn func()) {
	t.Helper()
	dir := t.TempDir()
	text := strings.Replace(heldAdapter(dir), "acknowledge: early\n", "acknowledge: early\n          on-takeover: hold\n", 1)
	text = strings.Replace(text, "pool: 32\n", "pool: 150\n", 1)
	c = newCluster(t, cluster.Options{Nodes: nodes, Dir: dir, Adapter: text, Properties: properties})
	hold := filepath.Join(dir, "hold")
	if err := os.WriteFile(hold, []byte("hold"), 0o600); err != nil {
		t.Fatal(err)
	}
	return c, func() {
		if err := os.Remove(hold); err != nil {
			t.Fatal(err)
		}
	}
}

func working(m *controlv1.InflightMessage) bool {
	return m.Activity == "working" && m.At == "hold" && m.Step == "wrap" && m.State == "received" && m.Mirrored && m.Channel == "files"
}

func mirrored(m *controlv1.InflightMessage) bool {
	return m.Activity == "" && m.At == "" && m.Step == "wrap" && m.State == "received" && m.Bytes > 0
}

func held(m *controlv1.InflightMessage) bool {
	return m.State == "held" && m.Step == "wrap" && m.Reason == "on-takeover is hold" && !m.PossibleDuplicate
}

// nameIn is the name of the file that a message in flight was, as its content has it after the first service.
func nameIn(tb testing.TB, node *cluster.Node, id string) string {
	tb.Helper()
	r := askJSON(tb, node, &controlv1.ShowInflightResponse{}, "inflight", "show", id, "--payload")
	var content struct{ Name string }
	if len(r.Parts) != 1 || r.Truncated || r.Fault != "" {
		tb.Fatalf("%v", r)
	}
	if err := json.Unmarshal(r.Parts[0].Content, &content); err != nil || content.Name != r.Parts[0].Metadata["fs_name"] {
		tb.Fatalf("%s of %v: %v", r.Parts[0].Content, r.Parts[0].Metadata, err)
	}
	return content.Name
}

// mirrorOf waits until a node says of its mirror what it should.
func mirrorOf(tb testing.TB, node *cluster.Node, good func(*cachesyncv1.StatusResponse) bool, text string) {
	tb.Helper()
	eventually(tb, node.ID+" says how its mirror is", func() error {
		status, err := node.Status(within(tb))
		if err == nil && !good(status.GetMirror()) {
			err = fmt.Errorf("%v", status.GetMirror())
		}
		if err != nil {
			return err
		}
		out, err := node.Command(within(tb), "status", "-v")
		if err == nil && !strings.Contains(out, text) {
			err = fmt.Errorf("no %q in\n%s", text, out)
		}
		return err
	})
}

// Every node says what its mirror does, where it is, and how far the others are.
func TestMirrorStatus(t *testing.T) {
	t.Parallel()
	c := newCluster(t, cluster.Options{Nodes: 3})
	master := up(t, c)
	feed(t, c, "file", 50)
	drained(t, c)
	whole := func(m *cachesyncv1.StatusResponse) bool {
		behind := slices.ContainsFunc(m.GetPeers(), func(p *cachesyncv1.PeerStatus) bool {
			return p.NodeId != m.MasterId && (!p.Connected || !p.InSync || p.LagEntries > 0) || p.Acknowledged.GetIndex() != m.State.Position.Index
		})
		return m.MasterId == master.ID && m.State.Position.Term.GetNodeId() == master.ID && m.State.InSync && m.State.Recorded && len(m.InSyncSet) == 3 &&
			m.Entries == 0 && m.DedupeIds == 50 && len(m.Peers) == 2 && !behind
	}
	mirrorOf(t, master, func(m *cachesyncv1.StatusResponse) bool {
		return whole(m) && m.State.Leading && m.State.InSyncStandbys == 2 && m.HeardNanos == nil
	}, "leads, standbys in sync: 2, all committed, index ")
	for _, standby := range others(c, master) {
		mirrorOf(t, standby, func(m *cachesyncv1.StatusResponse) bool {
			return whole(m) && !m.State.Leading && m.HeardNanos != nil && m.BehindEntries != nil && *m.BehindEntries == 0
		}, "follows "+master.ID)
	}
	stop(t, c)
}

// Messages in flight are seen on every node; those that a takeover puts on hold are released one by one and together, or
// dropped, and each that was released comes out once.
func TestInflight(t *testing.T) {
	t.Parallel()
	const messages = 8
	c, goOn := holding(t, 2)
	first := up(t, c)
	second := others(c, first)[0]
	want := feed(t, c, "held", messages)
	drained(t, c)

	list := inFlight(t, first, messages, working)
	if !list.Master || !list.Mirror || !list.InSync || list.Position.GetTerm().GetNodeId() != first.ID {
		t.Errorf("%v", list)
	}
	id := list.Messages[0].MessageId
	list = inFlight(t, second, messages, mirrored)
	if list.Master || list.MasterId != first.ID || !list.InSync || list.Messages[0].NodeId != first.ID || list.Messages[0].MessageId != id {
		t.Errorf("%v", list)
	}
	if text, err := second.Command(within(t), "inflight", "list"); err != nil ||
		!strings.Contains(text, "node "+second.ID+", which does not work: this is what its mirror has, "+first.ID+" has the details; its mirror is at index ") ||
		!strings.Contains(text, "after step wrap") {
		t.Errorf("%s, %v", text, err)
	}
	for _, node := range c.Nodes {
		if text, err := node.Command(within(t), "inflight", "show", id); err != nil || !strings.Contains(text, "fs_name = held-") {
			t.Errorf("%s: %s, %v", node.ID, text, err)
		}
	}
	for _, change := range [][]string{{"release", id}, {"drop", id}, {"drop", "--force", id}} {
		command := strings.Join(append([]string{"inflight"}, change...), " ")
		turnedDown(t, second, "only the master can do this, and that is "+first.ID+"; run there: bootstrap "+command+" (", strings.Fields(command)...)
	}
	turnedDown(t, first, "is being worked on, at step hold: it was not dropped", "inflight", "drop", id)
	turnedDown(t, first, "not on hold: working", "inflight", "release", id)

	first.Kill()
	if settled(t, c) != second {
		t.Fatal("the standby does not lead")
	}
	list = inFlight(t, second, messages, held)
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	settled(t, c)
	again := inFlight(t, first, messages, held)
	for i, m := range again.Messages {
		if m.MessageId != list.Messages[i].MessageId {
			t.Errorf("%s in place of %s", m.MessageId, list.Messages[i].MessageId)
		}
	}

	goOn()
	ids := make([]string, messages)
	for i, m := range list.Messages {
		ids[i] = m.MessageId
	}
	if r := askJSON(t, second, &controlv1.ReleaseInflightResponse{}, "inflight", "release", "--wait", "50s", ids[0]); r.Outcome != "done" || r.MessageId != ids[0] {
		t.Errorf("%v", r)
	}
	delete(want, nameIn(t, second, ids[1]))
	if r := askJSON(t, second, &controlv1.DropInflightResponse{}, "inflight", "drop", "--reason", "sent by mistake", ids[1]); !r.Dropped || r.PossibleDuplicate {
		t.Errorf("%v", r)
	}
	line, err := second.Log.Await(within(t), 0, "a message in flight was dropped")
	if err != nil || line.Attrs["message-id"] != ids[1] || line.Attrs["why"] != "sent by mistake" || line.Attrs["by"] == "" {
		t.Errorf("%v, %v", line.Raw, err)
	}
	for _, gone := range ids[:2] {
		turnedDown(t, second, "no message in flight has this id", "inflight", "release", gone)
		turnedDown(t, second, "no message in flight has this id", "inflight", "show", gone)
	}
	if text, err := second.Command(within(t), "inflight", "release", "--all"); err != nil || strings.Count(text, "\n") != messages-2 {
		t.Errorf("%s, %v", text, err)
	}
	for _, node := range []*cluster.Node{second, first} {
		inFlight(t, node, 0, nil)
	}
	stop(t, c)
	intact(t, c, want)
}

// ownCertificates makes an authority and a certificate of it, and returns the properties with which mirrors use them.
func ownCertificates(t *testing.T) map[string]string {
	t.Helper()
	dir := t.TempDir()
	write := func(name, kind string, der []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	authority := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "authority"}, IsCA: true, BasicConstraintsValid: true, NotAfter: time.Now().Add(time.Hour),
	}
	node := &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "node"}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, NotAfter: authority.NotAfter,
	}
	properties := map[string]string{"cachesync.tls.key": write("node.key", "PRIVATE KEY", secret)}
	for key, certificate := range map[string]*x509.Certificate{"cachesync.tls.ca": authority, "cachesync.tls.cert": node} {
		der, err := x509.CreateCertificate(nil, certificate, authority, public, private)
		if err != nil {
			t.Fatal(err)
		}
		properties[key] = write(key+".pem", "CERTIFICATE", der)
	}
	return properties
}

// A standby of a cluster with keys has its master release and drop messages. The mirrors have certificates of their own here.
func TestInflightFromAStandby(t *testing.T) {
	t.Parallel()
	const messages = 4
	key := filepath.Join(t.TempDir(), "cluster.keys")
	properties := ownCertificates(t)
	properties["failover.key.file"] = key
	c, goOn := holdingWith(t, 2, properties)
	if out, err := c.Nodes[0].Command(within(t), "keygen", "-o", key); err != nil {
		t.Fatal(out, err)
	}
	first := up(t, c)
	second := others(c, first)[0]
	want := feed(t, c, "held", messages)
	drained(t, c)
	list := inFlight(t, first, messages, working)
	turnedDown(t, second, first.ID+", the master, reports: message "+list.Messages[0].MessageId+" is not on hold: working", "inflight", "release", list.Messages[0].MessageId)
	first.Kill()
	if settled(t, c) != second {
		t.Fatal("the standby does not lead")
	}
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	settled(t, c)
	list = inFlight(t, first, messages, held)
	eventually(t, "a standby gives people the list of its master", func() error {
		text, err := first.Command(within(t), "inflight", "list")
		if err == nil && !strings.Contains(text, "node "+second.ID+", which works; ") {
			err = errors.New(text)
		}
		return err
	})
	goOn()
	ids := []string{list.Messages[0].MessageId, list.Messages[1].MessageId}
	if r := askJSON(t, first, &controlv1.ReleaseInflightResponse{}, "inflight", "release", "--wait", "50s", ids[0]); r.Outcome != "done" || r.MessageId != ids[0] {
		t.Errorf("%v", r)
	}
	delete(want, nameIn(t, first, ids[1]))
	if r := askJSON(t, first, &controlv1.DropInflightResponse{}, "inflight", "drop", ids[1]); !r.Dropped || r.PossibleDuplicate {
		t.Errorf("%v", r)
	}
	line, err := second.Log.Await(within(t), 0, "a message in flight was dropped")
	if err != nil || line.Attrs["message-id"] != ids[1] || !strings.HasSuffix(fmt.Sprint(line.Attrs["by"]), " on node "+first.ID) {
		t.Errorf("%v, %v", line.Raw, err)
	}
	for _, change := range []string{"retry", "drop"} {
		turnedDown(t, first, second.ID+", the master, reports: no failed message has this id", "failed", change, ids[1])
	}
	mirrorOf(t, first, func(m *cachesyncv1.StatusResponse) bool { return m.GetState().GetInSync() }, "in sync")
	if text, err := first.Command(within(t), "inflight", "release", "--all"); err != nil || strings.Count(text, "\n") != messages-2 {
		t.Errorf("%s, %v", text, err)
	}
	inFlight(t, first, 0, nil)
	stop(t, c)
	intact(t, c, want)
}

// A master dies while released messages are under way again: the next one knows that they are released, and each comes out once.
// A message is dropped while a worker has it.
func TestInflightReleaseAndKill(t *testing.T) {
	t.Parallel()
	const messages = 6
	c, goOn := holding(t, 3)
	first := up(t, c)
	want := feed(t, c, "held", messages)
	drained(t, c)
	inFlight(t, first, messages, working)
	first.Kill()
	second := settled(t, c)
	inFlight(t, second, messages, held)
	if text, err := second.Command(within(t), "inflight", "release", "--all"); err != nil || strings.Count(text, ": goes on\n") != messages {
		t.Errorf("%s, %v", text, err)
	}
	list := inFlight(t, second, messages, working)
	third := others(c, second)[0]
	if third == first {
		third = others(c, second)[1]
	}
	inFlight(t, third, messages, mirrored) // it knows that they are not on hold any more

	dropped := list.Messages[0].MessageId
	delete(want, nameIn(t, second, dropped))
	if r := askJSON(t, second, &controlv1.DropInflightResponse{}, "inflight", "drop", "--force", dropped); !r.Dropped || r.PossibleDuplicate {
		t.Errorf("%v", r)
	}
	goOn() // what is under way already does not look again
	second.Kill()
	if settled(t, c) != third {
		t.Fatal("the last node does not lead")
	}
	inFlight(t, third, 0, nil)
	stop(t, c)
	intact(t, c, want)
}

// The master is killed in the middle of releasing many messages. What it had not finished is on hold on the next one, and what
// is released there comes out; nothing does twice.
func TestInflightKillDuringRelease(t *testing.T) {
	t.Parallel()
	const messages = 150
	c, goOn := holding(t, 3)
	first := up(t, c)
	want := feed(t, c, "held", messages)
	drained(t, c)
	inFlight(t, first, messages, working)
	goOn()
	first.Kill()
	second := settled(t, c)
	inFlight(t, second, messages, held)
	before := len(written(t, c))
	released := make(chan error, 1)
	go func() {
		_, err := second.Command(within(t), "inflight", "release", "--all")
		released <- err
	}()
	eventually(t, "one that was released has come out", func() error {
		if len(written(t, c)) == before {
			return errors.New("none has")
		}
		return nil
	})
	second.Kill()
	t.Log("the release that was cut off:", <-released)
	third := settled(t, c)
	eventually(t, "nothing is left", func() error {
		if out, err := third.Command(within(t), "inflight", "release", "--all"); err != nil {
			return errors.Join(err, errors.New(out))
		}
		if list := askJSON(t, third, &controlv1.ListInflightResponse{}, "inflight", "list"); len(list.Messages) > 0 || !list.Master {
			return fmt.Errorf("%v", list)
		}
		return nil
	})
	drained(t, c)
	stop(t, c)
	intact(t, c, want)
}
