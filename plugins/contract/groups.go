package contract

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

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
		if bytes += len(ops[i].Payload) + entryOverhead; bytes > maxGroupBytes || checkOp(ops[i]) != nil {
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
		request.Packed = c.pack(ops)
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

func (c *commits) pack(ops []Op) *mirrorv1.Group {
	c.packing.Lock()
	defer c.packing.Unlock()
	for _, op := range ops {
		op.Reason = strings.ToValidUTF8(op.Reason, "\uFFFD")
		c.packer.Add(&op, logentry.Excerpt{})
	}
	packed := c.packer.Pack()
	packed.Rows = slices.Clone(packed.Rows) // another group may be packed before this one is sent
	return packed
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
func groupOf(r *cachesyncv1.CommitRequest, expander *loggroup.Expander) ([]logentry.Entry, error) {
	if r.GetPacked() != nil {
		return expander.Expand(r.GetPacked(), Position{})
	}
	group := make([]logentry.Entry, len(r.GetGroup()))
	for i, op := range r.GetGroup() {
		group[i].Op = clusterproto.ToOp(op)
	}
	return group, nil
}

// serveGroup commits the changes of a request, and responds when all are settled.
func serveGroup(ctx context.Context, r *cachesyncv1.CommitRequest, group []logentry.Entry, commit commitFunc, out *answers) {
	term, open := clusterproto.ToTerm(r.GetTerm()), len(group)
	answer := &cachesyncv1.CommitResponse{Sequence: r.GetSequence(), GroupResults: make([]cachesyncv1.CommitResult, open), GroupErrors: map[uint32]string{}}
	var mu sync.Mutex // guards open and answer
	for i := range group {
		op := group[i].Op
		op.More = r.GetMore() || i < len(group)-1
		commit(ctx, term, op, false, func(result CommitResult, err error) {
			mu.Lock()
			defer mu.Unlock()
			if answer.GroupResults[i] = cachesyncv1.CommitResult(result); err != nil {
				answer.GroupErrors[uint32(i)] = strings.ToValidUTF8(err.Error(), "\uFFFD")
			}
			if open--; open == 0 {
				out.add(answer)
			}
		})
	}
}
