package contract

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/internal/clusterproto"
	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
)

// Lister is a CacheSync that lists what its own table holds, on a standby as on a master.
type Lister interface {
	// Entries returns the messages in flight without their payloads; with a message id only that one, with its payload, or
	// none if it is not in flight.
	Entries(ctx context.Context, messageID string) (EntryList, error)
}

// EntryList is the table of a mirror at one moment.
type EntryList struct {
	// Entries are in the order of their reception.
	Entries []ListedEntry
	// State is the mirror's state at that moment. MasterID is its master, or empty if unknown.
	State    MirrorState
	MasterID string
}

// ListedEntry is a message in flight, of which a list leaves the payload out.
type ListedEntry struct {
	Entry
	// PayloadBytes is the size of the payload.
	PayloadBytes uint64
}

// Entries serves CacheSync's Lister.
func (s *cacheSyncServer) Entries(r *cachesyncv1.EntriesRequest, stream cachesyncv1.CacheSyncService_EntriesServer) error {
	lister, ok := s.impl.(Lister)
	if !ok {
		return status.Error(codes.Unimplemented, "this mirror does not list what it holds")
	}
	list, err := lister.Entries(stream.Context(), r.GetMessageId())
	if err != nil {
		return toStatus(err)
	}
	var chunk []*cachesyncv1.ListedEntry
	size := 0
	for _, e := range list.Entries {
		cost := len(e.MessageID) + len(e.Reason) + len(e.Payload) + entryOverhead
		if size > 0 && size+cost > leadChunk {
			if err := stream.Send(&cachesyncv1.EntriesResponse{Entries: chunk}); err != nil {
				return err
			}
			chunk, size = nil, 0
		}
		chunk = append(chunk, &cachesyncv1.ListedEntry{Entry: clusterproto.FromEntry(&e.Entry), PayloadBytes: e.PayloadBytes})
		size += cost
	}
	return stream.Send(&cachesyncv1.EntriesResponse{Entries: chunk, State: toMirrorState(list.State), MasterId: list.MasterID})
}

// Entries implements Lister. The error wraps ErrNotServed if the plugin does not list what it holds.
func (c *CacheSyncClient) Entries(ctx context.Context, messageID string) (EntryList, error) {
	const operation = "list what is in flight"
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := c.rpc.Entries(ctx, &cachesyncv1.EntriesRequest{MessageId: messageID})
	if err != nil {
		return EntryList{}, fromStatus(ctx, c.plugin, operation, err)
	}
	var list EntryList
	whole := false
	for {
		r, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF) && whole:
			return list, nil
		case errors.Is(err, io.EOF):
			return EntryList{}, fromStatus(ctx, c.plugin, operation, errors.New("the answer ended before the list did"))
		case err != nil:
			return EntryList{}, fromStatus(ctx, c.plugin, operation, err)
		}
		for _, e := range r.GetEntries() {
			list.Entries = append(list.Entries, ListedEntry{Entry: clusterproto.ToEntry(e.GetEntry()), PayloadBytes: e.GetPayloadBytes()})
		}
		if r.GetState() != nil {
			whole = true
			list.State, list.MasterID = fromMirrorState(r.GetState()), r.GetMasterId()
		}
	}
}
