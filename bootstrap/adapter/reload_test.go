package adapter_test

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// reload reads an adapter file and changes over to it.
func (w *world) reload(t *testing.T, a *adapter.Adapter, text string) (adapter.Change, []error, error) {
	t.Helper()
	cfg, err := load(t, text)
	if err != nil {
		t.Fatal(err)
	}
	return a.Reload(within(t, time.Minute), cfg, w.factory)
}

func since(calls, before []string) []string { return calls[len(before):] }

func TestReloadChangesOnlyWhatDiffers(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		one, two, three := w.sources()
		a := w.start(t, twoChannels)
		one.put("1")
		three.put("3")
		synctest.Wait()
		before := w.calls()

		// Comments, order of keys and lines do not count.
		same := "# a comment\n" + strings.Replace(twoChannels, "- {id: three, consumer: {list: {}}, producer: {out: {}}}",
			"- id: three\n      producer: {'out': {}}\n      consumer: {\"list\": {}}", 1)
		change, faults, err := w.reload(t, a, same)
		if err != nil || faults != nil || !change.None() || !slices.Equal(change.Unchanged, []string{"one", "two", "three"}) || !slices.Equal(w.calls(), before) {
			t.Errorf("%+v, %v, %v\n%v", change, faults, err, since(w.calls(), before))
		}

		text := strings.Replace(twoChannels, "services: [{id: s2, do: x}]", "services: [{id: s2, do: y}]", 1) +
			"    - {id: four, consumer: {list: {}}, producer: {out: {}}}\n"
		text = strings.Replace(text, "    - {id: three, consumer: {list: {}}, producer: {out: {}}}\n", "", 1)
		cfg, err := load(t, text)
		if err != nil {
			t.Fatal(err)
		}
		want := adapter.Change{Unchanged: []string{"one"}, Changed: []string{"two"}, Added: []string{"four"}, Removed: []string{"three"}}
		if got := a.Compare(cfg, w.factory); !reflect.DeepEqual(got, want) {
			t.Errorf("compare: %+v", got)
		}
		four := newConsumer(w)
		w.factory.consumers["orders/b/four/consumer"] = four
		change, faults, err = a.Reload(within(t, time.Minute), cfg, w.factory)
		if err != nil || faults != nil || !reflect.DeepEqual(change, want) {
			t.Errorf("%+v, %v, %v", change, faults, err)
		}
		calls := since(w.calls(), before)
		for _, call := range []string{"close s2", "close a/two/producer", "open a/two/producer", "close b/three/producer", "open b/four/producer"} {
			if n := count(calls, call); n != 1 {
				t.Errorf("%q %d times in %v", call, n, calls)
			}
		}
		for _, call := range []string{"close s1", "close a/one/producer", "open a/one/producer", "close a/on-error"} {
			if slices.Contains(calls, call) {
				t.Errorf("%q, but it does not differ", call)
			}
		}
		one.put("1b")
		two.put("2b")
		four.put("4b")
		synctest.Wait()
		if !w.done["1b"] || !w.done["2b"] || !w.done["4b"] {
			t.Error(w.calls())
		}
		if got := states(a); got != "one started, two started, four started" {
			t.Error(got)
		}
		if s := a.Status().Workflows[0]; s.Received != 2 {
			t.Errorf("counts: %+v", s)
		}
		stop(t, a)
		for _, path := range []string{"a/on-error", "a/one/producer", "a/two/producer", "b/four/producer", "b/three/producer"} {
			if opened, closed := w.number("open "+path), w.number("close "+path); opened != closed {
				t.Errorf("%s was opened %d times, closed %d", path, opened, closed)
			}
		}
	})
}

func count(calls []string, call string) (n int) {
	for _, c := range calls {
		if c == call {
			n++
		}
	}
	return n
}

// What a channel's workflows share changes them all, and what the adapter's share, too. A resource changes those that use it.
func TestReloadOfWhatIsShared(t *testing.T) {
	const resources = "  resources: {cache: 1}\n  channels:\n"
	tests := map[string]struct {
		from, to string
		// uses is the path of a component that uses something else now.
		uses    string
		changed []string
	}{
		"on-error of a channel":       {"    on-error: {out: {}}", "    on-error: {out: {x: 1}}", "", []string{"one", "two"}},
		"no on-error any more":        {"    on-error: {out: {}}\n", "", "", []string{"one", "two"}},
		"on-error of the adapter":     {"  channels:\n", "  on-error: {out: {}}\n  channels:\n", "", []string{"one", "two", "three"}},
		"a resource of nobody":        {"  channels:\n", resources, "", nil},
		"a resource of a workflow":    {"  channels:\n", resources, "orders/a/two/s2", []string{"two"}},
		"a resource of an on-error":   {"  channels:\n", resources, "orders/a/on-error", []string{"one", "two"}},
		"a workflow in another place": {"- id: b\n", "- id: c\n", "", []string{"three"}},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				one, two, three := w.sources()
				w.factory.consumers["orders/c/three/consumer"] = newConsumer(w)
				a := w.start(t, twoChannels)
				synctest.Wait()
				before := w.calls()
				next := *w.factory
				next.traits = map[string]ports.Traits{test.uses: {Uses: "another cache"}}
				next.changeOver = func() {
					calls := since(w.calls(), before)
					for _, id := range test.changed {
						if !slices.ContainsFunc(calls, func(c string) bool { return strings.HasPrefix(c, "close ") && strings.HasSuffix(c, id+"/producer") }) {
							t.Errorf("%s is not closed when resources may change: %v", id, calls)
						}
					}
					if slices.ContainsFunc(calls, func(c string) bool { return strings.HasPrefix(c, "open ") }) {
						t.Errorf("something new is open before: %v", calls)
					}
				}
				w.factory = &next
				change, faults, err := w.reload(t, a, strings.Replace(twoChannels, test.from, test.to, 1))
				if err != nil || faults != nil || !slices.Equal(change.Changed, test.changed) {
					t.Errorf("%+v, %v, %v", change, faults, err)
				}
				w.factory.services = map[string]serviceFunc{"s2": mark}
				one.put("1")
				two.put("2")
				synctest.Wait()
				if !w.done["1"] || !w.done["2"] {
					t.Error(w.calls())
				}
				if !slices.Contains(test.changed, "three") {
					three.put("3")
					synctest.Wait()
					if !w.done["3"] {
						t.Error(w.calls())
					}
				}
				// What it uses stays what it is in the next reload.
				next.changeOver = nil
				if change, _, err := w.reload(t, a, strings.Replace(twoChannels, test.from, test.to, 1)); err != nil || !change.None() {
					t.Errorf("once more: %+v, %v", change, err)
				}
				stop(t, a)
				for _, path := range []string{"a/on-error", "on-error", "a/one/producer", "b/three/producer", "c/three/producer"} {
					if opened, closed := w.number("open "+path), w.number("close "+path); opened != closed {
						t.Errorf("%s was opened %d times, closed %d: %v", path, opened, closed, w.calls())
					}
				}
			})
		})
	}
}

// What cannot be built changes nothing.
func TestReloadFails(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		one, _, _ := w.sources()
		a := w.start(t, twoChannels)
		synctest.Wait()
		before := w.calls()
		w.factory.broken = "orders/b/four/producer"
		_, _, err := w.reload(t, a, strings.Replace(twoChannels, "id: s1, do: x", "id: s1, do: y", 1)+
			"    - {id: four, consumer: {list: {}}, producer: {out: {}}}\n")
		if err == nil || err.Error() != "nothing was changed: orders/b/four/producer: cannot be built" {
			t.Error(err)
		}
		for _, c := range since(w.calls(), before) {
			// What was built for nothing is closed again, without ever having been opened.
			if strings.HasPrefix(c, "open") {
				t.Errorf("%q", c)
			}
		}
		one.put("m")
		synctest.Wait()
		if !w.done["m"] || states(a) != "one started, two started, three started" {
			t.Error(states(a))
		}
		if _, _, err = w.reload(t, a, strings.Replace(twoChannels, "id: orders", "id: other", 1)); err == nil ||
			err.Error() != `adapter.id is "other", and was "orders": it identifies the adapter in the cluster; restart to change it` {
			t.Error(err)
		}
		stop(t, a)
		if _, _, err = w.reload(t, a, twoChannels); err == nil {
			t.Error("an adapter that has been stopped was reloaded")
		}
	})
}

// If a new workflow does not start the old ones work again, those that were removed with their messages, too.
func TestReloadGoesBackIfAWorkflowDoesNotStart(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		one, two, three := w.sources()
		stile := newTurnstile()
		w.factory.services = map[string]serviceFunc{"s2": stile.pass}
		a := w.start(t, twoChannels)
		one.put("1")
		two.put("2")
		synctest.Wait()
		w.plan("open b/three/producer", errors.New("no route"))
		text := strings.Replace(twoChannels, "- {id: three, ", "- {id: three, pool: 2, ", 1)
		text = strings.Replace(text, "id: s1, do: x", "id: s1, do: y", 1)
		var kept []string
		for _, line := range strings.Split(text, "\n") {
			if !strings.Contains(line, "id: two") {
				kept = append(kept, line)
			}
		}
		change, faults, err := w.reload(t, a, strings.Join(kept, "\n"))
		if err == nil || faults != nil || !change.None() || err.Error() !=
			"the reload was rolled back, because the new file does not start: workflow three: orders/b/three/producer: no route" {
			t.Errorf("%+v, %v, %v", change, faults, err)
		}
		if got := states(a); got != "one started, two started, three started" {
			t.Error(got)
		}
		w.factory.services = nil
		three.put("3")
		synctest.Wait()
		if s := a.Status().Workflows; !w.done["1"] || !w.done["3"] || s[0].Received != 1 || s[1].Received == 0 {
			t.Error(w.calls(), s)
		}
		if cfg, err := load(t, twoChannels); err != nil || !a.Compare(cfg, w.factory).None() {
			t.Error("the adapter is not what it was", err)
		}
		stop(t, a)
		for _, path := range []string{"a/on-error", "a/one/producer", "a/two/producer", "b/three/producer"} {
			if opened, closed := w.number("open "+path), w.number("close "+path); opened != closed {
				t.Errorf("%s was opened %d times, closed %d", path, opened, closed)
			}
		}
	})
}

func TestReloadStartsAfterAStopThatTookAllTheTime(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		one, _, _ := w.sources()
		one.opening = func(ctx context.Context) {
			if err := ctx.Err(); err != nil {
				t.Errorf("the consumer has no time to open: %v", err)
			}
		}
		w.plan("produce a/one/producer m as m", errAnsweredLate)
		a := w.start(t, twoChannels)
		one.put("m")
		synctest.Wait()
		cfg, err := load(t, strings.Replace(twoChannels, "id: s1, do: x", "id: s1, do: y", 1))
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := a.Reload(within(t, time.Second), cfg, w.factory); err != nil {
			t.Error(err)
		}
		stop(t, a)
	})
}

// What does not start any more on the way back either is tried again.
func TestReloadGoesBackToWhatDoesNotStart(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		_, _, three := w.sources()
		a := w.start(t, twoChannels)
		w.plan("open b/three/producer", errors.New("no route"), errors.New("no route"), errors.New("no route"))
		if _, _, err := w.reload(t, a, strings.Replace(twoChannels, "- {id: three, ", "- {id: three, pool: 2, ", 1)); err == nil {
			t.Error("no error")
		}
		if got := states(a); got != "one started, two started, three restarting" {
			t.Error(got)
		}
		three.put("m")
		time.Sleep(time.Minute)
		synctest.Wait()
		if !w.done["m"] || states(a) != "one started, two started, three started" {
			t.Error(states(a), w.calls())
		}
		stop(t, a)
	})
}

// What an operator has stopped stays so; what a removed workflow leaves unfinished waits for an operator.
func TestReloadKeepsWhatOperatorsAndMessagesNeed(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		_, two, three := w.sources()
		three.redelivers = true
		stile := newTurnstile()
		w.factory.services = map[string]serviceFunc{"s2": stile.pass}
		a := w.start(t, twoChannels, ports.Entry{Entry: cluster.Entry{MessageID: "awaited", WorkflowID: "three", State: cluster.EntryProducing, Payload: encode("x")}})
		two.put("early")
		synctest.Wait()
		if _, err := a.StopWorkflows(within(t, time.Second), "two"); err != nil {
			t.Error(err)
		}
		if _, faults, err := w.reload(t, a, strings.Replace(twoChannels, "id: two, ", "id: two, pool: 2, ", 1)); err != nil || faults != nil {
			t.Error(faults, err)
		}
		if got := states(a); got != "one started, two stopped, three started" {
			t.Error(got)
		}
		kept, _, _ := strings.Cut(twoChannels, "    - {id: two")
		change, faults, err := w.reload(t, a, kept)
		if err != nil || faults != nil || !slices.Equal(change.Removed, []string{"two", "three"}) {
			t.Error(change, faults, err)
		}
		for id, workflow := range map[string]string{"early": "two", "awaited": "three"} {
			if e := w.entries[id]; e.State != cluster.EntryHeld || e.Reason != "the workflow \""+workflow+"\" was removed" {
				t.Errorf("%+v", e)
			}
			if f := a.Flights()[id]; f.Activity != adapter.ActivityHeld {
				t.Errorf("%+v", f)
			}
		}
		stop(t, a)
	})
}

// A standby changes over without opening anything.
func TestReloadOfAStandby(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		_, two, _ := w.sources()
		a := w.build(t, twoChannels)
		if err := a.Init(t.Context()); err != nil {
			t.Fatal(err)
		}
		text := strings.Replace(strings.Replace(twoChannels, "id: two, ", "id: two, pool: 2, ", 1), "    on-error: {out: {}}", "    on-error: {out: {x: 1}}", 1)
		if change, faults, err := w.reload(t, a, text); err != nil || faults != nil || len(change.Changed) != 2 {
			t.Error(change, faults, err)
		}
		if got := states(a); got != "one initialised, two initialised, three initialised" {
			t.Error(got)
		}
		for _, c := range w.calls() {
			if strings.HasPrefix(c, "open") {
				t.Errorf("a standby has called %q", c)
			}
		}
		if err := a.Start(t.Context(), ports.Run{Gate: w, Mirror: mirror{w}}); err != nil {
			t.Fatal(err)
		}
		two.put("m")
		synctest.Wait()
		if !w.done["m"] {
			t.Error(w.calls())
		}
		stop(t, a)
	})
}

// The adapter is stopped while it changes over.
func TestStopDuringReload(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		one, _, _ := w.sources()
		stile := newTurnstile()
		w.factory.services = map[string]serviceFunc{"s1": stile.pass}
		a := w.start(t, twoChannels)
		one.put("m")
		<-stile.arrived
		cfg, err := load(t, strings.Replace(twoChannels, "id: s1, do: x", "id: s1, do: y", 1))
		if err != nil {
			t.Fatal(err)
		}
		reloaded := make(chan struct{})
		go func() {
			defer close(reloaded)
			if change, faults, err := a.Reload(context.Background(), cfg, w.factory); err != nil || faults != nil || !slices.Equal(change.Changed, []string{"one"}) {
				t.Errorf("%+v, %v, %v", change, faults, err)
			}
		}()
		time.Sleep(time.Second)
		stop(t, a)
		<-reloaded
		if _, mirrored := w.entries["m"]; !mirrored && !w.done["m"] {
			t.Errorf("lost: %v", w.calls())
		}
	})
}

// A file that is read while the adapter stops is the next one's.
func TestReloadWhenStopped(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.sources()
		a := w.start(t, twoChannels)
		stop(t, a)
		change, _, err := w.reload(t, a, strings.Replace(twoChannels, "id: two, ", "id: two, pool: 2, ", 1))
		if !errors.Is(err, ports.ErrStopping) || !slices.Equal(change.Changed, []string{"two"}) {
			t.Errorf("%+v, %v", change, err)
		}
	})
}

// A message that went as far as a service which has another name now: no service may get it twice, so an operator decides.
func TestReloadOfARenamedService(t *testing.T) {
	const before = "services: [{id: a, do: x}, {id: b, do: x}, {id: c, do: x}]"
	for name, settings := range map[string][]string{
		"the source delivers it again": {"retries: 0"},
		"the mirror alone has it":      {"retries: 0", "acknowledge: early"},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				w.source().redelivers, w.source().again = true, true
				w.fail["produce files/w/producer m as m"] = []error{errors.New("down")}
				w.source().put("m")
				a := w.start(t, workflowText(append(settings, before)...))
				synctest.Wait()
				for _, now := range []string{strings.Replace(before, "id: c", "id: d", 1), before} {
					if _, faults, err := w.reload(t, a, workflowText(append(settings, now)...)); err != nil || faults != nil {
						t.Fatal(faults, err)
					}
					synctest.Wait()
					if e := w.entries["m"]; e.State != cluster.EntryHeld || e.Step != "c" || !strings.Contains(e.Reason, `has no service "c"`) {
						t.Errorf("%+v", e)
					}
				}
				if o, err := a.RetryFailed(t.Context(), "m"); err != nil || o.State != adapter.RetryDone {
					t.Error(o, err)
				}
				if w.number("process a m")+w.number("process b m")+w.number("process c m") != 3 || !w.has("produce files/w/producer m as m possible-duplicate=true") {
					t.Error(w.calls())
				}
				stop(t, a)
			})
		})
	}
}

// All three workflows change while two of them wait for a server.
func TestReloadDuringAnOutage(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		one, two, three := w.sources()
		stile := newTurnstile()
		w.factory.services = map[string]serviceFunc{"s1": stile.pass, "s2": stile.pass}
		a := w.start(t, twoChannels)
		one.put("1")
		two.put("2")
		time.Sleep(2 * time.Second)
		began := time.Now()
		time.AfterFunc(10*time.Second, func() { three.put("3") })
		w.factory.changeOver = func() {
			if took := time.Since(began); took > 35*time.Second || !w.has("produce b/three/producer 3 as 3") {
				t.Errorf("want one timeout for both, during which the third works; after %s: %q", took, w.calls())
			}
			close(stile.open)
		}
		if _, faults, err := w.reload(t, a, strings.ReplaceAll(twoChannels, "consumer:", "pool: 2, consumer:")); err != nil || faults != nil {
			t.Error(faults, err)
		}
		synctest.Wait()
		if !w.done["2"] || states(a) != "one started, two started, three started" {
			t.Error(states(a), w.calls())
		}
		stop(t, a)
	})
}
