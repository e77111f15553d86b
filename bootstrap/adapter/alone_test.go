package adapter_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/logid"
	"github.com/understudy-ha/understudy/internal/wait"
)

// neighbours has an offender and a sound workflow. Each is restarted after one failure.
const neighbours = `
adapter:
  id: orders
  channels:
  - id: a
    workflows:
    - {id: bad, restart: {after: 1, delay: 10ms}, retries: 0, consumer: {list: {}}, services: [{id: job, do: x}], producer: {out: {}}}
    - {id: sound, restart: {after: 1, delay: 10ms}, retries: 0, consumer: {list: {}}, producer: {out: {}}}
`

// startNeighbours starts them with a job that takes an hour for the message "slow", unless it is cancelled.
func (w *world) startNeighbours(t *testing.T, text string) (a *adapter.Adapter, bad, sound *consumer) {
	t.Helper()
	bad, sound = newConsumer(w), newConsumer(w)
	w.factory.consumers = map[string]*consumer{"orders/a/bad/consumer": bad, "orders/a/sound/consumer": sound}
	if w.factory.services["job"] == nil {
		w.factory.services["job"] = func(ctx context.Context, b *batch) ([]ports.Batch, error) {
			if b.Text == "slow" {
				wait.Sleep(ctx, time.Hour)
			}
			return []ports.Batch{b}, ctx.Err()
		}
	}
	return w.takeOverIndependently(t, text), bad, sound
}

// expectPrompt fails unless a message that a source gets now is delivered within a second.
func (w *world) expectPrompt(t *testing.T, source *consumer, id string) {
	t.Helper()
	source.put(id)
	time.Sleep(time.Second)
	if !w.has("settle " + id + " ok") {
		t.Errorf("message %s waits: %q", id, w.calls())
	}
}

func TestNoWorkflowWaitsForAnother(t *testing.T) {
	changed := strings.Replace(neighbours, "do: x", "do: y", 1)
	silent := func(ctx context.Context) { wait.Sleep(ctx, 20*time.Second) }
	for name, offend := range map[string]func(t *testing.T, w *world, a *adapter.Adapter, bad *consumer){
		"an operator's stop drains": func(t *testing.T, _ *world, a *adapter.Adapter, bad *consumer) {
			bad.put("slow")
			synctest.Wait()
			_, _ = a.StopWorkflows(within(t, 30*time.Second), "bad")
		},
		"an operator's start waits for a server": func(t *testing.T, _ *world, a *adapter.Adapter, bad *consumer) {
			_, _ = a.StopWorkflows(t.Context(), "bad")
			bad.opening = silent
			_, _ = a.StartWorkflows(t.Context(), "bad")
		},
		"a restart closes a silent connection": func(_ *testing.T, w *world, _ *adapter.Adapter, bad *consumer) {
			bad.closing = silent
			w.plan("produce a/bad/producer m as m", errors.New("down"))
			bad.put("m")
		},
		"a reload drains": func(t *testing.T, w *world, a *adapter.Adapter, bad *consumer) {
			bad.put("slow")
			synctest.Wait()
			_, _, _ = w.reload(t, a, changed)
		},
		"a reload waits for a server": func(t *testing.T, w *world, a *adapter.Adapter, bad *consumer) {
			bad.opening = silent
			_, _, _ = w.reload(t, a, changed)
		},
		"a handover drains": func(t *testing.T, _ *world, a *adapter.Adapter, bad *consumer) {
			bad.put("slow")
			synctest.Wait()
			a.DrainSlow(t.Context(), 30*time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				a, bad, sound := w.startNeighbours(t, neighbours)
				var offence sync.WaitGroup
				offence.Go(func() { offend(t, w, a, bad) })
				time.Sleep(3 * time.Second)

				began := time.Now()
				_, stopErr := a.StopWorkflows(t.Context(), "sound")
				_, startErr := a.StartWorkflows(t.Context(), "sound")
				if err := errors.Join(stopErr, startErr); err != nil || time.Since(began) > 0 {
					t.Errorf("a stop and a start took %s: %v", time.Since(began), err)
				}
				w.plan("produce a/sound/producer first as first", errors.New("down"))
				sound.put("first")
				time.Sleep(5 * time.Second)
				w.expectPrompt(t, sound, "second")
				if s := a.Status().Workflows[1]; s.Restarts != 1 {
					t.Errorf("%+v", s)
				}
				offence.Wait()
				time.Sleep(time.Minute)
				synctest.Wait()
				bad.closing = nil
				stop(t, a)
			})
		})
	}
}

func TestChannelStopsAndStartsItsWorkflowsTogether(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		a, bad, sound := w.startNeighbours(t, neighbours)
		sound.closing = func(ctx context.Context) { wait.Sleep(ctx, 10*time.Second) }
		bad.closing = sound.closing
		began := time.Now()
		if _, err := a.StopWorkflows(t.Context(), "a/"); err != nil || time.Since(began) != 10*time.Second {
			t.Errorf("the stop took %s: %v", time.Since(began), err)
		}
		bad.opening, bad.closing, sound.closing = bad.closing, nil, nil
		var start sync.WaitGroup
		start.Go(func() {
			if _, err := a.StartWorkflows(t.Context(), "a/"); err != nil {
				t.Error(err)
			}
		})
		w.expectPrompt(t, sound, "m")
		start.Wait()
		stop(t, a)
	})
}

// The slow message has only just begun, and the new consumer's server is silent.
func TestReloadOfTwoPausesOnlyTheSlowOne(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		a, bad, sound := w.startNeighbours(t, neighbours)
		bad.put("slow")
		synctest.Wait()
		bad.opening = func(ctx context.Context) { wait.Sleep(ctx, 10*time.Second) }
		var reload sync.WaitGroup
		reload.Go(func() {
			if _, faults, err := w.reload(t, a, strings.ReplaceAll(neighbours, "retries: 0", "retries: 1")); err != nil || faults != nil {
				t.Error(faults, err)
			}
		})
		for i := range 45 {
			w.expectPrompt(t, sound, strings.Repeat("m", i+1))
		}
		reload.Wait()
		stop(t, a)
	})
}

// The sound workflow has messages that are older than a second, but each of them takes little time.
func TestReloadDoesNotPauseAWorkflowForItsBacklog(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.factory.services["short"] = func(ctx context.Context, b *batch) ([]ports.Batch, error) {
			wait.Sleep(ctx, 100*time.Millisecond)
			return []ports.Batch{b}, ctx.Err()
		}
		text := strings.Replace(neighbours, "consumer: {list: {}}, producer", "window: 100, consumer: {list: {}}, services: [{id: short, do: x}], producer", 1)
		a, bad, sound := w.startNeighbours(t, text)
		bad.put("slow")
		for i := range 30 {
			sound.put(strings.Repeat("m", i+1))
		}
		time.Sleep(2 * time.Second)
		var reload sync.WaitGroup
		reload.Go(func() {
			if _, faults, err := w.reload(t, a, strings.ReplaceAll(text, "retries: 0", "retries: 1")); err != nil || faults != nil {
				t.Error(faults, err)
			}
		})
		time.Sleep(5 * time.Second)
		w.expectPrompt(t, sound, "beside")
		reload.Wait()
		stop(t, a)
	})
}

// A workflow may need a folder that an earlier one creates, however slowly.
func TestOvertakingWorkflowGetsASecondAttempt(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		a, bad, _ := w.startNeighbours(t, neighbours)
		bad.opening = func(ctx context.Context) { wait.Sleep(ctx, 3*time.Second) }
		w.plan("open a/sound/producer", errors.New("no such folder"))
		_, faults, err := w.reload(t, a, strings.ReplaceAll(neighbours, "retries: 0", "retries: 1"))
		if err != nil || faults != nil || states(a) != "bad started, sound started" {
			t.Error(faults, err, states(a))
		}
		stop(t, a)
	})
}

// The reload waits for the operator's stop of a workflow that it changes, and leaves that stopped.
func TestReloadWaitsForTheStopOfItsWorkflow(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		a, bad, _ := w.startNeighbours(t, neighbours)
		bad.put("slow")
		synctest.Wait()
		var stopping sync.WaitGroup
		stopping.Go(func() { _, _ = a.StopWorkflows(within(t, 20*time.Second), "bad") })
		synctest.Wait()
		began := time.Now()
		_, faults, err := w.reload(t, a, strings.Replace(neighbours, "do: x", "do: y", 1))
		if err != nil || faults != nil || time.Since(began) != 20*time.Second || states(a) != "bad stopped, sound started" {
			t.Error(faults, err, time.Since(began), states(a))
		}
		stopping.Wait()
		stop(t, a)
	})
}

// A handover begins while an operator's stop drains the slow workflow.
func TestHandoverDuringAnotherDrain(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		a, bad, sound := w.startNeighbours(t, neighbours)
		bad.put("slow")
		synctest.Wait()
		var operations sync.WaitGroup
		operations.Go(func() { _, _ = a.StopWorkflows(within(t, time.Minute), "bad") })
		operations.Go(func() {
			if !a.DrainSlow(t.Context(), 30*time.Second) {
				t.Error("the slow message was not interrupted")
			}
			stop(t, a)
		})
		time.Sleep(20 * time.Second)
		w.expectPrompt(t, sound, "m")
		operations.Wait()
	})
}

func TestReloadFailsWhileAStepThatWritesIsStuck(t *testing.T) {
	for name, next := range map[string]string{
		"changed": strings.ReplaceAll(neighbours, "retries: 0", "retries: 1"),
		"renamed": strings.Replace(neighbours, "id: bad", "id: other", 1),
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				returns := make(chan struct{})
				w.factory.services["job"] = func(_ context.Context, b *batch) ([]ports.Batch, error) {
					<-returns
					return []ports.Batch{b}, nil
				}
				w.factory.changeOver = func() { t.Error("resources were replaced under a step that uses them") }
				a, bad, sound := w.startNeighbours(t, neighbours)
				bad.put("m")
				synctest.Wait()
				for range 2 {
					_, _, err := w.reload(t, a, next)
					want := "nothing was changed: workflow bad cannot be replaced: step job with message " + logid.Of("m") + " has not stopped"
					if err == nil || !strings.Contains(err.Error(), want) {
						t.Error(err)
					}
				}
				w.expectPrompt(t, sound, "beside")
				if s := a.Status().Workflows[0]; s.State != adapter.StateRestarting || !strings.Contains(s.LastError, "has not stopped") {
					t.Errorf("%+v", s)
				}
				close(returns)
				w.expectPrompt(t, bad, "afterwards")
				stop(t, a)
			})
		})
	}
}

func TestStuckWorkflowStaysStoppedWhenItsStepReturns(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.factory.services["job"] = func(_ context.Context, b *batch) ([]ports.Batch, error) {
			time.Sleep(time.Minute)
			return []ports.Batch{b}, nil
		}
		a, bad, _ := w.startNeighbours(t, neighbours)
		bad.put("m")
		synctest.Wait()
		if _, err := a.StopWorkflows(within(t, time.Second), "bad"); err == nil {
			t.Error("the stop hides the stuck step")
		}
		time.Sleep(time.Hour)
		if got := states(a); got != "bad stopped, sound started" {
			t.Error(got)
		}
		stop(t, a)
	})
}
