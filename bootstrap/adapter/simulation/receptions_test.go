package simulation_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// maxGathering is how long receptions wait behind a backlog.
const maxGathering = 50 * time.Millisecond

// newBacklogPlan has more messages than its window, so that the later ones are received behind a backlog. The drawn plans are too small for that.
func newBacklogPlan(seed uint64) *plan {
	p := newGroupPlan([]string{table, appended}[seed%2], "map", 90)
	p.Seed, p.Faults, p.Settings["window"] = seed, 2, "64"
	return p
}

// receptionWait is the time from when a message has its place in the window until its reception is sent. from and to are the calls at those times.
type receptionWait struct {
	began, took time.Duration
	from, to    int
}

// longestReceptionWait reads the trace. The next delivery shows that a message has its place.
func (w *world) longestReceptionWait() (longest receptionWait) {
	calls, latest, waiting := 0, "", map[string]receptionWait{}
	for _, line := range w.trace {
		words := strings.Fields(line)
		at, err := time.ParseDuration(words[0])
		w.must(err)
		_, _ = fmt.Sscanf(words[len(words)-1], "#%d", &calls) // not every line is a call
		switch {
		case len(words) == 4 && words[2] == "deliver":
			waiting[latest], latest = receptionWait{began: at, from: calls}, words[3]
		case len(words) > 4 && words[2] == "mirror" && words[3] == "received":
			wait, found := waiting[words[4]]
			wait.took, wait.to = at-wait.began, calls
			if found && wait.took > longest.took {
				longest = wait
			}
			delete(waiting, words[4])
		}
	}
	return longest
}

// A failed write stalls the backlog, so the receptions behind it wait as long as they may. Each event then happens during that wait.
func TestEventsWhileReceptionsWait(t *testing.T) {
	wanted, found := map[bool]int{true: 1, false: 2}[testing.Short()], 0
	for seed := uint64(1); seed <= 40 && found < wanted; seed++ {
		w := simulate(t, newBacklogPlan(seed))
		report(t, w)
		wait := w.longestReceptionWait()
		if wait.took > maxGathering+10*time.Millisecond { // the commit before it takes time too
			t.Fatalf("seed %d: a reception has waited for %s", seed, wait.took)
		}
		if wait.took < maxGathering || wait.to-wait.from < 2 {
			continue
		}
		found++
		for _, event := range []string{"crash", "handover", "restart", "drop", "fail"} {
			for _, call := range []int{wait.from + 1, wait.to - 1} {
				p := newBacklogPlan(seed)
				p.Events = map[int]string{call: event}
				if w := simulate(t, p); len(w.violations) > 0 {
					t.Errorf("%s%s", p, strings.Join(w.violations, "; "))
				}
			}
		}
	}
	if found < wanted {
		t.Errorf("receptions have waited for %s in %d plans, want %d", maxGathering, found, wanted)
	}
}
