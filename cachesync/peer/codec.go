package peer

import (
	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/cachesync/translate"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/clusterproto"
	"github.com/understudy-ha/understudy/internal/loggroup"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// batchEncoder converts batches to protocol messages. It reuses the previous message's memory, which is safe because Send serialises a
// message before it returns.
type batchEncoder struct {
	request mirrorv1.ReplicateRequest
	body    mirrorv1.ReplicateRequest_Batch
	batch   mirrorv1.Batch
}

func (e *batchEncoder) encode(b *cachesync.Batch) *mirrorv1.ReplicateRequest {
	e.batch.FirstIndex, e.batch.Preloaded = 0, b.Preloaded
	if len(b.Entries) > 0 {
		e.batch.FirstIndex = b.Entries[0].Position.Index
		e.setEntries(b.Entries)
	}
	if len(b.Groups) > 0 {
		e.batch.FirstIndex = b.Groups[0].First().Index
	}
	for _, group := range b.Groups {
		e.batch.Groups = append(e.batch.Groups, group.Packed())
	}
	e.batch.Tail, e.batch.Committed = tailToProto(b.Tail), nil
	if b.Member {
		e.batch.Committed = b.Committed.Proto()
	}
	e.batch.InSyncSet = nil
	if b.Record != nil {
		e.batch.InSyncSet = translate.FromRecord(*b.Record)
	}
	e.body.Batch = &e.batch
	e.request.Body = &e.body
	return &e.request
}

func (e *batchEncoder) setEntries(entries []ledger.LogEntry) {
	e.batch.Entries = make([]*mirrorv1.LogEntry, len(entries))
	for i := range entries {
		e.batch.Entries[i] = &mirrorv1.LogEntry{Op: &mirrorv1.Op{}}
		clusterproto.FromOp(&entries[i].Op, e.batch.Entries[i].Op)
	}
}

// release drops the last batch's entries. It must follow each encode.
func (e *batchEncoder) release() { e.batch.Entries, e.batch.Groups = nil, nil }

func batchFromProto(from *mirrorv1.Batch, term cluster.Term) (*cachesync.Batch, error) {
	b := &cachesync.Batch{Member: from.Committed != nil, Committed: clusterproto.ToPosition(from.Committed), Preloaded: from.Preloaded}
	if from.InSyncSet != nil {
		record := translate.ToRecord(from.InSyncSet)
		b.Record = &record
	}
	b.Entries, b.Tail = translate.ToEntries(from, term), tailFromProto(from.Tail)
	next := cluster.Position{Term: term, Index: from.FirstIndex}
	for _, packed := range from.Groups {
		group, err := loggroup.Expand(packed, next)
		if err != nil {
			return nil, err
		}
		b.Groups, next.Index = append(b.Groups, group), group.Last().Index+1
	}
	return b, nil
}

func tailToProto(entries []ledger.LogEntry) (tail []*mirrorv1.LogEntry) {
	for i := range entries {
		tail = append(tail, &mirrorv1.LogEntry{Position: entries[i].Position.Proto(), Op: &mirrorv1.Op{}})
		clusterproto.FromOp(&entries[i].Op, tail[i].Op)
	}
	return tail
}

func tailFromProto(tail []*mirrorv1.LogEntry) (entries []ledger.LogEntry) {
	for _, e := range tail {
		entries = append(entries, ledger.LogEntry{Position: clusterproto.ToPosition(e.GetPosition()), Op: clusterproto.ToOp(e.GetOp())})
	}
	return entries
}
