package adapter_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// distantMirror needs a second for each round trip.
type distantMirror struct{ foresighted }

func (m distantMirror) Hold(ctx context.Context, id, reason string) error {
	defer time.Sleep(time.Second)
	return m.mirror.Hold(ctx, id, reason)
}

// The messages that only the store has share their round trips, and none is in the mirror without its hold or its mark meanwhile.
func TestRefillOfTheMirror(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		const messages = 200
		w.failed = newFailedStore(w)
		for i := range messages {
			id := fmt.Sprint("m", i)
			w.failed.items[id] = ports.Failed{MessageID: id, Workflow: "w", Payload: encode(id), ErrorStep: "producer", Error: "no", Step: []string{"", "up"}[i%2]}
		}
		w.done["m7"] = true
		a := w.build(t, workflowText(twoServices))
		if err := a.Init(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := a.Start(t.Context(), ports.Run{Gate: w, Mirror: distantMirror{foresighted{mirror: mirror{w}}}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second / 2)
		for range 15 {
			synctest.Wait()
			w.mu.Lock()
			for id, e := range w.entries {
				whole := e.State == cluster.EntryHeld && e.Step == w.failed.items[id].Step
				if !whole && !ports.IsMark(id) && !flow.IsHalfInserted(&e, string(w.entries[ports.TrialPrefix+id].Payload)) {
					t.Errorf("a takeover would find %+v", e)
				}
			}
			w.mu.Unlock()
			time.Sleep(time.Second)
		}
		list, err := a.FailedMessages(t.Context())
		if err != nil || len(list) != messages-1 || slices.ContainsFunc(list, func(m adapter.FailedMessage) bool { return !m.Mirrored }) {
			t.Errorf("%d are listed, want %d that are mirrored: %v", len(list), messages-1, err)
		}
		stop(t, a)
	})
}

func TestEditOfAFileIsReportedOnce(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		cfg, err := load(t, workflowText())
		if err != nil {
			t.Fatal(err)
		}
		store, reports := editableStore{newFailedStore(w)}, make(chan string, 100)
		w.entries["a"] = failedEntry("a", "wrong")
		a, err := adapter.New(cfg, w.factory, nil, slog.New(slog.DiscardHandler), adapter.Options{
			Failed: store, Edited: func(id, term string, _ time.Time) { reports <- id + " " + term },
		})
		if err == nil {
			err = a.Init(t.Context())
		}
		if err == nil {
			err = a.Start(t.Context(), ports.Run{Gate: w, Mirror: mirror{w}, InFlight: []ports.Entry{w.entries["a"]}})
		}
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		store.edit("a", encode("right"), time.Now())
		time.Sleep(10 * time.Second)
		if _, err := a.RetryFailed(t.Context(), "a"); err != nil {
			t.Error(err)
		}
		stop(t, a)
		if n := len(reports); n != 1 || <-reports != "a 7:n1" {
			t.Errorf("%d reports, want one", n)
		}
	})
}
