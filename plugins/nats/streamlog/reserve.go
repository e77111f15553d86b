package streamlog

import (
	"strings"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/reserve"
)

// overdraft is what a writer has admitted although the stream was full. It is counted apart from the table, which steps may have enlarged.
type overdraft struct {
	// taken has the bytes of each such entry, by its id.
	taken map[string]int64
	// inherited has the ids that hasInherited has not ruled out, by workflow. It is nil until it is needed.
	inherited map[string][]string
}

// Admits reports whether the stream has room for a reception. A full stream has a reserve for what the messages in flight need in order to
// finish: memos, which have no workflow, and split-off parts, whose ids are PARENT!POSITION. Half of it is also open to the new messages of
// a workflow with inherited ones, because its source may deliver those only after the new ones. Apart from that, there may be a reserve
// for workflows and queues that hold little.
func (w *Writer) Admits(op *cluster.Op) bool {
	if cluster.IsMember(op.MessageID) {
		return w.has(op.MessageID) || w.admitsMember(op)
	}
	if !w.Full(op.Size()) {
		w.reserve.taken = nil
		return true
	}
	if w.has(op.MessageID) {
		return true // the entry keeps its payload
	}
	if w.holdsLittle(op, w.capacity()) {
		return true
	}
	if op.WorkflowID == "" || w.has(op.MessageID[:max(0, strings.LastIndexByte(op.MessageID, '!'))]) {
		return w.takeReserve(op, w.room/64)
	}
	return w.hasInherited(op.WorkflowID) && w.takeReserve(op, w.room/128)
}

// admitsMember is Admits for a new member of a queue. Queues leave a quarter of the room, because their deliveries are messages too.
func (w *Writer) admitsMember(op *cluster.Op) bool {
	quarter := w.capacity() / 4
	if !w.Full(op.Size() + int(quarter)) {
		return true
	}
	fitsAsMessage := !w.Full(op.Size()) || w.holdsLittle(op, w.capacity())
	return fitsAsMessage && w.holdsLittle(op, w.capacity()-quarter)
}

// keepsReserve reports whether the host has asked for a reserve for workflows that hold little.
func (w *Writer) keepsReserve() bool {
	memo, _ := w.table.Entry(reserve.Memo)
	return len(memo.Payload) > 0
}

// capacity is the table's share of the stream, without the reserve for workflows.
func (w *Writer) capacity() int64 {
	if w.keepsReserve() {
		return reserve.Within(w.room / 8 * 3)
	}
	return w.room / 8 * 3
}

// holdsLittle reports whether a reception may use the reserve that a limit has for workflows.
func (w *Writer) holdsLittle(op *cluster.Op, limit int64) bool {
	return op.WorkflowID != "" && w.keepsReserve() && w.table.Use().Admits(limit, int64(w.table.FinishedBytes()), op.WorkflowID, int64(op.Size()))
}

// Usage reports the use of the table's share of the stream. It is zero if the stream has no limit.
func (w *Writer) Usage() reserve.Report {
	if w.room == 0 {
		return reserve.Report{}
	}
	report := w.table.Use().Report(w.capacity())
	report.Used += int64(w.table.FinishedBytes())
	return report
}

func (w *Writer) has(id string) bool {
	_, found := w.table.Entry(id)
	return found
}

// takeReserve returns false if more than limit would then be taken.
func (w *Writer) takeReserve(op *cluster.Op, limit int64) bool {
	for id, size := range w.reserve.taken {
		if w.has(id) {
			limit -= size
		} else {
			delete(w.reserve.taken, id)
		}
	}
	size := int64(op.Size()) - max(0, w.free())
	if size > limit {
		return false
	}
	if w.reserve.taken == nil {
		w.reserve.taken = map[string]int64{}
	}
	w.reserve.taken[op.MessageID] = size
	return true
}

// hasInherited reports whether a workflow has a message that is unchanged since an earlier term, and does not wait for an operator.
func (w *Writer) hasInherited(workflow string) bool {
	r := &w.reserve
	if r.inherited == nil {
		r.inherited = map[string][]string{}
		for _, e := range w.table.Entries() {
			r.inherited[e.WorkflowID] = append(r.inherited[e.WorkflowID], e.MessageID)
		}
	}
	for ; len(r.inherited[workflow]) > 0; r.inherited[workflow] = r.inherited[workflow][1:] {
		if e, found := w.table.Entry(r.inherited[workflow][0]); found && e.Position.Term != w.term && e.State != cluster.EntryHeld {
			return true
		}
	}
	return false
}
