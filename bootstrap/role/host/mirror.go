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
	"github.com/understudy-ha/understudy/internal/logid"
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

// Commit implements ports.Mirror. A plugin that takes no groups gets the changes one by one, and refuses those that it does not know.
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
		return fmt.Errorf("mirror message %s: %w: %w", logid.Of(messageID), ports.ErrRefused, err)
	case err != nil:
		return fmt.Errorf("mirror message %s: %w", logid.Of(messageID), err)
	case result == contract.NoRoom:
		return fmt.Errorf("mirror message %s: %s", logid.Of(messageID), result)
	}
	return nil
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

// endedCleanly returns the terms whose master stopped cleanly, as ports.SurvivedMemo lists them.
func endedCleanly(in []contract.Entry) []string {
	for _, e := range in {
		if e.MessageID == ports.SurvivedMemo {
			return strings.Split(string(e.Payload), "\n")
		}
	}
	return nil
}
