package adapter_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// slowProducer makes the producer of workflowText wait at a turnstile.
type slowProducer struct {
	ports.Factory
	stile *turnstile
}

type waitingProducer struct {
	ports.Producer
	stile *turnstile
}

func (f slowProducer) Producer(spec ports.Spec) (ports.Producer, error) {
	p, err := f.Factory.Producer(spec)
	return waitingProducer{p, f.stile}, err
}

func (p waitingProducer) Produce(ctx context.Context, b ports.Batch) error {
	if _, err := p.stile.pass(ctx, b.(*batch)); err != nil {
		return err
	}
	return p.Producer.Produce(ctx, b)
}

func stands(a *adapter.Adapter) map[string]adapter.Activity {
	out := map[string]adapter.Activity{}
	for id, f := range a.Flights() {
		out[id] = f.Activity
	}
	return out
}

func TestFlights(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		stile := newTurnstile()
		w.factory.services = map[string]serviceFunc{"slow": stile.pass}
		failed := entry("failed", cluster.EntryHeld, "", "f")
		failed.Reason = "failed: slow: no good"
		unknown := entry("unknown", cluster.EntryReceived, "old", "u")
		unknown.PossibleDuplicate = true
		stray := entry("stray", cluster.EntryReceived, "", "s")
		stray.WorkflowID = "gone"
		first := entry("first", cluster.EntryReceived, "up", "1")
		first.Received = time.Now().Add(-time.Hour)
		second := entry("second", cluster.EntryReceived, "", "2")
		second.Received = time.Now()
		a := w.start(t, workflowText("services: [{id: up, do: x}, {id: slow, do: x}]"), failed, unknown, stray, first, second)
		synctest.Wait()
		flights := a.Flights()
		for id, want := range map[string]adapter.Activity{
			"failed": adapter.ActivityFailed, "unknown": adapter.ActivityHeld, "stray": adapter.ActivityHeld, "first": adapter.ActivityWorking,
			"second": adapter.ActivityQueued,
		} {
			if f := flights[id]; f.Activity != want || f.MessageID != id {
				t.Errorf("%s: %+v, want %s", id, f, want)
			}
		}
		if f := flights["first"]; f.At != "slow" || f.Step != "up" || f.Producing || !f.Received.Equal(first.Received) || f.Workflow != "w" {
			t.Errorf("%+v", f)
		}
		if f := flights["unknown"]; f.Step != "old" || !f.PossibleDuplicate || !strings.Contains(f.Reason, `no service "old"`) || f.Bytes == 0 {
			t.Errorf("%+v", f)
		}
		if len(flights) != 5 {
			t.Errorf("%+v", flights)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := a.StopWorkflows(ctx, "w"); err != nil {
			t.Error(err)
		}
		// What no worker had taken waits for the start, as what was cut off does.
		if got := stands(a); got["first"] != adapter.ActivityStopped || got["second"] != adapter.ActivityStopped {
			t.Error(got)
		}
		close(stile.open)
		if _, err := a.StartWorkflows(t.Context(), "w"); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		if !w.done["first"] || !w.done["second"] || w.number("process up 2") != 1 {
			t.Error(w.calls())
		}
		if calls := w.calls(); slices.Index(calls, "mirror done first") > slices.Index(calls, "mirror done second") {
			t.Errorf("the order is lost: %v", calls)
		}
		stop(t, a)
		if f := a.Flights(); f != nil {
			t.Errorf("stopped, and %+v", f)
		}
	})
}

// While an adapter finishes its work it still says what each message waits for, and changes none.
func TestFlightsOfAnAdapterThatStops(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		stile := newTurnstile()
		w.factory.services = map[string]serviceFunc{"slow": stile.pass}
		w.source().put("last")
		a := w.start(t, workflowText("services: [{id: slow, do: x}]"))
		synctest.Wait()
		stopped := make(chan error)
		go func() { stopped <- a.Stop(t.Context()) }()
		synctest.Wait()
		if f := a.Flights()["last"]; f.Activity != adapter.ActivityWorking || f.At != "slow" {
			t.Errorf("%+v", f)
		}
		if _, err := a.Drop(t.Context(), "last", adapter.DropOrder{}); !errors.Is(err, adapter.ErrNotRunning) {
			t.Errorf("a drop: %v", err)
		}
		close(stile.open)
		if err := <-stopped; err != nil || a.Flights() != nil {
			t.Errorf("%v, %+v", err, a.Flights())
		}
	})
}

func TestFlightsAtProducerAndAwaited(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		stile := newTurnstile()
		w.source().redelivers = true
		cfg, err := load(t, workflowText("pool: 2"))
		if err != nil {
			t.Fatal(err)
		}
		a, err := adapter.New(cfg, slowProducer{w.factory, stile}, nil, slog.New(slog.DiscardHandler), adapter.Options{})
		if err != nil {
			t.Fatal(err)
		}
		if err := a.Init(t.Context()); err != nil {
			t.Fatal(err)
		}
		awaited := entry("late", cluster.EntryProducing, "", "l")
		w.entries["late"] = awaited
		if err := a.Start(t.Context(), ports.Run{Gate: w, Mirror: mirror{w}, InFlight: []ports.Entry{awaited}}); err != nil {
			t.Fatal(err)
		}
		w.source().put("new")
		synctest.Wait()
		if f := a.Flights()["new"]; f.Activity != adapter.ActivityWorking || f.At != "producer" || f.Received.IsZero() {
			t.Errorf("%+v", f)
		}
		if f := a.Flights()["late"]; f.Activity != adapter.ActivityAwaited || !f.Producing {
			t.Errorf("%+v", f)
		}
		if _, err := a.Release(t.Context(), "late", 0, "me"); err == nil || !strings.Contains(err.Error(), "waits for its source") {
			t.Error(err)
		}
		if _, err := a.Release(t.Context(), "new", 0, "me"); err == nil || !strings.Contains(err.Error(), "not on hold: working") {
			t.Error(err)
		}
		// Nobody has it in hand, so it is dropped without force; when its source delivers it after all, that is done.
		if d, err := a.Drop(t.Context(), "late", adapter.DropOrder{}); err != nil || d.Pending || !d.PossibleDuplicate || d.Workflow != "w" {
			t.Errorf("%+v %v", d, err)
		}
		w.source().put("late")
		synctest.Wait()
		if !w.done["late"] || w.number("settle late ok") != 1 || w.has("produce files/w/producer late as late") {
			t.Error(w.calls())
		}
		close(stile.open)
		synctest.Wait()
		if !w.done["new"] {
			t.Error(w.calls())
		}
		stop(t, a)
	})
}

func TestRelease(t *testing.T) {
	produced := entry("a", cluster.EntryProducing, "up", "A")
	fresh := entry("a", cluster.EntryReceived, "", "a")
	for name, test := range map[string]struct {
		entry ports.Entry
		want  []string
	}{
		"at its step": {entry("a", cluster.EntryReceived, "up", "A"), []string{
			"mirror held a", "mirror stepped a up unchanged wait", "process same A", "mirror stepped a same unchanged",
			"mirror producing a", "produce files/w/producer A as a", "mirror done a",
		}},
		"that was producing": {produced, []string{
			"mirror held a", "mirror stepped a up unchanged wait", "process same A", "mirror stepped a same unchanged",
			"mirror producing a", "produce files/w/producer A as a possible-duplicate=true", "mirror done a",
		}},
		"from the start": {fresh, []string{
			"mirror held a", "process up a", "mirror stepped a up unchanged wait", "process same a", "mirror stepped a same unchanged",
			"mirror producing a", "produce files/w/producer a as a", "mirror done a",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				a := w.start(t, workflowText("on-takeover: hold", twoServices), test.entry)
				synctest.Wait()
				outcome, err := a.Release(t.Context(), "a", time.Minute, "somebody")
				if err != nil || outcome.State != adapter.RetryDone {
					t.Errorf("%+v, %v", outcome, err)
				}
				w.expect(t, test.want...)
				if !strings.Contains(w.logged(), "a held message is released") || !strings.Contains(w.logged(), "by=somebody") {
					t.Error(w.logged())
				}
				if held := a.Status().Workflows[0].Held; held != 0 {
					t.Errorf("%d held", held)
				}
				if _, err := a.Release(t.Context(), "a", 0, "me"); !errors.Is(err, adapter.ErrNoSuchInFlight) {
					t.Error(err)
				}
				stop(t, a)
			})
		})
	}
}

func TestReleaseRefuses(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		stile := newTurnstile()
		w.factory.services = map[string]serviceFunc{"slow": stile.pass, "bad": mark}
		failed := entry("failed", cluster.EntryHeld, "", "f")
		failed.Reason = "failed: slow: no good"
		stray := entry("stray", cluster.EntryReceived, "", "s")
		stray.WorkflowID = "gone"
		a := w.start(t, workflowText("on-takeover: hold", "on-error: source", "services: [{id: slow, do: x}, {id: bad, do: x}]"), failed, stray,
			entry("renamed", cluster.EntryReceived, "old", "r"), entry("a", cluster.EntryReceived, "", "a"), entry("b", cluster.EntryReceived, "", "b"))
		synctest.Wait()
		refused := func(id, want string) {
			t.Helper()
			if _, err := a.Release(within(t, time.Second), id, 0, "me"); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q", id, err, want)
			}
		}
		refused("failed", "bootstrap failed retry failed")
		refused("stray", `no workflow "gone"`)
		refused("renamed", `no service "old"`)
		refused("nobody", `no message in flight has this id: "nobody"`)
		if outcome, err := a.Release(t.Context(), "a", time.Second, "me"); err != nil || outcome.State != adapter.RetryUnderWay {
			t.Errorf("%+v, %v", outcome, err)
		}
		if outcome, err := a.Release(t.Context(), "b", 0, "me"); err != nil || outcome.State != adapter.RetryUnderWay {
			t.Errorf("%+v, %v", outcome, err)
		}
		refused("b", "not on hold: it continues when a worker is free")
		refused("a", "not on hold: working")
		close(stile.open)
		synctest.Wait()
		// It failed, and no on-error has it: it is on hold again, with the reason.
		if f := a.Flights()["a"]; f.Activity != adapter.ActivityHeld || !strings.Contains(f.Reason, "bad content") {
			t.Errorf("%+v", f)
		}
		if _, err := a.StopWorkflows(t.Context(), "w"); err != nil {
			t.Error(err)
		}
		refused("b", "workflow w does not run")
		if got := stands(a); got["b"] != adapter.ActivityHeld || got["stray"] != adapter.ActivityHeld || got["failed"] != adapter.ActivityFailed {
			t.Error(got)
		}
		if a.Status().Workflows[0].Held != 3 { // a, b, renamed
			t.Errorf("%+v", a.Status().Workflows[0])
		}
		stop(t, a)
		if _, err := a.Release(t.Context(), "b", 0, "me"); !errors.Is(err, adapter.ErrNotRunning) {
			t.Error(err)
		}
		if _, err := a.Drop(t.Context(), "b", adapter.DropOrder{}); !errors.Is(err, adapter.ErrNotRunning) {
			t.Error(err)
		}
	})
}

// Nobody waits for the workers of a busy workflow: messages that are released go on in that order when one is free, and are on hold
// again if the workflow stops before.
func TestReleaseWhileBusy(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		stile := newTurnstile()
		w.factory.services = map[string]serviceFunc{"slow": stile.pass}
		ids := []string{"d", "a", "c", "b"}
		var inFlight []ports.Entry
		for _, id := range ids {
			inFlight = append(inFlight, entry(id, cluster.EntryReceived, "", id))
		}
		a := w.start(t, workflowText("on-takeover: hold", "services: [{id: slow, do: x}]"), inFlight...)
		synctest.Wait()
		began := time.Now()
		release := func(ids []string) {
			t.Helper()
			for _, id := range ids {
				if outcome, err := a.Release(t.Context(), id, 0, "me"); err != nil || outcome.State != adapter.RetryUnderWay {
					t.Errorf("%s: %+v, %v", id, outcome, err)
				}
			}
			synctest.Wait()
		}
		release(ids)
		if took := time.Since(began); took != 0 {
			t.Errorf("it took %s", took)
		}
		if got := stands(a); got["d"] != adapter.ActivityWorking || got["a"] != adapter.ActivityQueued || got["b"] != adapter.ActivityQueued {
			t.Error(got)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := a.StopWorkflows(ctx, "w"); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		for id, activity := range stands(a) {
			if activity != adapter.ActivityHeld {
				t.Errorf("%s is %s", id, activity)
			}
		}
		if held := a.Status().Workflows[0].Held; held != uint64(len(ids)) {
			t.Errorf("%d are held", held)
		}
		if _, err := a.StartWorkflows(t.Context(), "w"); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		release(ids)
		// No worker has it, so nobody has to wait for one.
		if d, err := a.Drop(t.Context(), "c", adapter.DropOrder{}); err != nil || d.Pending || !w.done["c"] || time.Since(began) > time.Minute {
			t.Errorf("%+v, %v, after %s", d, err, time.Since(began))
		}
		close(stile.open)
		synctest.Wait()
		var done []string
		for _, call := range w.calls() {
			if id, found := strings.CutPrefix(call, "mirror done "); found {
				done = append(done, id)
			}
		}
		if want := []string{"c", "d", "a", "b"}; !slices.Equal(done, want) || w.has("process slow c") {
			t.Errorf("done in the order %v, want %v", done, want)
		}
		stop(t, a)
	})
}

// What nobody has in hand is dropped at once, whatever it waits for.
// A message that a worker has is dropped with force only, by the worker, which then goes on with the next one.
// The pauses between attempts end for a message that is dropped, too.
// A produce under way is cancelled; its receiver may have the message.
// A service that does not give up keeps its message until it does; if the message comes to its end then, it was not dropped.
// The gate shuts at each call of a drop by force, of one of a held message, and of a release: nobody is told that a message
// is dropped that the next master finds, and none is lost that was not dropped.
// Drops by force beside messages that flow: each message is produced, or dropped, or, if the drop said so, perhaps both; it
// is done once, and its source is told once.
// A held message is released while its source delivers it, and a second operator releases it, too: it is carried once.
func TestReleaseRaces(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.source().redelivers = true
		const messages = 100
		var inFlight []ports.Entry
		for i := range messages {
			id := fmt.Sprintf("m%03d", i)
			e := entry(id, cluster.EntryHeld, "", id)
			e.PossibleDuplicate = true
			inFlight = append(inFlight, e)
		}
		a := w.start(t, workflowText("pool: 4", "services: [{id: same, do: x}]"), inFlight...)
		time.Sleep(time.Minute)
		if held := a.Status().Workflows[0].Held; held != messages {
			t.Fatalf("%d are held", held)
		}
		var all sync.WaitGroup
		for i := range messages {
			id := fmt.Sprintf("m%03d", i)
			for range 2 {
				all.Go(func() { _, _ = a.Release(t.Context(), id, 0, "me") })
			}
			all.Go(func() { w.source().put(id) })
		}
		all.Wait()
		time.Sleep(time.Second)
		for i := range messages {
			id := fmt.Sprintf("m%03d", i)
			if n := w.number("process same " + id); n != 1 || !w.done[id] || w.number("settle "+id+" ok") != 1 ||
				w.number(fmt.Sprintf("produce files/w/producer %s as %s possible-duplicate=true", id, id)) != 1 {
				t.Errorf("%s: carried %d times", id, n)
			}
		}
		if s := a.Status().Workflows[0]; s.Held != 0 || len(a.Flights()) != 0 {
			t.Errorf("%+v %v", s, stands(a))
		}
		stop(t, a)
	})
}

// An operator who asks why a message does not get on hears what has failed and when it is tried again, from the first failure on, and
// nothing of that when it goes on.
func TestFlightsSayWhatHindersThem(t *testing.T) {
	const retry = "retry: {max: 9, delay: 10s, max-delay: 10s, steps: all}"
	scenario(t, func(t *testing.T, w *world) {
		source := w.source()
		w.plan("produce files/w/producer m as m", errors.New("connection refused"))
		var calls atomic.Int32
		w.factory.services["s"] = func(ctx context.Context, b *batch) ([]ports.Batch, error) {
			switch calls.Add(1) {
			case 1: // it repeats by itself
				ports.CallOf(ctx).Retrying(errors.New("no answer"), 3*time.Second)
				time.Sleep(3 * time.Second)
				return nil, errors.New("gave up")
			case 2:
				time.Sleep(time.Second)
			}
			return []ports.Batch{b}, nil
		}
		a := w.start(t, workflowText("services: [{id: s, do: x}]", retry))
		source.put("m")
		reason := func(want string) {
			t.Helper()
			synctest.Wait()
			if got := a.Flights()["m"].Reason; got != want && (want == "" || !strings.HasPrefix(got, want)) {
				t.Errorf("%q, want %q", got, want)
			}
		}
		reason("no answer; it is tried again in 3s")
		time.Sleep(3 * time.Second)
		reason("s: gave up; it is tried again in ")
		for range 200 { // the pause may be half as long again or short
			if synctest.Wait(); calls.Load() == 2 {
				break
			}
			time.Sleep(100 * time.Millisecond)
		}
		reason("")
		time.Sleep(time.Second)
		reason("connection refused; it is tried again in ")
		time.Sleep(20 * time.Second)
		synctest.Wait()
		if !w.done["m"] {
			t.Errorf("%q", w.calls())
		}
		stop(t, a)
	})
}
