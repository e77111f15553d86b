package simulation_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// newGroupPlan has a folder with so many sound messages, one service, and a producer that takes groups.
func newGroupPlan(receiver, service string, messages int) *plan {
	p := &plan{Source: folder, Receiver: receiver, Groups: true, Settings: map[string]string{"window": "6"}, Releases: []release{{Services: []step{{Type: service}}}}}
	for i := range messages {
		p.Messages = append(p.Messages, part{Name: fmt.Sprintf("m%02d", i)})
	}
	return p
}

// messagesWith returns the messages that have had a fate.
func (w *world) messagesWith(f fate) []string {
	return slices.DeleteFunc(names(w.Messages...), func(name string) bool { return !w.since(0, name, f) })
}

// A refused message fails alone, and the receiver keeps no message twice, whenever the master crashes.
func TestCrashAndRefusalAtEveryPosition(t *testing.T) {
	largest := 0
	for i := range 24 {
		receiver, step, refused := []string{table, appended}[i%2], []string{"map", "producer"}[i/2%2], i/4
		for crash, crashed := 1, !testing.Short() || refused == 2; crashed; crash++ {
			p := newGroupPlan(receiver, "map", 6)
			p.Seed, p.Events, p.Messages[refused].Bad = uint64(crash), map[int]string{crash: "crash"}, step
			w := simulate(t, p)
			crashed, largest = crash <= w.calls, max(largest, w.largestGroup)
			kept := slices.DeleteFunc(w.writes, func(w *write) bool { return !w.kept })
			if failed := w.messagesWith(stored); len(w.violations) > 0 || len(failed) != 1 || len(kept) != len(p.Messages) {
				t.Fatalf("%sstored %v, kept %v: %s", p, failed, kept, w.violations)
			}
		}
	}
	if largest < 4 {
		t.Errorf("the largest group had %d messages", largest)
	}
}

func TestPoisonIsHeldWithoutItsGroup(t *testing.T) {
	for i := range 40 {
		p := newGroupPlan(table, "map", 10)
		name := p.Messages[i/4].Name
		p.Poison, p.Runs = []string{"map ", "producer "}[i%2]+name, i%4 >= 2
		if w := simulate(t, p); len(w.violations) > 0 || !slices.Equal(w.messagesWith(held), []string{name}) {
			t.Errorf("%s: held %v; %s", p.Poison, w.messagesWith(held), w.violations)
		}
	}
}

func TestWhichWorkflowsGroupByDefault(t *testing.T) {
	for _, test := range []struct {
		setting, value, receiver, service string
		groups                            bool
	}{
		{"pool", "1", table, "map", true},
		{"pool", "2", table, "map", true},
		{"pool", "1", queue, "map", false},
		{"window", "16", queue, "map", true},
		{"window", "1", table, "map", false},
		{"on-takeover", "hold", table, "map", false},
		{"on-error", "source", table, "map", false},
		{"pool", "1", table, "call", true},
		{"pool", "1", table, "write", false},
	} {
		p := newGroupPlan(test.receiver, test.service, 100)
		p.Settings = map[string]string{test.setting: test.value}
		if w := simulate(t, p); len(w.violations) > 0 || w.largestGroup > 1 != test.groups {
			t.Errorf("%+v: the largest group had %d messages; %s", test, w.largestGroup, w.violations)
		}
	}
}

func TestProducerWithoutGroupsHasOneMessageAhead(t *testing.T) {
	p, inFlight := newGroupPlan(table, "map", 30), 0
	p.Groups, p.Settings = false, nil
	for _, e := range simulate(t, p).mirror.log {
		if inFlight += map[cluster.OpKind]int{cluster.OpReceived: 1, cluster.OpDone: -1}[e.Op.Kind]; inFlight > 2 {
			t.Fatalf("%s is the third message in flight", e.Op.MessageID)
		}
	}
}

// The store is full, so a refused message returns to its source, which revokes the rest of the group. The receiver has parts of that.
func TestRevokingRepeatsNoDeliveredPart(t *testing.T) {
	for seed := range map[bool]uint64{true: 4, false: 20}[testing.Short()] {
		p := newGroupPlan(queue, "split", 4)
		for i, m := range p.Messages {
			p.Messages[i].Lines = []part{{Name: m.Name + ".0"}, {Name: m.Name + ".1"}, {Name: m.Name + ".2"}}
		}
		p.Seed, p.Faults, p.Full, p.Messages[0].Lines = seed, 20, time.Minute, []part{{Name: "m00.0", Bad: "producer"}}
		report(t, simulate(t, p))
	}
}

// The recipient takes each file at once, so a crash may repeat only one. The mutation writes them in groups.
func TestCollectedFilesAreRepeatedOneAtATime(t *testing.T) {
	for crash := 100; crash < 200; crash += 7 {
		p := newGroupPlan(collected, "map", 30)
		p.Settings, p.Events = nil, map[int]string{crash: "crash"}
		report(t, simulate(t, p))
		if p.Mutation = collectedInGroup; strings.Contains(fmt.Sprint(simulate(t, p).violations), "burst:") {
			return
		}
	}
	t.Error("no crash breaks the invariant")
}

// Few of the drawn plans have groups together with branches or with several batches.
func TestGroupsThroughBranchesAndSplits(t *testing.T) {
	for seed, runs := *firstSeed, cmp.Or(*schedules, 40); runs > 0; seed++ {
		p := newPlan(seed)
		if first := p.Releases[0]; p.Source == broker || first.Producer == nil && !first.has("batches") {
			continue
		}
		if p.Groups, p.Gathers, p.Settings["window"] = true, false, "8"; seed%3 == 0 {
			delete(p.Settings, "window")
		}
		report(t, simulate(t, p))
		runs--
	}
}
