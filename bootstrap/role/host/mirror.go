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
func (m *mirror) commit(ctx context.Context, op contract.Op) (done bool, err error) {
	result := m.Commit(ctx, []contract.Op{op})(ctx)[0]
	return result.Done, result.Err
}

// Commit implements ports.Mirror.
func (m *mirror) Commit(ctx context.Context, ops []contract.Op) ports.Committed {
	now := m.now()
	for i := range ops {
		ops[i].Time = now
	}
	results, settled := make([]ports.CommitResult, len(ops)), make(chan struct{})
	var count atomic.Int64
	m.waiting.Add(1)
	contract.CommitGroup(ctx, m.sync, m.term, ops, func(i int, result contract.CommitResult, err error) {
		results[i] = ports.CommitResult{Done: result == contract.DoneBefore && err == nil, Err: m.judge(ops[i].MessageID, result, err)}
		if int(count.Add(1)) == len(ops) {
			close(settled)
		}
	})
	m.waiting.Add(-1)
	return func(ctx context.Context) []ports.CommitResult {
		m.waiting.Add(1)
		defer m.waiting.Add(-1)
		select {
		case <-settled:
			return results
		case <-ctx.Done():
			return slices.Repeat([]ports.CommitResult{{Err: context.Cause(ctx)}}, len(ops))
		}
	}
}

// judge converts a rejected commit to an error, and closes the gate if another term writes the mirror.
func (m *mirror) judge(messageID string, result contract.CommitResult, err error) error {
	switch {
	case result == contract.NotLeading:
		m.lost("another term writes the mirror")
		return ports.ErrNotLeading
	case result == contract.Invalid:
		return fmt.Errorf("mirror message %s: %w: %w", messageID, ports.ErrRefused, err)
	case err != nil:
		return fmt.Errorf("mirror message %s: %w", messageID, err)
	case result == contract.NoRoom:
		return fmt.Errorf("mirror message %s: %s", messageID, result)
	}
	return nil
}

func (m *mirror) Receive(ctx context.Context, entry ports.Entry) (bool, error) {
	return m.commit(ctx, ports.Received(entry))
}

// Pipelines implements ports.Mirror.
func (*mirror) Pipelines() bool { return true }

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
		_ = m.judge(messageID, result, err)
	})
	return nil
}

func (m *mirror) Producing(ctx context.Context, messageID string) error {
	_, err := m.commit(ctx, contract.Op{Kind: contract.OpProducing, MessageID: messageID})
	return err
}

func (m *mirror) Done(ctx context.Context, messageID string) error {
	_, err := m.commit(ctx, contract.Op{Kind: contract.OpDone, MessageID: messageID, Receipt: cluster.KeepReceipt})
	return err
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
