package adapter_test

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/plugins/component"
)

// byLetter takes the first letter of the content as the value of order-by. Content that begins with "-" has none.
type byLetter struct{ ports.Tracker }

func (byLetter) OrderValue(batches []ports.Batch) (ports.Digest, error) {
	contents, err := batches[0].Contents()
	if err != nil || contents[0][0] == '-' {
		return 0, component.Content(errors.New("no value"))
	}
	return ports.Digest(contents[0][0]), nil
}

// envelopeCodec appends the envelope after a zero byte.
type envelopeCodec struct{ codec }

func withoutEnvelope(payload []byte) []byte {
	batches, _, _ := bytes.Cut(payload, []byte{0})
	return batches
}

func (envelopeCodec) WithEnvelope(payload, envelope []byte) []byte {
	return slices.Concat(withoutEnvelope(payload), []byte{0}, envelope)
}

func (envelopeCodec) Envelope(payload []byte) []byte {
	_, envelope, _ := bytes.Cut(payload, []byte{0})
	return envelope
}

func (c envelopeCodec) Unmarshal(payload []byte) ([]ports.Batch, error) {
	return c.codec.Unmarshal(withoutEnvelope(payload))
}

func (c envelopeCodec) Parts(payload []byte) int { return c.codec.Parts(withoutEnvelope(payload)) }

func (w *world) keepTickets() { w.failed, w.factory.codec = newFailedStore(w), envelopeCodec{} }

// producedIDs returns the ids of the produces whose content begins with a letter.
func (w *world) producedIDs(letter string) (ids []string) {
	for _, call := range w.calls() {
		if rest, is := strings.CutPrefix(call, "produce files/w/producer "+letter); is {
			ids = append(ids, letter+strings.Fields(rest)[0])
		}
	}
	return ids
}

func comeToRest() {
	time.Sleep(time.Minute)
	synctest.Wait()
}

// startBlocked leaves a1 in the store, a2 and a3 behind it, and b1 delivered.
func (w *world) startBlocked(t *testing.T) *adapter.Adapter {
	t.Helper()
	w.keepTickets()
	w.plan("produce files/w/producer a1 as a1", component.Content(errors.New("refused")))
	w.source().put("a1", "a2", "b1", "a3")
	a := w.start(t, workflowText("order-by: this.k", "pool: 2"))
	comeToRest()
	if got := slices.Concat(w.producedIDs("a"), w.producedIDs("b")); !slices.Equal(got, []string{"a1", "b1"}) {
		t.Fatalf("the producer has got %v", got)
	}
	return a
}

func TestOperatorsSeeAndFreeABlockedValue(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		a := w.startBlocked(t)
		failed, err := a.FailedMessages(t.Context())
		if err != nil || len(failed) != 1 || failed[0].Behind != 2 {
			t.Errorf("the failed messages are %+v, %v", failed, err)
		}
		if f, _ := a.Flight("a3"); f.Activity != adapter.ActivityInLine || f.Behind != "a1" {
			t.Errorf("a3 is %+v", f)
		}
		if s := a.Status().Workflows[0]; s.Waiting != 2 || s.BlockedKeys != 1 || s.Resumed != 0 {
			t.Errorf("the status is %+v", s)
		}
		if m := adapter.Measure(a, nil)[0]; m.InFlight != 0 || m.Blocked != (health.Blocked{Keys: 1, Messages: 2, By: "a1", Behind: 2}) {
			t.Errorf("health gets %+v", m)
		}
		if got := a.Unfinished([]string{"a1", "a2", "b1"}); !slices.Equal(got, []string{"a2"}) {
			t.Errorf("an erasure would name %v", got)
		}
		if _, err := a.Drop(t.Context(), "a2", adapter.DropOrder{}); err != nil {
			t.Error(err)
		}
		if outcome, err := a.RetryFailed(t.Context(), "a1"); err != nil || outcome != (adapter.Outcome{State: adapter.RetryDone}) {
			t.Errorf("the retry: %+v, %v", outcome, err)
		}
		comeToRest()
		if got := w.producedIDs("a"); !slices.Equal(got, []string{"a1", "a1", "a3"}) {
			t.Errorf("the producer has got %v", got)
		}
		stop(t, a)
	})
}

func TestOrderByDoesNotChangeWhileMessagesWait(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		a := w.startBlocked(t)
		for _, text := range []string{workflowText("order-by: this.other"), workflowText()} {
			cfg, _ := load(t, text)
			_, dryRun := a.Forecast(t.Context(), cfg, w.factory)
			_, _, reload := w.reload(t, a, text)
			for _, err := range []error{dryRun, reload} {
				if err == nil || !strings.Contains(err.Error(), "order-by cannot change while messages wait (2 now)") {
					t.Errorf("got %v", err)
				}
			}
		}
		stop(t, a)
	})
}

func TestMessagesAreHeldAfterARestartWithAnotherOrderBy(t *testing.T) {
	scenario(t, func(t *testing.T, old *world) {
		stop(t, old.startBlocked(t))
		w := newWorld()
		w.keepTickets()
		a := w.start(t, workflowText("order-by: this.other"), slices.Collect(maps.Values(old.entries))...)
		comeToRest()
		if s := a.Status().Workflows[0]; s.Held != 2 {
			t.Fatalf("the status is %+v", s)
		}
		for _, id := range []string{"a3", "a2"} {
			if outcome, err := a.Release(t.Context(), id, time.Second, "operator"); err != nil || outcome.State != adapter.RetryUnderWay {
				t.Errorf("the release of %s: %+v, %v", id, outcome, err)
			}
		}
		if err := a.DropFailed(t.Context(), "a1"); err != nil {
			t.Error(err)
		}
		comeToRest()
		if got := w.producedIDs("a"); !slices.Equal(got, []string{"a2", "a3"}) {
			t.Errorf("the producer has got %v", got)
		}
		stop(t, a)
	})
}

func TestAMessageWithoutAValueFailsAndBlocksNothing(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.keepTickets()
		w.source().put("-1", "a1", "-2", "a2", "a3")
		close(w.source().input)
		a := w.start(t, workflowText("order-by: this.k", "pool: 2"))
		<-a.Done()
		if got, s := w.producedIDs("a"), a.Status().Workflows[0]; !slices.Equal(got, []string{"a1", "a2", "a3"}) || s.Stored != 2 || s.BlockedKeys != 0 {
			t.Errorf("the producer has got %v, and the status is %+v", got, s)
		}
		if _, err := a.RetryFailed(t.Context(), "-1"); err == nil || !strings.Contains(err.Error(), "no value") {
			t.Errorf("the retry: %v", err)
		}
		stop(t, a)
	})
}

func TestSettingsThatOrderByRefuses(t *testing.T) {
	for _, setting := range []string{"on-error: source", "window: 8", "on-takeover: drop", "acknowledge: late", "nodes: all"} {
		cfg, err := load(t, workflowText("order-by: this.k", setting))
		if err == nil {
			err = spec.Check(cfg, newWorld().factory)
		}
		if err == nil || !strings.Contains(err.Error(), "order-by") {
			t.Errorf("%s: %v", setting, err)
		}
	}
}
