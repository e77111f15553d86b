package adapter_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/recovery"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

var errNoParent = component.NotYet(errors.New("no parent row"))

// upserting has a service that looks something up, and one that replaces the row with the first letter of the content.
var upserting = workflowText("services: [{id: look, do: x}, {id: upsert, do: x}]")

// startUpserting starts a master. The calls "process look ID" and "upsert ID" can be planned to fail.
func (w *world) startUpserting(t *testing.T, text string, inFlight ...ports.Entry) *adapter.Adapter {
	t.Helper()
	w.prepareUpserting()
	return w.start(t, text, inFlight...)
}

func (w *world) prepareUpserting() {
	w.keepTickets()
	w.source()
	w.factory.services["upsert"] = func(ctx context.Context, b *batch) ([]ports.Batch, error) {
		end, err := ports.CallOf(ctx).Replacing.Begin(nil, []ports.Replacement{{Target: ports.Digest(b.Text[0])}})
		if err != nil {
			return nil, err
		}
		err = w.call("upsert %s", b.Text)
		end([]error{err})
		return []ports.Batch{b}, err
	}
}

// succeed stops the master, and starts another that has only the mirror.
func (w *world) succeed(t *testing.T, a *adapter.Adapter) (*world, *adapter.Adapter) {
	t.Helper()
	next, entries := newWorld(), w.leave(t, a)
	return next, next.startUpserting(t, upserting, entries...)
}

// leave stops the master, and returns its mirror.
func (w *world) leave(t *testing.T, a *adapter.Adapter) []ports.Entry {
	t.Helper()
	stop(t, a)
	entries := slices.Collect(maps.Values(w.entries))
	for i := range entries { // as a real mirror has them
		entries[i].Received, entries[i].Changed = w.failed.items[entries[i].MessageID].Received, w.failed.items[entries[i].MessageID].Failed
	}
	return entries
}

func (w *world) startRun(t *testing.T, run ports.Run) *adapter.Adapter {
	t.Helper()
	for _, e := range run.InFlight {
		w.entries[e.MessageID] = e
	}
	a := w.build(t, upserting)
	run.Gate, run.Mirror = w, mirror{w}
	if err := errors.Join(a.Init(t.Context()), a.Start(t.Context(), run)); err != nil {
		t.Fatal(err)
	}
	return a
}

func (w *world) deliver(ids ...string) {
	for _, id := range ids {
		w.source().put(id)
		synctest.Wait()
	}
}

func sleepAndSettle(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// expectWaiting compares the beginning of the error of the only failed message, and whether health asks for an operator.
func expectWaiting(t *testing.T, a *adapter.Adapter, beginning string, forOperator int64) {
	t.Helper()
	list, err := a.FailedMessages(t.Context())
	if err != nil || len(list) != 1 {
		t.Fatalf("%v, %v", list, err)
	}
	if got := adapter.Measure(a, nil)[0].Failed; !strings.HasPrefix(list[0].Cause(), beginning) || got != forOperator {
		t.Errorf("the error is %q, and %d messages wait for an operator; want %q and %d", list[0].Cause(), got, beginning, forOperator)
	}
}

func TestPostponedMessageIsOvertakenAndThenDelivered(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.plan("upsert a1", errNoParent, errors.New("the database is down"))
		a := w.startUpserting(t, upserting)
		w.deliver("a1", "b1")
		sleepAndSettle(9 * time.Second)
		if !w.done["b1"] || w.number("upsert a1") != 1 {
			t.Error(w.calls())
		}
		expectWaiting(t, a, "postponed, and retried automatically: no parent row", 0)
		sleepAndSettle(2 * time.Second)
		expectWaiting(t, a, "postponed, and retried automatically: the database is down", 0)
		sleepAndSettle(time.Minute + time.Second)
		if !w.done["a1"] || w.number("upsert a1") != 3 || len(w.failed.items) > 0 || len(w.entries) > 0 {
			t.Errorf("%v; the mirror has %v", w.calls(), w.entries)
		}
		stop(t, a)
	})
}

func TestLaterAttemptsAreBoundedAcrossTakeovers(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		always := slices.Repeat([]error{errNoParent}, 10)
		w.plan("upsert a1", always...)
		a := w.startUpserting(t, upserting)
		w.deliver("a1")
		sleepAndSettle(2 * time.Minute)
		next, b := w.succeed(t, a)
		next.plan("upsert a1", always...)
		sleepAndSettle(time.Minute)
		if w.number("upsert a1") != 3 || next.has("upsert a1") {
			t.Errorf("%v, and then %v", w.calls(), next.calls())
		}
		expectWaiting(t, b, "postponed", 0)
		sleepAndSettle(3 * time.Hour)
		if next.number("upsert a1") != 3 {
			t.Error(next.calls())
		}
		expectWaiting(t, b, "no parent row", 1)
		stop(t, b)
	})
}

func TestLaterAttemptReplacesNoNewerWrite(t *testing.T) {
	for call, want := range map[string]string{"upsert a1": "not retried automatically (it is outdated", "process look a1": "it is outdated"} {
		scenario(t, func(t *testing.T, w *world) {
			w.plan(call, errNoParent)
			a := w.startUpserting(t, upserting)
			w.deliver("a1", "a2")
			next, b := w.succeed(t, a)
			sleepAndSettle(3 * time.Hour)
			if expectWaiting(t, b, want, 1); next.has("upsert a1") {
				t.Error(next.calls())
			}
			stop(t, b)
		})
	}
}

func TestPostponedMessageKeepsItsTurn(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.plan("upsert a1", errNoParent)
		a := w.startUpserting(t, workflowText("order-by: letter", "services: [{id: upsert, do: x}]"))
		w.deliver("a1", "a2", "b1")
		sleepAndSettle(time.Minute)
		upserts := slices.DeleteFunc(w.calls(), func(call string) bool { return !strings.HasPrefix(call, "upsert ") })
		if got := strings.Join(upserts, ", "); got != "upsert a1, upsert b1, upsert a1, upsert a2" {
			t.Error(got)
		}
		stop(t, a)
	})
}

// The later write may come before or after the takeover, and the message may have failed before its target was known.
func TestRetryNeedsAConfirmationAfterALaterWrite(t *testing.T) {
	for _, step := range []string{"upsert ", "process look "} {
		for _, laterMaster := range []bool{false, true} {
			scenario(t, func(t *testing.T, w *world) {
				refused := component.Content(errors.New("refused"))
				w.plan(step+"a1", refused)
				w.plan(step+"b1", refused)
				a := w.startUpserting(t, upserting)
				w.deliver("b0", "a1", "b1")
				if laterMaster {
					w, a = w.succeed(t, a)
				}
				w.deliver("a2")
				w, a = w.succeed(t, a)
				synctest.Wait()

				if outcome, err := a.RetryFailed(t.Context(), "b1"); err != nil || outcome.State != adapter.RetryDone {
					t.Errorf("after an earlier write: %+v, %v", outcome, err)
				}
				outcome, err := a.RetryFailed(t.Context(), "a1")
				if err != nil || !strings.Contains(outcome.Error, "the later message a2") || w.has("upsert a1") || a.Outdated("a1")["a1"].Newer != "a2" {
					t.Errorf("after a later write: %+v, %v, %v", outcome, err, a.Outdated("a1"))
				}
				if got := a.RetryChosen(t.Context(), []string{"a1"}, 0, recovery.Choice{Outdated: true})[0]; got.State != adapter.RetryDone {
					t.Errorf("with the confirmation: %+v", got)
				}
				if stop(t, a); len(w.entries) > 0 {
					t.Errorf("the mirror keeps %v", slices.Collect(maps.Keys(w.entries)))
				}
			})
		}
	}
}

func TestReplacingWritesCostNoChangeOfTheMirror(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		a := w.startUpserting(t, upserting)
		w.deliver("a1", "a2")
		if slices.ContainsFunc(w.calls(), func(call string) bool { return strings.Contains(call, "replace") }) {
			t.Error(w.calls())
		}
		stop(t, a)
	})
}

// A later attempt must not occupy a worker for the whole time of the job again, and must not overrule a doubt as an operator does.
func TestLaterAttemptDoesNotWaitForAJob(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		var waited []bool
		var retryIDs []string
		w.factory.traits = map[string]ports.Traits{"orders/files/w/look": {Waits: true}}
		w.factory.producing = func(ctx context.Context) { retryIDs = append(retryIDs, ports.CallOf(ctx).RetryID) }
		w.factory.services["look"] = func(ctx context.Context, b *batch) ([]ports.Batch, error) {
			waited = append(waited, time.Since(ports.CallOf(ctx).WaitBegan) > 24*time.Hour)
			if len(waited) == 1 {
				return nil, errNoParent
			}
			return []ports.Batch{b}, nil
		}
		a := w.startUpserting(t, upserting)
		w.deliver("a1")
		sleepAndSettle(time.Minute)
		if !slices.Equal(waited, []bool{false, true}) || !slices.Equal(retryIDs, []string{""}) {
			t.Errorf("the time was over: %v; the retry has the ids %q", waited, retryIDs)
		}
		stop(t, a)
	})
}

func TestNoLaterAttemptWithoutARecordOfLaterWrites(t *testing.T) {
	for name, lose := range map[string]func(first, next *world, run *ports.Run){
		"only the store is left": func(first, next *world, run *ports.Run) {
			maps.Copy(next.failed.items, first.failed.items)
			run.InFlight = nil
		},
		"an incomplete mirror": func(_, _ *world, run *ports.Run) { run.Incomplete = true },
		"an older node":        func(*world, *world, *ports.Run) {},
	} {
		scenario(t, func(t *testing.T, w *world) {
			if name == "an older node" {
				w.format = func() ports.FormatVersion { return component.FormatOrigins }
			}
			w.plan("upsert a1", errNoParent)
			a := w.startUpserting(t, upserting)
			w.deliver("a1")
			next, run := newWorld(), ports.Run{InFlight: w.leave(t, a)}
			next.prepareUpserting()
			time.Sleep(time.Second) // the next term has the same name
			lose(w, next, &run)
			b := next.startRun(t, run)
			sleepAndSettle(2 * time.Second)
			expectWaiting(t, b, "not retried automatically (the mirror has no complete record", 1)
			sleepAndSettle(3 * time.Hour)
			if next.has("upsert a1") {
				t.Errorf("%s: %v", name, next.calls())
			}
			if outcome, err := b.RetryFailed(t.Context(), "a1"); err != nil || outcome.State != adapter.RetryDone {
				t.Errorf("%s: the operator's retry: %+v, %v", name, outcome, err)
			}
			stop(t, b)
		})
	}
}

func TestHealthDoesNotCountAPostponedMessageInTheBacklog(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.plan("upsert a1", errNoParent)
		w.plan("upsert b1", component.Content(errors.New("refused")))
		a := w.startUpserting(t, upserting)
		w.deliver("a1", "b1")
		var memos, failed []ports.Entry
		for _, e := range w.leave(t, a) {
			if ports.IsMemo(e.MessageID) {
				memos = append(memos, e)
			} else {
				failed = append(failed, e)
			}
		}
		backlog := &ports.Backlog{Families: []uint64{cluster.Family("a1"), cluster.Family("b1")}, Counts: map[string]uint64{"w": 2}}
		backlog.Load = func(context.Context) ([]ports.Entry, error) {
			time.Sleep(time.Second)
			return failed, nil
		}
		next := newWorld()
		next.prepareUpserting()
		maps.Copy(next.entries, w.entries)
		b := next.startRun(t, ports.Run{InFlight: memos, Backlog: backlog})
		for _, pause := range []time.Duration{0, 2 * time.Second, time.Minute} {
			sleepAndSettle(pause)
			if got := adapter.Measure(b, nil)[0].Failed; got != 1 {
				t.Errorf("after %s, %d messages wait for an operator", pause, got)
			}
		}
		if !next.done["a1"] {
			t.Error(next.calls())
		}
		stop(t, b)
	})
}

// The receiver may have the later write, and would then skip its repeat as a duplicate.
func TestLaterWriteInDoubtOutdatesAMessage(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.plan("upsert a1", errNoParent)
		w.plan("upsert a2", slices.Repeat([]error{errors.New("no answer")}, 1000)...)
		a := w.startUpserting(t, workflowText("pool: 2", "retry: {steps: all}", "services: [{id: upsert, do: x}]"))
		w.deliver("a1", "a2")
		sleepAndSettle(time.Minute)
		if w.number("upsert a1") != 1 || a.Outdated("a1")["a1"].Newer != "a2" {
			t.Error(w.calls())
		}
		w.plan("")
		sleepAndSettle(time.Minute)
		stop(t, a)
	})
}

func TestOutdatedMessageNeedsAnOperatorBeforeItIsDue(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.plan("upsert a1", errNoParent)
		a := w.startUpserting(t, upserting)
		w.deliver("a1", "a2")
		sleepAndSettle(2 * time.Second)
		expectWaiting(t, a, "not retried automatically (it is outdated", 1)
		stop(t, a)
	})
}
