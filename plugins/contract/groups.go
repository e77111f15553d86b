package contract

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/understudy-ha/understudy/internal/cluster/logentry"
	"github.com/understudy-ha/understudy/internal/clusterproto"
	"github.com/understudy-ha/understudy/internal/loggroup"
	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// maxGroupBytes bounds a request with several changes. A larger change travels alone.
const maxGroupBytes = 1 << 20

// CommitGroup is CacheSync.Commit for several changes, which it keeps in order. A plugin that supports it gets them in one request, and
// returns one response. settle is called once for each change, with its index.
func CommitGroup(ctx context.Context, to CacheSync, term Term, ops []Op, settle func(i int, result CommitResult, err error)) {
	client, remote := to.(*CacheSyncClient)
	for next := 0; next < len(ops); {
		first, n := next, 0
		if remote && client.commits.takesGroups.Load() {
			n = fitInRequest(ops[first:])
		}
		if next += max(n, 1); n > 1 {
			client.commits.commitGroup(ctx, term, ops[first:next], next < len(ops), func(i int, result CommitResult, err error) { settle(first+i, result, err) })
			continue
		}
		op := ops[first]
		op.More = next < len(ops)
		to.Commit(ctx, term, op, false, func(result CommitResult, err error) { settle(first, result, err) })
	}
}

// fitInRequest returns how many changes, from the first on, one request can carry.
func fitInRequest(ops []Op) int {
	bytes := 0
	for i := range ops {
		if bytes += len(ops[i].Payload) + len(ops[i].Receipt) + entryOverhead; bytes > maxGroupBytes || checkOp(ops[i]) != nil {
			return i
		}
	}
	return len(ops)
}

// commitGroup sends changes in one request.
func (c *commits) commitGroup(ctx context.Context, term Term, ops []Op, more bool, settle func(int, CommitResult, error)) {
	count := len(ops)
	request, cost := &cachesyncv1.CommitRequest{Term: term.Proto(), More: more}, 0
	for i := range ops {
		cost += len(ops[i].Payload) + entryOverhead
	}
	if c.takesPacked.Load() {
		request.Packed = packOps(ops)
	} else {
		request.Group = listOps(ops)
	}
	answer := func(r *cachesyncv1.CommitResponse, err error) {
		if err == nil && len(r.GetGroupResults()) != count {
			err = fmt.Errorf("plugin %s: commit: %d results for %d changes", c.plugin, len(r.GetGroupResults()), count)
		}
		for i := range count {
			if err != nil {
				settle(i, 0, err)
				continue
			}
			result, err := c.outcome(r.GroupResults[i], r.GroupErrors[uint32(i)])
			settle(i, result, err)
		}
	}
	if err := c.send(ctx, request, int64(cost), answer); err != nil {
		answer(nil, err)
	}
}

func packOps(ops []Op) *mirrorv1.Group {
	var e logentry.Entry
	return loggroup.Pack(len(ops), func(i int) *logentry.Entry {
		e.Op = ops[i]
		e.Op.Reason = strings.ToValidUTF8(e.Op.Reason, "\uFFFD")
		return &e
	})
}

// listOps encodes a group for a plugin that does not take it packed.
func listOps(ops []Op) []*mirrorv1.Op {
	list, encoded := make([]*mirrorv1.Op, len(ops)), make([]mirrorv1.Op, len(ops))
	for i := range ops {
		clusterproto.FromOp(&ops[i], &encoded[i])
		list[i], encoded[i].Reason = &encoded[i], strings.ToValidUTF8(ops[i].Reason, "\uFFFD")
	}
	return list
}

// groupOf returns the changes of a request, without positions. There are none if the request is for a single change.
func groupOf(r *cachesyncv1.CommitRequest) ([]logentry.Entry, error) {
	if r.GetPacked() != nil {
		group, err := loggroup.Expand(r.GetPacked(), Position{})
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(group.Entries(), func(e logentry.Entry) bool { return e.Excerpt.Omitted }) {
			return nil, errors.New("a group of the host must have its payloads without excerpts")
		}
		return group.Entries(), nil
	}
	group := make([]logentry.Entry, len(r.GetGroup()))
	for i, op := range r.GetGroup() {
		group[i].Op = clusterproto.ToOp(op)
	}
	return group, nil
}

// serveGroup commits the changes of a request, and responds when all are settled.
func serveGroup(ctx context.Context, r *cachesyncv1.CommitRequest, group []logentry.Entry, to CacheSync, out *answers) {
	term, sequence := clusterproto.ToTerm(r.GetTerm()), r.GetSequence()
	respond := func(outcomes []logentry.Outcome) { out.add(groupResponse(sequence, outcomes)) }
	for i := range group {
		group[i].Op.More = r.GetMore() || i < len(group)-1
	}
	if committer, ok := to.(logentry.GroupCommitter); ok {
		committer.CommitGroup(term, group, respond)
		return
	}
	outcomes := make([]logentry.Outcome, len(group))
	var settled atomic.Int64
	for i := range group {
		to.Commit(ctx, term, group[i].Op, false, func(result CommitResult, err error) {
			outcomes[i] = logentry.Outcome{Result: result, Err: err}
			if int(settled.Add(1)) == len(outcomes) {
				respond(outcomes)
			}
		})
	}
}

func groupResponse(sequence uint64, outcomes []logentry.Outcome) *cachesyncv1.CommitResponse {
	r := &cachesyncv1.CommitResponse{Sequence: sequence, GroupResults: make([]cachesyncv1.CommitResult, len(outcomes)), GroupErrors: map[uint32]string{}}
	for i, o := range outcomes {
		r.GroupResults[i] = cachesyncv1.CommitResult(o.Result)
		if o.Err != nil {
			r.GroupErrors[uint32(i)] = strings.ToValidUTF8(o.Err.Error(), "\uFFFD")
		}
	}
	return r
}
