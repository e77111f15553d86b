package cli

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

const (
	// quietFor is the delay before the first progress line, and saidEvery the interval between further lines.
	quietFor  = 2 * time.Second
	saidEvery = 5 * time.Second
)

// while prints progress lines to a terminal until the returned function is called. left describes the remaining work.
func while(ctx context.Context, w io.Writer, s screen, until time.Time, left func(context.Context) string) (done func()) {
	if s == (screen{}) { // a script reads the result only
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var telling sync.WaitGroup
	telling.Go(func() {
		for wait := quietFor; ; wait = saidEvery {
			select {
			case <-time.After(wait):
				if text := left(ctx); ctx.Err() == nil {
					fmt.Fprintf(w, "%s; at most until %s\n", text, clock(until.Round(time.Second)))
				}
			case <-ctx.Done():
				return
			}
		}
	})
	return func() {
		cancel()
		telling.Wait()
	}
}

// underWay reports how many messages the master still works on.
func underWay(dataDir func() (string, error)) func(context.Context) string {
	return func(ctx context.Context) string {
		s, err := askStatusOf(ctx, dataDir, true)
		if err != nil {
			return "the node does not report its progress"
		}
		workflows := s.Workflows
		for _, other := range s.Others {
			if other.NodeId == s.MasterId {
				workflows = other.GetStatus().GetWorkflows()
			}
		}
		return inHand(workflows)
	}
}

func inHand(workflows []*controlv1.WorkflowStatus) string {
	messages := uint64(0)
	for _, w := range workflows {
		messages += w.InFlight
	}
	return fmt.Sprintf("messages under way: %d", messages)
}
