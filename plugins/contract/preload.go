package contract

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/internal/clusterproto"
	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
)

const (
	// preloadBytes is the size from which a payload is preloaded. A smaller one delays other commits by little.
	preloadBytes = 4 << 20
	// preloadPiece is how much of the payload one request carries.
	preloadPiece = 256 << 10
)

// Preloader is a CacheSync that can store and replicate a large payload before its commit, so that other commits do not wait for it.
type Preloader interface {
	// Preload may block, and is called concurrently with Commit and with itself. It must not change the table. A Commit of op follows, with
	// the same slice as its payload, unless the host gives up. release is called once that is settled, or when ctx has ended.
	Preload(ctx context.Context, term Term, op Op) (release func())
}

// preloader is the client's side of the calls of Preload.
type preloader struct {
	life context.Context
	rpc  cachesyncv1.CacheSyncServiceClient
	// window bounds the bytes that the plugin receives or keeps. commitWindow does not count them.
	window *semaphore.Weighted
	// notServed is set once the plugin has reported that.
	notServed atomic.Bool
}

func newPreloader(life context.Context, rpc cachesyncv1.CacheSyncServiceClient) *preloader {
	return &preloader{life: life, rpc: rpc, window: semaphore.NewWeighted(MaxPayload)}
}

// movePayload preloads a large payload, and replaces it in the request by its id. It returns the callback to use in place of settle, which
// may be nil. After a failure the request keeps its payload.
func (p *preloader) movePayload(ctx context.Context, request *cachesyncv1.CommitRequest, settle func(CommitResult, error)) func(CommitResult, error) {
	payload := request.GetOp().GetPayload()
	if len(payload) < preloadBytes || p.notServed.Load() {
		return settle
	}
	kept, release := context.WithCancel(p.life)
	stop := context.AfterFunc(ctx, release)
	request.Op.Payload = nil
	id, err := p.send(kept, request, payload) //nolint:contextcheck // the plugin keeps the payload until the change is settled
	if wanted := stop(); err != nil || !wanted {
		release()
		if status.Code(err) == codes.Unimplemented {
			p.notServed.Store(true)
		}
		request.Op.Payload = payload
		return settle
	}
	request.Preloaded = id
	return func(result CommitResult, err error) {
		release()
		if settle != nil {
			settle(result, err)
		}
	}
}

// send returns the id under which the plugin keeps the payload of a change until ctx ends.
func (p *preloader) send(ctx context.Context, change *cachesyncv1.CommitRequest, payload []byte) (uint64, error) {
	size := int64(len(payload))
	if err := p.window.Acquire(ctx, size); err != nil {
		return 0, err
	}
	context.AfterFunc(ctx, func() { p.window.Release(size) })
	call, err := p.rpc.Preload(ctx)
	if err != nil {
		return 0, err
	}
	// If a send fails, the receive below reports why.
	_ = call.Send(&cachesyncv1.PreloadRequest{Term: change.GetTerm(), Op: proto.CloneOf(change.GetOp()), Size: uint32(size)})
	for piece := range slices.Chunk(payload, preloadPiece) {
		if call.Send(&cachesyncv1.PreloadRequest{Piece: piece}) != nil {
			break
		}
	}
	response, err := call.Recv()
	return response.GetId(), err
}

func (s *cacheSyncServer) Preload(call cachesyncv1.CacheSyncService_PreloadServer) error {
	mirror, ok := s.impl.(Preloader)
	if !ok {
		return status.Error(codes.Unimplemented, "this mirror takes each payload with its change")
	}
	first, err := call.Recv()
	if err != nil {
		return err
	}
	op := clusterproto.ToOp(first.GetOp())
	if op.Payload, err = receivePayload(call, first.GetSize()); err != nil {
		return err
	}
	release := mirror.Preload(call.Context(), clusterproto.ToTerm(first.GetTerm()), op)
	defer release()
	id := s.preloads.last.Add(1)
	s.preloads.payloads.Store(id, op.Payload)
	defer s.preloads.payloads.Delete(id)
	if err := call.Send(&cachesyncv1.PreloadResponse{Id: id}); err != nil {
		return err
	}
	<-call.Context().Done()
	return nil
}

func receivePayload(call cachesyncv1.CacheSyncService_PreloadServer, size uint32) ([]byte, error) {
	if size > MaxPayload {
		return nil, fmt.Errorf("a payload of %d bytes, at most %d can be mirrored", size, MaxPayload)
	}
	payload := make([]byte, 0, size)
	for len(payload) < cap(payload) {
		request, err := call.Recv()
		if err != nil {
			return nil, err
		}
		if len(request.GetPiece()) > cap(payload)-len(payload) {
			return nil, fmt.Errorf("the pieces of a payload exceed its %d bytes", size)
		}
		payload = append(payload, request.GetPiece()...)
	}
	return payload, nil
}

// preloads has the payloads that a plugin keeps for their commits. It is safe for concurrent use.
type preloads struct {
	last     atomic.Uint64
	payloads sync.Map // []byte by id
}

// insert gives a request the payload that it names, if any.
func (p *preloads) insert(r *cachesyncv1.CommitRequest) error {
	if r.GetPreloaded() == 0 {
		return nil
	}
	payload, found := p.payloads.Load(r.GetPreloaded())
	if !found || r.GetOp() == nil {
		return errors.New("a commit names a payload that is not preloaded, or has no change")
	}
	r.Op.Payload = payload.([]byte)
	return nil
}
