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
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// distantMirror needs a second for each round trip.
type distantMirror struct{ foresighted }

func (m distantMirror) Hold(ctx context.Context, id, reason string) error {
	defer time.Sleep(time.Second)
	return m.mirror.Hold(ctx, id, reason)
}

// The messages that only the store has share their round trips, and none is in the mirror without its hold or its memo meanwhile.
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
		if err := a.Start(t.Context(), ports.Run{Gate: w, Mirror: singly{distantMirror{foresighted{mirror: mirror{w}}}}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second / 2)
		for range 15 {
			synctest.Wait()
			w.mu.Lock()
			for id, e := range w.entries {
				whole := e.State == cluster.EntryHeld && e.Step == w.failed.items[id].Step
				if !whole && !ports.IsMemo(id) && !record.IsHalfInserted(&e, string(w.entries[ports.TrialPrefix+id].Payload)) {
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

// A message that ends while a new master reads its store does not return, although the list and the entries of the takeover have it.
func TestMessageEndsWhileTheStoreIsRead(t *testing.T) {
	held, finished := entry("a", cluster.EntryHeld, "", "a"), failedEntry("a", "a")
	finished.FinishedElsewhere = true
	for name, e := range map[string]ports.Entry{"failed": failedEntry("a", "a"), "held": held, "finished elsewhere": finished} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.failed = newFailedStore(w)
				w.failed.items["a"] = ports.Failed{MessageID: "a", Workflow: "w", Payload: encode("a"), ErrorStep: "producer", Error: "no"}
				w.failed.listed = make(chan struct{})
				a := w.start(t, workflowText(), e)
				synctest.Wait()
				if !e.FinishedElsewhere {
					if _, err := a.Drop(t.Context(), "a", adapter.DropOrder{}); err != nil {
						t.Error(err)
					}
				}
				close(w.failed.listed)
				synctest.Wait()
				if list, err := a.FailedMessages(t.Context()); err != nil || len(list) > 0 || len(a.Flights()) > 0 || !w.done["a"] {
					t.Errorf("%d failed messages, in flight %v, done %t, error %v", len(list), a.Flights(), w.done["a"], err)
				}
				stop(t, a)
			})
		})
	}
}
