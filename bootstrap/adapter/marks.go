package adapter

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// A workflow that an operator has stopped stays stopped under every master. So the mirror has a mark for each such workflow: an entry
// without a workflow, under an id that no message has. Marks go where messages go: to every standby, into snapshots, onto disk with
// cachesync.store=disk. Without a mirror the stop ends with the term.

// stopPrefix begins the ids of these marks. Message ids of sources begin with the path of their workflow, or are theirs alone.
const stopPrefix = "understudy/stopped/"

// markPrefix begins the ids of all other marks: no path of a workflow has two slashes in a row.
const markPrefix = "understudy//"

// IsMark reports whether an entry of the mirror is a mark: no message, but a note for the next master.
func IsMark(messageID string) bool {
	return strings.HasPrefix(messageID, stopPrefix) || strings.HasPrefix(messageID, markPrefix)
}

// WriteMark puts a text into the mirror under the id of a mark, in place of the text before.
func WriteMark(ctx context.Context, mirror Mirror, id, text string) error {
	err := mirror.Step(ctx, id, "written", []byte(text), true)
	if errors.Is(err, ErrRefused) { // it is the first time
		_, err = mirror.Receive(ctx, Entry{Entry: cluster.Entry{MessageID: id, State: cluster.EntryReceived, Payload: []byte(text), Received: time.Now()}})
	}
	return err
}

// StopMark says whether an entry of the mirror is the mark of a workflow that an operator has stopped, and of which.
func StopMark(messageID string) (workflow string, ok bool) {
	return strings.CutPrefix(messageID, stopPrefix)
}

// mark lets the mirror remember that a workflow is stopped.
func (r *run) mark(ctx context.Context, u *unit) error {
	id := stopPrefix + u.cfg.ID
	if r.stopMarks[u.cfg.ID] {
		return nil
	}
	ctx, cancel := r.markContext(ctx)
	defer cancel()
	err := r.write(ctx, r.adapter.log, id, "stopped", func(ctx context.Context) error {
		_, err := r.Mirror.Receive(ctx, Entry{Entry: cluster.Entry{
			MessageID: id, State: cluster.EntryReceived, Payload: []byte{}, Received: time.Now(),
		}})
		if err != nil {
			return err
		}
		// The hold lets operators see the mark. A mirror that refuses it has the mark all the same, or keeps nothing.
		err = r.Mirror.Hold(ctx, id, "an operator has stopped the workflow "+u.cfg.ID+"; bootstrap workflow start "+u.cfg.ID+" ends this")
		if errors.Is(err, ErrRefused) {
			return nil
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("workflow %s: the mirror could not be told that it is stopped, so the next master would start it: %w", u.cfg.ID, err)
	}
	r.stopMarks[u.cfg.ID] = true
	return nil
}

// unmark lets the mirror forget the stop of a workflow.
func (r *run) unmark(ctx context.Context, workflow string) error {
	if !r.stopMarks[workflow] {
		return nil
	}
	ctx, cancel := r.markContext(ctx)
	defer cancel()
	id := stopPrefix + workflow
	err := r.write(ctx, r.adapter.log, id, "released", func(ctx context.Context) error { return r.release(ctx, id) })
	if err != nil {
		return fmt.Errorf("workflow %s: the mirror could not be told that it is started, so the next master would not start it: %w", workflow, err)
	}
	delete(r.stopMarks, workflow)
	return nil
}

// markContext returns a context for writing a stop mark. That must be tried even if ctx has ended, and has a short time of its own.
func (r *run) markContext(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.options.Grace)
	stop := context.AfterFunc(r.receiving, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// takeMarks takes the marks out of what was in flight, and returns the rest. A mark of a workflow that this file does not
// have stays in the mirror: the next master's file may have it.
func (r *run) takeMarks(entries []Entry) (messages []Entry) {
	for _, e := range entries {
		if workflow, ok := StopMark(e.MessageID); ok {
			r.stopMarks[workflow] = true
			continue
		}
		if message, ok := strings.CutPrefix(e.MessageID, trialPrefix); ok {
			r.trials.unfinished[message] = string(e.Payload)
			continue
		}
		if strings.HasPrefix(e.MessageID, memoryPrefix) {
			r.memory.note(e.MessageID, string(e.Payload))
		}
		if !IsMark(e.MessageID) {
			messages = append(messages, e)
		}
	}
	return messages
}

// leaveStopped closes a workflow that an operator has stopped, before the start of the rest.
func (a *Adapter) leaveStopped(ctx context.Context, u *unit) {
	if err := u.workflow.node.close(ctx); err != nil {
		a.log.Warn("a workflow that is stopped could not be closed", "workflow", u.cfg.ID, "error", err)
	}
	u.state.Store(uint32(StateStopped))
	a.log.Warn("the workflow stays stopped, as an operator has asked for when another node led", "workflow", u.cfg.ID)
}

// postpone keeps a message in flight of a stopped workflow for that workflow's next start. A held or failed message becomes idle at
// once.
func (r *run) postpone(u *unit, e Entry) {
	r.countParts(u, &e)
	switch {
	case e.State == cluster.EntryHeld && isFailed(e):
		r.adopt(u, e)
	case e.State == cluster.EntryHeld:
		u.counters.held.Add(1)
		r.idle.add(e, idleHeld)
	default:
		r.backlog.addUndecided(e)
	}
}

// decideAll decides about the messages that were in flight while the workflow was stopped, before anything new comes in.
func (l *loop) decideAll() {
	for _, e := range l.run.backlog.takeUndecided(l.workflow.cfg.ID) {
		if err := l.takeOver(l.ctx, e); err != nil {
			l.workflow.log.Info("a message is left as it is", "message-id", e.MessageID, "reason", err)
		}
	}
}
