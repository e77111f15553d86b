package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/cachesync/translate"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/clusterproto"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

const (
	// maxMessage bounds a protocol message: the largest payload, and room for the ids and texts of the changes that go with it.
	maxMessage = ledger.MaxPayload + 16*ledger.MaxText
	// windowBytes is gRPC's flow-control window, for a stream and for its connection. A fixed value turns off the pings with which gRPC
	// would estimate one.
	windowBytes = 4 << 20
)

// dial makes a gRPC connection to a peer. It connects in the background, and again after each failure, until it is closed.
func dial(address string, security credentials.TransportCredentials) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+address,
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "tcp", address)
		}),
		grpc.WithTransportCredentials(security),
		grpc.WithNoProxy(),
		grpc.WithDisableServiceConfig(),
		grpc.WithDisableRetry(),
		grpc.WithIdleTimeout(0),
		grpc.WithConnectParams(grpc.ConnectParams{
			// Short, so that there is no need for ClientConn.ResetConnectBackoff, which races with new
			// connections in grpc-go 1.85.0 (it reads the map of them without their lock).
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 2, Jitter: 0.2, MaxDelay: 500 * time.Millisecond},
			MinConnectTimeout: 2 * time.Second,
		}),
		// 10 s is the least that gRPC allows. A silent standby is noticed sooner, by the heartbeats of its stream.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 2 * time.Second, PermitWithoutStream: true}),
		grpc.WithInitialWindowSize(windowBytes),
		grpc.WithInitialConnWindowSize(windowBytes),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage), grpc.MaxCallSendMsgSize(maxMessage)),
	)
}

// Replicate implements cachesync.Peers.
func (h *Hub) Replicate(ctx context.Context, peer string, hello cachesync.Hello) (cachesync.Stream, cachesync.Answer, error) {
	r, err := h.peers.find(peer)
	if err != nil {
		return nil, cachesync.Answer{}, err
	}
	return h.openLine(ctx, r, hello)
}

// greet sends the hello and waits for the answer.
func (h *Hub) greet(s *stream, hello cachesync.Hello) (cachesync.Answer, error) {
	// If the send fails, the receive below reports why.
	_ = s.call.Send(&mirrorv1.ReplicateRequest{Body: &mirrorv1.ReplicateRequest_Hello{Hello: &mirrorv1.Hello{
		Cluster: h.config.Cluster, NodeId: hello.Node, Term: hello.Term.Proto(), Version: version, MinVersion: minVersion, Position: hello.Position.Proto(),
		Summary: translate.FromSummary(hello.Summary), Founding: hello.Founding,
	}}})
	answer, err := s.receive()
	if err != nil {
		return cachesync.Answer{}, err
	}
	reply := answer.GetHello()
	if reply == nil {
		return cachesync.Answer{}, fmt.Errorf("replicate to %s: it answers the hello with something else", s.peer)
	}
	return cachesync.Answer{
		Position: clusterproto.ToPosition(reply.GetPosition()), Record: translate.ToRecord(reply.GetInSyncSet()),
		Tail: tailFromProto(reply.GetTail()), TakesTail: reply.GetTakesTail(), TakesGroups: reply.GetTakesGroups(),
		TakesPreloads: reply.GetTakesPreloads(), Summary: translate.ToSummary(reply.GetSummary()),
	}, nil
}

// stream implements cachesync.Stream on the master's end of a line.
type stream struct {
	peer    string
	call    *lineCall
	encoder batchEncoder
}

// SendChunk implements cachesync.Stream.
func (s *stream) SendChunk(c *ledger.Chunk) error {
	return s.call.Send(&mirrorv1.ReplicateRequest{Body: &mirrorv1.ReplicateRequest_Snapshot{Snapshot: translate.FromChunk(c)}})
}

// SendBatch implements cachesync.Stream.
func (s *stream) SendBatch(b *cachesync.Batch) error {
	defer s.encoder.release()
	return s.call.Send(s.encoder.encode(b))
}

// ReceiveAck implements cachesync.Stream.
func (s *stream) ReceiveAck() (cluster.Position, error) {
	answer, err := s.receive()
	if err != nil {
		return cluster.Position{}, err
	}
	ack := answer.GetAck()
	if ack == nil {
		return cluster.Position{}, fmt.Errorf("peer %s answers with something else than an acknowledgement", s.peer)
	}
	return clusterproto.ToPosition(ack.GetPosition()), nil
}

// receive returns the next answer; a refusal becomes a *cachesync.RefusedError.
func (s *stream) receive() (*mirrorv1.ReplicateResponse, error) {
	answer, err := s.call.Recv()
	if err != nil {
		if errors.Is(err, io.EOF) {
			err = errors.New("it has ended the stream")
		}
		return nil, fmt.Errorf("replicate to %s: %w", s.peer, err)
	}
	if refused := answer.GetRefused(); refused != nil {
		return nil, &cachesync.RefusedError{Peer: s.peer, Term: clusterproto.ToTerm(refused.GetTerm()), Reason: refused.GetReason(), Precedes: refused.GetPrecedes()}
	}
	return answer, nil
}

// Pull implements cachesync.Peers.
func (h *Hub) Pull(ctx context.Context, peer string, hello cachesync.Hello, beyond *ledger.Log, chunk func(*ledger.Chunk) error) error {
	r, err := h.peers.find(peer)
	if err != nil {
		return err
	}
	request := &mirrorv1.PullRequest{Cluster: h.config.Cluster, NodeId: hello.Node, Term: hello.Term.Proto()}
	if beyond != nil {
		request.Beyond, request.Seals, request.Position = true, translate.FromSeals(beyond.Seals), beyond.Position.Proto()
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	call, err := mirrorv1.NewPeerServiceClient(r.conn).Pull(ctx, request)
	if err != nil {
		return fmt.Errorf("fetch the table of %s: %w", peer, err)
	}
	for {
		part, err := call.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("fetch the table of %s: %w", peer, err)
		}
		if err := chunk(translate.ToChunk(part.GetSnapshot())); err != nil {
			return fmt.Errorf("fetch the table of %s: %w", peer, err)
		}
	}
}
