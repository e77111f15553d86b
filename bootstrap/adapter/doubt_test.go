package adapter_test

import (
	"context"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/internal/cluster"
)

const produceFirst = "produce files/w/producer first as m"

// expectArrival checks what an operator is told about the failed message m.
func expectArrival(t *testing.T, a *adapter.Adapter, want bool) {
	t.Helper()
	synctest.Wait()
	if m, err := a.FailedMessage(t.Context(), "m"); err != nil || m.MayHaveArrived() != want {
		t.Errorf("show: %+v, %v; want that it may have arrived: %v", m.Failed, err, want)
	}
	if list, err := a.FailedMessages(t.Context()); err != nil || len(list) != 1 || list[0].MayHaveArrived() != want {
		t.Errorf("list: %+v, %v; want that it may have arrived: %v", list, err, want)
	}
}

func oneSecond(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	t.Cleanup(cancel)
	return ctx
}

func retryFor(t *testing.T, a *adapter.Adapter, want adapter.RetryState) {
	t.Helper()
	if o, err := a.RetryFailed(oneSecond(t), "m"); o.State != want {
		t.Errorf("retry: %+v, %v; want %s", o, err, want)
	}
}

// The mirror does not record a write to a receiver that removes duplicates, so the last master may have made it.
func TestReplayThatFailsMayHaveArrived(t *testing.T) {
	for _, idempotent := range []bool{true, false} {
		scenario(t, func(t *testing.T, w *world) {
			w.failed, w.factory.idempotent["files/w/producer"] = newFailedStore(w), idempotent
			w.factory.services["bad"] = mark
			a := w.start(t, workflowText("services: [{id: bad, do: x}]", "on-error: store"), entry("m", cluster.EntryReceived, "", "first"))
			time.Sleep(time.Hour)
			expectArrival(t, a, idempotent)
			stop(t, a)
		})
	}
}

func TestInterruptedRetryMayHaveArrived(t *testing.T) {
	text := workflowText("on-error: store")
	restart := func(t *testing.T, w *world, a *adapter.Adapter) *adapter.Adapter {
		t.Helper()
		_ = a.Stop(oneSecond(t)) // it reports the unfinished message
		return w.start(t, text, slices.Collect(maps.Values(w.entries))...)
	}
	for name, interrupt := range map[string]func(*testing.T, *world, *adapter.Adapter) *adapter.Adapter{
		"workflow stop": restartWorkflow,
		"restart":       restart,
		"takeover": func(t *testing.T, w *world, a *adapter.Adapter) *adapter.Adapter {
			t.Helper()
			w.failed = newFailedStore(w)
			return restart(t, w, a)
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.failed, w.factory.idempotent["files/w/producer"] = newFailedStore(w), true
				w.plan(produceFirst, errContent, errUnanswered)
				w.plan(produceFirst+" possible-duplicate=true", errContent)
				a := w.start(t, text, failedEntry("m", "first"))
				retryFor(t, a, adapter.RetryFailedAgain)
				a = interrupt(t, w, a)
				expectArrival(t, a, false)

				retryFor(t, a, adapter.RetryUnderWay)
				a = interrupt(t, w, a)
				expectArrival(t, a, true)
				retryFor(t, a, adapter.RetryFailedAgain)
				expectArrival(t, a, true)
				retryFor(t, a, adapter.RetryDone)
				stop(t, a)
			})
		})
	}
}

func TestInterruptedRetryToAPlainReceiver(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		w.plan(produceFirst, errUnanswered)
		a := w.start(t, workflowText("on-error: store"), failedEntry("m", "first"))
		expectArrival(t, a, false)
		retryFor(t, a, adapter.RetryUnderWay)
		expectArrival(t, restartWorkflow(t, w, a), true)
		stop(t, a)
	})
}

// After a service, the entry is that of a message to replay. It may have the only copy of a correction.
func TestSecondRetryDoesNotHoldTheEntryAgain(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		w.factory.idempotent["files/w/producer"] = true
		w.plan(produceFirst, errUnanswered)
		a := w.start(t, workflowText("on-error: store"), failedEntry("m", "first"))
		retryFor(t, a, adapter.RetryUnderWay)
		retryFor(t, restartWorkflow(t, w, a), adapter.RetryDone)
		if holds := slices.DeleteFunc(w.calls(), func(call string) bool { return call != "mirror held m" }); len(holds) != 1 {
			t.Error(w.calls())
		}
		stop(t, a)
	})
}

func restartWorkflow(t *testing.T, _ *world, a *adapter.Adapter) *adapter.Adapter {
	t.Helper()
	_, _ = a.StopWorkflows(oneSecond(t), "w") // it reports the unfinished message
	if _, err := a.StartWorkflows(t.Context(), "w"); err != nil {
		t.Error(err)
	}
	return a
}

func TestDoubtSurvivesARestartWithoutAMirror(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed, w.unmirrored, w.factory.idempotent["files/w/producer"] = newFailedStore(w), true, true
		w.plan(produceFirst, errContent, errUnanswered)
		w.deliverText("m", "first")
		a := w.start(t, workflowText("on-error: store"))
		expectArrival(t, a, false)
		retryFor(t, a, adapter.RetryUnderWay)
		_ = a.Stop(oneSecond(t)) // it reports the unfinished message
		a = w.start(t, workflowText("on-error: store"))
		expectArrival(t, a, true)
		stop(t, a)
	})
}

func TestDefiniteRefusalIsNoDoubt(t *testing.T) {
	text := workflowText("on-error: store")
	for name, inDoubt := range map[string]bool{"first attempt": false, "after an earlier master's attempt": true} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				first, produce := entry("m", cluster.EntryReceived, "", "first"), produceFirst
				if inDoubt {
					first.State, first.PossibleDuplicate, produce = cluster.EntryProducing, true, produceFirst+" possible-duplicate=true"
				}
				w.failed = newFailedStore(w)
				w.plan(produce, errContent, errContent)
				a := w.start(t, text, first)
				for range 2 {
					expectArrival(t, a, inDoubt)
					stop(t, a)
					w.failed = newFailedStore(w) // the next master has only the mirror
					a = w.start(t, text, slices.Collect(maps.Values(w.entries))...)
					expectArrival(t, a, inDoubt)
					_, _ = a.RetryFailed(oneSecond(t), "m") // the calls show the result
				}
				if calls := slices.DeleteFunc(w.calls(), func(call string) bool { return call != produce }); len(calls) != 3 {
					t.Error(w.calls())
				}
				stop(t, a)
			})
		})
	}
}
