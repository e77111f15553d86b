package contract

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/clusterproto"
	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// Backlog is the failed messages that a new master loads after its workflows have started.
type Backlog = cluster.Backlog

// BacklogLeader is a CacheSync whose takeover does not wait for the transfer of failed messages. It is optional.
type BacklogLeader interface {
	// LeadWithBacklog is Lead, but may return held messages whose reason begins with this text in Lead.Backlog, which the caller must
	// close. With an empty text there is no backlog.
	LeadWithBacklog(ctx context.Context, term Term, reason string) (Lead, error)
}

// LeadWithBacklog calls the method of that name if the mirror has it, and otherwise Lead.
func LeadWithBacklog(ctx context.Context, mirror CacheSync, term Term, reason string) (Lead, error) {
	if leader, can := mirror.(BacklogLeader); can {
		return leader.LeadWithBacklog(ctx, term, reason)
	}
	return mirror.Lead(ctx, term)
}

// backlogDelay leaves the processors to the start of the workflows, before a backlog is sent.
const backlogDelay = 250 * time.Millisecond

func (s *cacheSyncServer) Lead(r *cachesyncv1.LeadRequest, stream cachesyncv1.CacheSyncService_LeadServer) error {
	lead, err := LeadWithBacklog(stream.Context(), s.impl, clusterproto.ToTerm(r.GetTerm()), r.GetBacklogReason())
	if err != nil {
		return toStatus(err)
	}
	send := func(entries []Entry, last *cachesyncv1.LeadResponse) (err error) {
		last.Entries, err = sendEntries(entries, func(entries []*mirrorv1.Entry) error {
			return stream.Send(&cachesyncv1.LeadResponse{Entries: entries})
		})
		if err != nil {
			return err
		}
		return stream.Send(last)
	}
	seal := &cachesyncv1.LeadResponse{Sealed: lead.Sealed.Proto(), TakenFrom: lead.TakenFrom}
	for _, term := range lead.Ended {
		seal.Ended = append(seal.Ended, term.Proto())
	}
	if lead.Backlog == nil {
		return send(lead.Entries, seal)
	}
	defer lead.Backlog.Close()
	seal.Backlog = &cachesyncv1.Backlog{Families: lead.Backlog.Families, Counts: lead.Backlog.Counts}
	if err := send(lead.Entries, seal); err != nil {
		return err
	}
	select {
	case <-time.After(backlogDelay):
	case <-stream.Context().Done():
		return toStatus(stream.Context().Err())
	}
	later, err := lead.Backlog.Load(stream.Context())
	if err != nil {
		return toStatus(err)
	}
	failed := moveMembersBack(later)
	if err := send(later[:failed], &cachesyncv1.LeadResponse{MembersFollow: true}); err != nil {
		return err
	}
	return send(later[failed:], &cachesyncv1.LeadResponse{})
}

// moveMembersBack puts the members of queues behind the other entries, and returns the number of those.
func moveMembersBack(entries []Entry) (others int) {
	for i := range entries {
		if !cluster.IsMember(entries[i].MessageID) {
			entries[others], entries[i] = entries[i], entries[others]
			others++
		}
	}
	return others
}

// Lead implements CacheSync.
func (c *CacheSyncClient) Lead(ctx context.Context, term Term) (Lead, error) {
	return c.LeadWithBacklog(ctx, term, "")
}

// LeadWithBacklog implements BacklogLeader. The backlog is the rest of the stream, which therefore outlives ctx.
func (c *CacheSyncClient) LeadWithBacklog(ctx context.Context, term Term, reason string) (lead Lead, err error) {
	failure := func(ctx context.Context, err error) error {
		if err != nil && ctx.Err() != nil {
			err = status.FromContextError(ctx.Err()).Err()
		}
		return fromStatus(ctx, c.plugin, "lead term "+term.String(), err)
	}
	streaming, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, cancel)()
	defer func() {
		if lead.Backlog == nil {
			cancel()
		}
	}()
	if ctx.Err() != nil {
		cancel()
	}
	stream, err := c.rpc.Lead(streaming, &cachesyncv1.LeadRequest{Term: term.Proto(), BacklogReason: reason})
	if err != nil {
		return Lead{}, failure(ctx, err)
	}
	entries, seal, err := receiveEntries(stream)
	if err == nil && seal == nil {
		err = errors.New("the answer ended before the seal")
	}
	if err != nil {
		return Lead{}, failure(ctx, err)
	}
	lead = Lead{Entries: entries, Sealed: clusterproto.ToPosition(seal.GetSealed()), TakenFrom: seal.GetTakenFrom()}
	for _, term := range seal.GetEnded() {
		lead.Ended = append(lead.Ended, clusterproto.ToTerm(term))
	}
	if b := seal.GetBacklog(); b != nil {
		rest := backlogStream{stream: stream, cancel: cancel, failure: failure}
		lead.Backlog = &Backlog{
			Families: b.GetFamilies(), Counts: b.GetCounts(), Close: cancel, Load: rest.all, LoadFailed: rest.failed, LoadMembers: rest.members,
		}
	}
	return lead, nil
}

// backlogStream is the answer to Lead behind the seal.
type backlogStream struct {
	stream  cachesyncv1.CacheSyncService_LeadClient
	cancel  func()
	failure func(context.Context, error) error
}

func (b backlogStream) all(ctx context.Context) ([]Entry, error) {
	entries, err := b.failed(ctx)
	if err == nil {
		err = b.members(ctx, func(members []Entry) { entries = append(entries, members...) })
	}
	return entries, err
}

func (b backlogStream) failed(ctx context.Context) ([]Entry, error) {
	defer context.AfterFunc(ctx, b.cancel)()
	entries, _, err := receiveEntries(b.stream)
	return entries, b.failure(ctx, err)
}

// members finds the stream ended if the plugin does not send them apart.
func (b backlogStream) members(ctx context.Context, take func([]Entry)) error {
	defer context.AfterFunc(ctx, b.cancel)()
	for {
		r, err := b.stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return b.failure(ctx, err)
		}
		take(toEntries(r.GetEntries()))
	}
}

// receiveEntries reads a stream up to its end, or to the announcement of a backlog or of members. seal is the response that had the seal, if any.
func receiveEntries(stream cachesyncv1.CacheSyncService_LeadClient) (_ []Entry, seal *cachesyncv1.LeadResponse, _ error) {
	var chunks [][]Entry // appending 100,000 entries one by one would take longer than receiving them
	for seal.GetBacklog() == nil {
		r, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, nil, err
		}
		if chunks = append(chunks, toEntries(r.GetEntries())); r.GetSealed() != nil {
			seal = r
		}
		if r.GetMembersFollow() {
			break
		}
	}
	return slices.Concat(chunks...), seal, nil
}
