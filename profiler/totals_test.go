package profiler_test

import (
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/profiler"
)

// adding weaves an agent that wants totals of services.
func adding(others ...profiler.WovenAgent) *profiler.Weaver {
	return profiler.NewWeaver(profiler.DefaultWeave(), append(others, profiler.WovenAgent{
		Name: "adds", Interests: []profiler.Interest{{Kind: profiler.KindService, Totals: true}},
	}))
}

func took(d time.Duration, failed bool) profiler.StepEvent {
	e := stepEvent(2)
	e.DurationNanos, e.Failed = int64(d), failed
	return e
}

func TestTotals(t *testing.T) {
	w := adding()
	sink := w.Steps(profiler.KindService, "a/c/w/stamp", "mapping")
	for range 50 { // pushed out of the average by the 100 after them
		sink.Record(took(8*time.Second, false))
	}
	for i := range 100 {
		if i == 70 { // the workflow was built anew
			sink = w.Steps(profiler.KindService, "a/c/w/stamp", "mapping")
		}
		step := took(20*time.Microsecond, i%4 == 0)
		step.StartUnixNano += int64(10 * time.Second)
		sink.Record(step)
	}
	all := w.Totals()
	if len(all) != 1 {
		t.Fatalf("%d components: %+v", len(all), all)
	}
	got := all[0]
	upTo := map[time.Duration]uint64{}
	for _, b := range got.Buckets {
		upTo[b.Most] = b.Count
	}
	for most, want := range map[time.Duration]uint64{10 * time.Microsecond: 0, 25 * time.Microsecond: 100, 5 * time.Second: 100, 10 * time.Second: 150} {
		if upTo[most] != want {
			t.Errorf("%d steps took up to %s, want %d", upTo[most], most, want)
		}
	}
	got.Buckets = nil
	want := profiler.StepTotals{
		StepName: "mapping", StepInstanceID: "stamp", WorkflowID: "orders/files/in-to-out", StepType: profiler.KindService,
		Count: 150, Failed: 25, Took: 400*time.Second + 2*time.Millisecond, RecentAverage: 20 * time.Microsecond,
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// The on-error of a channel works for all of its workflows. A clock may be anything, and a step may take longer than any bucket.
func TestTotalsOfEachWorkflow(t *testing.T) {
	w := adding()
	sink := w.Steps(profiler.KindService, "a/c/bad", "fs")
	for i, workflow := range []string{"b", "a", "b"} {
		e := took([]time.Duration{-5, time.Hour, 5}[i], true)
		e.WorkflowID = workflow
		sink.Record(e)
	}
	all := w.Totals()
	if len(all) != 2 || all[0].WorkflowID != "a" || all[0].Count != 1 || all[1].WorkflowID != "b" || all[1].Count != 2 {
		t.Fatalf("%+v", all)
	}
	if all[0].RecentAverage != time.Hour || all[0].Buckets[len(all[0].Buckets)-1].Count != 0 || all[1].Took != 5 || all[1].RecentAverage != 2 {
		t.Errorf("%+v", all)
	}
}

// Who wants the events gets them all the same, and what nobody wants to know of is not added up.
func TestTotalsBesideEvents(t *testing.T) {
	var j journal
	w := adding((&recorder{name: "a", journal: &j}).agent(serviceSteps, profiler.Interest{Kind: profiler.KindProducer, Steps: true}))
	w.Steps(profiler.KindService, "a/c/w/stamp", "mapping").Record(stepEvent(2))
	w.Steps(profiler.KindProducer, "a/c/w/producer", "fs").Record(profiler.StepEvent{StepName: "fs"})
	j.check(t, "a step mapping", "a step fs")
	if all := w.Totals(); len(all) != 1 || all[0].StepName != "mapping" || all[0].Count != 1 {
		t.Errorf("%+v", all)
	}
	if at := w.At(profiler.KindService, "a/c/w/stamp", "mapping"); !slices.Equal(at.Steps, []string{"a", "adds"}) {
		t.Errorf("the steps go to %q", at.Steps)
	}
	if sink := w.Steps(profiler.KindWorkflow, "a/c/w", "Pool"); sink != nil {
		t.Errorf("a component that nobody hooks has %T", sink)
	}
}

func TestTotalsAreExact(t *testing.T) {
	w := adding()
	sink := w.Steps(profiler.KindService, "a/c/w/stamp", "mapping")
	const workers, each = 8, 1000
	var working sync.WaitGroup
	for range workers {
		working.Go(func() {
			for range each {
				sink.Record(took(7, false))
				_ = w.Totals()
			}
		})
	}
	working.Wait()
	if got := w.Totals()[0]; got.Count != workers*each || got.Took != 7*workers*each || got.Buckets[0].Count != workers*each {
		t.Errorf("%+v", got)
	}
}

// The average is of the last steps, whichever processors have seen them.
func TestTotalsOfSeveralProcessors(t *testing.T) {
	w := adding()
	sink := w.Steps(profiler.KindService, "a/c/w/stamp", "mapping")
	for i := range 300 {
		step := took(time.Hour, false)
		if i >= 200 {
			step.DurationNanos = int64(2 * time.Second)
		}
		step.StartUnixNano = int64(i)*int64(time.Minute) - step.DurationNanos
		w.NextLane()
		sink.Record(step)
	}
	if got := w.Totals()[0]; got.Count != 300 || got.RecentAverage != 2*time.Second {
		t.Errorf("%+v", got)
	}
}

func TestTotalsWithoutAllocation(t *testing.T) {
	sink := adding().Steps(profiler.KindService, "a/c/w/stamp", "mapping")
	event := stepEvent(2)
	if n := testing.AllocsPerRun(1000, func() { sink.Record(event) }); n != 0 {
		t.Errorf("%v allocations per step", n)
	}
}

func TestInsideNeedsANestedInterest(t *testing.T) {
	const outer, inner = "a/c/w/stamp", "a/c/w/stamp/credit"
	if adding().Inside(profiler.KindService, outer, "try").Steps(profiler.KindService, inner, "http") != nil {
		t.Error("an agent gets nested steps without having asked for them")
	}
	w := profiler.NewWeaver(profiler.DefaultWeave(), []profiler.WovenAgent{{Interests: []profiler.Interest{{Kind: profiler.KindService, Totals: true, Nested: true}}}})
	w.Inside(profiler.KindService, outer, "try").Steps(profiler.KindService, inner, "http").Record(profiler.StepEvent{ParentID: "stamp"})
	if all := w.Totals(); len(all) != 1 || all[0].ParentID != "stamp" {
		t.Errorf("totals: %+v", all)
	}
}
