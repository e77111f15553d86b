package adapter_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// What another node has finished is done here, too, wherever it stands, and nobody begins with it.
func TestFinishedElsewhere(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		stile := newTurnstile()
		w.factory.services = map[string]serviceFunc{"slow": stile.pass}
		w.failed.items["failed"] = ports.Failed{MessageID: "failed", Workflow: "w", Payload: encode("f")}
		failed := entry("failed", cluster.EntryHeld, "", "f")
		failed.Reason = "failed: slow: no good"
		held := entry("held", cluster.EntryHeld, "", "h")
		held.PossibleDuplicate = true // by the node that has finished it
		w.entries["lost"] = entry("lost", cluster.EntryReceived, "", "l")
		a := w.start(t, workflowText("services: [{id: slow, do: x}]"), failed, held,
			entry("working", cluster.EntryProducing, "", "1"), entry("queued", cluster.EntryReceived, "", "2"), entry("other", cluster.EntryReceived, "", "3"))
		<-stile.arrived
		synctest.Wait()
		memo := "understudy/stopped/w"
		got, err := a.FinishedElsewhere(t.Context(), "b", []string{"queued", "working", "held", "failed", "lost", "gone", memo})
		if err != nil {
			t.Error(err)
		}
		slices.Sort(got.Dropped)
		if !slices.Equal(got.Dropped, []string{"failed", "held", "lost", "queued", "working"}) || !slices.Equal(got.Twice, []string{"gone"}) || len(got.Pending) > 0 {
			t.Errorf("%+v", got)
		}
		close(stile.open)
		synctest.Wait()
		for _, id := range []string{"queued", "working", "held", "failed", "lost", "other"} {
			if !w.done[id] {
				t.Errorf("%s is not done in the mirror", id)
			}
		}
		for _, call := range w.calls() {
			if strings.HasPrefix(call, "produce ") && call != "produce files/w/producer 3 as other" {
				t.Error(call)
			}
		}
		if s := a.Status().Workflows[0]; s.Held != 0 || s.Stored != 0 || len(w.failed.items) != 0 || w.done[memo] {
			t.Errorf("%+v, %v", s, w.failed.items)
		}
		if log := w.logged(); strings.Count(log, "another node had finished it independently") != 5 || !strings.Contains(log, "finished-by=b") {
			t.Error(log)
		}
		stop(t, a)
		if _, err := a.FinishedElsewhere(t.Context(), "b", []string{"x"}); !errors.Is(err, adapter.ErrNotRunning) {
			t.Error(err)
		}
	})
}

// A message that waits for its source is not replayed when that does not deliver it; if it does, it is done. A message that was
// replayed because its source has not delivered it went to the receiver twice.
func TestFinishedElsewhereWhileAwaited(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.source().redelivers = true
		a := w.start(t, workflowText(), entry("comes", cluster.EntryProducing, "", "c"), entry("never", cluster.EntryReceived, "", "n"),
			entry("late", cluster.EntryReceived, "", "l"))
		synctest.Wait()
		got, err := a.FinishedElsewhere(t.Context(), "b", []string{"comes", "never"})
		if err != nil || !slices.Equal(got.Dropped, []string{"comes", "never"}) {
			t.Errorf("%+v, %v", got, err)
		}
		w.source().put("comes")
		time.Sleep(time.Minute)
		synctest.Wait()
		got, err = a.FinishedElsewhere(t.Context(), "b", []string{"late"})
		if err != nil || !slices.Equal(got.Twice, []string{"late"}) || a.Status().Workflows[0].Held != 0 {
			t.Errorf("%+v, %v", got, err)
		}
		if w.number("settle comes ok") != 1 || slices.ContainsFunc(w.calls(), func(c string) bool {
			return strings.HasPrefix(c, "produce ") && !strings.HasSuffix(c, "as late")
		}) {
			t.Error(w.calls())
		}
		stop(t, a)
	})
}

// A message that this node has given to a receiver is a possible duplicate, whether that is under way or has failed.
func TestFinishedElsewhereWhileProducing(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.source() // before the start, so that it is the adapter's
		stile := newTurnstile()
		cfg, err := load(t, workflowText())
		if err != nil {
			t.Fatal(err)
		}
		a, err := adapter.New(cfg, slowProducer{w.factory, stile}, nil, slog.New(slog.DiscardHandler), adapter.Options{})
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(a.Init(t.Context()), a.Start(t.Context(), ports.Run{Gate: w, Mirror: mirror{w}})); err != nil {
			t.Fatal(err)
		}
		w.source().put("a")
		<-stile.arrived
		got, err := a.FinishedElsewhere(t.Context(), "b", []string{"a"})
		if err != nil || !slices.Equal(got.Twice, []string{"a"}) || len(got.Dropped) > 0 || !w.done["a"] {
			t.Errorf("%+v, %v", got, err)
		}
		stop(t, a)
	})
}

// A worker that does not let go delays only the drop of its own message.
func TestFinishedElsewhereWithABusyWorker(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		open, arrived := make(chan struct{}), make(chan struct{}, 1)
		w.factory.services = map[string]serviceFunc{"deaf": func(_ context.Context, b *batch) ([]ports.Batch, error) {
			arrived <- struct{}{}
			<-open
			return []ports.Batch{b}, nil
		}}
		a := w.start(t, workflowText("services: [{id: deaf, do: x}]"), entry("deaf", cluster.EntryReceived, "", "d"), entry("held", cluster.EntryHeld, "", "h"))
		<-arrived
		got, err := a.FinishedElsewhere(within(t, time.Second), "b", []string{"deaf", "held"})
		if err != nil || !slices.Equal(got.Dropped, []string{"held"}) || !slices.Equal(got.Pending, []string{"deaf"}) {
			t.Errorf("%+v, %v", got, err)
		}
		close(open)
		synctest.Wait()
		if !w.done["deaf"] || w.has("produce files/w/producer d as deaf") {
			t.Error(w.calls())
		}
		stop(t, a)
	})
}

// resumingMirror knows a word for a held message that goes on.
type resumingMirror struct{ mirror }

func (m resumingMirror) Resume(_ context.Context, id string) error {
	return m.change(id, m.call("mirror resumed %s", id), func(e *ports.Entry) { e.State, e.Reason, e.Released = cluster.EntryReceived, "", true })
}

// A message that an operator has released is released for the next master, too, also before its first service, and although its source
// does not deliver it again.
func TestReleaseIsMirrored(t *testing.T) {
	for name, test := range map[string]struct {
		text  string
		state cluster.EntryState
	}{
		"held by an earlier master": {workflowText("services: [{id: slow, do: x}]"), cluster.EntryHeld},
		"on-takeover: hold":         {workflowText("on-takeover: hold", "services: [{id: slow, do: x}]"), cluster.EntryReceived},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.source().redelivers = true
				stile := newTurnstile()
				w.factory.services = map[string]serviceFunc{"slow": stile.pass}
				begin := func() *adapter.Adapter {
					t.Helper()
					a := w.build(t, test.text)
					inFlight := []ports.Entry{w.entries["a"]}
					run := ports.Run{Gate: w, Mirror: singly{resumingMirror{mirror{w}}}, InFlight: inFlight}
					if err := errors.Join(a.Init(t.Context()), a.Start(t.Context(), run)); err != nil {
						t.Fatal(err)
					}
					time.Sleep(time.Minute)
					synctest.Wait()
					return a
				}
				w.entries["a"] = entry("a", test.state, "", "a")
				a := begin()
				if e := w.entries["a"]; e.State != cluster.EntryHeld {
					t.Fatalf("%+v", e)
				}
				outcome, err := a.Release(t.Context(), "a", 0, "somebody")
				if err != nil || outcome.State != adapter.RetryUnderWay {
					t.Errorf("%+v, %v", outcome, err)
				}
				<-stile.arrived
				if e := w.entries["a"]; e.State != cluster.EntryReceived || !e.Released || e.Reason != "" {
					t.Errorf("%+v", e)
				}
				stop(t, a)
				a = begin() // of the next master
				<-stile.arrived
				close(stile.open)
				synctest.Wait()
				if !w.done["a"] || !w.has("produce files/w/producer a as a") || a.Status().Workflows[0].Held != 0 {
					t.Error(w.calls())
				}
				stop(t, a)
			})
		})
	}
}
