package contract

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"io"
	"net"
	"runtime"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
)

// On Linux, commits travel over a Unix socket. A gRPC stream passes each message through two more goroutines at each end, which takes an
// eighth of the time between two single calls of a producer.

// secretTimeout is how long a plugin waits for the secret from a process that has connected.
const secretTimeout = 5 * time.Second

// socketMessages reads and writes the messages of a socket. One goroutine may read while another writes.
type socketMessages struct {
	in  *bufio.Reader
	out *bufio.Writer
}

func newSocketMessages(conn net.Conn) socketMessages {
	return socketMessages{in: bufio.NewReaderSize(conn, 64<<10), out: bufio.NewWriterSize(conn, 64<<10)}
}

func (s socketMessages) read(m proto.Message) error {
	return protodelim.UnmarshalOptions{MaxSize: maxMessage}.UnmarshalFrom(s.in, m)
}

func (s socketMessages) write(m proto.Message) error {
	if _, err := protodelim.MarshalTo(s.out, m); err != nil {
		return err
	}
	return s.out.Flush()
}

// pluginSocket is the plugin's end.
type pluginSocket struct{ socketMessages }

func (s pluginSocket) Send(r *cachesyncv1.CommitResponse) error { return s.write(r) }

func (s pluginSocket) Recv() (*cachesyncv1.CommitRequest, error) {
	r := &cachesyncv1.CommitRequest{}
	return r, s.read(r)
}

func (s *cacheSyncServer) CommitSocket(_ *cachesyncv1.CommitSocketRequest, call cachesyncv1.CacheSyncService_CommitSocketServer) error {
	if runtime.GOOS != "linux" {
		return status.Error(codes.Unimplemented, "only Linux has abstract sockets")
	}
	conn, err := acceptHost(call)
	if err != nil {
		return err
	}
	context.AfterFunc(call.Context(), func() { _ = conn.Close() }) // that context also ends when this method returns
	if err := call.Send(&cachesyncv1.CommitSocketResponse{}); err != nil {
		return err
	}
	return serveCommits(call.Context(), pluginSocket{newSocketMessages(conn)}, s.impl, &s.preloads)
}

// acceptHost listens for one connection. Any local process can connect, but only the host has received the secret.
func acceptHost(call cachesyncv1.CacheSyncService_CommitSocketServer) (net.Conn, error) {
	offer := &cachesyncv1.CommitSocketResponse{Address: "@understudy-commits-" + rand.Text(), Secret: rand.Text()}
	listener, err := (&net.ListenConfig{}).Listen(call.Context(), "unix", offer.GetAddress())
	if err != nil {
		return nil, err
	}
	closeListener := func() { _ = listener.Close() }
	defer closeListener()
	defer context.AfterFunc(call.Context(), closeListener)()
	if err := call.Send(offer); err != nil {
		return nil, err
	}
	conn, err := listener.Accept()
	if err != nil {
		return nil, err
	}
	if err := checkSecret(conn, offer.GetSecret()); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

func checkSecret(conn net.Conn, secret string) error {
	if err := conn.SetReadDeadline(time.Now().Add(secretTimeout)); err != nil {
		return err
	}
	got := make([]byte, len(secret))
	if _, err := io.ReadFull(conn, got); err != nil {
		return err
	}
	if subtle.ConstantTimeCompare(got, []byte(secret)) != 1 {
		return errors.New("a process other than the host has connected to the socket for commits")
	}
	return conn.SetReadDeadline(time.Time{})
}

// hostSocket is the host's end.
type hostSocket struct {
	socketMessages
	conn net.Conn
	call cachesyncv1.CacheSyncService_CommitSocketClient
}

func (s hostSocket) Send(r *cachesyncv1.CommitRequest) error { return s.write(r) }

// Recv fails with the result of the call, which has the reason why the socket has ended.
func (s hostSocket) Recv() (*cachesyncv1.CommitResponse, error) {
	r := &cachesyncv1.CommitResponse{}
	if s.read(r) == nil {
		return r, nil
	}
	_ = s.conn.Close() // the plugin then ends the call, if it has not yet
	for {
		if _, err := s.call.Recv(); err != nil {
			return nil, err
		}
	}
}

// openSocket makes a socket the open stream, if the plugin offers one before ctx ends. Otherwise the first change opens a gRPC stream.
func (c *commits) openSocket(ctx context.Context) {
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	if c.current != nil { // a second stream could overtake it
		return
	}
	broken, cancel := context.WithCancel(c.life)
	defer context.AfterFunc(ctx, cancel)()
	socket, err := dialPlugin(broken, c.rpc) //nolint:contextcheck // the socket outlives this call
	if err != nil {
		cancel()
		return
	}
	c.use(broken, cancel, socket) //nolint:contextcheck // likewise
}

// dialPlugin returns a socket that is closed when ctx ends.
func dialPlugin(ctx context.Context, rpc cachesyncv1.CacheSyncServiceClient) (hostSocket, error) {
	call, err := rpc.CommitSocket(ctx, &cachesyncv1.CommitSocketRequest{})
	if err != nil {
		return hostSocket{}, err
	}
	offer, err := call.Recv()
	if err != nil {
		return hostSocket{}, err
	}
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", offer.GetAddress())
	if err != nil {
		return hostSocket{}, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	if _, err := io.WriteString(conn, offer.GetSecret()); err != nil {
		return hostSocket{}, err
	}
	_, err = call.Recv()
	return hostSocket{socketMessages: newSocketMessages(conn), conn: conn, call: call}, err
}
