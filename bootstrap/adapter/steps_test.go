package adapter_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/profiler"
)

func TestStepEvents(t *testing.T) {
	for name, panics := range map[string]string{"plain": "", "a sink that panics": "sink"} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				slow := func(_ context.Context, b *batch) ([]ports.Batch, error) {
					time.Sleep(time.Second)
					return []ports.Batch{b}, nil
				}
				w.factory.services = map[string]serviceFunc{"slow": slow, "bad": mark}
				w.source().put("a")
				close(w.source().input)
				v := &weaver{steps: func(profiler.Kind) bool { return true }, panics: panics}
				a := w.weave(t, workflowText("services: [{id: slow, mapping: x}, {id: bad, mapping: x}]", "on-error: {out: {}}"), v)
				began := time.Now()
				if err := a.Init(t.Context()); err != nil {
					t.Fatal(err)
				}
				if err := a.Start(t.Context(), ports.Run{Gate: w, Mirror: mirror{w}}); err != nil {
					t.Fatal(err)
				}
				<-a.Done()
				stop(t, a)
				var got []string
				for _, e := range v.events {
					got = append(got, fmt.Sprintf("%d %s %s(%s) %s %s start=%s took=%s failed=%t term=%s", e.Order, e.StepType, e.StepName, e.StepInstanceID,
						e.WorkflowID, e.MessageID, time.Duration(e.StartUnixNano-began.UnixNano()), time.Duration(e.DurationNanos), e.Failed, e.Term))
				}
				want := []string{
					"2 service mapping(slow) w a start=0s took=1s failed=false term=7:n1",
					"3 service mapping(bad) w a start=1s took=0s failed=true term=7:n1",
					"5 producer out(on-error) w a start=1s took=0s failed=false term=7:n1",
					"1 workflow StandardWorkflow(w) w a start=0s took=1s failed=true term=7:n1",
				}
				for i := range max(len(got), len(want)) {
					if i >= len(got) || i >= len(want) || got[i] != want[i] {
						t.Fatalf("got %q\nwant %q", got, want)
					}
				}
			})
		})
	}
}

// The pause between two attempts belongs to none of them, but to the workflow.
func TestPauseIsNoStep(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		tries := 0
		w.factory.services = map[string]serviceFunc{"busy": func(_ context.Context, b *batch) ([]ports.Batch, error) {
			time.Sleep(time.Second)
			if tries++; tries == 1 {
				return nil, errors.New("busy")
			}
			return []ports.Batch{b}, nil
		}}
		w.unmirrored = true
		w.source().put("a")
		close(w.source().input)
		v := &weaver{steps: func(profiler.Kind) bool { return true }}
		a := w.weave(t, workflowText("retry: {max: 1, delay: 1h, max-delay: 1h, steps: all}", "services: [{id: busy, mapping: x}]"), v)
		if err := errors.Join(a.Init(t.Context()), a.Start(t.Context(), ports.Run{Gate: w, Mirror: mirror{w}, Unmirrored: true})); err != nil {
			t.Fatal(err)
		}
		<-a.Done()
		stop(t, a)
		for _, e := range v.events {
			took := time.Duration(e.DurationNanos)
			if e.StepType == profiler.KindService && took != time.Second || e.StepType == profiler.KindWorkflow && took < 30*time.Minute {
				t.Errorf("%s took %v", e.StepName, took)
			}
		}
		if len(v.events) != 4 {
			t.Errorf("%d steps", len(v.events))
		}
	})
}
