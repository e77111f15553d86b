package contract

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/understudy-ha/understudy/internal/clusterproto"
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
	request, encoded := &cachesyncv1.CommitRequest{Term: term.Proto(), More: more, Group: make([]*mirrorv1.Op, count)}, make([]mirrorv1.Op, count)
	for i := range ops {
		clusterproto.FromOp(&ops[i], &encoded[i])
		request.Group[i], encoded[i].Reason = &encoded[i], strings.ToValidUTF8(ops[i].Reason, "\uFFFD")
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
	if err := c.send(ctx, request, answer); err != nil {
		answer(nil, err)
	}
}

// serveGroup commits the changes of a request, and responds when all are settled.
func serveGroup(ctx context.Context, r *cachesyncv1.CommitRequest, commit commitFunc, out *answers) {
	term, open := clusterproto.ToTerm(r.GetTerm()), len(r.Group)
	answer := &cachesyncv1.CommitResponse{Sequence: r.GetSequence(), GroupResults: make([]cachesyncv1.CommitResult, open), GroupErrors: map[uint32]string{}}
	var mu sync.Mutex // guards open and answer
	for i, encoded := range r.Group {
		op := clusterproto.ToOp(encoded)
		op.More = r.GetMore() || i < len(r.Group)-1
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
