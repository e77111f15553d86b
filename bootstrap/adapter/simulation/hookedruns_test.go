package simulation_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/profiler"
)

// newHookedBacklog has messages from m000 on, and an agent at the workflow.
func newHookedBacklog(service string, messages int) *plan {
	p := newGroupPlan(table, service, 0)
	for i := range messages {
		p.Messages = append(p.Messages, part{Name: fmt.Sprintf("m%03d", i)})
	}
	p.Runs, p.Agent, p.Settings = true, []profiler.Kind{profiler.KindWorkflow}, map[string]string{"window": "256", "on-error": "store"}
	return p
}

func TestRoundTripsOfHookedRuns(t *testing.T) {
	const messages = 400
	w := simulate(t, newHookedBacklog("filter", messages))
	report(t, w)
	trace := strings.Join(w.trace, "\n")
	if roundTrips := strings.Count(trace, " preview ") + strings.Count(trace, " ask "); roundTrips > messages/8 || w.records < messages/2 {
		t.Errorf("%d messages have needed %d round trips, and %d were written as records", messages, roundTrips, w.records)
	}
}

func TestOrderBehindARefusalDoesNotWaitForTheProducer(t *testing.T) {
	orders := 0
	for refused := 100; refused < 104; refused++ {
		p := newHookedBacklog("map", 130)
		p.AgentFaults = map[string]string{p.Messages[refused].Name: "refuse " + profiler.KindWorkflow.String()}
		p.duringGroup = func(m *master, g ports.Group) {
			if last := g.Writes[len(g.Writes)-1]; last.Term == "" || last.Batch.Meta(ports.MetaMessageID) != p.Messages[refused-1].Name {
				return
			}
			ctx, cancel := context.WithTimeout(m.ctx, time.Second)
			defer cancel()
			orders++
			if _, err := m.adapter.Fail(ctx, p.Messages[refused+1].Name, failReason); err != nil {
				t.Errorf("behind message %d: %v", refused, err)
			}
		}
		simulate(t, p)
	}
	if orders == 0 {
		t.Error("no run has ended before a refusal")
	}
}

func TestHookedRunEndsWhenItsServicesBecomeSlow(t *testing.T) {
	p, served := newHookedBacklog("map", 400), map[string]time.Time{}
	var (
		mu      sync.Mutex // tasks pass their services during a write
		longest time.Duration
	)
	p.duringService = func(b ports.Batch) {
		id := b.Meta(ports.MetaMessageID)
		if id >= "m300" {
			time.Sleep(300 * time.Millisecond)
		}
		mu.Lock()
		defer mu.Unlock()
		served[id] = time.Now()
	}
	p.duringGroup = func(_ *master, g ports.Group) {
		mu.Lock()
		defer mu.Unlock()
		longest = max(longest, time.Since(served[g.Writes[0].Batch.Meta(ports.MetaMessageID)]))
	}
	if report(t, simulate(t, p)); longest > time.Second {
		t.Errorf("a message has waited %s for the services of later ones", longest)
	}
}

func TestHookedRunEndsWhenItsRecordsBecomeLarge(t *testing.T) {
	const padding = 200 << 10
	p, largest := newHookedBacklog("map", 340), 0
	p.duringService = func(b ports.Batch) {
		if b.Meta(ports.MetaMessageID) >= "m300" {
			b.SetMeta("padding", strings.Repeat("x", padding))
		}
	}
	p.duringGroup = func(_ *master, g ports.Group) {
		bytes := 0
		for _, write := range g.Writes {
			bytes += len(write.Batch.Meta("padding"))
		}
		largest = max(largest, bytes)
	}
	if report(t, simulate(t, p)); largest == 0 || largest > 2<<20+padding {
		t.Errorf("the largest group has %d bytes of metadata", largest)
	}
}
