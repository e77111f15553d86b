package simulation_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// newCalmRunPlan has a backlog in a folder, pure services, and a producer that takes runs. Some messages are filtered, split or refused.
func newCalmRunPlan(seed uint64) *plan {
	d := dice{rand.New(rand.NewPCG(seed, 3))}
	p := &plan{Seed: seed, Source: folder, Receiver: d.pick(table, appended), Groups: true, Runs: true, Tracked: seed%2 == 0, Events: map[int]string{}}
	d.settings(p)
	maps.Copy(p.Settings, map[string]string{"pool": "", "window": d.pick("4", "6", "8", "12"), "acknowledge": "", "on-takeover": ""})
	messages := 20 + d.IntN(30)
	if d.oneIn(8) {
		p.Settings["window"], messages = "", 90 // an automatic window has to grow first
	} else if d.oneIn(6) {
		p.Receiver = queue
	}
	maps.DeleteFunc(p.Settings, func(_, value string) bool {
		return value == "" || value == "source" || strings.Contains(value, "refuse")
	})
	services := []step{{Type: "map0"}, {Type: d.pick("map1", "filter1")}}[:d.IntN(3)]
	refusing := []string{"producer", "producer", "map0"}[:2+min(len(services), 1)]
	splits := d.oneIn(8)
	if splits {
		services = slices.Insert(services, 0, step{Type: "split"})
	}
	p.Releases = []release{{Services: services}}
	for i := range messages {
		m := part{Name: fmt.Sprintf("m%02d", i)} // the invariants compare names
		if splits {
			m.Lines = []part{{Name: m.Name + ".0"}, {Name: m.Name + ".1"}}[:1+d.IntN(12)/11]
		} else if d.oneIn(16) {
			m.Bad = d.pick(refusing...)
		}
		p.Messages = append(p.Messages, m)
	}
	return p
}

// newRunPlan adds faults, deployments and incidents.
func newRunPlan(seed uint64) *plan {
	p, d := newCalmRunPlan(seed), dice{rand.New(rand.NewPCG(seed, 4))}
	calls := 10 * len(p.Messages)
	services, fixed := p.Releases[0].Services, p.Releases[0].fixed()
	for i := 0; len(services) > fixed && i < d.IntN(3); i++ {
		services = slices.Clone(services)
		services[fixed+d.IntN(len(services)-fixed)].Revision++
		p.Releases, p.Events[1+d.IntN(calls)] = append(p.Releases, release{Services: services}), "deploy"
	}
	for range d.IntN(7) {
		p.Events[1+d.IntN(calls)] = d.pick("crash", "crash", "handover", "restart", "retry", "drop", "drop", "fail", "fail", "correct", "standby", "full")
	}
	p.Faults = d.IntN(3) * 3
	if d.oneIn(5) {
		p.Blackout = 1
	}
	if d.oneIn(6) {
		p.Memory = 64 << 10
	}
	if d.oneIn(10) {
		p.Full = 20 * time.Second
	}
	if seed%4 == 0 {
		return counted(p)
	}
	return p
}

func runSeeds(short, long uint64) (from, count uint64) {
	if *onlySeed != 0 {
		return *onlySeed, 1
	}
	return *firstSeed, cmp.Or(*schedules, map[bool]uint64{true: short, false: long}[testing.Short()])
}

// withAndWithoutAgent runs a test for plans as they are, and with an agent.
func withAndWithoutAgent(t *testing.T, test func(t *testing.T, adjust func(*plan) *plan)) {
	t.Run("plain", func(t *testing.T) { test(t, func(p *plan) *plan { return p }) })
	t.Run("hooked", func(t *testing.T) { test(t, hooked) })
}

func TestSimulationOfRuns(t *testing.T) { withAndWithoutAgent(t, simulateRuns) }

func simulateRuns(t *testing.T, adjust func(*plan) *plan) {
	from, count := runSeeds(25, 300)
	records, excused := 0, map[excuse]int{}
	for seed := from; seed < from+count; seed++ {
		w := simulate(t, adjust(newRunPlan(seed)))
		report(t, w)
		records += w.records
		for e, n := range w.excused {
			excused[e] += n
		}
	}
	t.Logf("%d schedules, %d records, excused: %v", count, records, excused)
	if count > 1 && records < 2*int(count) {
		t.Errorf("only %d messages of %d schedules were records", records, count)
	}
}

// payloadsOf returns the receptions and results of a message.
func (m *mirror) payloadsOf(id string) (all []string) {
	for _, e := range m.whole() {
		if e.Op.MessageID == id && e.Op.Payload != nil {
			all = append(all, fmt.Sprint(e.Op.Kind, e.Op.Step, e.Op.Receipt, string(e.Op.Payload)))
		}
	}
	return all
}

// results returns all that a user can see of a run, except times and the order between different messages in the history.
func (w *world) results() (lines []string) {
	for _, write := range w.writes {
		if write.kept {
			lines = append(lines, fmt.Sprintf("write %s, after %q and %q, content %s", write, write.trail, write.stamps, write.content))
		}
	}
	slices.SortStableFunc(lines, func(a, b string) int { // the on-error and the producer have an order each
		return cmp.Compare(strings.Count(a, onError), strings.Count(b, onError))
	})
	for _, m := range w.Messages {
		payloads := w.mirror.payloadsOf(m.Name) // which results before the last one the mirror gets depends on the timing
		lines = append(lines, fmt.Sprintf("mirror of %s at first: %q", m.Name, payloads[0]))
		lines = append(lines, fmt.Sprintf("the agent has seen of %s: %q", m.Name, w.shown[m.Name]))
		if m.Bad == "" && w.AgentFaults[m.Name] == "" && !w.filtered[m.Name] { // an edit has a time
			lines = append(lines, fmt.Sprintf("mirror of %s at last: %q", m.Name, payloads[len(payloads)-1]))
		}
		texts := w.numbers.texts[m.Name]
		slices.SortStableFunc(texts, func(a, b string) int { return cmp.Compare(strings.Count(a, describes), strings.Count(b, describes)) })
		lines = append(lines, fmt.Sprintf("history of %s: %q", m.Name, texts))
	}
	for _, node := range w.numbers.nodes {
		status := node.adapter.Status().Workflows[0]
		counts := status.Counts
		counts.LastMessage, counts.LastHour, counts.LastError = time.Time{}, nil, "" // services run ahead of writes, with runs or without
		lines = append(lines, fmt.Sprintf("counts %+v", counts))
	}
	return append(lines, fmt.Sprint("stored ", w.messagesWith(stored)))
}

// A run is only a way to schedule messages.
func TestRunsChangeNoResult(t *testing.T) { withAndWithoutAgent(t, compareRuns) }

func compareRuns(t *testing.T, adjust func(*plan) *plan) {
	from, count := runSeeds(12, 150)
	records := 0
	for seed := from; seed < from+count; seed++ {
		with, without := adjust(counted(newCalmRunPlan(seed))), adjust(counted(newCalmRunPlan(seed)))
		without.Runs = false
		a, b := simulate(t, with), simulate(t, without)
		report(t, a)
		if difference := firstDifference(a.results(), b.results()); difference != "" {
			t.Errorf("-seed=%d, with runs or without: %s", seed, difference)
		}
		if records += a.records; b.records > 0 {
			t.Errorf("-seed=%d has records although its producer takes no runs", seed)
		}
	}
	if count > 1 && records < 5*int(count) {
		t.Errorf("only %d messages of %d schedules were records", records, count)
	}
}

// A refused record fails alone, and the receiver keeps no message twice, whenever something happens to its run.
func TestIncidentAtEveryCallOfARun(t *testing.T) {
	events := []string{"crash", "restart", "handover", "drop", "fail"}
	for i := range map[bool]int{true: 1, false: 2 * len(events)}[testing.Short()] {
		receiver, step, event := []string{table, appended}[i%2], []string{"producer", "map"}[i%3/2], events[i/2]
		byOperator := event == "drop" || event == "fail"
		for call, happened := 1, true; happened; call += map[bool]int{true: 5, false: 2}[testing.Short()] {
			p := newGroupPlan(receiver, "map", 10)
			p.Runs, p.Seed, p.Events, p.Messages[6].Bad = true, uint64(call), map[int]string{call: event}, step
			w := simulate(t, p)
			if happened = call <= w.calls; len(w.violations) > 0 {
				t.Fatalf("%s%s", p, w.violations)
			}
			kept := slices.DeleteFunc(w.writes, func(w *write) bool { return !w.kept })
			if failed := w.messagesWith(stored); !byOperator && (len(failed) != 1 || len(kept) != len(p.Messages)) {
				t.Fatalf("%sstored %v, kept %v", p, failed, kept)
			}
		}
	}
}

func TestRecordFailsWithTheReasonOfTheOperator(t *testing.T) {
	failedRecords := 0
	for call := 10; call < 70; call++ {
		p := newGroupPlan(table, "map", 10)
		p.Runs, p.Seed, p.Events, p.Settings["on-error"] = true, uint64(call), map[int]string{call: "fail"}, "store"
		w := simulate(t, p)
		report(t, w)
		for _, line := range w.trace {
			if strings.Contains(line, " store m") && !strings.Contains(line, failReason) {
				t.Errorf("-seed=%d: %s", call, line)
			}
		}
		failedRecords += len(w.messagesWith(stored))
	}
	if failedRecords < 20 {
		t.Errorf("only %d orders have failed a message", failedRecords)
	}
}

func TestWhichWorkflowsHaveRuns(t *testing.T) {
	for _, test := range []struct {
		setting, value, receiver, service string
		runs                              bool
	}{
		{"pool", "1", table, "map", true},
		{"pool", "1", appended, "filter", true},
		{"window", "16", queue, "map", true},
		{"pool", "1", queue, "map", false},
		{"pool", "2", table, "map", false},
		{"pool", "1", table, "now", false},
		{"pool", "1", table, "write", false},
		{"acknowledge", "early", table, "map", false},
		{"history", "payloads", table, "map", false},
	} {
		p := newGroupPlan(test.receiver, test.service, 100)
		p.Runs, p.Settings = true, map[string]string{test.setting: test.value}
		if w := simulate(t, p); len(w.violations) > 0 || w.records > 0 != test.runs {
			t.Errorf("%+v: %d messages were records; %s", test, w.records, w.violations)
		}
	}
}
