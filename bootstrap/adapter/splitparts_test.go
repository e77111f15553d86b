package adapter_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// A part was given up, and its master ended before the mirror had the message without it. For the next master the part is a message of its
// own, wherever that is. It does not come out with the message as well, though nothing is wrong with it any more.
func TestGivenUpPartsAfterTakeover(t *testing.T) {
	storedAfter := func(id, passed, failed string) ports.Entry {
		e := entry(id, cluster.EntryHeld, passed, "b")
		e.Reason = "failed: " + failed + ": away"
		return e
	}
	stored := func(id string) ports.Entry { return storedAfter(id, "", "same") }
	for name, test := range map[string]struct {
		settings []string
		services map[string]serviceFunc
		parts    []ports.Entry
		want     []string // what the producer gets
		account  stats.Account
	}{
		"by a service, in the store": {
			settings: []string{"services: [{id: same, do: x}]"}, parts: []ports.Entry{stored("m!1.2"), stored("m!1.4")},
			want: []string{"a|c as m"}, account: stats.Account{Received: 4, Produced: 2, Repeated: 2},
		},
		"by a service, and by the producer in a retry": {
			settings: []string{"services: [{id: same, do: x}]"}, parts: []ports.Entry{storedAfter("m!1.2", "same", "producer")},
			want: []string{"a|c|d as m"}, account: stats.Account{Received: 4, Produced: 3, Repeated: 1},
		},
		"by a service, in flight": {
			settings: []string{"services: [{id: same, do: x}]"}, parts: []ports.Entry{entry("m!1.2", cluster.EntryReceived, "", "b")},
			want: []string{"a|c|d as m", "b as m!1.2"}, account: stats.Account{Received: 5, Produced: 4, Repeated: 1},
		},
		"by the producer, in the store": {
			parts: []ports.Entry{storedAfter("m!1.2", "", "producer")},
			want:  []string{"a|c|d as m"}, account: stats.Account{Received: 4, Produced: 3, Repeated: 1},
		},
		"by the producer, one of several batches": {
			settings: []string{"services: [{id: each, do: x}]"}, services: map[string]serviceFunc{"each": each},
			parts: []ports.Entry{storedAfter("m!2.2", "each", "producer")},
			want:  []string{"a as m", "c as m!0.3", "d as m!0.4"}, account: stats.Account{Received: 4, Produced: 3, Repeated: 1},
		},
		"all of them": {
			settings: []string{"services: [{id: same, do: x}]"}, parts: []ports.Entry{stored("m!1.1"), stored("m!1.2"), stored("m!1.3"), stored("m!1.4")},
			account: stats.Account{Received: 4, Repeated: 4},
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.failed, w.factory.services, w.factory.idempotent["files/w/producer"] = newFailedStore(w), test.services, true
				a := w.start(t, workflowText(test.settings...), append(test.parts, entry("m", cluster.EntryReceived, "", "a|b|c|d"))...)
				time.Sleep(time.Minute)
				synctest.Wait()
				var produced []string
				for _, call := range w.calls() {
					if rest, is := strings.CutPrefix(call, "produce files/w/producer "); is {
						produced = append(produced, rest)
					}
				}
				slices.Sort(produced)
				if !slices.Equal(produced, test.want) || !w.done["m"] {
					t.Errorf("produced %q, want %q", produced, test.want)
				}
				if got := a.Status().Workflows[0].Account; got != test.account {
					t.Errorf("%+v, want %+v", got, test.account)
				}
				stop(t, a)
			})
		})
	}
}

// A part that is with an on-error is done at once. Its memo comes first, because the next master has to leave the part out of the message.
func TestMemoReplacesADivertedPart(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.factory.services = map[string]serviceFunc{"ask": func(_ context.Context, b *batch) ([]ports.Batch, error) {
			if i := slices.Index(b.texts(), "b"); i >= 0 {
				b.bad = map[int]error{i: errors.New("away")}
			}
			return []ports.Batch{b}, nil
		}}
		w.deliverText("m", "a|b")
		close(w.source().input)
		a := w.start(t, workflowText("services: [{id: ask, do: x}]", "retry: {max: 0, steps: all}", "on-error: {out: {}}"))
		<-a.Done()
		want := []string{
			"mirror received m!1.2", notesDiversion("m!1.2"), "mirror producing m!1.2", "produce files/w/on-error b as m!1.2 error-step=ask error=away",
			"mirror received understudy//split/m!1.2", "mirror done m!1.2", endsDiversion("m!1.2"),
			"mirror stepped m ask changed", "mirror producing m", "produce files/w/producer a as m", "mirror done m", "mirror released understudy//split/m!1.2",
		}
		// The source is asked for the next message at the same time.
		calls := slices.DeleteFunc(w.calls(), func(call string) bool { return call == "receive" })
		if at := slices.Index(calls, want[0]); at < 0 || !slices.Equal(calls[at:min(len(calls), at+len(want))], want) {
			t.Errorf("want %s", fmt.Sprintf("%q:\n\t%s", want, strings.Join(calls, "\n\t")))
		}
		stop(t, a)
	})
}

// The mirror remembers the ids of finished messages for a time only. What this node's store has, and the mirror does not know, another node
// may have finished since: it is still there, and marked when it is tried again.
func TestStoreOfANodeThatLeadsAgain(t *testing.T) {
	for name, succeeds := range map[string]bool{"after another node": true, "after itself": false} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.failed = newFailedStore(w)
				w.failed.items["a"] = ports.Failed{MessageID: "a", Workflow: "w", Payload: encode("a"), ErrorStep: "producer", Error: "no", Attempts: 1}
				close(w.source().input)
				a := w.build(t, workflowText())
				run := ports.Run{Gate: w, Mirror: mirror{w}, Succeeds: succeeds}
				if err := errors.Join(a.Init(t.Context()), a.Start(t.Context(), run)); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				if _, doubt := a.FailedMessages(t.Context()); (doubt != nil) != succeeds {
					t.Errorf("the list warns of %v", doubt)
				}
				if o, err := a.RetryFailed(t.Context(), "a"); err != nil || o.State != adapter.RetryDone {
					t.Errorf("%+v, %v", o, err)
				}
				if _, doubt := a.FailedMessages(t.Context()); doubt != nil {
					t.Errorf("when nothing waits, the list warns of %v", doubt)
				}
				if w.has("produce files/w/producer a as a possible-duplicate=true") != succeeds {
					t.Errorf("%q", w.calls())
				}
				stop(t, a)
			})
		})
	}
}

// A part has come to its end by itself, and the message that it was in has not gone on yet. A master that takes it over may repeat the
// part.
func TestPartEndsBeforeItsMessage(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.source().redelivers = true // and brings the message late
		a := w.start(t, workflowText(), entry("m!1.2", cluster.EntryReceived, "", "b"), entry("m", cluster.EntryReceived, "", "a|b|c"))
		synctest.Wait()
		if calls := w.calls(); w.entries["m"].State != cluster.EntryProducing || slices.Index(calls, "mirror producing m") > slices.Index(calls, "mirror done m!1.2") {
			t.Errorf("%q", calls)
		}
		stop(t, a)
	})
}

// Part a fails at the second service in the first retry, and at the first one in the next: part b is not taken for it then.
func TestRetryLosesAnotherPart(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		failing := "one"
		refuse := func(step, prefix string) serviceFunc {
			return func(_ context.Context, b *batch) ([]ports.Batch, error) {
				b.bad = map[int]error{}
				for i, text := range b.texts() {
					if failing == "all" && step == "one" || failing == step && strings.HasPrefix(text, prefix) {
						b.bad[i] = errContent
					}
				}
				return []ports.Batch{b}, nil
			}
		}
		w.factory.services = map[string]serviceFunc{"one": refuse("one", "a"), "two": refuse("two", "a")}
		w.plan("produce files/w/producer b|c as m possible-duplicate=true", errContent) // the receiver refuses them for now
		w.plan("produce files/w/producer b|c as m", errContent)
		failing = "all"
		w.deliverText("m", "a|b|c")
		a := w.start(t, workflowText("services: [{id: one, do: x}, {id: two, do: x}]"))
		synctest.Wait()
		for _, failing = range []string{"two", "one"} {
			o, err := a.RetryFailed(within(t, time.Second), "m")
			t.Log(failing, o, err)
		}
		if !w.has("produce files/w/producer b|c as m possible-duplicate=true") {
			t.Errorf("%q, %+v", w.calls(), a.Status().Workflows[0].Account)
		}
		stop(t, a)
	})
}
