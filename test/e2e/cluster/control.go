package cluster

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/encoding/protojson"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

const (
	// statusPause comes before each request of Node.Status, so that a loop sends at most ten a second.
	statusPause = 100 * time.Millisecond
	// statusTimeout is how long bootstrap status waits for a node that is frozen.
	statusTimeout = 5 * time.Second
	// maxSocketPath is a length that the address of a Unix socket can hold on every system.
	maxSocketPath = 100
)

// Status returns what bootstrap status -o json shows. Tests poll it, and the command takes a tenth of a second of processor time to start.
// So it asks the control socket itself if that is in the usual place.
func (n *Node) Status(ctx context.Context) (*controlv1.StatusResponse, error) {
	select {
	case <-time.After(statusPause):
	case <-ctx.Done():
		return nil, fmt.Errorf("%s: status: %w", n.ID, ctx.Err())
	}
	if _, err := os.Stat(n.socket()); err != nil || len(n.socket()) > maxSocketPath || runtime.GOOS == "windows" {
		return n.statusByCommand(ctx)
	}
	control, err := n.Control()
	if err != nil {
		return nil, err
	}
	defer control.Close()
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	status, err := control.Status(ctx)
	if err != nil {
		return nil, fmt.Errorf("%s: status: %w", n.ID, err)
	}
	return status, nil
}

func (n *Node) statusByCommand(ctx context.Context) (*controlv1.StatusResponse, error) {
	out, err := n.Command(ctx, "status", "-o", "json")
	if err != nil {
		return nil, err
	}
	status := &controlv1.StatusResponse{}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(out), status); err != nil {
		return nil, fmt.Errorf("%s: status: %w", n.ID, err)
	}
	return status, nil
}

func (n *Node) socket() string { return filepath.Join(n.Dir, "data", "control.sock") }

// Control is a lasting connection to a node's control socket. It may be opened before the node runs, and outlives it. It is safe for
// concurrent use.
type Control struct {
	conn   *grpc.ClientConn
	client controlv1.ControlServiceClient
}

// Control opens a connection, which the caller closes.
func (n *Node) Control() (*Control, error) {
	// A node that is started again should answer soon.
	retry := backoff.Config{BaseDelay: 10 * time.Millisecond, Multiplier: 1.5, MaxDelay: 100 * time.Millisecond}
	// gRPC would read the path as a URL, and the name of a test may contain a "#".
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", n.socket())
	}
	conn, err := grpc.NewClient("passthrough:node", grpc.WithContextDialer(dial),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: retry, MinConnectTimeout: statusTimeout}))
	if err != nil {
		return nil, fmt.Errorf("%s: control socket: %w", n.ID, err)
	}
	return &Control{conn: conn, client: controlv1.NewControlServiceClient(conn)}, nil
}

// Status asks the node how it is. A node that does not run, or stands still, is an error, the latter when ctx ends.
func (c *Control) Status(ctx context.Context) (*controlv1.StatusResponse, error) {
	return c.client.Status(ctx, &controlv1.StatusRequest{})
}

// Close ends the connection.
func (c *Control) Close() error { return c.conn.Close() }

// Activity returns the counts that the console shows.
func (c *Control) Activity(ctx context.Context) (*controlv1.ActivityResponse, error) {
	return c.client.Activity(ctx, &controlv1.ActivityRequest{})
}
