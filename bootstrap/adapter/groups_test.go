package adapter_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// appending builds producers for which a workflow commits groups by default.
type appending struct{ *factory }

func (f appending) Producer(spec ports.Spec) (ports.Producer, error) {
	p, err := f.factory.Producer(spec)
	return appender{p}, err
}

type appender struct{ ports.Producer }

func (appender) Grouping() ports.Grouping { return ports.Appends }

func (p appender) ProduceGroup(ctx context.Context, g ports.Group) []error {
	results := slices.Repeat([]error{ports.ErrNotAttempted}, len(g.Writes))
	for i, write := range g.Writes {
		if results[i] = p.Produce(ctx, write.Batch); results[i] != nil {
			break
		}
	}
	return results
}

// startGrouping starts a workflow that commits groups by default.
func (w *world) startGrouping(t *testing.T, m ports.Mirror, inFlight []ports.Entry, settings ...string) *adapter.Adapter {
	t.Helper()
	w.failed, w.factory.pure = newFailedStore(w), true
	cfg, err := load(t, workflowText(append(settings, "on-error: store")...))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range inFlight {
		w.entries[e.MessageID] = e
	}
	a, err := adapter.New(cfg, appending{w.factory}, nil, slog.New(slog.DiscardHandler), w.options())
	if err != nil {
		t.Fatal(err)
	}
	run := ports.Run{Gate: w, Mirror: m, InFlight: inFlight, Shared: func() bool { return true }}
	if err := errors.Join(a.Init(t.Context()), a.Start(t.Context(), run)); err != nil {
		t.Fatal(err)
	}
	return a
}

// limited is a mirror that has room for messages whose ids have so many bytes together.
type limited struct {
	mirror
	room int
}

func (m limited) Receive(ctx context.Context, e ports.Entry) (bool, error) {
	used := len(e.MessageID)
	for _, other := range m.mirrored() {
		used += len(other.MessageID)
	}
	if used > m.room {
		return false, errors.New("no room")
	}
	return m.mirror.Receive(ctx, e)
}

func (m limited) Commit(ctx context.Context, ops []cluster.Op) ports.Committed {
	time.Sleep(time.Millisecond) // meanwhile the next group forms
	results := applyEach(ctx, m.mirror, m.Receive, ops)
	return func(context.Context) []ports.CommitResult { return results }
}

// Later messages must not take the room that an earlier one waits for: they cannot finish before it.
func TestGroupsInANearlyFullMirror(t *testing.T) {
	for _, input := range []string{"a b large c d e f g h", "a b c d e f g h i j k l m n o p"} {
		scenario(t, func(t *testing.T, w *world) {
			w.source().put(strings.Fields(input)...)
			a := w.startGrouping(t, limited{mirror{w}, len("large")}, nil, "window: 8")
			time.Sleep(time.Minute)
			if got := w.sequence(toProducer); got != input || len(w.mirrored()) > 0 {
				t.Errorf("produced %q of %q, and the mirror has %d", got, input, len(w.mirrored()))
			}
			stop(t, a)
		})
	}
}

// counted is a mirror that counts the commits with receptions.
type counted struct {
	limited
	receptions *atomic.Int64
}

func (m counted) Commit(ctx context.Context, ops []cluster.Op) ports.Committed {
	if slices.ContainsFunc(ops, func(op cluster.Op) bool { return op.Kind == cluster.OpReceived }) {
		m.receptions.Add(1)
	}
	return m.limited.Commit(ctx, ops)
}

func TestReceptionsWaitOnlyBehindABacklog(t *testing.T) {
	const later = 10
	for backlog, want := range map[int]int64{1: later, 100: 1} {
		scenario(t, func(t *testing.T, w *world) {
			receiverIsUp, m := make(chan struct{}), counted{limited{mirror{w}, 1 << 20}, new(atomic.Int64)}
			w.factory.producing = func(context.Context) { <-receiverIsUp }
			source := w.source()
			a := w.startGrouping(t, m, nil, "window: 256")
			var ids []string
			for i := range backlog + later {
				ids = append(ids, fmt.Sprint("m", i))
			}
			for _, id := range ids[:backlog] {
				source.put(id)
			}
			time.Sleep(time.Second)
			m.receptions.Store(0)
			for _, id := range ids[backlog:] {
				source.put(id)
				time.Sleep(3 * time.Millisecond)
			}
			time.Sleep(30 * time.Millisecond)
			if got := m.receptions.Load(); got != want || len(w.mirrored()) != len(ids) {
				t.Errorf("behind %d messages: %d commits, want %d; the mirror has %d of %d", backlog, got, want, len(w.mirrored()), len(ids))
			}
			close(receiverIsUp)
			time.Sleep(time.Minute)
			if got := w.sequence(toProducer); got != strings.Join(ids, " ") {
				t.Errorf("behind %d messages: produced %q", backlog, got)
			}
			stop(t, a)
		})
	}
}

// A source without a connection cannot report that a held message blocks those behind it.
func TestGroupStaysBehindAHeldMessageWhileItsSourceIsDown(t *testing.T) {
	for state, want := range map[cluster.EntryState]string{cluster.EntryHeld: "", cluster.EntryReceived: "a b"} {
		scenario(t, func(t *testing.T, w *world) {
			w.source().redelivers, w.source().connectsAt = true, time.Now().Add(time.Hour)
			a := w.startGrouping(t, limited{mirror{w}, 100}, []ports.Entry{entry("a", state, "", "a"), entry("b", cluster.EntryReceived, "", "b")})
			time.Sleep(time.Hour + 20*time.Second)
			if got := w.sequence(toProducer); got != want {
				t.Errorf("a is %v: produced %q, want %q", state, got, want)
			}
			time.Sleep(20 * time.Second)
			if !strings.HasSuffix(w.sequence(toProducer), "b") {
				t.Error("b still waits, although the source is connected and has not delivered it")
			}
			stop(t, a)
		})
	}
}

// Each master crashes during the trial of one message of an inherited group.
func TestTrialsOfAGroup(t *testing.T) {
	for crashes, want := range map[string]string{"m3 m7": "", "m5 m5": "m5", "m0": "m0"} {
		var inFlight []ports.Entry
		for i := range 10 {
			inFlight = append(inFlight, taken(2, fmt.Sprint("m", i), cluster.EntryReceived, ""))
		}
		for _, fatal := range append(strings.Fields(crashes), "none") {
			scenario(t, func(t *testing.T, w *world) {
				w.factory.services = map[string]serviceFunc{"s": func(_ context.Context, b *batch) ([]ports.Batch, error) {
					if time.Sleep(time.Second); b.Text == fatal {
						w.shutGate()
					}
					return []ports.Batch{b}, nil
				}}
				a := w.startGrouping(t, limited{mirror{w}, 100}, inFlight, "services: [{id: s, do: x}]")
				time.Sleep(time.Minute)
				stop(t, a)
				inFlight = slices.SortedFunc(maps.Values(w.entries), func(a, b ports.Entry) int { return strings.Compare(a.MessageID, b.MessageID) })
			})
		}
		var left []string
		for _, e := range inFlight {
			left = append(left, e.MessageID)
		}
		if strings.Join(left, " ") != want || want != "" && inFlight[0].State != cluster.EntryHeld {
			t.Errorf("after crashes at %s the mirror has %v, want %q on hold", crashes, left, want)
		}
	}
}

func TestUngroupedSourceIsNotReadAhead(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		const total, stalled = 60, 30
		for i := range total {
			d := w.source().delivery(fmt.Sprint("m", i))
			d.Ungrouped = true
			w.source().input <- d
		}
		w.factory.services = map[string]serviceFunc{"s": func(_ context.Context, b *batch) ([]ports.Batch, error) {
			if b.Text == fmt.Sprint("m", stalled) {
				time.Sleep(time.Second)
			}
			return []ports.Batch{b}, nil
		}}
		a := w.startGrouping(t, limited{mirror{w}, 1000}, nil, "services: [{id: s, do: x}]")
		time.Sleep(time.Second / 2)
		if read := total - len(w.source().input); read != stalled+2 {
			t.Errorf("%d messages were read while number %d was processed", read, stalled+1)
		}
		time.Sleep(time.Minute)
		stop(t, a)
	})
}

// noting builds producers that set a note for each message of a group before they write it.
type noting struct{ *factory }

func (f noting) Producer(spec ports.Spec) (ports.Producer, error) {
	p, err := f.factory.Producer(spec)
	return noter{appender{p}}, err
}

type noter struct{ appender }

func (p noter) Produce(ctx context.Context, b ports.Batch) error {
	time.Sleep(time.Second) // the next messages become a group
	return p.appender.Produce(ctx, b)
}

func (p noter) ProduceGroup(ctx context.Context, g ports.Group) []error {
	var notes []ports.Note
	for _, write := range g.Writes {
		notes = append(notes, ports.Note{Of: ports.CallOf(write.Context).Notes, Key: "key", Text: "text"}) //nolint:contextcheck // each write has its own context
	}
	if err := g.SetNotes(notes); err != nil || notes[1].Of.Get("key") != "text" {
		return slices.Repeat([]error{errContent}, len(notes))
	}
	return p.appender.ProduceGroup(ctx, g)
}

func TestNotesOfAGroup(t *testing.T) {
	const noted = `mirror received understudy//note/"c"key`
	for commits, failures := range map[int][]error{1: nil, 2: {errDisk}} {
		scenario(t, func(t *testing.T, w *world) {
			w.failed = newFailedStore(w)
			w.plan(noted, failures...)
			cfg, err := load(t, workflowText("window: 4"))
			if err != nil {
				t.Fatal(err)
			}
			w.source().put("a")
			time.AfterFunc(time.Millisecond, func() { w.source().put("b", "c") })
			a, err := adapter.New(cfg, noting{w.factory}, nil, slog.New(slog.DiscardHandler), w.options())
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(a.Init(t.Context()), a.Start(t.Context(), ports.Run{Gate: w, Mirror: eager{mirror{w}}})); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			stop(t, a)
			calls := w.calls()
			if w.number(noted) != commits || slices.Index(calls, noted) > slices.Index(calls, "produce files/w/producer b as b") || len(w.entries) > 0 {
				t.Error(calls, w.entries)
			}
		})
	}
}

// halfDown builds producers with two receivers, of which the second is down after the message "a".
type halfDown struct{ *factory }

func (f halfDown) Producer(spec ports.Spec) (ports.Producer, error) {
	p, err := f.factory.Producer(spec)
	return twoReceivers{appender{p}}, err
}

type twoReceivers struct{ appender }

func (twoReceivers) Produce(ctx context.Context, b ports.Batch) error {
	time.Sleep(time.Second) // the next messages become a group
	if b.Meta(ports.MetaMessageID) == "a" {
		return nil
	}
	parts := ports.CallOf(ctx).Writes.Parts
	parts.Raise(parts.Part(b, 0), ports.DigestOf("first"), ports.Accepted)
	return errDisk
}

func (p twoReceivers) ProduceGroup(_ context.Context, g ports.Group) (results []error) {
	for _, write := range g.Writes {
		results = append(results, p.Produce(write.Context, write.Batch)) //nolint:contextcheck // each write has its own context
	}
	return results
}

// After a crash late in the outage, the first receiver may no longer recognise a repeat.
func TestMirrorHasWhatAWaitingGroupHasDelivered(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		w.failed = newFailedStore(w)
		cfg, err := load(t, workflowText("window: 8"))
		if err != nil {
			t.Fatal(err)
		}
		w.source().put("a")
		time.AfterFunc(time.Millisecond, func() { w.source().put("b", "c", "d") })
		a, err := adapter.New(cfg, halfDown{w.factory}, nil, slog.New(slog.DiscardHandler), w.options())
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(a.Init(t.Context()), a.Start(t.Context(), ports.Run{Gate: w, Mirror: eager{mirror{w}}})); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		for _, id := range []string{"b", "c", "d"} {
			if n := w.number(fmt.Sprintf("mirror received understudy//note/%q(accepted)", id)); n != 1 {
				t.Errorf("the accepted write of %s was committed %d times", id, n)
			}
		}
		w.shutGate()
		stop(t, a)
	})
}

// counting is a mirror whose commits take a millisecond. It traces each one that the engine waits for.
type counting struct{ mirror }

func (m counting) Commit(ctx context.Context, ops []cluster.Op) ports.Committed {
	results := applyEach(ctx, m, m.Receive, ops)
	return func(context.Context) []ports.CommitResult {
		_ = m.call("wait of a worker %t", calledFrom("serve"))
		time.Sleep(time.Millisecond)
		return results
	}
}

// tables builds a lookup for the services lookup and prices and, with keyed, producers that take groups and remove duplicates.
type tables struct {
	*factory
	keyed bool
}

func (tables) Inspect(spec ports.Spec) ports.Inspection {
	looksUp := spec.ID == "lookup" || spec.ID == "prices"
	used := func(context.Context) ([]string, error) {
		if spec.ID == "prices" {
			return []string{"prices"}, nil
		}
		return []string{"orders"}, nil
	}
	return ports.Inspection{LooksUp: looksUp, SelfContained: !looksUp, Tables: used, GroupTables: used}
}

func (f tables) Producer(spec ports.Spec) (ports.Producer, error) {
	p, err := f.factory.Producer(spec)
	if f.keyed {
		p = table{appender{p}, f.world}
	}
	return p, err
}

type table struct {
	appender
	world *world
}

func (table) Idempotent() bool         { return true }
func (table) Grouping() ports.Grouping { return ports.TakesGroups }

func (p table) ProduceGroup(ctx context.Context, g ports.Group) []error {
	_ = p.world.call("group")
	return p.appender.ProduceGroup(ctx, g)
}

func TestWaitsForTheMirror(t *testing.T) {
	const messages = 150
	for _, test := range []struct {
		service, obstacle string
		keyed             bool
		// waits is the most that the worker may need, apart from those while the window grows.
		waits int
	}{
		{"map", "producer takes no groups", false, messages},
		{"lookup", "producer takes no groups", false, messages},
		{"lookup", "lookup has to see what the previous message has written", true, messages},
		{"split", " ", true, messages / 2},
		{"prices", " ", true, messages / 2},
	} {
		scenario(t, func(t *testing.T, w *world) {
			w.failed, w.factory.pure, w.factory.services = newFailedStore(w), test.service == "map", map[string]serviceFunc{"split": split}
			text := workflowText("services: [{id: " + test.service + ", do: x}]")
			cfg, err := load(t, text)
			if err != nil {
				t.Fatal(err)
			}
			source := w.source()
			a, err := adapter.New(cfg, tables{w.factory, test.keyed}, nil, slog.New(slog.DiscardHandler), w.options())
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(a.Init(t.Context()), a.Start(t.Context(), ports.Run{Gate: w, Mirror: counting{mirror{w}}})); err != nil {
				t.Fatal(err)
			}
			for i := range messages {
				source.put(fmt.Sprint("small", i))
			}
			close(source.input)
			<-a.Done()
			if pace := a.Profiles()[0].Stats.Pace.Load(); pace.Step+" "+pace.Obstacle != test.obstacle {
				t.Errorf("%+v: %+v", test, pace)
			}
			stop(t, a)
			if own, groups := w.number("wait of a worker true"), w.number("group"); own > test.waits+20 || groups > 0 != (test.obstacle == " ") {
				t.Errorf("%+v: %d waits, %d groups", test, own, groups)
			}
			calls := w.calls()
			produce := func(i int) int { return slices.Index(calls, fmt.Sprintf("%s small%d as small%[2]d", toProducer, i)) }
			for i := 1; i < messages && test.obstacle != " "; i++ {
				if test.service == "lookup" && slices.Index(calls, fmt.Sprint("process lookup small", i)) < produce(i-1) {
					t.Fatalf("%+v: small%d was looked up before its predecessor was written", test, i)
				}
				if slices.Index(calls, fmt.Sprint("mirror done small", i-1)) > produce(i) {
					t.Fatalf("%+v: a crash could repeat small%d and its predecessor", test, i)
				}
			}
		})
	}
}
