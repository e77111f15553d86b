package adapter_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

// A part was split off at step 2, and its message waits. When the first service is removed, the producer is step 2, and the part with that
// number is another one.
func TestRemovedServiceLeavesOutNoOtherPart(t *testing.T) {
	const (
		before = "services: [{id: first, do: x}, {id: check, do: x}]"
		after  = "services: [{id: check, do: x}]"
		want   = "produce files/w/producer a|c|d as m possible-duplicate=true"
	)
	t.Run("reload", func(t *testing.T) {
		scenario(t, func(t *testing.T, w *world) {
			w.failed, w.factory.services = newFailedStore(w), map[string]serviceFunc{"check": markBad}
			w.plan("produce files/w/producer a|c|d as m", errContent)
			w.deliverText("m", "a|bad|c|d")
			a := w.start(t, workflowText(before))
			synctest.Wait()
			if _, faults, err := w.reload(t, a, workflowText(after)); err != nil || faults != nil {
				t.Fatal(faults, err)
			}
			if o, err := a.RetryFailed(t.Context(), "m"); err != nil || o.State != adapter.RetryDone || !w.has(want) {
				t.Errorf("%+v, %v: %q", o, err, w.calls())
			}
			stop(t, a)
		})
	})
	t.Run("takeover", func(t *testing.T) { takeOverSplitMessage(t, after, "check", "a|c|d") })
}

// A part was split off at step 2. The next master has a new service there, whose part with that number is another one.
func TestInsertedServiceLeavesOutNoOtherPart(t *testing.T) {
	takeOverSplitMessage(t, "services: [{id: first, do: x}, {id: new, do: x}, {id: check, do: x}]", "first", "a|b|c")
}

// takeOverSplitMessage starts a master with a message that has passed a step, and whose second part the service check has failed at
// step 2. All of its content must arrive, with the mark.
func takeOverSplitMessage(t *testing.T, services, step, content string) {
	t.Helper()
	stored := entry("m!2.2", cluster.EntryHeld, "first", "bad")
	stored.Reason = "failed: check: no good"
	memo := ports.Entry{Entry: cluster.Entry{MessageID: ports.SplitPrefix + "m!2.2", State: cluster.EntryReceived, Payload: []byte("check")}}
	for name, part := range map[string]ports.Entry{"stored part": stored, "finished part": memo} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.failed = newFailedStore(w)
				a := w.start(t, workflowText(services), part, entry("m", cluster.EntryReceived, step, content))
				time.Sleep(time.Minute)
				if !w.has("produce files/w/producer " + content + " as m possible-duplicate=true") {
					t.Errorf("%q", w.calls())
				}
				stop(t, a)
			})
		})
	}
}

// The part that fails at the new step 2 would get the id of the part that is in the store, and count as its repeat.
func TestRenumberedStepSplitsOffNothing(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		stored := entry("m!2.2", cluster.EntryHeld, "first", "bad")
		stored.Reason = "failed: check: no good"
		w.plan("produce files/w/producer a|c|d as m possible-duplicate=true", &component.PartErrors{Failed: map[int]error{1: errContent}})
		a := w.start(t, workflowText("services: [{id: check, do: x}]"), stored, entry("m", cluster.EntryReceived, "check", "a|c|d"))
		time.Sleep(time.Minute)
		if f, err := a.FailedMessage(t.Context(), "m"); err != nil || !strings.Contains(string(f.Payload), "c") || w.done["m"] {
			t.Errorf("%v: %q", err, w.calls())
		}
		stop(t, a)
	})
}

// A workflow that an operator has stopped does not start when a reload adds it.
func TestReloadAddsAStoppedWorkflow(t *testing.T) {
	renamed := strings.Replace(twoChannels, "id: three", "id: four", 1)
	t.Run("in a rollback", func(t *testing.T) {
		scenario(t, func(t *testing.T, w *world) {
			w.sources()
			a := w.start(t, twoChannels)
			if _, err := a.StopWorkflows(within(t, time.Second), "three"); err != nil {
				t.Fatal(err)
			}
			w.plan("open b/four/producer", errors.New("no route"))
			if _, _, err := w.reload(t, a, renamed); err == nil || states(a) != "one started, two started, three stopped" {
				t.Error(err, states(a))
			}
			stop(t, a)
		})
	})
	t.Run("that another master has stopped", func(t *testing.T) {
		scenario(t, func(t *testing.T, w *world) {
			w.sources()
			a := w.start(t, renamed, ports.Entry{Entry: cluster.Entry{MessageID: ports.StopPrefix + "three", State: cluster.EntryHeld}})
			if _, _, err := w.reload(t, a, twoChannels); err != nil || states(a) != "one started, two started, three stopped" {
				t.Error(err, states(a))
			}
			if _, err := a.StartWorkflows(t.Context(), "three"); err != nil || states(a) != "one started, two started, three started" {
				t.Error(err, states(a))
			}
			stop(t, a)
		})
	})
}

// The stop of its workflow puts a released message on hold again. The next release repeats no service that has finished.
func TestHeldMessageKeepsItsProgress(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.sources()
		service := &slowWhenFixed{}
		service.fix(3 * time.Second)
		w.factory.services = map[string]serviceFunc{"slow": service.process}
		a := w.start(t, workflowText("services: [{id: first, do: x}, {id: slow, do: x}]"), entry("m", cluster.EntryHeld, "", "m"))
		defer stop(t, a)
		if o, err := a.Release(t.Context(), "m", time.Second, "me"); err != nil || o.State != adapter.RetryUnderWay {
			t.Fatalf("%+v, %v", o, err)
		}
		_, stopped := a.StopWorkflows(within(t, time.Second), "w")
		if _, err := a.StartWorkflows(t.Context(), "w"); err != nil || stopped != nil {
			t.Fatal(stopped, err)
		}
		if o, err := a.Release(t.Context(), "m", time.Hour, "me"); err != nil || o.State != adapter.RetryDone || w.number("process first m") != 1 {
			t.Errorf("%+v, %v: %q", o, err, w.calls())
		}
	})
}
