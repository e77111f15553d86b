package adapter_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/internal/cluster"
)

func force() adapter.DropOrder {
	return adapter.DropOrder{Force: true, Who: "somebody", Why: "it is wrong"}
}

func TestDropIdle(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		stile := newTurnstile()
		w.factory.services = map[string]serviceFunc{"slow": stile.pass}
		w.failed.items["failed"] = ports.Failed{MessageID: "failed", Workflow: "w", Payload: encode("f")}
		failed := entry("failed", cluster.EntryHeld, "", "f")
		failed.Reason = "failed: slow: no good"
		w.entries["lost"] = entry("lost", cluster.EntryReceived, "", "l") // the engine knows nothing of it
		a := w.start(t, workflowText("services: [{id: slow, do: x}]"), failed, entry("held", cluster.EntryHeld, "", "h"),
			entry("1", cluster.EntryReceived, "", "1"), entry("2", cluster.EntryReceived, "", "2"), entry("3", cluster.EntryReceived, "", "3"))
		<-stile.arrived
		synctest.Wait()
		dropped := func(id string, with adapter.DropOrder) {
			t.Helper()
			with.Who, with.Why = "somebody", "it is wrong"
			if d, err := a.Drop(t.Context(), id, with); err != nil || d.Pending || d.PossibleDuplicate {
				t.Errorf("%s: %+v, %v", id, d, err)
			}
			if w.mu.Lock(); !w.done[id] {
				t.Errorf("%s is not done in the mirror", id)
			}
			w.mu.Unlock()
		}
		dropped("held", adapter.DropOrder{})
		dropped("failed", adapter.DropOrder{})
		dropped("lost", adapter.DropOrder{Mirrored: true})
		for _, mirrored := range []bool{false, true} {
			if _, err := a.Drop(t.Context(), "nobody", adapter.DropOrder{Mirrored: mirrored}); !errors.Is(err, adapter.ErrNoSuchInFlight) {
				t.Error(err)
			}
		}
		if len(w.failed.items) != 0 {
			t.Errorf("%v", w.failed.items)
		}
		if s := a.Status().Workflows[0]; s.Held != 0 || s.Stored != 0 {
			t.Errorf("%+v", s)
		}
		if log := w.logged(); strings.Count(log, "a message in flight was dropped") != 3 || !strings.Contains(log, `by=somebody why="it is wrong"`) {
			t.Error(log)
		}
		dropped("2", adapter.DropOrder{}) // it waits for a worker
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := a.StopWorkflows(ctx, "w"); err != nil {
			t.Error(err)
		}
		dropped("3", adapter.DropOrder{})
		close(stile.open)
		if _, err := a.StartWorkflows(t.Context(), "w"); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		if !w.done["1"] || w.has("process slow 3") || len(a.Flights()) != 0 {
			t.Errorf("%v %v", stands(a), w.calls())
		}
		stop(t, a)
	})
}

func TestDropQueued(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		stile := newTurnstile()
		w.factory.services = map[string]serviceFunc{"slow": stile.pass}
		a := w.start(t, workflowText("services: [{id: slow, do: x}]"), entry("1", cluster.EntryReceived, "", "1"), entry("2", cluster.EntryReceived, "", "2"))
		<-stile.arrived
		if d, err := a.Drop(within(t, time.Minute), "2", adapter.DropOrder{}); err != nil || d.Pending || !w.done["2"] {
			t.Errorf("%+v, %v", d, err)
		}
		close(stile.open)
		synctest.Wait()
		if !w.done["1"] || w.has("process slow 2") {
			t.Error(w.calls())
		}
		stop(t, a)
	})
}

func TestDropAtWork(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.source() // before the start, so that it is the adapter's
		stile := newTurnstile()
		w.factory.services = map[string]serviceFunc{"slow": stile.pass}
		a := w.start(t, workflowText("services: [{id: slow, do: x}]"))
		w.source().put("a", "b")
		<-stile.arrived
		_, err := a.Drop(t.Context(), "a", adapter.DropOrder{Who: "somebody"})
		if !errors.Is(err, adapter.ErrBusy) || err.Error() != "message a is being worked on, at step slow: it was not dropped; with --force it would be" {
			t.Error(err)
		}
		if w.done["a"] {
			t.Error("dropped without force")
		}
		if d, err := a.Drop(t.Context(), "a", force()); err != nil || d.Pending || d.PossibleDuplicate || d.Workflow != "w" {
			t.Errorf("%+v, %v", d, err)
		}
		if w.number("settle a ok") != 1 || w.has("mirror stepped a slow unchanged") {
			t.Error(w.calls())
		}
		if !strings.Contains(w.logged(), `by=somebody why="it is wrong"`) {
			t.Error(w.logged())
		}
		<-stile.arrived // b is not interrupted by what ended a
		synctest.Wait()
		close(stile.open)
		synctest.Wait()
		if !w.has("produce files/w/producer b as b") || !w.done["b"] {
			t.Error(w.calls())
		}
		if s := a.Status().Workflows[0]; s.Failed != 0 || s.InFlight != 0 || s.Produced != 1 {
			t.Errorf("%+v", s)
		}
		w.source().put("a")
		synctest.Wait()
		if w.number("settle a ok") != 2 || w.number("process slow a") != 1 {
			t.Error(w.calls())
		}
		stop(t, a)
	})
}

func TestDropBetweenAttempts(t *testing.T) {
	for name, settings := range map[string][]string{
		"of the workflow": {"acknowledge: early"},
		"of the producer": {"retry: {max: 9, delay: 1h, max-delay: 1h}"},
		"of a service":    {"retry: {max: 9, delay: 1h, max-delay: 1h, steps: all}", "services: [{id: bad, do: x}]"},
		"of the source":   {},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.source() // before the start, so that it is the adapter's
				w.factory.services = map[string]serviceFunc{"bad": mark}
				w.plan("produce files/w/producer a as a", errors.New("no"), errors.New("no"))
				a := w.start(t, workflowText(settings...))
				w.source().put("a")
				synctest.Wait()
				began := time.Now()
				d, err := a.Drop(t.Context(), "a", force())
				if err != nil || d.Pending || d.PossibleDuplicate != (name != "of a service") {
					t.Errorf("%+v, %v", d, err)
				}
				if !w.done["a"] || w.number("settle a ok") != 1 || w.has("mirror released a") || time.Since(began) > 0 {
					t.Error(w.calls())
				}
				stop(t, a)
			})
		})
	}
}

func TestDropWhileProducing(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.source() // before the start, so that it is the adapter's
		stile := newTurnstile()
		cfg, err := load(t, workflowText())
		if err != nil {
			t.Fatal(err)
		}
		w.factory.idempotent["files/w/producer"] = true
		a, err := adapter.New(cfg, slowProducer{w.factory, stile}, nil, slog.New(slog.DiscardHandler), adapter.Options{})
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(a.Init(t.Context()), a.Start(t.Context(), ports.Run{Gate: w, Mirror: mirror{w}})); err != nil {
			t.Fatal(err)
		}
		w.source().put("a")
		<-stile.arrived
		if d, err := a.Drop(t.Context(), "a", force()); err != nil || d.Pending || !d.PossibleDuplicate {
			t.Errorf("%+v, %v", d, err)
		}
		if !w.done["a"] || w.number("settle a ok") != 1 {
			t.Error(w.calls())
		}
		stop(t, a)
	})
}

func TestDropWaitsForTheWorker(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.source() // before the start, so that it is the adapter's
		open := make(chan struct{})
		arrived := make(chan struct{}, 1)
		w.factory.services = map[string]serviceFunc{"deaf": func(_ context.Context, b *batch) ([]ports.Batch, error) {
			arrived <- struct{}{}
			<-open
			return []ports.Batch{b}, nil
		}}
		a := w.start(t, workflowText("services: [{id: deaf, do: x}]"))
		w.source().put("a")
		<-arrived
		if d, err := a.Drop(within(t, time.Second), "a", force()); err != nil || !d.Pending {
			t.Errorf("%+v, %v", d, err)
		}
		time.AfterFunc(time.Second, func() { close(open) })
		// A second order finds the first.
		if d, err := a.Drop(within(t, time.Minute), "a", force()); err != nil || d.Pending || d.PossibleDuplicate {
			t.Errorf("%+v, %v", d, err)
		}
		if !w.done["a"] || w.has("produce files/w/producer a as a") {
			t.Error(w.calls())
		}
		stop(t, a)
	})
}

func TestGateShutsDuringDropAndRelease(t *testing.T) {
	for _, kind := range []string{"force", "idle", "release"} {
		t.Run(kind, func(t *testing.T) {
			for at, more := 1, true; more; at++ {
				scenario(t, func(t *testing.T, w *world) {
					w.source() // before the start, so that it is the adapter's
					stile := newTurnstile()
					w.factory.services = map[string]serviceFunc{"slow": stile.pass}
					var inFlight []ports.Entry
					if kind != "force" {
						inFlight = []ports.Entry{entry("a", cluster.EntryHeld, "up", "a")}
					}
					a := w.start(t, workflowText("acknowledge: early", "services: [{id: up, do: x}, {id: slow, do: x}]"), inFlight...)
					if kind == "force" {
						w.source().put("a")
						<-stile.arrived
					}
					synctest.Wait()
					w.mu.Lock()
					w.count, w.shutAt, w.quiet = 0, at, true
					w.mu.Unlock()
					var dropped bool
					var err error
					if kind == "release" {
						close(stile.open)
						var outcome adapter.Outcome
						outcome, err = a.Release(t.Context(), "a", time.Minute, "me")
						dropped = outcome.State == adapter.RetryDone
					} else {
						var d adapter.Dropped
						d, err = a.Drop(t.Context(), "a", force())
						dropped = err == nil && !d.Pending
					}
					w.mu.Lock()
					_, mirrored := w.entries["a"]
					done, shut := w.done["a"], w.shut
					w.mu.Unlock()
					if dropped != done || mirrored == done {
						t.Errorf("shut before call %d: dropped %t, done %t, in the mirror %t: %v\n%v", at, dropped, done, mirrored, err, w.calls())
					}
					more = shut
					stop(t, a)
				})
			}
		})
	}
}

func TestDropRaces(t *testing.T) {
	const messages = 300
	seed := rand.Uint64()
	scenario(t, func(t *testing.T, w *world) {
		w.source() // before the start, so that it is the adapter's
		var mu sync.Mutex
		random := rand.New(rand.NewPCG(seed, 1))
		nap := func() time.Duration {
			mu.Lock()
			defer mu.Unlock()
			return time.Duration(random.IntN(3)) * time.Millisecond
		}
		w.factory.services = map[string]serviceFunc{"nap": func(ctx context.Context, b *batch) ([]ports.Batch, error) {
			select {
			case <-time.After(nap()):
				return []ports.Batch{b}, nil
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}}
		a := w.start(t, workflowText("pool: 8", "services: [{id: nap, do: x}, {id: same, do: x}]"))
		var answers [messages]adapter.Dropped
		var errs [messages]error
		var drops sync.WaitGroup
		for i := range messages {
			id := fmt.Sprintf("m%03d", i)
			w.source().put(id)
			drops.Go(func() {
				time.Sleep(nap())
				answers[i], errs[i] = a.Drop(t.Context(), id, force())
			})
			if i%8 == 7 {
				time.Sleep(nap())
			}
		}
		drops.Wait()
		time.Sleep(time.Second)
		were := 0
		for i := range messages {
			id := fmt.Sprintf("m%03d", i)
			produced := w.number(fmt.Sprintf("produce files/w/producer %s as %s", id, id))
			dropped := errs[i] == nil
			if dropped {
				were++
			}
			switch {
			case !w.done[id] || w.number("mirror done "+id) != 1 || w.number("settle "+id+" ok") != 1:
				t.Errorf("%s: done %t: %+v %v", id, w.done[id], answers[i], errs[i])
			case dropped && produced > 0 && !answers[i].PossibleDuplicate, !dropped && produced != 1, produced > 1:
				t.Errorf("%s: produced %d times: %+v %v", id, produced, answers[i], errs[i])
			case !dropped && !errors.Is(errs[i], adapter.ErrNoSuchInFlight):
				t.Error(errs[i])
			}
		}
		if were == 0 || were == messages {
			t.Logf("%d of %d were dropped", were, messages)
		}
		stop(t, a)
	})
	if t.Failed() {
		t.Log("seed", seed)
	}
}

// A message is dropped while the on-error does not take a part of it: nothing of either is left.
func TestDropWhileAPartFails(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.factory.services = map[string]serviceFunc{"check": markBad}
		for range 9 {
			w.fail["produce files/w/on-error bad as m!1.2 error-step=check error=no good"] = append(
				w.fail["produce files/w/on-error bad as m!1.2 error-step=check error=no good"], errors.New("away"))
		}
		w.deliverText("m", "a|bad|c")
		a := w.start(t, workflowText("services: [{id: check, do: x}]", "retry: {max: 9, delay: 1h, max-delay: 1h}", "on-error: {out: {}}"))
		synctest.Wait()
		if d, err := a.Drop(within(t, time.Minute), "m", force()); err != nil || d.Pending {
			t.Errorf("%+v, %v", d, err)
		}
		synctest.Wait()
		if !w.done["m"] || len(w.entries) != 0 || len(a.Flights()) != 0 {
			t.Errorf("%v: %q", stands(a), w.calls())
		}
		if got, want := a.Status().Workflows[0].Account, (stats.Account{Received: 3, Dropped: 3}); got != want {
			t.Errorf("%+v, want %+v", got, want)
		}
		stop(t, a)
	})
}

// The store has taken a part of a message, and the mirror has not heard of it, when the message is dropped and its workflow stopped. The part does
// not come back.
func TestDropWhileAPartIsStored(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		w.factory.services = map[string]serviceFunc{"check": markBad}
		w.fail["mirror held m!1.2"] = always(errors.New("later"))
		w.deliverText("m", "a|bad|c")
		a := w.start(t, workflowText("services: [{id: check, do: x}]"))
		synctest.Wait()
		if d, err := a.Drop(within(t, time.Second), "m", force()); err != nil || !d.Pending {
			t.Errorf("%+v, %v", d, err)
		}
		restart(t, a, func() { w.plan("") })
		if len(w.failed.items) != 0 || len(w.entries) != 0 {
			t.Errorf("%v: %q", w.failed.items, w.calls())
		}
		stop(t, a)
	})
}

// The mirror records the mark of a repeat after the store has taken it, and a drop can come between the two.
func TestDropWhileARepeatIsStored(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		slow := make(chan struct{})
		w.failed, w.factory.services["bad"] = newFailedStore(w), mark
		w.failed.slow = slow
		d := w.source().delivery("m")
		d.Redelivered = true
		w.source().input <- d
		a := w.start(t, workflowText("services: [{id: bad, do: x}]", "on-error: store"))
		synctest.Wait()
		time.AfterFunc(time.Millisecond, func() { close(slow) })
		_, err := a.Drop(t.Context(), "m", force())
		if synctest.Wait(); err != nil || !w.has("store put m") || len(w.failed.items) != 0 || len(w.entries) != 0 {
			t.Errorf("%v, %v: %q", err, w.failed.items, w.calls())
		}
		stop(t, a)
	})
}
