package adapter_test

import (
	"context"
	"errors"
	"fmt"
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

// failedStore is a fake ports.FailedStore.
type failedStore struct {
	world *world
	items map[string]ports.Failed
	// slow holds up each Put until it is closed, listing each List before it reads, and listed after; nil does not.
	slow, listing, listed chan struct{}
}

func (*failedStore) Edits(context.Context) map[string]time.Time      { return nil }
func (*failedStore) Edit(context.Context, string, int, []byte) error { return errors.ErrUnsupported }

func newFailedStore(w *world) *failedStore {
	return &failedStore{world: w, items: map[string]ports.Failed{}}
}

func (s *failedStore) Put(_ context.Context, f ports.Failed) error {
	if err := s.world.call("store put %s", f.MessageID); err != nil {
		return err
	}
	if s.slow != nil {
		<-s.slow
	}
	s.world.mu.Lock()
	defer s.world.mu.Unlock()
	s.items[f.MessageID] = f
	return nil
}

func (s *failedStore) Update(ctx context.Context, f ports.Failed) error {
	old, err := s.Get(ctx, f.MessageID)
	f.Payload, f.Step, f.Edited = old.Payload, old.Step, old.Edited
	return errors.Join(err, s.Put(ctx, f))
}

func (*failedStore) GroupRemovals() func() error         { return func() error { return nil } }
func (*failedStore) Held() cluster.HeldMessages          { return cluster.HeldMessages{} }
func (*failedStore) NoteHeld(cluster.HeldMessages) error { return nil }

func (s *failedStore) Get(_ context.Context, id string) (ports.Failed, error) {
	s.world.mu.Lock()
	defer s.world.mu.Unlock()
	f, found := s.items[id]
	if !found {
		return f, ports.ErrNoSuchFailed
	}
	return f, nil
}

func (s *failedStore) Index(ctx context.Context) (ports.FailedIndex, error) {
	list, err := s.List(ctx)
	messages := make([]*ports.Failed, len(list))
	for i := range list {
		messages[i] = &list[i]
	}
	return ports.NewFailedIndex(messages), err
}

func (s *failedStore) List(context.Context) ([]ports.Failed, error) {
	if s.listing != nil {
		<-s.listing
	}
	if s.listed != nil {
		defer func() { <-s.listed }()
	}
	s.world.mu.Lock()
	defer s.world.mu.Unlock()
	var list []ports.Failed
	for _, f := range s.items {
		f.Payload = nil
		list = append(list, f)
	}
	return list, nil
}

func (s *failedStore) Remove(_ context.Context, id string) error {
	if err := s.world.call("store remove %s", id); err != nil {
		return err
	}
	s.world.mu.Lock()
	defer s.world.mu.Unlock()
	delete(s.items, id)
	return nil
}

var errDisk = errors.New("no space left on device")

const badService = "services: [{id: same, do: x}, {id: bad, do: x}]"

func TestFailedMessagesAreStored(t *testing.T) {
	// The result of a service is committed before the next one writes.
	before := "mirror received a|process same a|mirror stepped a same unchanged wait|process bad a|"
	diverted := notesDiversion("a") + "|mirror producing a|produce files/w/on-error a as a error-step=bad error=bad content|" + endsDiversion("a")
	tests := map[string]struct {
		settings   []string
		fail       map[string][]error
		idempotent bool
		want       string
		stored     int
	}{
		"in the store": {
			settings: []string{"on-error: store"},
			want:     "store put a|mirror held a|settle a ok", stored: 1,
		},
		"the disk is full: not acknowledged": {
			settings: []string{"on-error: store"},
			fail:     map[string][]error{"store put a": {errDisk}},
			want:     "store put a|" + notedReturn + "|mirror released a|settle a failed",
		},
		"on-error fails: in the store, not lost": {
			settings: []string{"on-error: {out: {}}", "retries: 0"}, idempotent: true,
			fail: map[string][]error{"produce files/w/on-error a as a error-step=bad error=bad content": {errors.New("down")}},
			want: diverted + "|store put a|mirror held a|settle a ok", stored: 1,
		},
		"on-error fails and the disk is full": {
			settings: []string{"on-error: {out: {}}", "retries: 0"}, idempotent: true,
			fail: map[string][]error{
				"produce files/w/on-error a as a error-step=bad error=bad content": {errors.New("down")}, "store put a": {errDisk},
			},
			want: diverted + "|store put a|" + notedReturn + "|mirror released a|settle a failed",
		},
		"nobody asked for anything": {want: "store put a|mirror held a|settle a ok", stored: 1},
		"nobody but the source":     {settings: []string{"on-error: source"}, want: notedReturn + "|mirror released a|settle a failed"},
		"the mirror fails for a while": {
			settings: []string{"on-error: store"},
			fail:     map[string][]error{"mirror held a": {errors.New("later")}},
			want:     "store put a|mirror held a|mirror held a|settle a ok", stored: 1,
		},
		"without a mirror": {
			settings: []string{"on-error: store"},
			fail:     map[string][]error{"mirror held a": {ports.ErrRefused}},
			want:     "store put a|mirror held a|mirror released a|settle a ok", stored: 1,
		},
		"the mirror has another writer: whoever leads replays it": {
			settings: []string{"on-error: store"},
			fail:     map[string][]error{"mirror held a": {ports.ErrNotLeading}},
			want:     "store put a|mirror held a|settle a shut",
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.failed, w.fail = newFailedStore(w), maps.Clone(test.fail)
				w.factory.services = map[string]serviceFunc{"bad": mark}
				w.factory.idempotent["files/w/on-error"] = test.idempotent
				w.source().put("a")
				close(w.source().input)
				a := w.start(t, workflowText(append(test.settings, badService)...))
				<-a.Done()
				w.expect(t, strings.Split(before+test.want, "|")...)
				if got := a.Status().Workflows[0].Stored; got != uint64(test.stored) {
					t.Errorf("status says %d, want %d", got, test.stored)
				}
				stop(t, a)
			})
		})
	}
}

// What the mirror will never take would come again for ever, or be lost with its source. A sender that waits for an answer is told.
func TestRefusedDeliveries(t *testing.T) {
	refused := fmt.Errorf("%w: too large", ports.ErrRefused)
	const stored = "store put a|mirror held a|mirror released a|settle a ok"
	for name, test := range map[string]struct {
		traits ports.Traits
		fail   error
		want   string
	}{
		"a source that delivers again":    {want: stored},
		"a source that does not":          {traits: ports.Traits{Transient: true}, want: stored},
		"and the disk is full":            {traits: ports.Traits{Transient: true}, fail: errDisk, want: "store put a|settle a failed"},
		"somebody waits for the answer":   {traits: ports.Traits{Forgets: true}, want: "settle a failed"},
		"somebody, or a source that does": {traits: ports.Traits{Forgets: true, Transient: true}, want: stored},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.failed = newFailedStore(w)
				w.factory.traits = map[string]ports.Traits{consumerPath: test.traits}
				// A message is received ahead, and its worker repeats a reception that has failed.
				receptions := []string{"mirror received a", "mirror received a"}
				refusals := slices.Repeat([]error{refused}, len(receptions))
				w.fail = map[string][]error{"mirror received a": refusals, "mirror held a": {refused}, "mirror released a": {refused}}
				if test.fail != nil {
					w.fail["store put a"] = []error{test.fail}
				}
				w.source().put("a")
				a := w.start(t, workflowText())
				time.Sleep(time.Minute)
				w.source().put("b")
				close(w.source().input)
				<-a.Done()
				rest := test.want + "|mirror received b|mirror producing b|produce files/w/producer b as b|mirror done b|settle b ok"
				w.expect(t, append(receptions, strings.Split(rest, "|")...)...)
				if s := a.Status().Workflows[0]; s.Failed != 1 || !strings.Contains(s.LastError, "too large") {
					t.Errorf("%+v", s)
				}
				if test.want == stored {
					w.plan("mirror received a", refused)
					if o, err := a.RetryFailed(t.Context(), "a"); err != nil || o.State != adapter.RetryFailedAgain || o.Error != refused.Error() {
						t.Errorf("tried again: %+v, %v", o, err)
					}
				}
				stop(t, a)
			})
		})
	}
}

// A sender that waits for the result hears that its message was refused, also if the store has it. A sender that need not wait does
// not.
func TestSenderHearsOfTheResult(t *testing.T) {
	for name, test := range map[string]struct{ settings, settled string }{
		"by default":       {"", "ok"},
		"early":            {"acknowledge: early", "ok"},
		"late":             {"acknowledge: late", "failed"},
		"late, but stored": {"{acknowledge: late, on-error: store}", "ok"},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.failed, w.factory.services = newFailedStore(w), map[string]serviceFunc{"bad": mark}
				w.factory.traits = map[string]ports.Traits{consumerPath: {Forgets: true}}
				w.source().put("a")
				close(w.source().input)
				a := w.start(t, workflowText(append(strings.Split(strings.Trim(test.settings, "{}"), ", "), badService)...))
				<-a.Done()
				if !w.has("store put a") || !w.has("settle a "+test.settled) {
					t.Errorf("%q", w.calls())
				}
				stop(t, a)
			})
		})
	}
}

// The corrected request arrives while the worker still has the claim of the refused one.
func TestSenderCorrectsARequestAtOnce(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.factory.traits = map[string]ports.Traits{consumerPath: {Forgets: true}}
		w.plan("mirror received a", ports.ErrRefused)
		refused, corrected := w.source().delivery("a"), w.source().delivery("a")
		refused.Digest, corrected.Digest = "large", "small"
		refused.Settle = func(context.Context, error) error {
			w.source().input <- corrected
			time.Sleep(time.Second)
			return nil
		}
		w.source().input <- refused
		a := w.start(t, workflowText("pool: 2"))
		time.Sleep(time.Minute)
		if !w.has("settle a ok") || !w.has("mirror done a") {
			t.Errorf("%q", w.calls())
		}
		stop(t, a)
	})
}

// A sender that waits for the result hears of a part that is in the store, too.
func TestSenderHearsOfAPart(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed, w.factory.services = newFailedStore(w), map[string]serviceFunc{"check": markBad}
		w.factory.traits = map[string]ports.Traits{consumerPath: {Forgets: true}}
		var told error
		d := w.source().delivery("m")
		d.Batch = newBatch("a|bad|c")
		d.Settle = func(_ context.Context, failure error) error { told = failure; return nil }
		w.source().input <- d
		close(w.source().input)
		a := w.start(t, workflowText("acknowledge: late", "services: [{id: check, do: x}]"))
		<-a.Done()
		if !component.IsContent(told) || !strings.HasPrefix(told.Error(), "part 2 has failed") || !w.has("produce files/w/producer a|c as m") || !w.has("store put m!1.2") {
			t.Errorf("%v: %q", told, w.calls())
		}
		stop(t, a)
	})
}

// The chain of on-errors: the nearest first, the next one if it fails, the store last.
func TestOnErrorChain(t *testing.T) {
	const text = `
adapter:
  id: orders
  on-error: {out: {}}
  channels:
  - id: files
    on-error: {out: {}}
    workflows:
    - {id: w, retries: 0, consumer: {list: {}}, services: [{id: bad, do: x}], producer: {out: {}}, on-error: {out: {}}}
`
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		w.factory.services = map[string]serviceFunc{"bad": mark}
		want := []string{"mirror received a", "process bad a"}
		for i, path := range []string{"files/w/on-error", "files/on-error", "on-error"} {
			w.factory.idempotent[path] = true
			call := "produce " + path + " a as a error-step=bad error=bad content"
			if want = append(want, notesDiversion("a")); i == 0 {
				want = append(want, "mirror producing a")
			} else { // the one before may have it
				call = strings.Replace(call, " error-step", " possible-duplicate=true error-step", 1)
			}
			w.fail[call] = []error{errors.New("down")}
			want = append(want, call, endsDiversion("a"))
		}
		w.source().put("a")
		close(w.source().input)
		a := w.start(t, text)
		<-a.Done()
		w.expect(t, append(want, "store put a", "mirror held a", "settle a ok")...)
		stop(t, a)
	})
}

// What the next master makes of failed messages: those of the mirror come to its own store, and what its store has
// from an earlier term is compared with the mirror.
func TestTakeoverOfFailedMessages(t *testing.T) {
	failedEntry := entry("a", cluster.EntryHeld, "up", "A")
	failedEntry.Reason = "failed: down: no: connection"
	failedEntry.Received, failedEntry.Changed = time.Unix(100, 0), time.Unix(200, 0)
	failedAgain := failedEntry
	failedAgain.Reason += "\nattempt 5"
	inFlight := entry("a", cluster.EntryReceived, "up", "A")
	mine := ports.Failed{MessageID: "a", Workflow: "w", Payload: encode("a"), ErrorStep: "same", Error: "no", Attempts: 3}
	half := mine
	half.Step = "up"
	const written, removed = "mirror received " + ports.TrialPrefix + "a", "mirror released " + ports.TrialPrefix + "a"
	tests := map[string]struct {
		inFlight []ports.Entry
		mine     *ports.Failed
		done     bool
		fail     map[string][]error
		want     []string
		stored   uint64
		attempts int
		messages int
	}{
		"of another node": {
			inFlight: []ports.Entry{failedEntry}, want: []string{"store put a"}, stored: 1, attempts: 1, messages: 1,
		},
		"of another node, failed several times": {
			inFlight: []ports.Entry{failedAgain}, want: []string{"store put a"}, stored: 1, attempts: 5, messages: 1,
		},
		"of this node, failed again on another": {
			inFlight: []ports.Entry{failedAgain}, mine: &mine, want: []string{"store put a"}, stored: 1, attempts: 5, messages: 1,
		},
		"of another node, and the disk is full": {
			inFlight: []ports.Entry{failedEntry}, fail: map[string][]error{"store put a": {errDisk}},
			want: []string{"store put a"}, stored: 1, messages: 1,
		},
		"of this node": {inFlight: []ports.Entry{failedEntry}, mine: &mine, stored: 1, attempts: 3, messages: 1},
		"of this node, tried again and in flight on another": {
			inFlight: []ports.Entry{inFlight}, mine: &mine,
			want: []string{
				"process same A", "mirror stepped a same unchanged", "mirror producing a", "produce files/w/producer A as a", "mirror done a",
				"store remove a",
			},
		},
		"of this node, finished by another":    {mine: &mine, done: true, want: []string{written, "mirror received a", removed, "store remove a"}},
		"of this node, the mirror has lost it": {mine: &mine, want: []string{written, "mirror received a", "mirror held a", removed}, stored: 1, attempts: 3, messages: 1},
		"of this node, half way": {
			mine: &half, want: []string{written, "mirror received a", "mirror stepped a up unchanged wait", "mirror held a", removed}, stored: 1, attempts: 3, messages: 1,
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.failed, w.fail, w.done["a"] = newFailedStore(w), test.fail, test.done
				if test.mine != nil {
					w.failed.items["a"] = *test.mine
				}
				close(w.source().input)
				a := w.start(t, workflowText(twoServices), test.inFlight...)
				<-a.Done()
				synctest.Wait() // for what a takeover does not wait for
				w.expect(t, test.want...)
				if s := a.Status().Workflows[0]; s.Stored != test.stored || s.Held != 0 {
					t.Errorf("status %+v", s)
				}
				if got := w.failed.items["a"]; got.Attempts != test.attempts || w.has("store put a") && test.attempts > 0 && got.Failed != failedEntry.Changed {
					t.Errorf("store has %+v", got)
				}
				list, err := a.FailedMessages(t.Context())
				if err != nil || len(list) != test.messages {
					t.Fatalf("list %+v, %v", list, err)
				}
				if test.messages == 0 {
					stop(t, a)
					return
				}
				if m := list[0]; m.Held || !m.Mirrored || m.Error != "no" && (m.ErrorStep != "down" || m.Error != "no: connection") {
					t.Errorf("%+v", m)
				}
				if outcome, err := a.RetryFailed(t.Context(), "a"); err != nil || outcome.State != adapter.RetryDone || !w.done["a"] {
					t.Errorf("retry: %+v, %v\n%v", outcome, err, w.calls())
				}
				stop(t, a)
			})
		})
	}
}

// A takeover does not wait for the disk, however many messages have failed; they can be tried again at once.
func TestTakeoverDoesNotWaitForTheStore(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		disk := make(chan struct{})
		listing := make(chan struct{})
		w.failed.slow, w.failed.listing = disk, listing
		var entries []ports.Entry
		for i := range 100 {
			e := entry(fmt.Sprint("m", i), cluster.EntryHeld, "", fmt.Sprint("m", i))
			e.Reason = "failed: s: no"
			entries = append(entries, e)
		}
		source := w.source()
		a := w.start(t, workflowText(), entries...)
		source.put("new")
		synctest.Wait()
		if !w.done["new"] || len(w.failed.items) != 0 {
			t.Error(w.calls())
		}
		close(listing)
		if outcome, err := a.RetryFailed(t.Context(), "m50"); err != nil || outcome.State != adapter.RetryDone || !w.done["m50"] {
			t.Errorf("%+v, %v", outcome, err)
		}
		retried := make(chan adapter.Outcome)
		go func() { // the one that is being written just now
			outcome, err := a.RetryFailed(t.Context(), "m0")
			if err != nil {
				t.Error(err)
			}
			retried <- outcome
		}()
		synctest.Wait()
		close(disk)
		if outcome := <-retried; outcome.State != adapter.RetryDone {
			t.Errorf("%+v", outcome)
		}
		synctest.Wait()
		if n := len(w.failed.items); n != 98 || a.Status().Workflows[0].Stored != 98 {
			t.Errorf("the store has %d, the status says %d", n, a.Status().Workflows[0].Stored)
		}
		stop(t, a)
	})
}
