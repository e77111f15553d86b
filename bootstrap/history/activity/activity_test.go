package activity

import (
	"errors"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// TestNodesAgree changes masters, restarts nodes and loses responses. In the end every node has counted each message once.
func TestNodesAgree(t *testing.T) {
	for seed := range uint64(5) {
		random, now := rand.New(rand.NewPCG(seed, 0)), time.Unix(1e9, 0)
		logs, cursors, master, want := []*Log{New(1), New(2), New(3)}, make([]Cursor, 3), 0, uint64(0)
		exchange := func(node int, lost error) {
			if node != master {
				_ = logs[node].Exchange(&cursors[node], func(r *controlv1.ActivityExchange) (*controlv1.ActivityExchange, error) {
					return logs[master].Serve(r), lost
				})
			}
		}
		for range 100 {
			node := random.IntN(3)
			now, want = now.Add(20*time.Second), want+40
			for i := range 40 {
				logs[node].Add(now, strconv.Itoa(i), Counts{Received: 1})
			}
			switch random.IntN(6) {
			case 0:
				master = node
			case 1:
				stored := logs[node].Snapshot(now)
				logs[node], cursors[node] = New(random.Uint64()), Cursor{}
				logs[node].Merge(stored)
			case 2:
				exchange(node, errors.New("lost"))
			default:
				exchange(node, nil)
			}
		}
		for i := range 18 {
			exchange(i%3, nil)
		}
		for node, l := range logs {
			var got uint64
			for _, minute := range l.Report(now, "").Minutes {
				got += minute.Counts.Received
			}
			if got != want || l.Report(now, "7").Workflows["7"].Received != 100 {
				t.Errorf("seed %d: node %d has %d messages, want %d", seed, node, got, want)
			}
			if left := l.Snapshot(now.Add(12 * time.Hour)).Rows; len(left) > 0 {
				t.Errorf("seed %d: %d rows have not expired", seed, len(left))
			}
		}
	}
}
