package worker

import (
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
)

// This file speeds up a workflow in which each call of the producer needs its own commit. The services of the next messages run together,
// and one commit records all their results. Each later commit only ends one message and marks the next.

// A worker serves at most maxServedAhead messages ahead, and only as many as it writes in maxLead at its present rate. So the services of
// a workflow with a slow receiver run in their turn.
const (
	maxServedAhead = 64
	maxLead        = 50 * time.Millisecond
)

// servedRound is a message and those that were served ahead with it.
type servedRound struct {
	began    time.Time
	messages int
}

// next returns the largest size of the round that follows this one.
func (r servedRound) next(now time.Time) int {
	withinLead := maxLead * time.Duration(r.messages) / max(now.Sub(r.began), 1)
	return min(int(withinLead), 2*r.messages, maxServedAhead)
}

// beginsRound reports whether the task may lead a new round. The tasks of the previous round may not: their results are committed.
func (t *task) beginsRound(pace flow.Pace) bool {
	return pace.ServesAhead && t.place != nil && t.loop.Workflow.Config.Pool == 1 && t.hasUnsavedResult()
}

func (t *task) hasUnsavedResult() bool {
	_, records := t.request.(flow.RecordProducing)
	return records && len(t.deferred) > 0
}

// serveAhead runs the services of the next tasks, and commits their results with the produce of t. It returns those tasks.
func (w *worker) serveAhead(t *task, pace flow.Pace) (followers []*task) {
	now := time.Now()
	w.putDown(t)
	defer w.attach(t)
	round, _ := w.recruit([]*task{t}, pace, w.round.next(now))
	w.round = servedRound{began: now, messages: len(round)}
	followers = round[1:]
	saving := slices.DeleteFunc(slices.Clone(followers), func(f *task) bool { return !f.hasUnsavedResult() })
	for _, f := range saving {
		f.savesAhead = true
	}
	w.commit(slices.Insert(saving, 0, t)...)
	for _, f := range followers {
		f.savesAhead = false
	}
	return followers
}
