package adapter_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

const (
	consumerPath = "orders/files/w/consumer"
	producerPath = "orders/files/w/producer"
)

// When a source is acknowledged, if nobody says: early if it has nothing left of the message, another node has it,
// and nobody waits for an answer.
func TestAcknowledgeByKind(t *testing.T) {
	forgets, answers := ports.Traits{Forgets: true}, ports.Traits{Answers: true}
	for name, test := range map[string]struct {
		settings []string
		traits   map[string]ports.Traits
		alone    bool
		early    bool
	}{
		"a source that delivers again":     {},
		"one that does not":                {traits: map[string]ports.Traits{consumerPath: forgets}, early: true},
		"and late is what the file says":   {settings: []string{"acknowledge: late"}, traits: map[string]ports.Traits{consumerPath: forgets}},
		"early is what the file says":      {settings: []string{"acknowledge: early"}, early: true},
		"this node alone":                  {traits: map[string]ports.Traits{consumerPath: forgets}, alone: true},
		"alone, and the file says so":      {settings: []string{"acknowledge: early"}, alone: true, early: true},
		"the producer answers":             {traits: map[string]ports.Traits{consumerPath: forgets, producerPath: answers}},
		"a service answers":                {settings: []string{"services: [{id: s, do: x}]"}, traits: map[string]ports.Traits{consumerPath: forgets, "orders/files/w/s": answers}},
		"on-error answers":                 {settings: []string{"on-error: {out: {}}"}, traits: map[string]ports.Traits{consumerPath: forgets, "orders/files/w/on-error": answers}},
		"an answer to a source that keeps": {traits: map[string]ports.Traits{producerPath: answers}},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.factory.traits = test.traits
				w.source().put("a")
				a := w.build(t, workflowText(test.settings...))
				if err := a.Init(t.Context()); err != nil {
					t.Fatal(err)
				}
				if err := a.Start(t.Context(), ports.Run{Gate: w, Mirror: mirror{w}, Shared: func() bool { return !test.alone }}); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				calls := w.calls()
				settled, received, done := slices.Index(calls, "settle a ok"), slices.Index(calls, "mirror received a"), slices.Index(calls, "mirror done a")
				if settled < 0 || received > settled || done < 0 {
					t.Fatal(calls)
				}
				if early := settled < done; early != test.early {
					t.Errorf("early: %v, want %v: %q", early, test.early, calls)
				}
				stop(t, a)
			})
		})
	}
}

// A message without redelivery, and that a service will never take, does not hold up the others for ever: after about a minute it is
// set aside. A message that the producer does not take waits for it.
func TestKeptMessageIsSetAside(t *testing.T) {
	t.Run("service", func(t *testing.T) {
		scenario(t, func(t *testing.T, w *world) {
			w.failed = newFailedStore(w)
			w.factory.services = map[string]serviceFunc{"s": mark}
			w.source().put("bad")
			a := w.start(t, workflowText("acknowledge: early", "on-error: source", "services: [{id: s, do: x}]"))
			began := time.Now()
			for ; w.stored() == 0 && time.Since(began) < time.Hour; time.Sleep(time.Second) {
			}
			synctest.Wait()
			if took := time.Since(began); w.number("process s bad") != 10 || took < 20*time.Second || took > 2*time.Minute {
				t.Errorf("after %s: %q", took, w.calls())
			}
			if e := w.inMirror(); len(e) != 1 || e[0].State != cluster.EntryHeld || !strings.HasPrefix(e[0].Reason, "failed: s: ") {
				t.Errorf("%+v", e)
			}
			if w.has("settle bad failed") {
				t.Error("it was acknowledged, and is given back")
			}
			stop(t, a)
		})
	})
	t.Run("the store is full", func(t *testing.T) {
		scenario(t, func(t *testing.T, w *world) {
			w.failed = newFailedStore(w)
			for range 3 {
				w.fail["store put bad"] = append(w.fail["store put bad"], errors.New("full"))
			}
			w.factory.services = map[string]serviceFunc{"s": mark}
			w.source().put("bad")
			a := w.start(t, workflowText("acknowledge: early", "on-error: source", "services: [{id: s, do: x}]"))
			time.Sleep(time.Hour)
			synctest.Wait()
			if w.number("process s bad") != 13 || w.stored() != 1 {
				t.Errorf("%q", w.calls())
			}
			stop(t, a)
		})
	})
	t.Run("producer", func(t *testing.T) {
		scenario(t, func(t *testing.T, w *world) {
			w.failed = newFailedStore(w)
			w.factory.idempotent["files/w/producer"] = true
			for range 100 {
				w.fail["produce files/w/producer a as a"] = append(w.fail["produce files/w/producer a as a"], errors.New("down"))
			}
			w.source().put("a")
			a := w.start(t, workflowText("acknowledge: early", "restart: {after: 0}"))
			time.Sleep(2 * time.Hour)
			synctest.Wait()
			if !w.done["a"] || w.stored() != 0 {
				t.Errorf("%q", w.calls())
			}
			stop(t, a)
		})
	})
}

func TestLoadAcknowledge(t *testing.T) {
	for text, want := range map[string]string{
		"acknowledge: soon": `adapter.yaml:7: adapter.channels[0].workflows[0].acknowledge: "soon" is not allowed; want one of late, early`,
		"acknowledge: ''":   `adapter.yaml:7: adapter.channels[0].workflows[0].acknowledge: "" is not allowed; want one of late, early`,
		"message-id: ''":    `adapter.yaml:7: adapter.channels[0].workflows[0].message-id: "" is not allowed; want an expression, such as meta("id")`,
		"message-id: [a]":   `adapter.yaml:7: adapter.channels[0].workflows[0].message-id: a list is not allowed; want an expression, such as meta("id")`,
	} {
		if _, err := load(t, workflowText(text)); err == nil || err.Error() != want {
			t.Errorf("%s: %v", text, err)
		}
	}
	one, err := load(t, workflowText("message-id: this.id"))
	if err != nil || one.Channels[0].Workflows[0].Consumer.MessageID.Value != "this.id" {
		t.Fatal(err)
	}
	w := newWorld()
	a, err := adapter.New(one, w.factory, nil, nil, adapter.Options{})
	if err != nil {
		t.Fatal(err)
	}
	two, err := load(t, workflowText("message-id: this.key"))
	if err != nil {
		t.Fatal(err)
	}
	if change := a.Compare(two, w.factory); len(change.Changed) != 1 {
		t.Errorf("another message-id is no change: %+v", change)
	}
	stop(t, a)
}

// stored is how many messages the failed-message store has.
func (w *world) stored() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.failed.items)
}

// A message that was acknowledged early is held, its sender has not heard that and repeats it, an operator releases it, and it
// fails: nobody but the mirror may have it any more, so there it stays, however it was delivered meanwhile.
func TestRepeatOfHeldMessage(t *testing.T) {
	for name, test := range map[string]struct {
		acknowledge string
		shared      bool
		repeats     int
		// settled is how many of the repeats are answered while the message is held.
		settled int
	}{
		"another node has it, too": {shared: true, repeats: 3, settled: 3},
		"early, as the file says":  {acknowledge: "early", repeats: 3, settled: 3},
		"this node alone has it":   {repeats: 3},
		"late, since":              {acknowledge: "late", shared: true, repeats: 1},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.factory.traits = map[string]ports.Traits{consumerPath: {Forgets: true}}
				source, settings := w.source(), []string{"on-takeover: hold", "retries: 0"}
				if test.acknowledge != "" {
					settings = append(settings, "acknowledge: "+test.acknowledge)
				}
				a := w.build(t, workflowText(settings...))
				if err := a.Init(t.Context()); err != nil {
					t.Fatal(err)
				}
				e := entry("a", cluster.EntryReceived, "", "a")
				w.entries["a"] = e
				run := ports.Run{Gate: w, Mirror: mirror{w}, Shared: func() bool { return test.shared }, InFlight: []ports.Entry{e}}
				if err := a.Start(t.Context(), run); err != nil {
					t.Fatal(err)
				}
				for range test.repeats {
					source.put("a")
				}
				synctest.Wait()
				if n := w.number("settle a ok"); n != test.settled || w.has("settle a failed") {
					t.Errorf("%d repeats were acknowledged, want %d: %q", n, test.settled, w.calls())
				}
				w.plan("produce files/w/producer a as a", errors.New("down"))
				if outcome, err := a.Release(t.Context(), "a", time.Minute, "me"); err != nil || outcome.State != adapter.RetryFailedAgain {
					t.Errorf("%+v, %v", outcome, err)
				}
				if in := w.inMirror(); len(in) != 1 || in[0].State != cluster.EntryHeld {
					t.Errorf("the mirror has %+v: %q", in, w.calls())
				}
				if outcome, err := a.Release(t.Context(), "a", time.Minute, "me"); err != nil || outcome.State != adapter.RetryDone {
					t.Errorf("%+v, %v", outcome, err)
				}
				// A sender that still waits is told, too.
				if n := w.number("settle a ok"); n != test.repeats || w.has("settle a failed") {
					t.Errorf("%d of %d repeats were acknowledged: %q", n, test.repeats, w.calls())
				}
				stop(t, a)
			})
		})
	}
}
