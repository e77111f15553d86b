package host

import (
	"context"
	"fmt"
	"slices"
	"sort"
	"strings"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// mirror is the adapter's view of the cachesync plugin for one term.
type mirror struct {
	sync contract.CacheSync
	term contract.Term
	// lost is called when a commit is refused because another term writes.
	lost func(reason string)
	now  func() time.Time
	// waiting counts the goroutines that wait for a commit, or for room to send one.
	waiting atomic.Int64
}

var _ ports.Mirror = (*mirror)(nil)

// commit sends one change and waits until it is committed.
func (m *mirror) commit(ctx context.Context, op contract.Op) (contract.CommitResult, error) {
	return m.send(ctx, op)(ctx)
}

// send sends one change, unless ctx ends before there is room for it; the function that it returns waits until the change is committed.
func (m *mirror) send(ctx context.Context, op contract.Op) func(context.Context) (contract.CommitResult, error) {
	type outcome struct {
		result contract.CommitResult
		err    error
	}
	settled := make(chan outcome, 1)
	op.Time = m.now()
	m.waiting.Add(1)
	m.sync.Commit(ctx, m.term, op, false, func(result contract.CommitResult, err error) {
		settled <- outcome{result, err}
	})
	m.waiting.Add(-1)
	return func(ctx context.Context) (contract.CommitResult, error) {
		m.waiting.Add(1)
		defer m.waiting.Add(-1)
		select {
		case o := <-settled:
			return o.result, m.judge(op, o.result, o.err)
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		}
	}
}

// judge converts a rejected commit to an error, and closes the gate if another term writes the mirror.
func (m *mirror) judge(op contract.Op, result contract.CommitResult, err error) error {
	switch {
	case result == contract.NotLeading:
		m.lost("another term writes the mirror")
		return ports.ErrNotLeading
	case result == contract.Invalid:
		return fmt.Errorf("mirror message %s: %w: %w", op.MessageID, ports.ErrRefused, err)
	case err != nil:
		return fmt.Errorf("mirror message %s: %w", op.MessageID, err)
	}
	return nil
}

func received(entry ports.Entry) contract.Op {
	payload := entry.Payload
	if payload == nil {
		payload = []byte{}
	}
	return contract.Op{Kind: contract.OpReceived, MessageID: entry.MessageID, WorkflowID: entry.WorkflowID, Payload: payload, Receipt: entry.Receipt}
}

func (m *mirror) Receive(ctx context.Context, entry ports.Entry) (bool, error) {
	result, err := m.commit(ctx, received(entry))
	return result == contract.DoneBefore, err
}

// Pipelines implements ports.Mirror.
func (*mirror) Pipelines() bool { return true }

// Introduce implements ports.Mirror.
func (m *mirror) Introduce(ctx context.Context, entry ports.Entry) func(context.Context) (bool, error) {
	return m.sendReceived(ctx, entry, true)
}

// SendReceived implements ports.Mirror.
func (m *mirror) SendReceived(ctx context.Context, entry ports.Entry) func(context.Context) (bool, error) {
	return m.sendReceived(ctx, entry, false)
}

// SendDone implements ports.Mirror.
func (m *mirror) SendDone(ctx context.Context, messageID string) func(context.Context) error {
	committed := m.send(ctx, contract.Op{Kind: contract.OpDone, MessageID: messageID, Receipt: cluster.KeepReceipt})
	return func(ctx context.Context) error {
		_, err := committed(ctx)
		return err
	}
}

// sendReceived sends OpReceived, followed by OpProducing if the entry is in that state. more is set if another change follows immediately.
func (m *mirror) sendReceived(ctx context.Context, entry ports.Entry, more bool) func(context.Context) (bool, error) {
	op := received(entry)
	op.More = more || entry.State == cluster.EntryProducing
	taken, producing := m.send(ctx, op), func(context.Context) (contract.CommitResult, error) { return 0, nil }
	if entry.State == cluster.EntryProducing {
		producing = m.send(ctx, contract.Op{Kind: contract.OpProducing, MessageID: entry.MessageID, More: more})
	}
	return func(ctx context.Context) (bool, error) {
		result, err := taken(ctx)
		if err == nil && result != contract.DoneBefore { // Otherwise OpProducing was refused, too: do not wait for it.
			_, err = producing(ctx)
		}
		return result == contract.DoneBefore, err
	}
}

func (m *mirror) Step(ctx context.Context, messageID, step string, payload []byte, wait bool) error {
	op := contract.Op{Kind: contract.OpStepped, MessageID: messageID, Step: step, Payload: payload}
	if wait {
		_, err := m.commit(ctx, op)
		return err
	}
	if len(payload) > contract.MaxPayload {
		// Fail now: a later step that sends no payload would assume that the mirror has this one.
		return fmt.Errorf("mirror message %s: %w: it has %d bytes, at most %d can be mirrored", messageID, ports.ErrRefused, len(payload), contract.MaxPayload)
	}
	op.Time = m.now()
	m.sync.Commit(ctx, m.term, op, true, func(result contract.CommitResult, err error) {
		// A rejected step loses nothing: the service runs again. The next commit reports a lost term.
		_ = m.judge(op, result, err)
	})
	return nil
}

func (m *mirror) Producing(ctx context.Context, messageID string) error {
	_, err := m.commit(ctx, contract.Op{Kind: contract.OpProducing, MessageID: messageID})
	return err
}

func (m *mirror) Done(ctx context.Context, messageID string) error {
	return m.SendDone(ctx, messageID)(ctx)
}

func (m *mirror) Release(ctx context.Context, messageID string) error {
	_, err := m.commit(ctx, contract.Op{Kind: contract.OpReleased, MessageID: messageID})
	return err
}

func (m *mirror) Hold(ctx context.Context, messageID, reason string) error {
	_, err := m.commit(ctx, contract.Op{Kind: contract.OpHeld, MessageID: messageID, Reason: reason})
	return err
}

// Resume implements ports.Mirror. A plugin that does not support it rejects the change.
func (m *mirror) Resume(ctx context.Context, messageID string) error {
	_, err := m.commit(ctx, contract.Op{Kind: contract.OpResumed, MessageID: messageID})
	return err
}

// entries adds to each entry of the mirror how many masters have died since its last change. ended are the earlier terms, oldest first.
func entries(in []contract.Entry, ended []contract.Term) []ports.Entry {
	clean := endedCleanly(in)
	died := slices.DeleteFunc(slices.Clone(ended), func(t contract.Term) bool { return slices.Contains(clean, t.String()) })
	out := make([]ports.Entry, 0, len(in))
	for _, e := range in {
		before := sort.Search(len(died), func(i int) bool { return !died[i].Less(e.Position.Term) })
		out = append(out, ports.Entry{Entry: e, Takeovers: len(died) - before})
	}
	return out
}

// endedCleanly returns the terms whose master stopped cleanly, as ports.SurvivedMark lists them.
func endedCleanly(in []contract.Entry) []string {
	for _, e := range in {
		if e.MessageID == ports.SurvivedMark {
			return strings.Split(string(e.Payload), "\n")
		}
	}
	return nil
}
