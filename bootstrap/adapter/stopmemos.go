package adapter

import (
	"context"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// A workflow that an operator has stopped stays stopped under every master. So the mirror has a memo for each such workflow: an entry
// without a workflow, under an id that no message has. Memos go where messages go: to every standby, into snapshots, onto disk with
// cachesync.store=disk. Without a mirror the stop ends with the term.

// stopMemos are those of one run. The adapter's lifecycle lock guards them.
type stopMemos struct {
	*run
	stopped map[string]bool
}

// add lets the mirror remember that a workflow is stopped.
func (s stopMemos) add(ctx context.Context, workflow string) error {
	id := ports.StopPrefix + workflow
	if s.stopped[workflow] {
		return nil
	}
	ctx, cancel := s.writeContext(ctx)
	defer cancel()
	// The hold lets operators see the memo. A mirror that refuses it either has the memo anyway or stores nothing.
	hold := ports.Held(id, "an operator has stopped the workflow "+workflow+"; bootstrap workflow start "+workflow+" ends this")
	if _, err := s.writer().Try(ctx, ports.NewMemo(id, ""), hold); err != nil {
		return fmt.Errorf("workflow %s: the mirror could not record that it is stopped, so the next master would start it: %w", workflow, err)
	}
	s.stopped[workflow] = true
	return nil
}

// remove lets the mirror forget the stop of a workflow.
func (s stopMemos) remove(ctx context.Context, workflow string) error {
	if !s.stopped[workflow] {
		return nil
	}
	ctx, cancel := s.writeContext(ctx)
	defer cancel()
	id := ports.StopPrefix + workflow
	err := s.writer().Release(ctx, id)
	if err != nil {
		return fmt.Errorf("workflow %s: the mirror could not record that it is started, so the next master would not start it: %w", workflow, err)
	}
	delete(s.stopped, workflow)
	return nil
}

// writeContext returns a context for writing a stop memo. That must be tried even if ctx has ended, and has a short time of its own.
func (s stopMemos) writeContext(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.Grace)
	stop := context.AfterFunc(s.Receiving, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// takeUp removes the memo of a stop on a node that led alone: it does not count here.
func (s stopMemos) takeUp(ctx context.Context, memo string) {
	if workflow, is := ports.StopMemo(memo); is && s.adapter.unit(workflow) != nil && !s.stopped[workflow] {
		s.stopped[workflow] = true
		err := s.remove(ctx, workflow)
		s.Log.Warn("a workflow was stopped by an operator on a node that led alone; it is not stopped here", "workflow", workflow, "error", err)
	}
}
