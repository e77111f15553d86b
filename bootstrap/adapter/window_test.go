package adapter_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

// roundTrip is how long a commit of pipelined takes.
const roundTrip = time.Second

// pipelined is a mirror that applies a change at once, and answers after a round trip.
type pipelined struct{ mirror }

// applyEach makes the changes of a commit one by one. receive gets a reception together with a produce that follows it.
func applyEach(ctx context.Context, m changer, receive func(context.Context, ports.Entry) (bool, error), ops []cluster.Op) []ports.CommitResult {
	results := make([]ports.CommitResult, len(ops))
	for i := 0; i < len(ops); i++ {
		at := i
		results[at] = apply(ctx, m, func(ctx context.Context, e ports.Entry) (bool, error) {
			if i+1 < len(ops) && ops[i+1].Kind == cluster.OpProducing {
				e.State, e.PossibleDuplicate = cluster.EntryProducing, true
				i++
			}
			return receive(ctx, e)
		}, ops[at:])
	}
	return results
}

func afterRoundTrip(done bool, err error) func(context.Context) (bool, error) {
	committed := time.Now().Add(roundTrip)
	return func(ctx context.Context) (bool, error) {
		if wait := time.Until(committed); wait > 0 {
			select {
			case <-time.After(wait):
			case <-ctx.Done():
				return false, ctx.Err()
			}
		}
		return done, err
	}
}

func (m pipelined) Commit(ctx context.Context, ops []cluster.Op) ports.Committed {
	results, answer := applyEach(ctx, m.mirror, m.Receive, ops), afterRoundTrip(false, nil)
	return func(ctx context.Context) []ports.CommitResult {
		if _, err := answer(ctx); err != nil {
			return slices.Repeat([]ports.CommitResult{{Err: err}}, len(ops))
		}
		return results
	}
}

// startWindowed starts a workflow with a window of four. factory is that of the world, or wraps it. memory may be nil.
func (w *world) startWindowed(t *testing.T, factory ports.Factory, memory *budget.Budget, inFlight []ports.Entry, settings ...string) *adapter.Adapter {
	t.Helper()
	cfg, err := load(t, workflowText(append(settings, "window: 4")...))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range inFlight {
		w.entries[e.MessageID] = e
	}
	options := w.options()
	options.Memory, options.Grace = memory, 12*roundTrip // shared commits outlast a stop by a quarter of it
	a, err := adapter.New(cfg, factory, nil, slog.New(slog.NewTextHandler(&lockedWriter{w: w}, nil)), options)
	if err == nil {
		err = a.Init(t.Context())
	}
	if err == nil {
		err = a.Start(t.Context(), ports.Run{Gate: w, Mirror: pipelined{mirror{w}}, InFlight: inFlight})
	}
	if err != nil && !errors.Is(err, ports.ErrGateShut) {
		t.Fatal(err)
	}
	return a
}

// sequence returns the ids in the calls with a prefix, in their order. A possible duplicate has a star.
func (w *world) sequence(prefix string) string {
	var ids []string
	for _, call := range w.calls() {
		if rest, found := strings.CutPrefix(call, prefix+" "); found {
			id, _, _ := strings.Cut(rest, " ")
			if strings.Contains(rest, ports.MetaPossibleDuplicate) {
				id += "*"
			}
			ids = append(ids, id)
		}
	}
	return strings.Join(ids, " ")
}

// mirrored returns the messages that the mirror has, by id.
func (w *world) mirrored() []ports.Entry {
	w.mu.Lock()
	defer w.mu.Unlock()
	entries := slices.DeleteFunc(slices.Collect(maps.Values(w.entries)), func(e ports.Entry) bool { return ports.IsMemo(e.MessageID) })
	slices.SortFunc(entries, func(a, b ports.Entry) int { return strings.Compare(a.MessageID, b.MessageID) })
	return entries
}

const toProducer = "produce files/w/producer"

// A stage commits what is ready, so the scheduler decides where a group ends. A message waits for at most two round trips in each stage.
func TestWindowSharesRoundTrips(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.source().put(strings.Fields("a b c d e f g h")...)
		close(w.source().input)
		start := time.Now()
		a := w.startWindowed(t, w.factory, nil, nil)
		time.Sleep(roundTrip / 2)
		received := w.sequence("mirror received")
		const window = "a b c d"
		if received == "" || !strings.HasPrefix(window, received) || w.sequence(toProducer) != "" {
			t.Errorf("before the first commit: %q", w.calls())
		}
		time.Sleep(roundTrip)
		if w.sequence(toProducer) != received || w.sequence("settle") != "" || w.sequence("mirror received") != "a b c d" {
			t.Errorf("before the ends are committed: %q", w.calls())
		}
		<-a.Done()
		if took := time.Since(start); took > 8*roundTrip { // without groups it takes nine
			t.Errorf("two windows took %s", took)
		}
		if want := "a b c d e f g h"; w.sequence(toProducer) != want || w.sequence("settle") != want || len(a.Flights()) != 0 {
			t.Errorf("%q, flights %v", w.calls(), a.Flights())
		}
		stop(t, a)
	})
}

// Every way in which a message can end frees its place in the window.
func TestWindowWithRepeatsAndFailures(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		w.factory.services = map[string]serviceFunc{"s": slowly}
		w.plan("mirror received lost", errors.New("down"))
		w.plan("mirror done a", errors.New("down"))
		w.plan("mirror received large", ports.ErrRefused, ports.ErrRefused, ports.ErrRefused)
		const input = "a a bad1 bad1 lost large a bad2 bad3 bad4 b"
		w.source().put(strings.Fields(input)...)
		close(w.source().input)
		a := w.startWindowed(t, w.factory, nil, nil, "services: [{id: s, do: x}]", "on-error: store")
		<-a.Done()
		settled := strings.Fields(w.sequence("settle"))
		if w.sequence(toProducer) != "a lost b" || w.sequence("store put") != "bad1 large bad2 bad3 bad4" || len(settled) != len(strings.Fields(input)) {
			t.Errorf("%q", w.calls())
		}
		stop(t, a)
	})
}

// Whenever the gate shuts, the next master continues in order. It repeats at most a window, and marks what it repeats.
func TestWindowOverATakeover(t *testing.T) {
	input := strings.Fields("a b c d e f")
	for _, settings := range [][]string{nil, {"services: [{id: s, do: x}]"}} {
		for at, more := 1, true; more; at++ {
			scenario(t, func(t *testing.T, w *world) {
				w.source().put(input...)
				w.shutAt = at
				a := w.startWindowed(t, w.factory, nil, nil, settings...)
				time.Sleep(time.Minute)
				more = w.has("SHUT")
				stop(t, a)

				next, left := newWorld(), w.mirrored()
				next.done = w.done
				next.source().put(slices.DeleteFunc(slices.Clone(input), func(id string) bool { return w.has("settle " + id + " ok") })...)
				close(next.source().input)
				a = next.startWindowed(t, next.factory, nil, left, settings...)
				<-a.Done()
				stop(t, a)

				var delivered []string
				for _, id := range strings.Fields(w.sequence(toProducer) + " " + next.sequence(toProducer)) {
					if id, marked := strings.CutSuffix(id, "*"); !marked || !slices.Contains(delivered, id) {
						delivered = append(delivered, id)
					}
				}
				if !slices.Equal(delivered, input) || len(left) > 4 || len(next.mirrored()) > 0 {
					t.Errorf("shut before call %d:\n%q\n%q", at, w.calls(), next.calls())
				}
			})
		}
	}
}

// The messages behind one that waits for its receiver do not overtake it when the workflow is stopped and started.
func TestWindowKeepsTheOrderOverAStop(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.plan(toProducer+" a as a", errUnconnected)
		w.source().put("a", "b", "c")
		a := w.startWindowed(t, w.factory, nil, nil, "acknowledge: early")
		time.Sleep(time.Minute)
		if _, err := a.StopWorkflows(within(t, time.Second), "w"); err != nil {
			t.Fatal(err)
		}
		w.source().put("d")
		if _, err := a.StartWorkflows(t.Context(), "w"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got := w.sequence(toProducer); got != "a a* b c d" || len(w.mirrored()) > 0 {
			t.Errorf("%s: %q", got, w.calls())
		}
		stop(t, a)
	})
}

// A stop gives the messages of a window back to their source in order, after at most two round trips.
func TestStopReleasesAWindowAtOnce(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.factory.pure = true
		w.factory.services = map[string]serviceFunc{"s": slowly}
		w.source().put("a", "b", "c", "d")
		a := w.startWindowed(t, w.factory, nil, nil, "services: [{id: s, do: x}]")
		time.Sleep(2 * roundTrip)
		start := time.Now()
		if _, err := a.StopWorkflows(within(t, time.Second/2), "w"); err != nil {
			t.Fatal(err)
		}
		const memoOfStop = roundTrip // it is committed first, and outlasts the deadline
		if took := time.Since(start); took > memoOfStop+2*roundTrip || w.sequence("settle") != "a b c d" || len(w.mirrored()) > 0 {
			t.Errorf("after %s: %q", took, w.calls())
		}
		stop(t, a)
	})
}

func TestDropInAWindow(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.factory.services = map[string]serviceFunc{"s": slowly}
		w.source().put("a", "b", "c")
		close(w.source().input)
		a := w.startWindowed(t, w.factory, nil, nil, "services: [{id: s, do: x}]")
		synctest.Wait()
		if dropped, err := a.Drop(t.Context(), "b", adapter.DropOrder{}); err != nil || dropped.Pending || dropped.PossibleDuplicate {
			t.Errorf("%+v, %v", dropped, err)
		}
		<-a.Done()
		if w.sequence(toProducer) != "a c" || !w.has("settle b ok") {
			t.Errorf("%q", w.calls())
		}
		stop(t, a)
	})
}

// A message is in memory until its source has been acknowledged.
func TestWindowStaysWithinTheBudget(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		memory := budget.New(1<<30, slog.New(slog.DiscardHandler))
		w.source().put("a", "b", "c")
		close(w.source().input)
		a := w.startWindowed(t, w.factory, memory, nil)
		time.Sleep(roundTrip * 3 / 2)
		if w.sequence(toProducer) == "" || w.sequence("mirror received") != "a b" {
			t.Errorf("%q", w.calls())
		}
		<-a.Done()
		if used := memory.Usage().Used; used != 0 || !w.has("settle c ok") {
			t.Errorf("%d bytes are reserved after %q", used, w.calls())
		}
		stop(t, a)
	})
}

// The pause before a failed message goes back to its source only grows while no message succeeds.
func TestSuccessInAWindowResetsThePause(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		for i := range 12 {
			bad := fmt.Sprint("bad", i)
			w.plan(toProducer+" "+bad+" as "+bad, component.Content(errors.New("refused")))
			w.source().put(bad, fmt.Sprint("good", i))
		}
		close(w.source().input)
		start := time.Now()
		a := w.startWindowed(t, w.factory, nil, nil, "on-error: source", "retries: 0")
		<-a.Done()
		if took := time.Since(start); took > 20*roundTrip {
			t.Errorf("it took %s", took)
		}
		stop(t, a)
	})
}

// There are more replays than places in the window. A stop must end the workflow all the same.
func TestStopWithReplaysInAWindow(t *testing.T) {
	for range 20 { // a cancelled worker takes a free slot or not, by chance
		scenario(t, func(t *testing.T, w *world) {
			var inFlight []ports.Entry
			for _, id := range strings.Fields("a b c d e") {
				inFlight = append(inFlight, ports.Entry{Entry: cluster.Entry{MessageID: id, WorkflowID: "w", State: cluster.EntryReceived, Payload: encode(id)}})
			}
			w.factory.services = map[string]serviceFunc{"s": slowly}
			w.source().put("f")
			a := w.startWindowed(t, &gathering{factory: w.factory}, nil, inFlight, "services: [{id: s, do: x}]")
			synctest.Wait()
			stop(t, a)
			if w.sequence("settle") != "" || len(w.mirrored()) != 5 {
				t.Errorf("%q", w.calls())
			}
		})
	}
}

func TestHealthCountsARedeliveredMessageOnce(t *testing.T) {
	for _, ids := range [][]string{{"a"}, {"a", "b"}} { // the last redelivery is of a message that a worker has, or that waits for it
		scenario(t, func(t *testing.T, w *world) {
			w.factory.services = map[string]serviceFunc{"s": func(ctx context.Context, _ *batch) ([]ports.Batch, error) {
				select {
				case <-time.After(2 * time.Minute):
				case <-ctx.Done():
				}
				return nil, ctx.Err()
			}}
			w.source().redelivers = true
			w.source().put(ids...)
			var left []ports.Entry
			for _, id := range ids {
				left = append(left, taken(1, id, cluster.EntryReceived, ""))
			}
			a := w.start(t, workflowText("services: [{id: s, do: x}]"), left...)
			time.Sleep(time.Minute)
			if got := adapter.Measure(a, nil)[0].InFlight; got != int64(len(ids)) {
				t.Errorf("%d messages in flight, want %q: %q", got, ids, w.calls())
			}
			time.Sleep(time.Hour)
			stop(t, a)
		})
	}
}

func TestHealthCountsMessagesThatWaitForAWorker(t *testing.T) {
	for _, replayed := range []bool{false, true} {
		scenario(t, func(t *testing.T, w *world) {
			w.plan(toProducer+" a as a", errUnconnected)
			var left []ports.Entry
			for _, id := range []string{"a", "b", "c"} {
				if replayed {
					left = append(left, taken(1, id, cluster.EntryReceived, ""))
				} else {
					w.source().put(id)
				}
			}
			a := w.startWindowed(t, w.factory, nil, left)
			time.Sleep(time.Minute)
			if got := adapter.Measure(a, nil)[0].InFlight; got != 3 {
				t.Errorf("replayed=%t: %d messages in flight, want 3: %q", replayed, got, w.calls())
			}
			stop(t, a)
		})
	}
}

func TestDeliveryThatWaitsForAWorkerIsNotInFlightYet(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.plan(toProducer+" a as a", errUnconnected)
		w.source().redelivers = true
		w.source().put("a", "b")
		a := w.start(t, workflowText(""))
		time.Sleep(time.Second)
		counted, measured := a.Status().Workflows[0].Outcomes.Messages, adapter.Measure(a, nil)[0]
		if counted.Received() != 1 || counted.InFlight != 1 || len(a.Flights()) != 1 || measured.InFlight != 2 || measured.Unbegun != 1 {
			t.Errorf("the counts are %+v and the flights %v; health has %d, and %d unbegun", counted, a.Flights(), measured.InFlight, measured.Unbegun)
		}
		stop(t, a)
	})
}
