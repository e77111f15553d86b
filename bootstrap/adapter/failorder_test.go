package adapter_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

const slowRetries = "retry: {max: 9, delay: 1h, max-delay: 1h}"

func TestFailFreesTheWorkflow(t *testing.T) {
	conflict := errors.New("409")
	for name, test := range map[string]struct {
		settings []string
		failure  error
		stored   []string
	}{
		"between two attempts":     {[]string{slowRetries}, conflict, []string{"m"}},
		"in a window":              {[]string{slowRetries, "window: 4"}, conflict, []string{"m"}},
		"with an on-error":         {[]string{slowRetries, "on-error: {out: {}}"}, conflict, []string{"m"}},
		"with on-error: source":    {[]string{slowRetries, "on-error: source"}, conflict, []string{"m"}},
		"in a service":             {[]string{"services: [{id: slow, do: x}]"}, nil, []string{"m"}},
		"after a partial delivery": {[]string{slowRetries}, &component.PartErrors{Failed: map[int]error{1: conflict, 2: conflict}}, []string{"m!1.2", "m!1.3"}},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				stile := newTurnstile()
				w.failed, w.factory.services = newFailedStore(w), map[string]serviceFunc{"slow": stile.pass}
				w.plan("produce files/w/producer a|b|c as m", test.failure)
				w.deliverText("m", "a|b|c")
				w.source().put("next")
				a := w.start(t, workflowText(test.settings...))
				synctest.Wait()
				if stored, err := a.Fail(within(t, time.Second), "m", "by order"); err != nil || stored != len(test.stored) {
					t.Errorf("%d, %v", stored, err)
				}
				close(stile.open)
				synctest.Wait()
				first := w.failed.items[test.stored[0]]
				if !slices.Equal(slices.Sorted(maps.Keys(w.failed.items)), test.stored) || w.number("settle m ok") != 1 || !w.done["next"] {
					t.Error(w.calls())
				}
				if !strings.HasPrefix(first.Error, "by order") || test.failure != nil && (!first.PossibleDuplicate || !strings.Contains(first.Error, "409")) {
					t.Errorf("%+v", first)
				}
				if outcome, err := a.RetryFailed(t.Context(), first.MessageID); err != nil || outcome.State != adapter.RetryDone {
					t.Errorf("%+v, %v", outcome, err)
				}
				stop(t, a)
			})
		})
	}
}

func TestFailWithAFullStore(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		w.plan("produce files/w/producer a as a", errors.New("409"))
		w.plan("store put a", errDisk)
		w.source().put("a")
		a := w.start(t, workflowText(slowRetries, "acknowledge: early"))
		synctest.Wait()
		if _, err := a.Fail(t.Context(), "a", "by order"); !errors.Is(err, adapter.ErrNotMoved) || !errors.Is(err, errDisk) {
			t.Error(err)
		}
		time.Sleep(time.Minute)
		if synctest.Wait(); !w.done["a"] || len(w.failed.items) > 0 {
			t.Error(w.calls())
		}
		stop(t, a)
	})
}

// The first message waits for an hour. The orders for those behind it are in the mirror when they return.
func TestOrdersForQueuedMessages(t *testing.T) {
	for _, origin := range []string{"delivered", "replayed", "replayed in a window", "awaited"} {
		t.Run(origin, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				ids, settings := []string{"a", "failed", "dropped", "kept", "z"}, []string{slowRetries, "acknowledge: early"}
				var inFlight []ports.Entry
				for _, id := range ids {
					inFlight = append(inFlight, entry(id, cluster.EntryReceived, "", id))
				}
				switch origin {
				case "delivered":
					inFlight, settings = nil, append(settings, "window: 8")
					w.source().put(ids...)
				case "replayed in a window":
					settings = append(settings, "window: 8")
				case "awaited":
					w.source().redelivers, settings = true, settings[:1]
					w.source().put(ids...)
				}
				w.plan("produce files/w/producer a as a", &component.PartErrors{Failed: map[int]error{0: errors.New("409")}})
				w.plan("store put kept", errDisk)
				a := w.startGrouping(t, eager{mirror{w}}, inFlight, settings...)
				synctest.Wait()
				if _, err := a.Fail(within(t, time.Second), "failed", "by order"); err != nil || w.failed.items["failed"].PossibleDuplicate {
					t.Errorf("fail: %v, %+v", err, w.failed.items)
				}
				if dropped, err := a.Drop(within(t, time.Second), "dropped", adapter.DropOrder{Force: true}); err != nil || dropped.Pending {
					t.Errorf("drop: %+v, %v", dropped, err)
				}
				if _, err := a.Fail(within(t, time.Second), "kept", "by order"); !errors.Is(err, errDisk) {
					t.Errorf("fail with a full store: %v", err)
				}
				if !w.has("mirror held failed") || !w.has("mirror done dropped") {
					t.Error(w.calls())
				}
				time.Sleep(2 * time.Hour)
				if !slices.Equal(w.producedInOrder(), []string{"a", "a", "kept", "z"}) {
					t.Error(w.calls())
				}
				stop(t, a)
			})
		})
	}
}

// A long outage of the receiver restarts the workflow, which then cannot open.
func TestFailWhileTheWorkflowIsDown(t *testing.T) {
	for _, origin := range []string{"replayed", "awaited"} {
		t.Run(origin, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				ids := []string{"a", "failed", "kept", "z"}
				var inFlight []ports.Entry
				for _, id := range ids {
					inFlight = append(inFlight, entry(id, cluster.EntryReceived, "", id))
					w.entries[id] = inFlight[len(inFlight)-1]
				}
				if origin == "awaited" {
					w.source().redelivers = true
					w.source().put(ids...)
				}
				w.plan("open consumer", slices.Repeat([]error{errors.New("down")}, 20)...)
				w.plan("store put kept", errDisk)
				w.failed, w.factory.pure = newFailedStore(w), true
				cfg, err := load(t, workflowText("on-error: store"))
				if err != nil {
					t.Fatal(err)
				}
				a, err := adapter.New(cfg, w.factory, nil, slog.New(slog.DiscardHandler), adapter.Options{Failed: w.failed, Independent: true})
				if err != nil {
					t.Fatal(err)
				}
				if err := errors.Join(a.Init(t.Context()), a.Start(t.Context(), ports.Run{Gate: w, Mirror: mirror{w}, InFlight: inFlight})); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				if _, err := a.Fail(within(t, time.Second), "failed", "by order"); err != nil || !w.has("mirror held failed") {
					t.Errorf("fail: %v, %v", err, w.calls())
				}
				if _, err := a.Fail(within(t, time.Second), "kept", "by order"); !errors.Is(err, errDisk) {
					t.Errorf("fail with a full store: %v", err)
				}
				time.Sleep(time.Hour)
				if _, err := a.RetryFailed(t.Context(), "failed"); err != nil || !slices.Equal(w.producedInOrder(), []string{"a", "kept", "z", "failed"}) {
					t.Error(err, w.calls())
				}
				stop(t, a)
			})
		})
	}
}

func (w *world) producedInOrder() (ids []string) {
	for _, call := range w.calls() {
		if strings.HasPrefix(call, "produce ") {
			ids = append(ids, strings.Fields(call)[2])
		}
	}
	return ids
}

// eager is a mirror that commits groups at once.
type eager struct{ mirror }

func (m eager) Commit(ctx context.Context, ops []cluster.Op) ports.Committed {
	results := applyEach(ctx, m, m.Receive, ops)
	return func(context.Context) []ports.CommitResult { return results }
}
