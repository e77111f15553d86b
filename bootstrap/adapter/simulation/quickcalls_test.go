package simulation_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// newQuickPlan has a backlog in a folder, services that may run ahead, and a receiver that keeps duplicates.
func newQuickPlan(seed uint64) *plan {
	p := &plan{Seed: seed, Source: folder, Receiver: queue, Events: map[int]string{}}
	d := dice{rand.New(rand.NewPCG(seed, 2))}
	d.settings(p)
	maps.Copy(p.Settings, map[string]string{"pool": "", "window": "", "acknowledge": "", "on-takeover": ""})
	maps.DeleteFunc(p.Settings, func(_, value string) bool { return value == "" || value == "source" })
	services := []step{{Type: "map0"}, {Type: d.pick("map1", "filter1")}}
	p.Releases = []release{{Services: services}}
	for i := range 20 + d.IntN(20) {
		m := part{Name: fmt.Sprintf("m%02d", i)} // the invariants compare names
		if d.oneIn(15) {
			m.Bad = d.pick("producer", "map0")
		}
		p.Messages = append(p.Messages, m)
	}
	for range d.IntN(3) {
		services = slices.Clone(services)
		services[d.IntN(len(services))].Revision++
		p.Releases, p.Events[1+d.IntN(10*len(p.Messages))] = append(p.Releases, release{Services: services}), "deploy"
	}
	for range d.IntN(6) {
		p.Events[1+d.IntN(10*len(p.Messages))] = d.pick("crash", "crash", "handover", "restart", "retry", "drop", "fail", "correct")
	}
	p.Faults = d.IntN(3) * 3
	if d.oneIn(5) {
		p.Blackout = 1
	}
	return p
}

// resultsAhead counts the results of services that directly follow the produce of another message.
func (m *mirror) resultsAhead() (count int) {
	log := m.whole()
	for i := 1; i < len(log); i++ {
		if log[i].Op.Kind == cluster.OpStepped && log[i-1].Op.Kind == cluster.OpProducing && log[i].Op.MessageID != log[i-1].Op.MessageID {
			count++
		}
	}
	return count
}

func TestSimulationOfQuickCalls(t *testing.T) {
	from, count := *firstSeed, cmp.Or(*schedules, map[bool]uint64{true: 15, false: 100}[testing.Short()])
	if *onlySeed != 0 {
		from, count = *onlySeed, 1
	}
	rounds, excused := 0, map[excuse]int{}
	for seed := from; seed < from+count; seed++ {
		w := simulate(t, newQuickPlan(seed))
		report(t, w)
		rounds += w.mirror.resultsAhead()
		for e, n := range w.excused {
			excused[e] += n
		}
	}
	t.Logf("%d schedules, %d rounds, excused: %v", count, rounds, excused)
	if count > 1 && rounds < int(count) {
		t.Errorf("services ran ahead only %d times in %d schedules", rounds, count)
	}
}
