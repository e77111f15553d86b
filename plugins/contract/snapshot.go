package contract

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// SnapshotChunk is a part of a mirror's table. It should have at most SnapshotChunkBytes, unless it has a single entry.
type SnapshotChunk = mirrorv1.SnapshotChunk

// SnapshotChunkBytes is the usual size of a SnapshotChunk.
const SnapshotChunkBytes = leadChunk

// Snapshotter is a CacheSync of which a backup can be made.
type Snapshotter interface {
	// Snapshot passes this node's table, as it is at one moment, to send: first the entries in the order of their reception, then the
	// finished ids, oldest first. A slow send must not delay commits.
	Snapshot(ctx context.Context, send func(*SnapshotChunk) error) error
}

// Snapshot serves CacheSync's Snapshotter.
func (s *cacheSyncServer) Snapshot(_ *cachesyncv1.SnapshotRequest, stream cachesyncv1.CacheSyncService_SnapshotServer) error {
	snapshotter, ok := s.impl.(Snapshotter)
	if !ok {
		return status.Error(codes.Unimplemented, "this mirror makes no snapshots")
	}
	return toStatus(snapshotter.Snapshot(stream.Context(), func(chunk *SnapshotChunk) error {
		return stream.Send(&cachesyncv1.SnapshotResponse{Chunk: chunk})
	}))
}

// Snapshot implements Snapshotter. The error wraps ErrNotServed if the plugin makes no snapshots.
func (c *CacheSyncClient) Snapshot(ctx context.Context, send func(*SnapshotChunk) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := c.rpc.Snapshot(ctx, &cachesyncv1.SnapshotRequest{})
	for err == nil {
		var r *cachesyncv1.SnapshotResponse
		if r, err = stream.Recv(); err != nil {
			break
		}
		if err := send(r.GetChunk()); err != nil {
			return err
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return fromStatus(ctx, c.plugin, "copy the mirror", err)
}
