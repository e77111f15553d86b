package peer

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/internal/cluster"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// Handshake connects two nodes that have these keys.
func Handshake(one, two []Key) error {
	here, err := keyIdentity(one, "one")
	if err != nil {
		return err
	}
	there, err := keyIdentity(two, "two")
	if err != nil {
		return err
	}
	a, b := net.Pipe()
	for _, end := range []net.Conn{a, b} {
		// Who turns the other away says so, which it may not read.
		if err := end.SetDeadline(time.Now().Add(time.Minute)); err != nil {
			return err
		}
	}
	served := make(chan error, 1)
	go func() {
		defer b.Close()
		served <- tls.Server(b, there.config()).Handshake()
	}()
	err = tls.Client(a, here.config()).Handshake()
	a.Close()
	if failed := <-served; err == nil {
		err = failed
	}
	return err
}

// TurnedAway returns what a node with a key says of a connection that it has accepted, and of one that it has dialled.
func TurnedAway(key Key, accepted, dialled net.Conn) (said []error, err error) {
	id, err := keyIdentity([]Key{key}, "one")
	if err != nil {
		return nil, err
	}
	say := func(err error) { said = append(said, err) }
	d := &door{identity: id, onRefused: say}
	_, _, _ = d.secure(accepted)
	_, _, _ = id.transport(say).ClientHandshake(context.Background(), "", dialled)
	return said, nil
}

// MaxStrangers bounds the connections that have not said yet what they are.
const MaxStrangers = maxUnauthenticated

// Door is what accepts the connections of a port: a listener for gRPC, which serves lines itself.
type Door struct{ *door }

// NewDoor returns the door of a node without keys that refuses every line, and how many strangers it has closed.
func NewDoor(listener net.Listener) (d Door, crowded func() uint64) {
	h := &Hub{config: Config{Cluster: "test"}, peers: newDirectory(nil)}
	return Door{newDoor(listener, h, (&service{hub: h}).serveLine)}, func() uint64 { return h.peers.drops()[string(dropSilent)] }
}

// Await waits until nobody is served any more.
func (d Door) Await() { d.await() }

// Open returns how many connections it knows that are not gRPC's, and how many of them are strangers.
func (d Door) Open() (all, unauthenticated int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.conns), d.unauthenticated.Len()
}

// OpenLine opens a line as a master does, with these keys.
func OpenLine(ctx context.Context, address string, keys []Key) (cachesync.Stream, error) {
	id, err := keyIdentity(keys, "one")
	if err != nil {
		return nil, err
	}
	h := &Hub{identity: id, peers: newDirectory(nil), log: slog.New(slog.DiscardHandler)}
	s, _, err := h.openLine(ctx, &remote{id: "two", address: address}, cachesync.Hello{Node: "one", Term: cluster.Term{Number: 1, Node: "one"}})
	return s, err
}

// Secured is a connection as a standby with these keys uses it.
func Secured(conn net.Conn, keys []Key) (net.Conn, error) {
	id, err := keyIdentity(keys, "two")
	if err != nil || id == nil {
		return conn, err
	}
	return tls.Server(conn, id.config()), nil
}

// Secure does with a connection what a door without keys does.
func Secure(conn net.Conn) error {
	_, _, err := (&door{}).secure(conn)
	return err
}

// Attempts is how often a peer that never was reached is visited before that is said.
const Attempts = attempts

// VisitsOf are the datagrams of a node that was given none.
func VisitsOf(h *Hub) Datagrams { return h.visits }

// onlyReads is a connection that something is read from.
type onlyReads struct {
	net.Conn
	from io.Reader
}

func (c onlyReads) Read(into []byte) (int, error) { return c.from.Read(into) }

// ReadFrames reads messages of a line until an error.
func ReadFrames(from io.Reader, limit int) (messages []*mirrorv1.ReplicateRequest, err error) {
	f := newFrames(onlyReads{from: from})
	for {
		m := &mirrorv1.ReplicateRequest{}
		if err := f.read(limit, m); err != nil {
			return messages, err
		}
		messages = append(messages, m)
	}
}
