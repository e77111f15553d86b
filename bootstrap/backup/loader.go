package backup

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/lists"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/entryops"
	"github.com/understudy-ha/understudy/internal/cluster/reserve"
	"github.com/understudy-ha/understudy/internal/clusterproto"
	"github.com/understudy-ha/understudy/internal/logid"
	"github.com/understudy-ha/understudy/plugins/contract"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// identityMemo has the identity of the cluster, which a copy does not inherit.
const identityMemo = ports.MemoryPrefix + "cluster"

// loader commits the chunks of a backup as ordinary changes, which every mirror supports.
type loader struct {
	mirror contract.CacheSync
	term   contract.Term
	isCopy bool
	// entries are those that it has written, and ids their ids.
	entries []ports.Entry
	ids     map[string]bool
}

// load returns the complete memo. It replaces left: routine memos, or the entries of an interrupted attempt, which may lack their steps.
func (l *loader) load(ctx context.Context, dataDir string, memo state, left []ports.Entry) (state, error) {
	ops := []contract.Op{{Kind: contract.OpReceived, MessageID: ports.RestoredMemo, Payload: memo.encode(), Time: time.Now()}}
	for _, e := range left {
		if e.MessageID != ports.RestoredMemo {
			ops = append(ops, contract.Op{Kind: contract.OpReleased, MessageID: e.MessageID, Time: time.Now()})
		}
	}
	if _, err := l.commit(ctx, ops); err != nil {
		return memo, err
	}
	for number := range memo.Backup.Chunks {
		path := filepath.Join(dataDir, chunkFile(number))
		if err := l.loadChunk(ctx, path); err != nil {
			return memo, fmt.Errorf("%s: %w", path, err)
		}
	}
	memo.MarkUntil = time.Now().Add(memo.MarkFor)
	_, err := l.commit(ctx, []contract.Op{{Kind: contract.OpStepped, MessageID: ports.RestoredMemo, Step: "written", Payload: memo.encode(), Time: time.Now()}})
	return memo, err
}

func (l *loader) loadChunk(ctx context.Context, path string) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var chunk mirrorv1.SnapshotChunk
	if err := chunk.UnmarshalVT(content); err != nil {
		return err
	}
	var entries []contract.Entry
	var ops []contract.Op
	for _, stored := range chunk.GetEntries() {
		e := clusterproto.ToEntry(stored)
		if l.omits(e.MessageID) {
			continue
		}
		if l.ids[e.MessageID] = true; e.FinishedElsewhere {
			ops = append(ops, finishedOps(e.MessageID, e.WorkflowID, e.Receipt, e.Changed)...)
			continue
		}
		e.PossibleDuplicate = !ports.IsMemo(e.MessageID) || cluster.IsMember(e.MessageID) // the lost cluster may have delivered it after the backup
		entries, ops = append(entries, e), append(ops, entryops.Of(&e)...)
		if id, isList := lists.DoubtMemo(e.MessageID); isList && !l.ids[id] { // it may also have sent other values of these keys
			doubt := contract.Entry{MessageID: id, State: cluster.EntryReceived, Payload: []byte{}, Received: e.Received, Changed: e.Received}
			l.ids[id] = true
			entries, ops = append(entries, doubt), append(ops, entryops.Of(&doubt)...)
		}
	}
	for _, done := range chunk.GetDone() {
		if !l.ids[done.GetMessageId()] { // otherwise the id has expired, and a later message has it; a snapshot has its entries first
			ops = append(ops, finishedOps(done.GetMessageId(), done.GetWorkflowId(), done.GetReceipt(), time.UnixMilli(done.GetTimeUnixMillis()))...)
		}
	}
	doneBefore, err := l.commit(ctx, ops)
	for _, e := range entries {
		if !doneBefore[e.MessageID] {
			l.entries = append(l.entries, ports.Entry{Entry: e})
		}
	}
	return err
}

// omits reports whether an entry is not restored. The master asks for a reserve again when its workflows open. Before that, the reserve
// would take room from the backup, whose messages come in another order than they were admitted. A postponed message gets no further
// attempts, because the lost cluster may have delivered it, or newer data.
func (l *loader) omits(id string) bool {
	if record.ParseMemo(id).Key == record.PostponedNote {
		return true
	}
	return id == ports.RestoredMemo || id == ports.SurvivedMemo || id == reserve.Memo || l.isCopy && id == identityMemo
}

// finishedOps returns the changes that put an id into the dedupe window.
func finishedOps(id, workflow, receipt string, at time.Time) []contract.Op {
	return []contract.Op{
		{Kind: contract.OpReceived, MessageID: id, WorkflowID: workflow, Receipt: receipt, Time: at},
		{Kind: contract.OpDone, MessageID: id, Receipt: cluster.KeepReceipt, Time: at},
	}
}

// commit sends changes together, and waits for all. It returns the ids that the mirror knows as finished, and whose changes it has refused.
func (l *loader) commit(ctx context.Context, ops []contract.Op) (doneBefore map[string]bool, _ error) {
	results, failures, settled := make([]contract.CommitResult, len(ops)), make([]error, len(ops)), make(chan struct{}, len(ops))
	for i, op := range ops {
		l.mirror.Commit(ctx, l.term, op, false, func(result contract.CommitResult, err error) {
			results[i], failures[i] = result, err
			settled <- struct{}{}
		})
	}
	for range ops {
		select {
		case <-settled:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	doneBefore = map[string]bool{}
	for i, result := range results {
		switch id := ops[i].MessageID; {
		case result == contract.DoneBefore, result == contract.Invalid && doneBefore[id]:
			doneBefore[id] = true
		case failures[i] != nil:
			return nil, fmt.Errorf("mirror message %s: %w", logid.Of(id), failures[i])
		case result != contract.Committed:
			return nil, fmt.Errorf("mirror message %s: %s", logid.Of(id), result)
		}
	}
	return doneBefore, nil
}
