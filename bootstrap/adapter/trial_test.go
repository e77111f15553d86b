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
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/cluster"
)

const (
	onTrial  = "mirror received understudy//trial/a"
	survived = "mirror released understudy//trial/a"
)

// taken is a message that so many masters have had since there was news of it.
func taken(takeovers int, id string, state cluster.EntryState, step string) ports.Entry {
	e := entry(id, state, step, id)
	e.Takeovers = takeovers
	return e
}

func TestTrial(t *testing.T) {
	const (
		produce = "produce files/w/producer a as a"
		again   = produce + " possible-duplicate=true"
	)
	old := taken(9, "a", cluster.EntryHeld, "same")
	old.Reason = "on-takeover is hold"
	guilty := taken(1, "a", cluster.EntryHeld, "same")
	guilty.Reason = "the last one in step producer: it may be what ends them"
	tests := map[string]struct {
		settings []string
		entry    ports.Entry
		fail     map[string][]error
		want     []string
	}{
		"the first takeover": {
			entry: taken(1, "a", cluster.EntryReceived, "same"), want: []string{"mirror producing a", produce, "mirror done a"},
		},
		"no news for two": {
			entry: taken(2, "a", cluster.EntryReceived, "up"),
			want:  []string{onTrial, "process same a", "mirror stepped a same unchanged", survived, "mirror producing a", onTrial, produce, survived, "mirror done a"},
		},
		"as often as there are takeovers": {
			settings: []string{"max-takeovers: 0"}, entry: taken(9, "a", cluster.EntryReceived, "same"),
			want: []string{"mirror producing a", produce, "mirror done a"},
		},
		"at once": {
			settings: []string{"max-takeovers: 1"}, entry: taken(1, "a", cluster.EntryProducing, "same"),
			want: []string{onTrial, again, survived, "mirror done a"},
		},
		"a pause is no trial": {
			settings: []string{"retries: 1"}, entry: taken(2, "a", cluster.EntryProducing, "same"),
			fail: map[string][]error{again: {errors.New("busy")}},
			want: []string{onTrial, again, survived, onTrial, again, survived, "mirror done a"},
		},
		"a service that fails": {
			entry: taken(2, "a", cluster.EntryReceived, "up"), fail: map[string][]error{"process same a": {errors.New("busy")}},
			want: []string{
				onTrial, "process same a", survived, onTrial, "process same a", "mirror stepped a same unchanged", survived,
				"mirror producing a", onTrial, produce, survived, "mirror done a",
			},
		},
		"released, and held for another reason": {entry: old, want: []string{"mirror stepped a same unchanged wait", "mirror producing a", produce, "mirror done a"}},
		"released, and held for this": {
			entry: guilty, want: []string{"mirror stepped a same unchanged wait", "mirror producing a", onTrial, produce, survived, "mirror done a"},
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.shared, w.fail = true, test.fail
				a := w.start(t, workflowText(append(test.settings, "services: [{id: up, do: x}, {id: same, do: x}]")...), test.entry)
				if test.entry.State == cluster.EntryHeld {
					if outcome, err := a.Release(t.Context(), "a", time.Minute, "somebody"); err != nil || outcome.State != adapter.RetryDone {
						t.Errorf("%+v, %v", outcome, err)
					}
				}
				time.Sleep(time.Minute)
				w.expect(t, test.want...)
				stop(t, a)
			})
		})
	}
}

// A master that has delivered further parts of a message does not count against that message.
func TestConfirmedPartsAreProgress(t *testing.T) {
	page := func(number, takeovers int, text string) ports.Entry {
		e := ports.Entry{Takeovers: takeovers}
		e.MessageID, e.Payload = record.NoteMemo("a", record.ProgressNote(number)), []byte(text)
		return e
	}
	trial := ports.Entry{Takeovers: 1}
	trial.MessageID, trial.Payload = ports.TrialPrefix+"a", []byte("it may be what ends them")
	first, further, rewritten := page(1, 3, "a1 b1\n"), page(2, 1, "a2 b2\n"), page(2, 1, "a1 b2\n")
	tests := map[string]struct {
		memos            []ports.Entry
		tried, delivered bool
	}{
		"a further part":            {memos: []ports.Entry{first, further}, delivered: true},
		"no further part":           {memos: []ports.Entry{first}, tried: true, delivered: true},
		"a part with other content": {memos: []ports.Entry{first, rewritten}, tried: true, delivered: true},
		"a trial with progress":     {memos: []ports.Entry{first, further, trial}, tried: true, delivered: true},
		"a trial without progress":  {memos: []ports.Entry{first, rewritten, trial}},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.shared = true
				entries := append(slices.Clone(test.memos), taken(3, "a", cluster.EntryProducing, "same"))
				a := w.start(t, workflowText("services: [{id: same, do: x}]"), entries...)
				time.Sleep(time.Minute)
				events := w.calls()
				tried, delivered := slices.Contains(events, onTrial), slices.Contains(events, "mirror done a")
				if tried != test.tried || delivered != test.delivered {
					t.Errorf("tried alone: %v, delivered: %v, in %q", tried, delivered, events)
				}
				stop(t, a)
			})
		})
	}
}

// A message that ends each node is held by the one after the last, and nothing else is.
func TestPoisonMessage(t *testing.T) {
	tests := map[string]struct {
		// takeovers is how many masters have had the messages before.
		takeovers, lives int
	}{
		"from the first": {lives: 3}, // the first takeover, the trial, and the one that finds the memo
		// It survives the first service, and ends the node in the second, while the trial of the others goes on.
		"all are suspects": {takeovers: 1, lives: 2},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { findPoison(t, test.takeovers, test.lives) })
		})
	}
}

func findPoison(t *testing.T, takeovers, want int) {
	t.Helper()
	table := map[string]ports.Entry{}
	for _, id := range []string{"a", "poison", "z"} {
		table[id] = taken(takeovers, id, cluster.EntryReceived, "")
	}
	lives := 0
	for ended := true; ended; lives++ {
		if lives > 10 {
			t.Fatalf("it still ends nodes: %+v", table)
		}
		w, died := newWorld(), make(chan struct{})
		w.shared = true
		work := func(_ context.Context, b *batch) ([]ports.Batch, error) {
			if b.Text != "poison" {
				time.Sleep(time.Second) // the others are under way when it happens
			}
			return []ports.Batch{b}, nil
		}
		w.factory.services = map[string]serviceFunc{"first": work, "up": func(ctx context.Context, b *batch) ([]ports.Batch, error) {
			if b.Text == "poison" {
				w.shutGate() // nothing that the node does after that counts
				close(died)
				return nil, ctx.Err()
			}
			return work(ctx, b)
		}}
		var inFlight []ports.Entry
		for _, e := range table {
			e.Takeovers++
			inFlight = append(inFlight, e)
		}
		a := w.start(t, workflowText("pool: 3", "services: [{id: first, do: x}, {id: up, do: x}]"), inFlight...)
		select {
		case <-died:
		case <-time.After(time.Minute):
			ended = false
		}
		stop(t, a)
		table = w.entries
	}
	e := table["poison"]
	if len(table) != 1 || e.State != cluster.EntryHeld || !strings.Contains(e.Reason, "in step up: it may be what ends them") {
		t.Errorf("%+v", table)
	}
	if lives != want {
		t.Errorf("%d masters, want %d", lives, want)
	}
}

func TestPartitionDuringATrialHoldsNoBystander(t *testing.T) {
	for takeovers, held := range map[int]bool{1: false, 3: true} {
		scenario(t, func(t *testing.T, w *world) {
			memo := ports.Entry{Entry: cluster.Entry{MessageID: ports.TrialPrefix + "a", Payload: []byte("it may be what ends them")}}
			run := ports.Run{Gate: w, Mirror: mirror{w}, FellSilent: true, InFlight: []ports.Entry{taken(takeovers, "a", cluster.EntryReceived, ""), memo}}
			for _, e := range run.InFlight {
				w.entries[e.MessageID] = e
			}
			a := w.build(t, workflowText())
			if err := errors.Join(a.Init(t.Context()), a.Start(t.Context(), run)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			if stop(t, a); (w.entries["a"].State == cluster.EntryHeld) != held || (w.number("mirror done a") == 0) != held {
				t.Errorf("after %d takeovers: %q", takeovers, w.calls())
			}
		})
	}
}

// Suspects go one after the other, but not for ever.
func TestTrialsAreApart(t *testing.T) {
	for name, took := range map[string]time.Duration{"each ends": 9 * time.Second, "each takes long": 25 * time.Second} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.shared = true
				began := time.Now()
				starts := make(chan time.Duration, 3)
				w.factory.services = map[string]serviceFunc{"up": func(_ context.Context, b *batch) ([]ports.Batch, error) {
					starts <- time.Since(began)
					time.Sleep(took)
					return []ports.Batch{b}, nil
				}}
				var inFlight []ports.Entry
				for i := range cap(starts) {
					inFlight = append(inFlight, taken(2, fmt.Sprint(i), cluster.EntryReceived, ""))
				}
				a := w.start(t, workflowText("pool: 3", "services: [{id: up, do: x}]"), inFlight...)
				for i := range cap(starts) {
					if at, want := <-starts, time.Duration(i)*min(took, 10*time.Second); at != want {
						t.Errorf("the %d. began after %v, want %v", i+1, at, want)
					}
				}
				time.Sleep(took)
				synctest.Wait()
				if len(w.entries) > 0 {
					t.Errorf("left: %v", w.entries)
				}
				stop(t, a)
			})
		})
	}
}

// While there is no connection nobody is on trial, and others are not kept waiting.
func TestTrialAwaitsAConnection(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.shared = true
		began := time.Now()
		w.factory.away = func() error {
			if time.Since(began) < 20*time.Second {
				return errUnconnected
			}
			return nil
		}
		a := w.start(t, workflowText("pool: 3"), taken(2, "a", cluster.EntryReceived, ""), taken(2, "b", cluster.EntryReceived, ""))
		time.Sleep(19 * time.Second)
		synctest.Wait()
		if left := w.inMirror(); len(left) != 2 { // and no memo of a trial
			t.Errorf("%+v", left)
		}
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if !w.done["a"] || !w.done["b"] {
			t.Error(w.calls())
		}
		stop(t, a)
	})
}

// The producer mllp reports an outage from a failed write until the next one.
func TestRetryOfASuspectDoesNotAwaitAConnection(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.shared = true
		const write = "produce files/w/producer a as a possible-duplicate=true"
		began := time.Now()
		w.factory.away = func() error {
			if time.Now().After(began) {
				return errUnconnected
			}
			return nil
		}
		w.plan(write, errors.New("silent"), errors.New("silent"))
		a := w.start(t, workflowText("retries: 3"), taken(2, "a", cluster.EntryProducing, ""))
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if !w.done["a"] {
			t.Error(w.calls())
		}
		stop(t, a)
	})
}

// A suspect is tried when another node could go on, or none has come for long.
func TestTrialAwaitsAStandby(t *testing.T) {
	for name, comes := range map[string]time.Duration{"one comes": 5 * time.Second, "none": time.Hour} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				began := time.Now()
				a := w.build(t, workflowText("retries: 3"))
				again := "produce files/w/producer a as a possible-duplicate=true"
				w.plan(again, errors.New("busy"), errors.New("busy"))
				run := ports.Run{
					Gate: w, Mirror: mirror{w}, InFlight: []ports.Entry{taken(2, "a", cluster.EntryProducing, "")},
					Shared: func() bool { return time.Since(began) >= comes },
				}
				w.entries["a"] = run.InFlight[0]
				if err := errors.Join(a.Init(t.Context()), a.Start(t.Context(), run)); err != nil {
					t.Fatal(err)
				}
				time.Sleep(min(comes, 30*time.Second) - time.Second)
				w.expect(t)
				time.Sleep(3 * time.Second) // also for the pauses between the attempts, but not for another wait
				synctest.Wait()
				if !w.done["a"] {
					t.Error(w.calls())
				}
				stop(t, a)
			})
		})
	}
}

// One wait for a standby is enough when none comes.
func TestTrialsWaitOnceForAStandby(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		a := w.start(t, workflowText("pool: 1"), taken(2, "a", cluster.EntryReceived, ""), taken(2, "b", cluster.EntryReceived, ""),
			taken(2, "c", cluster.EntryReceived, ""))
		time.Sleep(31 * time.Second)
		synctest.Wait()
		if len(w.entries) > 0 {
			t.Errorf("left: %v", w.entries)
		}
		stop(t, a)
	})
}

// A stop finishes suspects as it does others, those that wait for their trial, too; and what it cuts off is not guilty.
func TestStopDuringTrial(t *testing.T) {
	for name, patience := range map[string]time.Duration{"in time": 10 * time.Second, "cut off": time.Second} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.factory.services = map[string]serviceFunc{"up": func(ctx context.Context, b *batch) ([]ports.Batch, error) {
					select {
					case <-time.After(5 * time.Second):
						return []ports.Batch{b}, nil
					case <-ctx.Done():
						return nil, ctx.Err()
					}
				}}
				a := w.start(t, workflowText("pool: 3", "services: [{id: up, do: x}]"), taken(2, "a", cluster.EntryReceived, ""),
					taken(2, "b", cluster.EntryReceived, ""), taken(2, "c", cluster.EntryReceived, ""))
				synctest.Wait()
				ctx, cancel := context.WithTimeout(context.Background(), patience)
				defer cancel()
				if err := errors.Join(a.Stop(ctx), a.Close(ctx)); err != nil {
					t.Error(err)
				}
				left := 0
				for id, e := range w.entries {
					if left++; e.State != cluster.EntryReceived || ports.IsMemo(id) {
						t.Errorf("%s: %+v", id, e)
					}
				}
				if want := map[string]int{"cut off": 3}[name]; left != want {
					t.Errorf("%d are left, want %d", left, want)
				}
			})
		})
	}
}

// A memo that a returning node has says nothing: that one lives.
func TestTrialOfAReturningNode(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		memo := entry("understudy//trial/a", cluster.EntryReceived, "", "")
		a := w.start(t, workflowText())
		w.entries[memo.MessageID] = memo
		if err := a.TakeUp(t.Context(), []ports.Entry{memo}); err != nil {
			t.Error(err)
		}
		w.expect(t, survived)
		stop(t, a)
	})
}

// The node that has an old copy of a message in its failed-message store does not take the held one for that.
func TestConvictedAfterAFailure(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		if err := w.failed.Put(t.Context(), ports.Failed{MessageID: "a", Workflow: "w", ErrorStep: "producer", Error: "long ago"}); err != nil {
			t.Fatal(err)
		}
		memo := entry("understudy//trial/a", cluster.EntryReceived, "", "")
		memo.Payload = []byte("step producer: it may be what ends them")
		a := w.start(t, workflowText(), entry("a", cluster.EntryProducing, "", "a"), memo)
		time.Sleep(time.Minute)
		list, err := a.FailedMessages(t.Context())
		if err != nil || len(list) != 1 || !list[0].Held || list[0].Error != string(memo.Payload) || !list[0].PossibleDuplicate {
			t.Errorf("%+v, %v", list, err)
		}
		if len(w.entries) != 1 || w.entries["a"].State != cluster.EntryHeld {
			t.Errorf("%+v", w.entries)
		}
		stop(t, a)
	})
}

// A mirror that commits nothing keeps no stop from ending.
func TestStopWithAMirrorThatHangs(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.shared = true
		var inFlight []ports.Entry
		for i := range 6 {
			inFlight = append(inFlight, taken(2, fmt.Sprint(i), cluster.EntryReceived, ""))
		}
		a := w.build(t, workflowText("pool: 2", "services: [{id: up, do: x}]"))
		run := ports.Run{Gate: w, Mirror: singly{hungMirror{mirror{w}}}, InFlight: inFlight, Shared: func() bool { return true }}
		if err := errors.Join(a.Init(t.Context()), a.Start(t.Context(), run)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		stop(t, a)
	})
}

// hungMirror answers nothing.
type hungMirror struct{ mirror }

func (hungMirror) Receive(ctx context.Context, _ ports.Entry) (bool, error) {
	<-ctx.Done()
	return false, context.Cause(ctx)
}

func (hungMirror) Release(ctx context.Context, _ string) error {
	<-ctx.Done()
	return context.Cause(ctx)
}

func TestComponentThatWaitsIsNotOnTrial(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		memos := func() int { return w.number(onTrial) - w.number(survived) }
		var seen []int
		w.shared, w.factory.services = true, map[string]serviceFunc{"call": func(ctx context.Context, b *batch) ([]ports.Batch, error) {
			ports.CallOf(ctx).Retrying(errors.New("503"), 2*time.Second)
			for range 3 {
				seen = append(seen, memos())
				time.Sleep(time.Second)
			}
			return []ports.Batch{b}, nil
		}}
		a := w.start(t, workflowText("services: [{id: call, do: x}]"), taken(2, "a", cluster.EntryReceived, ""))
		time.Sleep(time.Minute)
		if stop(t, a); !slices.Equal(seen, []int{1, 0, 1}) || memos() != 0 {
			t.Errorf("memos before, in and after the pause: %v; at the end: %d", seen, memos())
		}
	})
}

func TestSuspectThatWaitsDelaysNoOther(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		began := time.Now()
		w.shared, w.factory.services = true, map[string]serviceFunc{"call": func(ctx context.Context, b *batch) ([]ports.Batch, error) {
			if memos := w.number(onTrial) - w.number(survived); time.Since(began) > time.Second || b.Text != "a" && memos != 0 {
				t.Errorf("%s began after %s, with %d memos of a", b.Text, time.Since(began), memos)
			}
			ports.CallOf(ctx).Retrying(errors.New("503"), 30*time.Second)
			time.Sleep(30 * time.Second)
			return []ports.Batch{b}, nil
		}}
		a := w.start(t, workflowText("pool: 2", "services: [{id: call, do: x}]"),
			taken(2, "a", cluster.EntryReceived, ""), taken(2, "b", cluster.EntryReceived, ""))
		time.Sleep(time.Minute)
		if stop(t, a); !w.done["a"] || !w.done["b"] {
			t.Error(w.calls())
		}
	})
}

func TestOnlyTheFirstSuspectsGetAWarning(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.shared = true
		var entries []ports.Entry
		for _, id := range strings.Fields("a b c d e") {
			entries = append(entries, taken(3, id, cluster.EntryProducing, "same"))
		}
		a := w.start(t, workflowText("services: [{id: same, do: x}]"), entries...)
		time.Sleep(time.Minute)
		const warning = `WARN msg="a message is tried alone, as it may be what has ended the masters before" workflow=w message-id=`
		if !slices.Contains(w.calls(), "mirror done e") || !strings.Contains(w.logged(), warning+"a") || strings.Contains(w.logged(), warning+"e") {
			t.Errorf("%q\n%s", w.calls(), w.logged())
		}
		stop(t, a)
	})
}

func TestTakeoverLogsASummary(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.shared = true
		var entries []ports.Entry
		for i := range 100 {
			entries = append(entries, taken(3, "m"+strings.Repeat("x", i), cluster.EntryProducing, ""))
		}
		a := w.start(t, workflowText("pool: 100"), entries...)
		time.Sleep(time.Minute)
		for line, want := range map[string]int{
			`WARN msg="a message is tried alone`:       5,
			`INFO msg="a message in flight is resumed`: 5,
			`the masters before" omitted=95`:           1,
			`is resumed" omitted=95`:                   1,
		} {
			if got := strings.Count(w.logged(), line); got != want {
				t.Errorf("%d lines have %s, want %d", got, line, want)
			}
		}
		stop(t, a)
	})
}
