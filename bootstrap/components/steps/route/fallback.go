package route

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/internal/redact"
)

// Fallback gives each part to its branches in turn, until one accepts it. It is safe for concurrent use.
//
// It takes no groups. After a crash the first branch might have a whole group, so none of that could go to another branch.
type Fallback struct {
	router
	ports.Singly
}

// NewFallback returns the producer for a valid step.
func NewFallback(step *steptree.Step, members bridge.Members) *Fallback {
	return &Fallback{router: router{members, step}}
}

// Idempotent is false: a repeat may reach another receiver.
func (*Fallback) Idempotent() bool { return false }

// Produce implements ports.Producer. A part that is bound to a branch goes there first. If all fail, it has the failure of the last branch.
func (f *Fallback) Produce(ctx context.Context, batch ports.Batch) error {
	a, err := f.begin(ctx, batch)
	if err != nil {
		return err
	}
	return a.walk(ctx)
}

func (a *attempt) walk(ctx context.Context) error {
	walks := make([]walk, len(a.progress))
	for i, p := range a.progress {
		walks[i] = walk{first: p.chosen, previous: errFailedBefore}
	}
	for _, bound := range []bool{true, false} {
		for branch := range a.Members {
			var due []int
			for i, p := range a.progress {
				if p.Furthest() < ports.Accepted && slices.Contains(walks[i].first, branch) == bound {
					due = append(due, i)
				}
			}
			if err := a.failOver(ctx, branch, due, walks); err != nil {
				return err
			}
		}
	}
	for i := range a.failed {
		a.bind(i, walks[i].holder)
	}
	return a.end()
}

var errFailedBefore = errors.New("the previous producer has failed in an earlier attempt")

// walk is the way of one part through the branches in one attempt.
type walk struct {
	// first is the branch that the part was bound to, and holder the first that may have it now. Both have at most one element.
	first, holder []int
	previous      error
}

// failOver gives parts to one branch. An error ends the attempt.
func (a *attempt) failOver(ctx context.Context, branch int, due []int, walks []walk) error {
	if len(due) == 0 {
		return nil
	}
	if ctx.Err() != nil { // the parts stay bound to the branch that has used up the time
		for _, i := range due {
			a.failed[i] = ctx.Err()
		}
		return nil
	}
	for _, i := range due {
		p := a.progress[i]
		if p.isExposed() { // the branches stand for one receiver
			p.RecordUnattributed()
		}
		if branch > 0 || len(p.chosen) > 0 { // an unbound part goes to the first branch anyway
			a.bind(i, []int{branch})
		}
	}
	if err := a.choices.commit(); err != nil {
		return err
	}
	bridge.CommitAccepted(ctx) // the parts that the previous branch has accepted
	batch := a.batchFor(branch, due)
	if branch > 0 {
		details := make([]string, len(due))
		for at, m := range batch.MessagesFor(message.WritesNowhere) {
			failure := a.withoutPath(walks[due[at]].previous)
			m.MetaSetMut(message.MetaFallbackError, redact.Shorten(redact.WithoutValues(failure), redact.MaxError))
			details[at] = redact.ErrorText(failure)
		}
		batch.SetFallbackDetails(details)
	}
	return a.review(branch, due, walks, a.send(ctx, branch, batch))
}

// review applies the result of a branch. An error ends the attempt.
func (a *attempt) review(branch int, due []int, walks []walk, result error) (end error) {
	for at, i := range due {
		w, reason := &walks[i], a.record(branch, i, at, result)
		switch {
		case reason == nil:
			delete(a.failed, i)
		case endsWork(reason):
			end = reason
		case branch == len(a.Members)-1:
			a.failed[i] = reason
		}
		if w.previous = reason; w.holder == nil && ports.StateAfter(reason) > ports.NotSent {
			w.holder = []int{branch}
		}
	}
	return end
}

// withoutPath returns a failure with the text that Benthos has, because mappings compare it and write it.
func (r *router) withoutPath(failure error) error {
	text := failure.Error()
	for _, leaf := range r.step.Leaves() {
		text = strings.TrimPrefix(text, leaf.Path+": produce: ")
	}
	return redact.Reworded(failure, text)
}
