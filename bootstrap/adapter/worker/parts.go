package worker

import (
	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// The entry of a split-off part is how a new master knows that the parent has to leave the part out. If the part ends first, a memo takes
// the place of its entry until the parent has ended too.

// prepareEndOfPart is called before a message is recorded as done. If it is a part, each ancestor that the mirror has is also recorded as
// producing, for masters that do not know these memos. An ancestor that waits for an operator is not: any change would end its hold.
func (l *Loop) prepareEndOfPart(id string) {
	for part, is := record.ParsePartID(id); is; part, is = record.ParsePartID(id) {
		parent := part.Parent
		splits, forOperator := l.term.Table.HasSplits(parent)
		if splits && !forOperator {
			// A stop of the workflow must not interrupt this: only the refusal shows that the parent has ended, and that nothing would
			// remove the memo. If the term is halted, so is the end of the part.
			r, _ := l.lateWriter.Try(l.term.Work, ports.Change(cluster.OpProducing, parent))
			splits = r.Err == nil || l.term.IsReturned(parent)
		}
		if splits {
			l.term.writeSplitMemo(id)
		}
		id = parent
	}
}

// finishParts performs flow.FinishParts.
func (l *Loop) finishParts(e flow.FinishParts) {
	for _, id := range e.IDs {
		if e.Contained {
			l.term.writeSplitMemo(id)
		}
		if _, err := l.lateWriter.Done(l.term.Work, id); err != nil {
			l.Workflow.Log.Info("a part of a message is with on-error, and the next master gives it there again", "message-id", id, "reason", err)
			continue
		}
		l.term.ForgetNotes(id)
	}
}

// writeSplitMemo commits the memo of a part. Its text names the step that has failed the part, if that is known.
func (t *Term) writeSplitMemo(id string) {
	if t.Unmirrored {
		return
	}
	var by record.FailedStep
	t.Table.EditSplits(id, func(s *flow.Splits, p record.PartID) { by = s.By(p) })
	memo := record.SplitMemo(id, by)
	if _, err := t.Writer(t.Log).Write(t.Work, memo); err == nil && !t.Table.AddSplitMemo(id) {
		t.ReleaseSplitMemo(id) // the parent has ended meanwhile
	}
}

// ForgetSplits forgets the parts of a message that has ended, in the table and in the mirror.
func (t *Term) ForgetSplits(parent string) {
	for _, id := range t.Table.ForgetSplits(parent) {
		t.ReleaseSplitMemo(id)
	}
}

// ReleaseSplitMemo removes the memo of a part. If that is halted, the next master removes it.
func (t *Term) ReleaseSplitMemo(id string) { _ = t.Writer(t.Log).Release(t.Work, ports.SplitPrefix+id) }

// markParts performs flow.MarkParts.
func (t *task) markParts() {
	term := t.loop.term
	if len(term.Table.UnfinishedParts(t.id)) == 0 {
		return
	}
	_ = messageNotes{t}.Set(record.RepeatedNote, "true") // if that is halted, so is the next step
	for _, part := range term.Table.UnfinishedParts(t.id) {
		term.notes.keepFor(part.String())
		term.Table.MarkSent(part.String())
	}
}
