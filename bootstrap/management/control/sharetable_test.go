package control

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// script has the state that a node reports in each second: running, idle (no state), beginning, halted, leaving, or "-" for no report.
// The last letter is repeated.
type script string

var scriptStates = map[byte]string{'r': "started", 'i': "", 'b': "starting", 'h': "stopped"}

func (text script) play(ctx context.Context, s *shares, node string) {
	for second := 0; ctx.Err() == nil; second++ {
		if letter := text[min(second, len(text)-1)]; letter != '-' {
			s.record(&controlv1.ReportShareRequest{Leaving: letter == 'l', Share: &controlv1.Share{NodeId: node, Workflows: []*controlv1.SharedWorkflow{
				{Id: "orders", State: scriptStates[letter]}, {Id: "other", State: "started"},
			}}})
		}
		time.Sleep(time.Second)
	}
}

func TestStopWaitsForEveryNode(t *testing.T) {
	for name, c := range map[string]struct {
		worker script
		// The stop is ordered half a second after the second at, and returns in the second ends.
		at, ends         int
		warning, failure string
	}{
		"a worker drains for long":              {worker: "rrrrrrrrrrrrrrrrrrrrh", at: 5, ends: 20},
		"a worker is starting":                  {worker: "iiiiibbbrh", at: 5, ends: 9},
		"a worker is about to start":            {worker: "-----ibrh", at: 5, ends: 8},
		"a worker does not run the workflow":    {worker: "i", at: 5, ends: 6},
		"a worker has not found the new master": {worker: "---rrh", at: 0, ends: 5},
		"a worker exits":                        {worker: "rrrrrrrl-", at: 5, ends: 7},
		"a worker exited long ago":              {worker: "rl-", at: 30, ends: 30},
		"a worker is cut off":                   {worker: "rrrrrr-", at: 5, ends: 10, failure: "w1 did not confirm"},
		"a worker was cut off long ago":         {worker: "rr-", at: 30, ends: 30, warning: "w1 has not reported for 30s"},
		"a worker was cut off while stopped":    {worker: "hh-", at: 30, ends: 30},
		"a worker was cut off hours ago":        {worker: "rr-", at: 4000, ends: 4000},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, end := context.WithCancel(t.Context())
				defer time.Sleep(time.Second) // the scripts end
				defer end()
				var s shares
				begun := time.Now()
				go script("h").play(ctx, &s, "master")
				go c.worker.play(ctx, &s, "w1")
				time.Sleep(time.Duration(c.at)*time.Second + 550*time.Millisecond)
				warnings, err := s.await(ctx, []string{"orders"}, true)
				if ends := int(time.Since(begun) / time.Second); ends != c.ends {
					t.Errorf("the stop returns in second %d, want %d", ends, c.ends)
				}
				if got := strings.Join(warnings, "\n"); (got == "") != (c.warning == "") || !strings.Contains(got, c.warning) {
					t.Errorf("warnings %q, want %q", got, c.warning)
				}
				if (err == nil) != (c.failure == "") || !strings.Contains(fmt.Sprint(err), c.failure) {
					t.Errorf("error %v, want %q", err, c.failure)
				}
			})
		})
	}
}

func TestSumCoversTheListedNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s shares
		for _, node := range []string{"missing", "a", "b"} {
			time.Sleep(shareLifetime * 2 / 3)
			s.record(&controlv1.ReportShareRequest{Share: &controlv1.Share{NodeId: node, Workflows: []*controlv1.SharedWorkflow{
				{Id: "orders", Received: 10, Produced: 6, Failed: 3, InFlight: 1}, {Id: "other", Received: 100},
			}}})
		}
		w := &controlv1.WorkflowStatus{Id: "orders", Received: 1, Stored: 5}
		if s.sum(w); w.Received != 20 || w.Produced != 12 || w.Failed != 6 || w.InFlight != 2 || w.Stored != 5 {
			t.Error(w)
		}
	})
}

func TestReloadListsTheWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		workers := awaitWorkers(t.Context(), "new", func(context.Context) []*controlv1.Share {
			follower := &controlv1.Share{NodeId: "w1", Worker: true, AdapterDigest: "old"}
			if time.Since(begun) > 2*ShareInterval {
				follower.AdapterDigest = "new"
			}
			return []*controlv1.Share{{NodeId: "master", AdapterDigest: "new"}, follower, {NodeId: "w2", Worker: true, AdapterDigest: "old"}}
		})
		if len(workers) != 2 || workers[0].State != NodeReloaded || workers[1].State != NodePending || workers[1].Reload.DigestBefore != "old" {
			t.Error(workers)
		}
	})
}
