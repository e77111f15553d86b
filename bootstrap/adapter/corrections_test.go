package adapter_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// editableStore is a failedStore whose messages an operator can edit.
type editableStore struct{ *failedStore }

func (s editableStore) Edits(context.Context) map[string]time.Time {
	s.world.mu.Lock()
	defer s.world.mu.Unlock()
	edits := map[string]time.Time{}
	for id, f := range s.items {
		if !f.Edited.IsZero() {
			edits[id] = f.Edited
		}
	}
	return edits
}

func (s editableStore) edit(id string, payload []byte, at time.Time) {
	s.world.mu.Lock()
	defer s.world.mu.Unlock()
	f := s.items[id]
	f.Payload, f.Edited = payload, at
	s.items[id] = f
}

// startEditable starts a master with an empty store of its own, which takes over what the mirror has.
func (w *world) startEditable(t *testing.T) (*adapter.Adapter, editableStore) {
	t.Helper()
	cfg, err := load(t, workflowText())
	if err != nil {
		t.Fatal(err)
	}
	store := editableStore{newFailedStore(w)}
	a, err := adapter.New(cfg, w.factory, nil, slog.New(slog.DiscardHandler), adapter.Options{Failed: store})
	if err == nil {
		err = a.Init(t.Context())
	}
	if err == nil {
		err = a.Start(t.Context(), ports.Run{Gate: w, Mirror: mirror{w}, InFlight: slices.Collect(maps.Values(w.entries))})
	}
	if err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return a, store
}

func failedEntry(id, text string) ports.Entry {
	e := entry(id, cluster.EntryHeld, "", text)
	e.Reason = "failed: producer: no"
	return e
}

// The next master uses the files as the operator has left them, also if the last edit gave them an earlier time.
func TestCorrectionWithAnEarlierTime(t *testing.T) {
	for name, earlier := range map[string]func(time.Time) time.Time{
		"the original is restored": func(time.Time) time.Time { return time.Time{} },
		"an earlier edit":          func(first time.Time) time.Time { return first.Add(-time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.entries["m"] = failedEntry("m", "wanted")
				first, store := w.startEditable(t)
				at := time.Now()
				store.edit("m", encode("withdrawn"), at)
				time.Sleep(time.Minute)
				store.edit("m", encode("wanted"), earlier(at))
				time.Sleep(time.Minute)
				stop(t, first)

				second, _ := w.startEditable(t)
				if _, err := second.RetryFailed(t.Context(), "m"); err != nil || !w.has("produce files/w/producer wanted as m") {
					t.Error(err, w.calls())
				}
				stop(t, second)
			})
		})
	}
}

// A node that led alone returns with a failed message and its correction. They may be taken up together or one after the other.
func TestCorrectionOfAReturningNode(t *testing.T) {
	memo := ports.Entry{Entry: cluster.Entry{
		MessageID: ports.CorrectionPrefix + "m", State: cluster.EntryReceived, Payload: append([]byte(`{"edited":1}`+"\n"), encode("corrected")...),
	}}
	for name, calls := range map[string][][]ports.Entry{
		"together":       {{failedEntry("m", "wrong"), memo}},
		"the memo later": {{failedEntry("m", "wrong")}, {memo}},
		"during a retry": {{entry("m", cluster.EntryReceived, "", "wrong"), memo}},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				a, _ := w.startEditable(t)
				for _, entries := range calls {
					for _, e := range entries {
						w.entries[e.MessageID] = e
					}
					if err := a.TakeUp(t.Context(), entries); err != nil {
						t.Error(err)
					}
					synctest.Wait()
				}
				if !w.done["m"] {
					if _, err := a.RetryFailed(t.Context(), "m"); err != nil {
						t.Error(err)
					}
				}
				synctest.Wait()
				stop(t, a)
				if _, stays := w.entries[memo.MessageID]; stays || !w.has("produce files/w/producer corrected as m") {
					t.Error(w.calls())
				}
			})
		})
	}
}

// An edit changes the key, so the operator has to know of a write that may have arrived, also after a takeover and another failure.
// Only the retry of such a write is marked.
func TestUnansweredWriteIsReportedInTheStore(t *testing.T) {
	const produce = "produce files/w/producer first as m"
	noAnswer := errors.New("no answer")
	for name, test := range map[string]struct {
		failures []error
		want     bool
	}{
		"no answer":               {always(noAnswer), true},
		"no answer, then refused": {[]error{noAnswer, errContent}, true},
		"refused":                 {always(errContent), false},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.failed, w.factory.idempotent["files/w/producer"] = newFailedStore(w), true
				w.plan(produce, test.failures...)
				w.deliverText("m", "first")
				first := w.start(t, workflowText("retries: 1", "on-error: store"))
				time.Sleep(time.Minute)
				stop(t, first)

				second, store := w.startEditable(t)
				retried := produce
				if test.want {
					retried += " possible-duplicate=true"
				}
				w.plan(retried, always(errContent)...)
				if o, err := second.RetryFailed(t.Context(), "m"); o.State != adapter.RetryFailedAgain {
					t.Error(o, err, w.calls())
				}
				for _, s := range []*failedStore{w.failed, store.failedStore} {
					// A stored mark would keep the next retry from comparing its content with the receiver's.
					if f, err := s.Get(t.Context(), "m"); err != nil || (adapter.FailedMessage{Failed: &f}).MayHaveArrived() != test.want || f.PossibleDuplicate {
						t.Errorf("attempt %d: %q, %v", f.Attempts, f.Error, err)
					}
				}
				if d, err := second.Drop(t.Context(), "m", force()); err != nil || d.PossibleDuplicate != test.want {
					t.Errorf("drop: %+v, %v", d, err)
				}
				stop(t, second)
			})
		})
	}
}
