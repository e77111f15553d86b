package peer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/cachesync/translate"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/clusterproto"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// chunkBytes bounds the parts of a table that is pulled; one large message may exceed it.
const chunkBytes = 1 << 20

// service answers the requests of other nodes, on lines and by gRPC, from this node's replica.
type service struct {
	mirrorv1.UnimplementedPeerServiceServer
	hub     *Hub
	replica Replica
}

func newServer(s *service) *grpc.Server {
	server := grpc.NewServer(
		grpc.Creds(insecure.NewCredentials()), // TLS is done before gRPC gets a connection: see door
		grpc.MaxRecvMsgSize(maxMessage),
		grpc.MaxSendMsgSize(maxMessage),
		grpc.InitialWindowSize(windowBytes),
		grpc.InitialConnWindowSize(windowBytes),
		grpc.MaxConcurrentStreams(16), // a peer needs one or two; this bounds what any other client can open
		grpc.ConnectionTimeout(5*time.Second),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 10 * time.Second, Timeout: 2 * time.Second}),
	)
	mirrorv1.RegisterPeerServiceServer(server, s)
	return server
}

// replicate follows a master until its stream ends, unless the line is that of a preload.
func (s *service) replicate(call *lineServe) error {
	request, err := call.Recv()
	if err != nil {
		return err
	}
	if preload := request.GetPreload(); preload != nil {
		return s.holdPreload(call, preload)
	}
	hello := request.GetHello()
	if hello == nil {
		s.hub.peers.drop(dropUnauthenticated)
		return errors.New("the first message must be a hello")
	}
	session, err := s.accept(hello)
	if err != nil {
		return s.refuse(call, err)
	}
	defer session.Close()
	_, takesPreloads := s.replica.(preloadReplica)
	err = call.Send(&mirrorv1.ReplicateResponse{Body: &mirrorv1.ReplicateResponse_Hello{Hello: &mirrorv1.HelloReply{
		NodeId: s.hub.config.NodeID, Position: session.Answer().Position.Proto(), InSyncSet: translate.FromRecord(session.Answer().Record),
		Tail: tailToProto(session.Answer().Tail), TakesTail: true, TakesGroups: true, TakesPreloads: takesPreloads,
		Summary: translate.FromSummary(session.Answer().Summary),
	}}})
	if err != nil {
		return err
	}
	term := clusterproto.ToTerm(hello.GetTerm())
	for {
		request, err := call.Recv()
		if err != nil {
			return err
		}
		position, err := apply(session, request, term)
		if err != nil {
			return s.refuse(call, err)
		}
		err = call.Send(&mirrorv1.ReplicateResponse{Body: &mirrorv1.ReplicateResponse_Ack{Ack: &mirrorv1.Ack{Position: position.Proto()}}})
		if err != nil {
			return err
		}
	}
}

// accept checks the cluster name and the protocol version of a hello, and then passes it to the replica.
func (s *service) accept(hello *mirrorv1.Hello) (*cachesync.Session, error) {
	if hello.GetCluster() != s.hub.config.Cluster {
		s.hub.peers.drop(dropCluster)
		return nil, &cachesync.RefusedError{Reason: fmt.Sprintf("it belongs to cluster %q, not to %q", s.hub.config.Cluster, hello.GetCluster())}
	}
	if err := checkVersion(hello.GetVersion(), hello.GetMinVersion()); err != nil {
		s.hub.peers.drop(dropVersion)
		return nil, &cachesync.RefusedError{Reason: err.Error()}
	}
	return s.replica.Accept(cachesync.Hello{
		Node: hello.GetNodeId(), Term: clusterproto.ToTerm(hello.GetTerm()), Position: clusterproto.ToPosition(hello.GetPosition()),
		Summary: translate.ToSummary(hello.GetSummary()), Founding: hello.GetFounding(),
	})
}

// apply hands one message to the session and returns the position to acknowledge.
func apply(session *cachesync.Session, request *mirrorv1.ReplicateRequest, term cluster.Term) (cluster.Position, error) {
	switch body := request.GetBody().(type) {
	case *mirrorv1.ReplicateRequest_Snapshot:
		return session.Chunk(translate.ToChunk(body.Snapshot))
	case *mirrorv1.ReplicateRequest_Batch:
		batch, err := batchFromProto(body.Batch, term)
		if err != nil {
			return cluster.Position{}, err
		}
		return session.Batch(batch)
	}
	return cluster.Position{}, errors.New("neither a snapshot nor a batch")
}

// refuse ends a stream because of err. A *cachesync.RefusedError is sent to the master; any other error is only logged.
func (s *service) refuse(call *lineServe, err error) error {
	var refused *cachesync.RefusedError
	if errors.As(err, &refused) {
		return call.Send(&mirrorv1.ReplicateResponse{Body: &mirrorv1.ReplicateResponse_Refused{Refused: &mirrorv1.Refused{
			Term: refused.Term.Proto(), Reason: refused.Reason, Precedes: refused.Precedes,
		}}})
	}
	s.hub.log.Debug("mirror: a stream was ended", "error", err)
	return err
}

// Announce receives a peer's announcement by gRPC, in a cluster that has no multicast to carry it as a datagram.
func (s *service) Announce(_ context.Context, request *mirrorv1.AnnounceRequest) (*mirrorv1.AnnounceResponse, error) {
	if s.hub.visits == nil {
		return nil, status.Error(codes.FailedPrecondition, "this node finds the others by multicast: failover.socket.mode differs between the nodes")
	}
	s.hub.visits.take(request.GetDatagram())
	return &mirrorv1.AnnounceResponse{}, nil
}

// Pull sends this node's table to a new master: all of it, or with Beyond only what was written outside the master's log.
func (s *service) Pull(request *mirrorv1.PullRequest, call grpc.ServerStreamingServer[mirrorv1.PullResponse]) error {
	if request.GetCluster() != s.hub.config.Cluster {
		s.hub.peers.drop(dropCluster)
		return status.Errorf(codes.PermissionDenied, "this node belongs to cluster %q", s.hub.config.Cluster)
	}
	var beyond *ledger.Log
	if request.GetBeyond() {
		position := clusterproto.ToPosition(request.GetPosition())
		beyond = &ledger.Log{Position: position, Seals: translate.ToSeals(request.GetSeals(), position)}
	}
	snapshot, err := s.replica.Offer(cachesync.Hello{Node: request.GetNodeId(), Term: clusterproto.ToTerm(request.GetTerm())}, beyond)
	if err != nil {
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	for chunk := range snapshot.Chunks(chunkBytes) {
		if err := call.Send(&mirrorv1.PullResponse{Snapshot: translate.FromChunk(&chunk)}); err != nil {
			return err
		}
	}
	return nil
}
