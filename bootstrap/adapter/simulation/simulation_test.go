package simulation_test

import (
	"cmp"
	"flag"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var (
	schedules = flag.Uint64("schedules", 0, "how many schedules to simulate; the default is 1000, or 200 with -short")
	seed      = flag.Uint64("seed", 0, "simulate this schedule alone, and print its trace")
	firstSeed = flag.Uint64("first", 1, "the seed of the first schedule")
)

func TestSimulation(t *testing.T) { runSchedules(t, newPlan) }

func runSchedules(t *testing.T, newPlan func(seed uint64) *plan) {
	t.Helper()
	from, count := *firstSeed, cmp.Or(*schedules, map[bool]uint64{true: 200, false: 1000}[testing.Short()])
	if newPlan(from).producers != nil { // real components take longer to build
		count = (count + 9) / 10
	}
	if *seed != 0 {
		from, count = *seed, 1
	}
	file, failures, arrivals := filepath.Join(t.TempDir(), "adapter.yaml"), 0, 0
	for s := from; s < from+count && failures < 10; s++ {
		p := newPlan(s)
		w := simulate(t, p, file)
		arrivals += len(w.arrivals) + len(w.copies)
		if *seed != 0 {
			t.Logf("%s\n%+v\n%s", p.file(0), *p, strings.Join(w.trace, "\n"))
		}
		if len(w.violations) > 0 {
			failures++
			t.Errorf("-seed=%d: %s", s, strings.Join(w.violations, "; "))
		}
	}
	t.Logf("%d schedules, %d arrivals", count, arrivals)
}

// TestRareSchedules runs schedules beyond the first thousand that have shown a fault.
func TestRareSchedules(t *testing.T) {
	file := filepath.Join(t.TempDir(), "adapter.yaml")
	for _, p := range []*plan{
		newPlan(6876), newPlan(8988), newPlan(37465), newOutagePlan(1419),
		newPlan(18172), newPlan(39846), newReplyingPlan(1206), newSharedPlan(10551), newSharedPlan(11273),
		newGroupingPlan(480), newGroupingPlan(2095), newGroupingPlan(40848), newBranchingPlan(803), newBranchingPlan(4476),
		newDeployingPlan(1462), newDeployingPlan(3607), newDeployingPlan(3959), newDeployingPlan(5351), newDeployingPlan(6773),
		newDeployingPlan(13104), newDeployingPlan(49224), newGroupingPlan(21576),
	} {
		if w := simulate(t, p, file); len(w.violations) > 0 {
			t.Errorf("-seed=%d: %s", p.seed, strings.Join(w.violations, "; "))
		}
	}
}

// The faults that the model can put back in.
const (
	// newKeys: a split-off part gets a new key when it is retried.
	newKeys = "new keys"
	// impatientBatch: a gathering producer gives up on messages that must be tried until they are delivered.
	impatientBatch = "impatient batch"
	// unseenEdits: the master does not notice a correction in its store.
	unseenEdits = "unseen edits"
)

// TestMutations requires the simulation to find each fault by the invariant that it breaks.
func TestMutations(t *testing.T) {
	findMutations(t, newPlan, map[string]string{newKeys: "key:", impatientBatch: "patience:", unseenEdits: "correction:"})
}

// findMutations takes the prefix of the violation that each mutation must cause.
func findMutations(t *testing.T, newPlan func(seed uint64) *plan, invariants map[string]string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "adapter.yaml")
	for mutation, invariant := range invariants {
		found := false
		for s := uint64(1); s <= 2000 && !found; s++ {
			p := newPlan(s)
			p.mutation = mutation
			if found = slices.ContainsFunc(simulate(t, p, file).violations, func(v string) bool { return strings.HasPrefix(v, invariant) }); found {
				t.Logf("%s: found by schedule %d", mutation, s)
			}
		}
		if !found {
			t.Errorf("%s: no schedule breaks the invariant %q", mutation, invariant)
		}
	}
}
