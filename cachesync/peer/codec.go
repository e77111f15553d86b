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
	packer  loggroup.Packer
	// takesGroups is set unless the standby is of a version up to 0.5.0.
	takesGroups bool
}

func (e *batchEncoder) encode(b *cachesync.Batch) *mirrorv1.ReplicateRequest {
	e.batch.FirstIndex = 0
	if len(b.Entries) > 0 {
		e.batch.FirstIndex = b.Entries[0].Position.Index
		e.setEntries(b.Entries)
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
	if e.takesGroups {
		for i := range entries {
			e.packer.Add(&entries[i].Op, entries[i].Excerpt)
		}
		e.batch.Group = e.packer.Pack()
		return
	}
	e.batch.Entries = make([]*mirrorv1.LogEntry, len(entries))
	for i := range entries {
		e.batch.Entries[i] = &mirrorv1.LogEntry{Op: &mirrorv1.Op{}}
		clusterproto.FromOp(&entries[i].Op, e.batch.Entries[i].Op)
	}
}

// release drops the last batch's entries. It must follow each encode.
func (e *batchEncoder) release() { e.batch.Entries, e.batch.Group = nil, nil }

func batchFromProto(from *mirrorv1.Batch, term cluster.Term, expander *loggroup.Expander) (*cachesync.Batch, error) {
	b := &cachesync.Batch{Member: from.Committed != nil, Committed: clusterproto.ToPosition(from.Committed)}
	if from.InSyncSet != nil {
		record := translate.ToRecord(from.InSyncSet)
		b.Record = &record
	}
	b.Entries, b.Tail = translate.ToEntries(from, term), tailFromProto(from.Tail)
	var err error
	if from.Group != nil {
		b.Entries, err = expander.Expand(from.Group, cluster.Position{Term: term, Index: from.FirstIndex})
	}
	return b, err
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
