package adapter_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/logid"
)

// Messages that only a returning node held come while the adapter runs.
func TestTakeUp(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		one, _, three := w.sources()
		w.failed = newFailedStore(w)
		three.redelivers = true
		a := w.start(t, twoChannels)
		if _, err := a.StopWorkflows(t.Context(), "two"); err != nil {
			t.Fatal(err)
		}
		at := func(id, workflow string, state cluster.EntryState, reason string) ports.Entry {
			e := entry(id, state, "", id)
			e.WorkflowID, e.Reason = workflow, reason
			w.entries[id] = e
			return e
		}
		err := a.TakeUp(t.Context(), []ports.Entry{
			at("replayed", "one", cluster.EntryProducing, ""), at("later", "two", cluster.EntryReceived, ""),
			at("awaited", "three", cluster.EntryReceived, ""), at("never", "three", cluster.EntryReceived, ""),
			at("failed", "one", cluster.EntryHeld, "failed: s1: no"), at("stray", "gone", cluster.EntryReceived, ""),
		})
		if err != nil {
			t.Error(err)
		}
		three.put("awaited")
		synctest.Wait()
		if !w.done["replayed"] || !w.has("produce a/one/producer replayed as replayed possible-duplicate=true") || !w.done["awaited"] || w.done["later"] {
			t.Error(w.calls())
		}
		if _, err := a.StartWorkflows(t.Context(), "two"); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if !w.done["later"] {
			t.Error(w.calls())
		}
		if _, kept := w.failed.items["failed"]; !kept {
			t.Errorf("this node's store has %v", w.failed.items)
		}
		list, err := a.FailedMessages(t.Context())
		var got []string
		for _, m := range list {
			got = append(got, m.MessageID+": "+m.Error)
		}
		if err != nil || len(got) != 2 || !w.done["never"] || w.entries["stray"].State != cluster.EntryHeld {
			t.Errorf("%q, %v", got, err)
		}
		one.put("replayed") // it is done
		synctest.Wait()
		if w.number("produce a/one/producer replayed as replayed possible-duplicate=true") != 1 {
			t.Error(w.calls())
		}
		stop(t, a)
		if err := a.TakeUp(t.Context(), nil); !errors.Is(err, adapter.ErrNotRunning) {
			t.Error(err)
		}
	})
}

// One message that cannot be seen to keeps no other one waiting; one that is done by now does not begin anew.
func TestTakeUpGoesOnAfterAnError(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		a := w.start(t, workflowText("on-takeover: hold"))
		w.plan("mirror held bad", ports.ErrRefused)
		var entries []ports.Entry
		for _, id := range []string{"bad", "good", "done"} {
			e := entry(id, cluster.EntryReceived, "", id)
			w.entries[id] = e
			entries = append(entries, e)
		}
		delete(w.entries, "done")
		w.done["done"] = true // its source has delivered it again, and was quick
		err := a.TakeUp(t.Context(), entries)
		if !errors.Is(err, ports.ErrRefused) || !strings.Contains(err.Error(), logid.Of("bad")) || strings.Contains(err.Error(), logid.Of("done")) {
			t.Error(err)
		}
		if w.entries["good"].State != cluster.EntryHeld {
			t.Error(w.calls())
		}
		stop(t, a)
	})
}

// A returning node was producing messages that this one has in flight, too: wherever they are, they go out with a mark, once.
func TestTakeUpMarksWhatIsHere(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		_, _, three := w.sources()
		three.redelivers = true
		stile := newTurnstile()
		w.factory.services = map[string]serviceFunc{"s1": stile.pass}
		var here []ports.Entry
		for _, e := range []ports.Entry{
			{Entry: cluster.Entry{MessageID: "carried", WorkflowID: "one"}}, {Entry: cluster.Entry{MessageID: "queued", WorkflowID: "one"}}, {Entry: cluster.Entry{MessageID: "late", WorkflowID: "two"}},
			{Entry: cluster.Entry{MessageID: "awaited", WorkflowID: "three"}}, {Entry: cluster.Entry{MessageID: "held", WorkflowID: "one", State: cluster.EntryHeld}},
		} {
			e.Payload, e.State = encode(e.MessageID), max(e.State, cluster.EntryReceived)
			w.entries[e.MessageID] = e
			here = append(here, e)
		}
		a := w.start(t, twoChannels)
		if _, err := a.StopWorkflows(t.Context(), "two"); err != nil {
			t.Fatal(err)
		}
		if err := a.TakeUp(t.Context(), here); err != nil {
			t.Fatal(err)
		}
		<-stile.arrived
		synctest.Wait()
		for i := range here {
			here[i].PossibleDuplicate = true
		}
		if err := a.TakeUp(t.Context(), here); err != nil {
			t.Fatal(err)
		}
		close(stile.open)
		three.put("awaited")
		if _, err := a.StartWorkflows(t.Context(), "two"); err != nil {
			t.Fatal(err)
		}
		if _, err := a.Release(t.Context(), "held", time.Minute, "somebody"); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		for _, e := range here {
			channel := map[bool]string{true: "b/", false: "a/"}[e.WorkflowID == "three"]
			if n := w.number("produce " + channel + e.WorkflowID + "/producer " + e.MessageID + " as " + e.MessageID + " possible-duplicate=true"); n != 1 {
				t.Errorf("%s was produced %d times with a mark", e.MessageID, n)
			}
		}
		if t.Failed() {
			t.Log(strings.Join(w.calls(), "\n"))
		}
		stop(t, a)
	})
}

func TestTakeUpKeepsTheOrder(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		a := w.start(t, workflowText())
		ids := strings.Fields("a b c d e f g h")
		entries := make([]ports.Entry, len(ids))
		for i, id := range ids {
			entries[i] = entry(id, cluster.EntryReceived, "", id)
			w.entries[id] = entries[i]
		}
		if err := a.TakeUp(t.Context(), entries); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if got := w.sequence("mirror done"); got != strings.Join(ids, " ") {
			t.Errorf("finished in the order %s", got)
		}
		stop(t, a)
	})
}
