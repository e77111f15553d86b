package adapter_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/profiler"
)

// asked is a weaver that notes what it is asked about.
type asked struct {
	weaver
	lifecycle []string
	steps     []string
	log       *profiler.LogContext
}

func (*asked) Messages(profiler.Kind, string, string) profiler.MessageHook { return nil }

func (a *asked) Lifecycle(kind profiler.Kind, path, typ string) profiler.Hook {
	a.lifecycle = append(a.lifecycle, fmt.Sprint(kind, " ", path, " ", typ))
	return nil
}

func (a *asked) Steps(kind profiler.Kind, path, typ string) profiler.Sink {
	a.steps = append(a.steps, fmt.Sprint(kind, " ", path, " ", typ))
	return nil
}

func (a *asked) LogContext() *profiler.LogContext { return a.log }

const manyText = `adapter:
  id: orders
  on-error: {out: {}}
  channels:
    - id: files
      on-error: {id: aside, out: {}}
      workflows:
        - {id: one, consumer: {in: {}}, services: [{id: a, do: x}, {id: b, do: x}], producer: {out: {}}, on-error: {out: {}}}
    - id: more
      workflows:
        - {id: two, pool: 3, consumer: {in: {}}, producer: {id: p, out: {}}}
`

// The list of an adapter file is what the weaver is asked about when the adapter is built.
func TestComponentsAreThoseThatAreWoven(t *testing.T) {
	cfg, err := load(t, manyText)
	if err != nil {
		t.Fatal(err)
	}
	v := &asked{}
	if _, err := adapter.New(cfg, newWorld().factory, v, nil, adapter.Options{}); err != nil {
		t.Fatal(err)
	}
	var listed, steps, paths []string
	for _, c := range cfg.Components() {
		text := fmt.Sprint(c.Kind, " ", c.Path, " ", c.Type)
		listed, paths = append(listed, text), append(paths, c.Path)
		if c.Kind.HasSteps() {
			steps = append(steps, text)
		}
	}
	wantPaths := []string{
		"orders", "orders/on-error", "orders/files", "orders/files/aside", "orders/files/one", "orders/files/one/consumer", "orders/files/one/a",
		"orders/files/one/b", "orders/files/one/producer", "orders/files/one/on-error", "orders/more", "orders/more/two", "orders/more/two/consumer",
		"orders/more/two/p",
	}
	if !slices.Equal(paths, wantPaths) {
		t.Errorf("paths %q\nwant %q", paths, wantPaths)
	}
	for what, pair := range map[string][2][]string{"lifecycle": {listed, v.lifecycle}, "steps": {steps, v.steps}} {
		slices.Sort(pair[0])
		slices.Sort(pair[1])
		if !slices.Equal(pair[0], pair[1]) {
			t.Errorf("%s: listed\n%s\nasked\n%s", what, strings.Join(pair[0], "\n"), strings.Join(pair[1], "\n"))
		}
	}
}

// What a service says into a log has the ids of the message that it works on, which it does not know.
func TestLogContextOfMessages(t *testing.T) {
	for _, pool := range []int{1, 4} {
		t.Run(fmt.Sprint("pool ", pool), func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				v := &asked{log: &profiler.LogContext{}}
				var mu sync.Mutex
				var said []string
				w.factory.services = map[string]serviceFunc{"say": func(_ context.Context, b *batch) ([]ports.Batch, error) {
					mu.Lock()
					defer mu.Unlock()
					said = append(said, fmt.Sprint(b.Meta(ports.MetaMessageID), v.log.Attrs()))
					return []ports.Batch{b}, nil
				}}
				ids := []string{"a", "b", "c", "d", "e"}
				w.source().put(ids...)
				close(w.source().input)
				cfg, err := load(t, workflowText(fmt.Sprintf("pool: %d", pool), "services: [{id: say, mapping: x}]"))
				if err != nil {
					t.Fatal(err)
				}
				a, err := adapter.New(cfg, w.factory, v, slog.New(slog.DiscardHandler), adapter.Options{})
				if err != nil {
					t.Fatal(err)
				}
				if err := a.Init(t.Context()); err != nil {
					t.Fatal(err)
				}
				if err := a.Start(t.Context(), ports.Run{Gate: w, Mirror: mirror{w}}); err != nil {
					t.Fatal(err)
				}
				<-a.Done()
				stop(t, a)
				slices.Sort(said)
				var want []string
				for _, id := range ids {
					want = append(want, id+"[message-id="+id+"]")
				}
				if !slices.Equal(said, want) {
					t.Errorf("got %q, want %q", said, want)
				}
				if left := v.log.Attrs(); left != nil {
					t.Errorf("%v is left", left)
				}
			})
		})
	}
}

// The lines of a message that came out of another one have the id of that, too: by its metadata, or because another workflow has
// sent it, by HTTP or NATS, say. Where it is taken up after a takeover its metadata says so still, unless the id stood where its own is now.
func TestLogContextOfParents(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		v := &asked{log: &profiler.LogContext{}}
		var said []string
		var inFlight []ports.Entry
		w.factory.services = map[string]serviceFunc{"say": func(_ context.Context, b *batch) ([]ports.Batch, error) {
			said = append(said, fmt.Sprint(v.log.Attrs()))
			w.mu.Lock()
			defer w.mu.Unlock()
			if e, found := w.entries[b.Meta(ports.MetaMessageID)]; found && len(inFlight) < 5 {
				inFlight = append(inFlight, e)
			}
			return []ports.Batch{b}, nil
		}}
		for id, meta := range map[string][2]string{"split": {ports.MetaParentID, "whole"}, "sent": {ports.MetaMessageID, "before"}, "first": {"x", "y"},
			"by-http": {"Message-Id", "before"}, "by-nats": {"Understudy-Message-Id", "before"}} {
			d := w.source().delivery(id)
			d.Batch.SetMeta(meta[0], meta[1])
			w.source().input <- d
		}
		cfg, err := load(t, workflowText("services: [{id: say, mapping: x}]"))
		if err != nil {
			t.Fatal(err)
		}
		for _, test := range []struct{ when, sent string }{{"as it came", "[message-id=sent parent-message-id=before]"}, {"after a takeover", "[message-id=sent]"}} {
			said = nil
			for _, e := range inFlight {
				w.entries[e.MessageID] = e
			}
			a, err := adapter.New(cfg, w.factory, v, slog.New(slog.DiscardHandler), adapter.Options{})
			if err != nil {
				t.Fatal(err)
			}
			if err := a.Init(t.Context()); err != nil {
				t.Fatal(err)
			}
			if err := a.Start(t.Context(), ports.Run{Gate: w, Mirror: mirror{w}, InFlight: slices.Clone(inFlight)}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			stop(t, a)
			slices.Sort(said)
			if want := []string{"[message-id=by-http parent-message-id=before]", "[message-id=by-nats parent-message-id=before]", "[message-id=first]", test.sent, "[message-id=split parent-message-id=whole]"}; !slices.Equal(said, want) {
				t.Errorf("%s: got %q, want %q", test.when, said, want)
			}
		}
	})
}

func (*asked) Inside(profiler.Kind, string, string) *profiler.Weaver { return &profiler.Weaver{} }
