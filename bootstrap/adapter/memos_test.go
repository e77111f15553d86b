package adapter_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// inMirror is what the next master finds there.
func (w *world) inMirror() []ports.Entry {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.SortedFunc(maps.Values(w.entries), func(a, b ports.Entry) int { return strings.Compare(a.MessageID, b.MessageID) })
}

// What an operator has stopped stays stopped under the next master, with its messages, until an operator starts it.
func TestStopsOutliveTheMaster(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.sources()
		a := w.start(t, twoChannels)
		if _, err := a.StopWorkflows(within(t, time.Minute), "one"); err != nil {
			t.Error(err)
		}
		memos := w.inMirror()
		if len(memos) != 1 || memos[0].State != cluster.EntryHeld || !strings.Contains(memos[0].Reason, "bootstrap workflow start one") {
			t.Fatalf("%+v", memos)
		}
		if workflow, ok := ports.StopMemo(memos[0].MessageID); !ok || workflow != "one" {
			t.Error(workflow, ok)
		}
		stop(t, a)

		one, _, three := w.sources()
		now := time.Now()
		inFlight := []ports.Entry{
			memos[0],
			{Entry: cluster.Entry{MessageID: "m1", WorkflowID: "one", State: cluster.EntryReceived, Payload: encode("m1"), Received: now}},
			{Entry: cluster.Entry{MessageID: "m2", WorkflowID: "one", State: cluster.EntryHeld, Payload: encode("m2"), Received: now, Reason: "no service"}},
			{Entry: cluster.Entry{MessageID: "m3", WorkflowID: "three", State: cluster.EntryReceived, Payload: encode("m3"), Received: now}},
		}
		one.put("m4")
		three.put("m5")
		w.trace = nil
		a = w.start(t, twoChannels, inFlight...)
		synctest.Wait()
		if got := states(a); got != "one stopped, two started, three started" {
			t.Error(got)
		}
		if w.has("open a/one/producer") || w.has("process s1 m1") || w.has("mirror received m4") || !w.done["m3"] || !w.done["m5"] {
			t.Error(w.calls())
		}
		if list, err := a.FailedMessages(t.Context()); err != nil || len(list) != 1 || list[0].MessageID != "m2" {
			t.Errorf("held messages of a stopped workflow: %+v, %v", list, err)
		}
		if s := a.Status(); s.Strays != 0 || s.Workflows[0].Held != 1 {
			t.Errorf("%+v", s)
		}
		if _, err := a.StartWorkflows(within(t, time.Minute), "a/"); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		if !w.done["m1"] || !w.done["m4"] || w.number("process s1 m1") != 1 || w.has("process s1 m2") {
			t.Error(w.calls())
		}
		if left := w.inMirror(); len(left) != 1 || left[0].MessageID != "m2" {
			t.Errorf("the memo is left: %+v", left)
		}
		stop(t, a)
		if left := w.inMirror(); len(left) != 1 {
			t.Errorf("%+v", left)
		}
		for _, closed := range []string{"close s1", "close a/one/producer"} {
			if w.number(closed) != 2 { // what was built and left, and what was started
				t.Errorf("%s: %d times", closed, w.number(closed))
			}
		}
	})
}

// A message of a stopped workflow goes on after its last step, and one that its source has waits for that.
func TestStoppedWorkflowDecidesAtItsStart(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		one, _, _ := w.sources()
		one.redelivers = true
		a := w.start(t, twoChannels,
			ports.Entry{Entry: cluster.Entry{MessageID: "understudy/stopped/one", WorkflowID: "one", State: cluster.EntryReceived}},
			ports.Entry{Entry: cluster.Entry{MessageID: "m1", WorkflowID: "one", State: cluster.EntryProducing, Step: "s1", Payload: encode("m1")}})
		one.put("m1")
		synctest.Wait()
		if w.has("mirror received m1") {
			t.Error(w.calls())
		}
		if _, err := a.StartWorkflows(within(t, time.Minute), "one"); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		if !w.done["m1"] || w.has("process s1 m1") || !w.has("produce a/one/producer m1 as m1 possible-duplicate=true") || w.number("settle m1 ok") != 1 {
			t.Error(w.calls())
		}
		stop(t, a)
	})
}

func TestStopThatTheMirrorDoesNotTake(t *testing.T) {
	const receive, hold = "mirror received understudy/stopped/one", "mirror held understudy/stopped/one"
	t.Run("there is none", func(t *testing.T) {
		scenario(t, func(t *testing.T, w *world) {
			w.sources()
			a := w.start(t, twoChannels)
			w.plan(hold, ports.ErrRefused)
			w.plan("mirror released understudy/stopped/one", ports.ErrRefused)
			for _, change := range []func() error{
				func() error { _, err := a.StopWorkflows(within(t, time.Minute), "one"); return err },
				func() error { _, err := a.StartWorkflows(within(t, time.Minute), "one"); return err },
			} {
				if err := change(); err != nil {
					t.Error(err)
				}
			}
			if got := states(a); got != "one started, two started, three started" {
				t.Error(got)
			}
			stop(t, a)
		})
	})
	t.Run("another node leads", func(t *testing.T) {
		scenario(t, func(t *testing.T, w *world) {
			w.sources()
			a := w.start(t, twoChannels)
			w.plan(receive, ports.ErrNotLeading)
			status, err := a.StopWorkflows(within(t, time.Minute), "one")
			if err == nil || !strings.Contains(err.Error(), "workflow one: the mirror could not record that it is stopped, so the next master would start it") {
				t.Error(err)
			}
			if status[0].State != adapter.StateStopped {
				t.Errorf("%+v", status)
			}
			stop(t, a)
		})
	})
	t.Run("it hangs", func(t *testing.T) {
		scenario(t, func(t *testing.T, w *world) {
			w.sources()
			a := w.start(t, twoChannels)
			failures := make([]error, 1000)
			for i := range failures {
				failures[i] = errors.New("the mirror does not answer")
			}
			w.plan(receive, failures...)
			began := time.Now()
			if _, err := a.StopWorkflows(within(t, time.Minute), "one"); err == nil {
				t.Error("no error")
			}
			if took := time.Since(began); took > 6*time.Second {
				t.Errorf("took %s", took)
			}
			stop(t, a)
		})
	})
}

// A node that led alone and comes back does not stop what works here.
func TestMemoOfAReturningNode(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.sources()
		a := w.start(t, twoChannels)
		memo := ports.Entry{Entry: cluster.Entry{MessageID: "understudy/stopped/one", WorkflowID: "one", State: cluster.EntryHeld}}
		w.entries[memo.MessageID] = memo
		if err := a.TakeUp(t.Context(), []ports.Entry{memo}); err != nil {
			t.Error(err)
		}
		if got := states(a); got != "one started, two started, three started" || len(w.inMirror()) != 0 {
			t.Error(got, w.inMirror())
		}
		if !strings.Contains(w.logged(), "stopped by an operator on a node that led alone") {
			t.Error(w.logged())
		}
		stop(t, a)
	})
}

// The memo of a removed workflow goes with it.
func TestReloadForgetsStops(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.sources()
		a := w.start(t, twoChannels)
		if _, err := a.StopWorkflows(within(t, time.Minute), "three"); err != nil {
			t.Error(err)
		}
		shorter, err := load(t, strings.Split(twoChannels, "  - id: b")[0])
		if err != nil {
			t.Fatal(err)
		}
		if _, faults, err := a.Reload(t.Context(), shorter, w.factory); err != nil || len(faults) > 0 {
			t.Error(faults, err)
		}
		if left := w.inMirror(); len(left) != 0 {
			t.Errorf("%+v", left)
		}
		stop(t, a)
	})
}
