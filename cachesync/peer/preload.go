package peer

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/internal/cluster/logentry"
	"github.com/understudy-ha/understudy/internal/clusterproto"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// preloadReplica is a Replica that can take a payload before its commit.
type preloadReplica interface {
	AcceptPreload(header cachesync.PreloadHeader, body io.Reader) (release func(), err error)
}

var (
	_ cachesync.PreloadPeers = (*Hub)(nil)
	_ preloadReplica         = (*cachesync.Replicator)(nil)
)

// SendPreload implements cachesync.PreloadPeers. Each payload has a dedicated line, on which its bytes follow the header unframed.
func (h *Hub) SendPreload(ctx context.Context, peer string, header cachesync.PreloadHeader, body ...[]byte) error {
	r, err := h.peers.find(peer)
	if err != nil {
		return err
	}
	s, err := h.dialLine(ctx, r)
	if err != nil {
		return err
	}
	err = s.call.Send(&mirrorv1.ReplicateRequest{Body: &mirrorv1.ReplicateRequest_Preload{Preload: &mirrorv1.Preload{
		Cluster: h.config.Cluster, Term: header.Term.Proto(), Id: header.ID, MessageId: header.MessageID, Size: header.Size,
		ExcerptAt: header.Excerpt.At, ExcerptFrom: header.Excerpt.From, ExcerptLength: header.Excerpt.Length,
		ExcerptChecksum: header.Excerpt.Checksum, Previous: header.Previous.Proto(),
	}}})
	if err != nil {
		return fmt.Errorf("send a payload to %s: %w", peer, err)
	}
	for _, part := range body {
		if _, err := s.call.conn.Write(part); err != nil {
			return fmt.Errorf("send a payload to %s: %w", peer, err)
		}
	}
	_, err = s.ReceiveAck()
	return err
}

// holdPreload passes a payload to the replica, which keeps it until the line ends.
func (s *service) holdPreload(call *lineServe, preload *mirrorv1.Preload) error {
	if preload.GetCluster() != s.hub.config.Cluster {
		s.hub.peers.drop(dropCluster)
		return fmt.Errorf("a preload of cluster %q", preload.GetCluster())
	}
	replica, takes := s.replica.(preloadReplica)
	if !takes {
		return errors.New("this node does not accept preloads")
	}
	release, err := replica.AcceptPreload(cachesync.PreloadHeader{
		ID: preload.GetId(), Term: clusterproto.ToTerm(preload.GetTerm()), MessageID: preload.GetMessageId(), Size: preload.GetSize(),
		Excerpt: logentry.Excerpt{
			At: preload.GetExcerptAt(), From: preload.GetExcerptFrom(), Length: preload.GetExcerptLength(), Checksum: preload.GetExcerptChecksum(),
		},
		Previous: clusterproto.ToPosition(preload.GetPrevious()),
	}, call.reader)
	if err != nil {
		return s.refuse(call, err)
	}
	defer release()
	if err := call.Send(&mirrorv1.ReplicateResponse{Body: &mirrorv1.ReplicateResponse_Ack{Ack: &mirrorv1.Ack{}}}); err != nil {
		return err
	}
	_, err = call.reader.ReadByte()
	return err
}
