package ledger

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/idtag"
)

// This file applies the idtag.Rule of each workflow. Rules are derived from their memos, so no snapshot or store has them.

// ErrIDLimit explains the verdict NoRoom.
var ErrIDLimit = errors.New("the workflow has as many ids within remember as the mirror keeps, so new messages wait; raise cachesync.dedupe.count")

// noteRule is called when an entry has changed, or with a nil payload when it has left the table.
func (w *window) noteRule(id string, payload []byte) {
	workflow, isRule := strings.CutPrefix(id, idtag.RuleMemo)
	if !isRule {
		return
	}
	w.rules[workflow], w.nextExpiry = idtag.ParseRule(string(payload)), 0
	if i, found := w.search(workflow); found {
		w.queues[i].spare, w.queues[i].preferred = 0, w.rules[workflow].Preferred
	}
}

// extended returns limits whose time is at least that of the rule of a workflow.
func (w *window) extended(workflow string, l Limits) Limits {
	l.DedupeTime = max(l.DedupeTime, w.rules[workflow].Remember)
	return l
}

// aliasLimits returns the limits for a message-id with this idtag.Tag.Remember.
func (w *window) aliasLimits(workflow string, remember time.Duration) Limits {
	return w.extended(workflow, w.limits.remembering(remember))
}

// idLimits returns the limits for the id of a message with this receipt.
func (w *window) idLimits(workflow, receipt string) Limits {
	return w.extended(workflow, w.limits.ForReceipt(receipt))
}

// Expired reports whether a finished id would have left the dedupe window by nowMilli.
func (t *Table) Expired(f *Finished, nowMilli int64) bool {
	return t.finished.idLimits(f.WorkflowID, f.Receipt).Expired(f.UnixMilli, nowMilli)
}

// countSpare returns how many of the oldest ids of a queue have no tag, or one whose time is over.
func (w *window) countSpare(q *queue, nowMilli int64) int {
	skip := q.spare
	for _, block := range q.blocks {
		for i := skip; i < len(block); i++ {
			tag := idtag.Of(block[i].Receipt)
			if tag.Kind != 0 && !w.aliasLimits(q.workflow, tag.Remember).Expired(block[i].UnixMilli, nowMilli) {
				return q.spare
			}
			q.spare++
		}
		skip = max(skip-len(block), 0)
	}
	return q.spare
}

// mayForgetOldest reports whether a queue above the limit drops an id. If its workflow waits, only the writer applies the limit: a standby
// with a lower one, as while that is being raised, must not forget what the master has kept.
func (w *window) mayForgetOldest(q *queue, nowMilli int64) bool {
	if w.restoring {
		return !q.oldest().isTagged()
	}
	return !w.rules[q.workflow].Waits || w.countSpare(q, nowMilli) > 0
}

// endRestore applies the limit to the tagged ids of a snapshot, when all rules are known.
func (w *window) endRestore() {
	w.restoring = false
	for _, q := range slices.Clone(w.queues) {
		if q.len() > 0 {
			last := q.blocks[len(q.blocks)-1]
			w.makeRoom(q, last[len(last)-1].UnixMilli)
		}
	}
}

// idsInUse counts the ids that a waiting workflow must keep, including those of its unfinished messages.
func (t *Table) idsInUse(workflow string, nowMilli int64) int {
	w, used := &t.finished, int(t.unfinished[workflow])
	if i, found := w.search(workflow); found {
		used += w.queues[i].len() - w.countSpare(w.queues[i], nowMilli)
	}
	return used
}

// lacksRoom reports whether the reception of a new message has to wait. That of a restore or an adoption claims nothing, and never waits.
func (t *Table) lacksRoom(op *cluster.Op) bool {
	waits := op.Step == idtag.Claim && t.finished.rules[op.WorkflowID].Waits
	return waits && t.idsInUse(op.WorkflowID, op.Time.UnixMilli()) >= t.finished.limits.DedupeCount
}

// FinishedUse returns, for each workflow that waits at the limit of ids, how many percent of that limit it uses.
func (t *Table) FinishedUse(nowMilli int64) map[string]int64 {
	use, limit := map[string]int64{}, t.finished.limits.DedupeCount
	for workflow, rule := range t.finished.rules {
		switch {
		case !rule.Waits:
		case limit > 0:
			use[workflow] = 100 * int64(t.idsInUse(workflow, nowMilli)) / int64(limit)
		default:
			use[workflow] = 100
		}
	}
	return use
}
