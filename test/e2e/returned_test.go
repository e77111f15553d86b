package e2e_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
	"github.com/understudy-ha/understudy/test/freeport"
)

const returningAdapter = `adapter:
  id: e2e
  channels:
    - workflows:
        - id: requests
          acknowledge: late
          consumer: {http: {address: %[1]q, path: /orders}}
          producer: {http: {url: %[2]q, retries: 0}}
        - id: files
          consumer: {fs: {directory: %[3]q, poll: 20ms}}
          producer: {http: {url: %[2]q, retries: 0}}
`

// awaitCounts waits until the overview and the history of every node have these counts of a workflow.
func awaitCounts(t *testing.T, c *cluster.Cluster, workflow string, want *controlv1.OutcomeCounts) {
	t.Helper()
	eventually(t, fmt.Sprintf("all nodes count %v for %s", want, workflow), func() error {
		for _, node := range c.Nodes {
			control, err := node.Control()
			if err != nil {
				return err
			}
			activity, err := control.Activity(t.Context())
			control.Close()
			if got := activity.GetWorkflows()[workflow].GetOutcomes().GetMessages(); err != nil || !proto.Equal(got, want) {
				return errors.Join(err, fmt.Errorf("the overview of %s has %v", node.ID, got))
			}
			listed := map[string]uint64{}
			found := askJSON(t, node, &historyv1.SearchHistoryResponse{}, "history", "--workflow", workflow).Messages
			for _, m := range found {
				listed[m.Outcome]++
			}
			recorded := &controlv1.OutcomeCounts{
				Received: uint64(len(found)), Delivered: listed["delivered"], Returned: listed["returned"], InFlight: listed["in-flight"],
			}
			if !proto.Equal(recorded, want) {
				return fmt.Errorf("the history of %s has %v", node.ID, listed)
			}
		}
		return nil
	})
}

// Three requests go back to their senders during an outage, and are repeated one by one, each to another master. A file waits meanwhile in
// its stopped workflow.
func TestReturnedMessagesAreCountedOverHandovers(t *testing.T) {
	t.Parallel()
	binaries(t) // or skip
	var isUp atomic.Bool
	var delivered atomic.Int64
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !isUp.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		delivered.Add(1)
	}))
	t.Cleanup(receiver.Close)
	dir, address := t.TempDir(), fmt.Sprint("127.0.0.1:", freeport.For(t))
	c := newCluster(t, cluster.Options{Nodes: 2, Keyed: true, Dir: dir, Adapter: fmt.Sprintf(returningAdapter, address, receiver.URL, filepath.Join(dir, "in"))})
	up(t, c)
	run := func(args ...string) {
		t.Helper()
		_, err := settled(t, c).Command(within(t), args...)
		check(t, err)
	}
	send := func(order string, want int) {
		t.Helper()
		if status, text := postChange(within(t), "http://"+address+"/orders", "", order, order); status != want {
			t.Fatalf("%s gets %d %s, want %d", order, status, strings.TrimSpace(text), want)
		}
	}
	check(t, c.Feed("a.json", []byte("{}")))
	for _, order := range []string{"PO-1", "PO-2", "PO-3"} {
		send(order, http.StatusBadGateway)
	}
	awaitOutcome(t, settled(t, c), "in-flight", "--file", "a.json")
	run("workflow", "stop", "files", "--timeout", "1s")
	awaitCounts(t, c, "requests", &controlv1.OutcomeCounts{Received: 3, Returned: 3})
	awaitCounts(t, c, "files", &controlv1.OutcomeCounts{Received: 1, InFlight: 1})

	isUp.Store(true)
	for n, order := range []string{"PO-1", "PO-2", "PO-3"} {
		run("handover")
		settled(t, c)
		send(order, http.StatusOK)
		awaitCounts(t, c, "requests", &controlv1.OutcomeCounts{Received: 3, Delivered: uint64(n + 1), Returned: uint64(2 - n)})
		awaitCounts(t, c, "files", &controlv1.OutcomeCounts{Received: 1, InFlight: 1})
	}
	run("workflow", "start", "files")
	awaitCounts(t, c, "files", &controlv1.OutcomeCounts{Received: 1, Delivered: 1})
	if n := delivered.Load(); n != 4 {
		t.Errorf("the receiver has %d messages, want 4", n)
	}
}
