package adapter_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// What nobody but the engine has, a tick of a clock say, outlives whatever happens to its workflow.
func TestTransientMessageIsNotLost(t *testing.T) {
	const produce = "produce files/w/producer m as m"
	other := workflowText("retries: 0", "pool: 2")
	for name, test := range map[string]struct {
		restart string
		do      func(t *testing.T, w *world, a *adapter.Adapter)
	}{
		"a pause":   {"{after: 0}", nil},
		"a restart": {"{after: 3, delay: 1s}", nil},
		"a stop": {"{after: 0}", func(t *testing.T, _ *world, a *adapter.Adapter) {
			_, err := a.StopWorkflows(within(t, time.Second), "w")
			time.Sleep(time.Hour)
			if _, started := a.StartWorkflows(within(t, time.Second), "w"); err != nil || started != nil {
				t.Error(err, started)
			}
		}},
		"a reload": {"{after: 0}", func(t *testing.T, w *world, a *adapter.Adapter) {
			if _, faults, err := w.reload(t, a, other); err != nil || faults != nil {
				t.Error(faults, err)
			}
		}},
	} {
		for _, unmirrored := range []bool{false, true} {
			if unmirrored {
				name += " without a mirror"
			}
			t.Run(name, func(t *testing.T) {
				scenario(t, func(t *testing.T, w *world) {
					w.unmirrored = unmirrored
					w.factory.traits = map[string]ports.Traits{consumerPath: {Transient: true}}
					w.failNext(produce, 1)
					w.failNext(produce+" possible-duplicate=true", 6)
					w.source().put("m")
					a := w.start(t, restarting(test.restart))
					time.Sleep(time.Second)
					if test.do != nil {
						test.do(t, w, a)
					}
					time.Sleep(time.Hour)
					synctest.Wait()
					if !w.done["m"] || w.has("mirror released m") || w.number(produce+" possible-duplicate=true") != 7 {
						t.Errorf("%q", w.calls())
					}
					stop(t, a)
				})
			})
		}
	}
}

// What such a source has read ahead when its workflow stops is finished, or kept for the next start.
func TestTransientMessagesThatWereReadAhead(t *testing.T) {
	for _, transient := range []bool{true, false} {
		scenario(t, func(t *testing.T, w *world) {
			w.factory.traits = map[string]ports.Traits{consumerPath: {Transient: transient}}
			w.source().ahead = []string{"m", "n"}
			a := w.start(t, restarting("{after: 0}"))
			synctest.Wait()
			stop(t, a)
			if w.done["m"] != transient || w.done["n"] != transient {
				t.Errorf("transient=%v: %q", transient, w.calls())
			}
		})
	}
}

// It waits for an operator without its source, too, and one that is done is not taken up again.
func TestTransientMessageOfAnOperator(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.factory.traits = map[string]ports.Traits{consumerPath: {Transient: true}}
		w.source().put("m")
		w.plan("mirror producing m", ports.ErrRefused)
		a := w.start(t, restarting("{after: 0}"))
		synctest.Wait()
		w.failNext("produce files/w/producer m as m", 1)
		for _, want := range []adapter.RetryState{adapter.RetryFailedAgain, adapter.RetryDone} {
			if o, err := a.RetryFailed(t.Context(), "m"); err != nil || o.State != want {
				t.Errorf("%v, %v, want %s", o, err, want)
			}
		}
		if !w.done["m"] || w.has("mirror released m") {
			t.Errorf("%q", w.calls())
		}
		stop(t, a)
	})
}

// slowMirror answers that a message is done when the workflow has been stopped.
type slowMirror struct{ mirror }

func (m slowMirror) Done(ctx context.Context, id string) error {
	time.Sleep(2 * time.Second)
	return m.mirror.Done(ctx, id)
}

// A stop just after the mirror has heard that a message is done must not bring it back.
func TestDoneMessageIsNotTakenUp(t *testing.T) {
	for name, redelivers := range map[string]bool{"transient": false, "redelivered": true} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.factory.traits = map[string]ports.Traits{consumerPath: {Transient: !redelivers}}
				w.source().redelivers, w.source().again = redelivers, redelivers
				w.source().put("m")
				a := w.build(t, restarting("{after: 0}"))
				if err := errors.Join(a.Init(t.Context()), a.Start(t.Context(), ports.Run{Gate: w, Mirror: singly{slowMirror{mirror{w}}}})); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				_, err := a.StopWorkflows(within(t, time.Second), "w")
				if _, started := a.StartWorkflows(within(t, time.Second), "w"); err != nil || started != nil {
					t.Error(err, started)
				}
				time.Sleep(time.Minute)
				synctest.Wait()
				if !w.done["m"] || w.number("produce files/w/producer m as m")+w.number("produce files/w/producer m as m possible-duplicate=true") != 1 {
					t.Errorf("%q", w.calls())
				}
				stop(t, a)
			})
		})
	}
}

// A workflow is stopped firmly while a message lies ready that no worker has taken: only this node has it.
func TestTransientMessageInHandOutlivesAFirmStop(t *testing.T) {
	for _, pool := range []string{"pool: 1", "pool: 2"} {
		t.Run(pool, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				stile := newTurnstile()
				w.factory.services = map[string]serviceFunc{"slow": stile.pass}
				w.factory.traits = map[string]ports.Traits{consumerPath: {Transient: true}}
				w.source().put("a", "b", "c", "d")
				a := w.start(t, workflowText("services: [{id: slow, do: x}]", pool))
				synctest.Wait()
				if _, err := a.StopWorkflows(within(t, time.Second), "w"); err != nil {
					t.Fatal(err)
				}
				close(stile.open)
				if _, err := a.StartWorkflows(within(t, time.Second), "w"); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				for _, id := range []string{"a", "b", "c", "d"} {
					if !w.done[id] {
						t.Errorf("%s is lost: %q", id, w.calls())
					}
				}
				if got, want := a.Status().Workflows[0].Account, (stats.Account{Received: 4, Produced: 4}); got != want {
					t.Errorf("%+v, want %+v", got, want)
				}
				stop(t, a)
			})
		})
	}
}

// congested is a mirror in which the reception of the message "slow" takes a while, alone or in a shared commit.
type congested struct{ mirror }

func (m congested) Receive(ctx context.Context, e ports.Entry) (bool, error) {
	if e.MessageID == "slow" {
		time.Sleep(200 * time.Millisecond)
	}
	return m.mirror.Receive(ctx, e)
}

func (m congested) Commit(ctx context.Context, ops []cluster.Op) ports.Committed {
	results := applyEach(ctx, m.mirror, m.Receive, ops)
	return func(context.Context) []ports.CommitResult { return results }
}

// The next master resumes messages in the order of the mirror, so those that no worker takes at a stop must get there last.
func TestStopMirrorsTransientMessagesInOrder(t *testing.T) {
	for window, input := range map[string]string{"window: 1": "slow a", "window: 2": "slow a b"} {
		for _, limit := range []time.Duration{time.Millisecond, time.Second} {
			scenario(t, func(t *testing.T, w *world) {
				w.factory.traits = map[string]ports.Traits{consumerPath: {Transient: true}}
				w.source().ahead = []string{"drained"}
				a := w.startGrouping(t, congested{mirror{w}}, nil, window)
				for id := range strings.FieldsSeq(input) {
					w.source().put(id)
					synctest.Wait()
				}
				if err := a.Close(within(t, limit)); err != nil {
					t.Error(err)
				}
				if got, want := w.sequence("mirror received"), cluster.TransientMemo+"w "+input+" drained"; got != want {
					t.Errorf("%s, stop within %s: the mirror received %q, want %q", window, limit, got, want)
				}
			})
		}
	}
}
