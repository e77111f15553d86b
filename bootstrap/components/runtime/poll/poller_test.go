package poll

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// node has the memos of a cluster, and the scopes of a process.
type node struct {
	memory           *ports.Memory
	process, adapter *component.Scope
}

func newNode() *node {
	memory := ports.NewMemory(nil, func(context.Context, string, string) error { return nil })
	return &node{memory: memory, process: &component.Scope{}, adapter: &component.Scope{}}
}

type stateHost struct {
	component.Standalone
	memory *ports.Memory
	path   string
}

func (h stateHost) LoadState(context.Context) (string, error) { return h.memory.Recall(h.path), nil }

func (h stateHost) SaveState(ctx context.Context, text string) error {
	return h.memory.Remember(ctx, h.path, text)
}

// workflow is a poller with the context of its calls.
type workflow struct {
	*Poller
	t  *testing.T
	in func() context.Context
}

func (n *node) build(t *testing.T, id, identity string, source Source, change ...func(*Config)) workflow {
	env := component.Env{Path: "shop/main/" + id + "/in", Logger: slog.New(slog.DiscardHandler), Process: n.process, Adapter: n.adapter}
	config := Config{Env: env, Source: source, Identity: identity, Overlap: time.Minute, Next: Every(10 * time.Second)}
	for _, apply := range change {
		apply(&config)
	}
	return workflow{Poller: New(config), t: t, in: func() context.Context {
		ctx := ports.WithCall(t.Context(), func(c *ports.Call) { c.Memory = n.memory })
		return component.WithHost(ctx, stateHost{memory: n.memory, path: env.Path})
	}}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got the error %v, want one with %q", err, text)
	}
}

func (w workflow) opened() workflow {
	must(w.t, w.Open(w.in()))
	return w
}

func (w workflow) receive(patience time.Duration) (*component.Delivery, error) {
	ctx, cancel := context.WithTimeout(w.in(), patience)
	defer cancel()
	return w.Receive(ctx)
}

// expect acknowledges deliveries until none has come for five minutes, and returns their ids.
func (w workflow) expect(contents string) (ids []string) {
	w.t.Helper()
	var got []string
	for {
		d, err := w.receive(5 * time.Minute)
		if errors.Is(err, context.DeadlineExceeded) {
			break
		}
		must(w.t, err)
		must(w.t, d.Settle(w.in(), nil))
		got, ids = append(got, string(d.Parts[0].Content)), append(ids, d.ID)
	}
	if strings.Join(got, " ") != contents {
		w.t.Errorf("got %q, want %q", got, contents)
	}
	return ids
}

func (w workflow) position() component.Position {
	w.t.Helper()
	position, err := w.Position(w.in())
	must(w.t, err)
	return position
}

type sourceFunc func(Request) (Page, error)

func (f sourceFunc) Read(_ context.Context, request Request) (Page, error) { return f(request) }

// listOf lists items whose key and content are their position.
func listOf(positions ...string) Source {
	return sourceFunc(func(Request) (page Page, _ error) {
		for _, position := range positions {
			page.Items = append(page.Items, Item{Key: position, Position: mustParse(position), Content: []byte(position)})
		}
		return page, nil
	})
}

func TestSetPositionSendsAgainUnderNewIDs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newNode().build(t, "orders", "t", listOf("10", "9", "8")).opened()
		first := w.expect("8 9 10")
		if p := w.position(); p.Value != "10" || p.Remembered != 0 || p.Lag != 0 || p.CaughtUp.IsZero() {
			t.Errorf("position: %+v", p)
		}
		wantError(t, w.SetPosition(w.in(), "yesterday"), "is no position")
		wantError(t, w.SetPosition(w.in(), "2026-01-01T00:00:00Z"), "the position of this source is a number")
		must(t, w.SetPosition(w.in(), "8"))
		if p := w.position(); p.Value != "8" {
			t.Errorf("position after the call: %+v", p)
		}
		again := w.expect("9 10")
		must(t, w.SetPosition(w.in(), component.PositionStart))
		all := slices.Concat(first, again, w.expect("8 9 10"))
		if slices.Sort(all); len(slices.Compact(all)) != 8 {
			t.Errorf("ids are used twice: %q", all)
		}
	})
}

func TestSetPositionWinsOverABatchInWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode()
		w := n.build(t, "orders", "t", listOf("1", "2", "3")).opened()
		d, err := w.receive(time.Second)
		must(t, err)
		other := n.build(t, "orders", "t", nil) // an instance that is not open
		must(t, other.SetPosition(other.in(), "2"))
		if _, err := w.receive(time.Hour); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("it did not wait for the message in work: %v", err)
		}
		must(t, d.Settle(w.in(), nil))
		w.expect("3")
	})
}

func TestAChangedSourceNeedsAnOperator(t *testing.T) {
	for value, want := range map[string]string{component.PositionKeep: "3", component.PositionStart: "1 2 3", "1": "2 3"} {
		for _, changed := range [][2]string{{"orders", "other table"}, {"renamed", "table"}} {
			synctest.Test(t, func(t *testing.T) {
				n := newNode()
				n.build(t, "orders", "table", listOf("1", "2")).opened().expect("1 2")
				n.adapter = &component.Scope{}
				w := n.build(t, changed[0], changed[1], listOf("1", "2", "3")).opened()
				w.expect("")
				wantError(t, w.Unconnected(), "workflow position "+changed[0]+" --set")
				var waiting sync.WaitGroup
				waiting.Go(func() { w.expect(want) })
				synctest.Wait()
				must(t, w.SetPosition(w.in(), value))
				waiting.Wait()
				must(t, w.Unconnected())

				n.adapter = &component.Scope{}
				if back := n.build(t, "orders", "table", nil); back.position().Refusal == "" {
					t.Errorf("%v: the return to the former file continues from an old position", changed)
				}
			})
		}
	}
}

func TestASourceMayChangeItsKindOfPosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode()
		n.build(t, "orders", "table", listOf("1999-01-01T00:00:00")).opened().expect("1999-01-01T00:00:00")
		w := n.build(t, "orders", "table", listOf("1999-01-01T00:00:00Z", "1999-01-02T00:00:00Z")).opened()
		_, err := w.receive(time.Second)
		wantError(t, err, "workflow position --set")
		must(t, w.SetPosition(w.in(), "1999-01-01T00:00:00Z"))
		w.expect("1999-01-02T00:00:00Z")
	})
}

func TestTwoWorkflowsReadOneSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode()
		n.build(t, "first", "table", listOf("1")).opened().expect("1")
		n.build(t, "second", "table", listOf("1")).opened().expect("1")
	})
}

func TestADamagedStateNeedsAnOperator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode()
		must(t, n.memory.Remember(t.Context(), "shop/main/orders/in", `{"version": 2}`))
		w := n.build(t, "orders", "table", listOf("1", "2")).opened()
		w.expect("")
		wantError(t, w.Unconnected(), "it has version 2")
		wantError(t, w.SetPosition(w.in(), component.PositionKeep), "no saved position")
		must(t, w.SetPosition(w.in(), "1"))
		w.expect("2")
	})
}

func TestStartIsIncluded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newNode().build(t, "orders", "t", listOf("1", "2", "3"), func(c *Config) { c.Start = mustParse("2") }).opened().expect("2 3")
	})
}

func TestAStopSavesWhatWasAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newNode().build(t, "orders", "t", listOf("1", "2", "3")).opened()
		for _, failure := range []error{nil, component.ErrHandover} {
			d, err := w.receive(time.Second)
			must(t, err)
			must(t, d.Settle(w.in(), failure))
		}
		must(t, w.Close(w.in()))
		w.opened().expect("2 3")
	})
}

// The message of the second version may have arrived, so the return to the first content has to be sent.
func TestAChangeIsAnnouncedBeforeItIsDelivered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, content := newNode(), "open"
		source := sourceFunc(func(Request) (Page, error) {
			return Page{Items: []Item{{Key: "k", Position: mustParse("1"), Content: []byte(content)}}}, nil
		})
		long := func(c *Config) { c.Overlap = time.Hour }
		w := n.build(t, "orders", "t", source, long).opened()
		first := w.expect("open")
		content = "closed"
		_, err := w.receive(time.Minute) // and a crash
		must(t, err)
		content = "open"
		if again := n.build(t, "orders", "t", source, long).opened().expect("open"); slices.Equal(first, again) {
			t.Errorf("the mirror would drop %q as a repeat", again)
		}
	})
}

func TestTheLimitDelaysOnlyByTheOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var positions []string
		for i := range 50 {
			positions = append(positions, strconv.Itoa(i))
		}
		daily := func(c *Config) { c.Next = Every(24 * time.Hour) }
		w := newNode().build(t, "orders", "t", listOf(positions...), daily).opened()
		w.limits.remembered = 5
		for range 5 {
			d, err := w.receive(time.Second)
			must(t, err)
			must(t, d.Settle(w.in(), nil))
		}
		_, err := w.receive(30 * time.Second)
		if p := w.position(); err == nil || p.Waiting || p.Lag != 30*time.Second || p.Remembered != 5 {
			t.Errorf("at the limit: %v, %+v", err, p)
		}
		w.expect(strings.Join(positions[5:], " "))
	})
}

func TestOnlyALastingLimitIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var positions []string
		growing := sourceFunc(func(r Request) (Page, error) {
			for range 10 {
				positions = append(positions, strconv.Itoa(len(positions)))
			}
			return listOf(positions...).Read(t.Context(), r)
		})
		w := newNode().build(t, "orders", "t", growing).opened()
		w.limits.remembered = 5
		for _, want := range []bool{false, true} {
			for began := time.Now(); time.Since(began) < 100*time.Second; {
				if d, err := w.receive(time.Second); err == nil {
					must(t, d.Settle(w.in(), nil))
				}
			}
			if p := w.position(); p.Waiting != want {
				t.Errorf("%+v, want Waiting to be %t", p, want)
			}
		}
	})
}

// Number 1 commits late, and the poll that would find it gets an empty list.
func TestAnEmptyListDoesNotMoveThePosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		list := listOf("2")
		source := sourceFunc(func(r Request) (Page, error) { return list.Read(t.Context(), r) })
		w := newNode().build(t, "orders", "t", source, func(c *Config) { c.Next = Every(7 * time.Minute) }).opened()
		w.expect("2")
		list = listOf()
		w.expect("")
		list = listOf("1", "2")
		w.expect("1")
	})
}

// Default ids are numbers, so a workflow that is added in front takes the id of the next one.
func TestAnotherWorkflowTakesTheFormerID(t *testing.T) {
	for _, otherIsSetFirst := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n := newNode()
			n.build(t, "workflow-1", "orders", listOf("1", "2")).opened().expect("1 2")
			n.adapter = &component.Scope{}
			other, moved := n.build(t, "workflow-1", "invoices", nil), n.build(t, "workflow-2", "orders", listOf("1", "2", "3"))
			value := component.PositionKeep
			if otherIsSetFirst {
				must(t, other.SetPosition(other.in(), component.PositionStart))
				wantError(t, moved.SetPosition(moved.in(), value), "no saved position")
				value = "2"
			}
			moved.opened().expect("")
			wantError(t, moved.Unconnected(), "workflow-1/in has read this source before")
			must(t, moved.SetPosition(moved.in(), value))
			moved.expect("3")
		})
	}
}

func TestKeepIsRefusedAfterAnExchangeOfIDs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode()
		n.build(t, "a", "orders", listOf("1")).opened().expect("1")
		n.build(t, "b", "invoices", listOf("100")).opened().expect("100")
		n.adapter = &component.Scope{}
		a, b := n.build(t, "a", "invoices", nil), n.build(t, "b", "orders", listOf("1", "2"))
		wantError(t, b.SetPosition(b.in(), component.PositionKeep), "no saved position")
		b.opened().expect("")
		wantError(t, b.Unconnected(), `a/in has read the new one up to "1"`)
		must(t, b.SetPosition(b.in(), "1"))
		b.expect("2")
		if p := a.position(); p.Refusal == "" {
			t.Errorf("the invoices would be read again: %+v", p)
		}
	})
}

func TestBadSources(t *testing.T) {
	one := func(key, position, content string) Item {
		return Item{Key: key, Position: mustParse(position), Content: []byte(content)}
	}
	for want, test := range map[string]struct {
		order Order
		page  Page
	}{
		"page 2 links to page 2 again":   {Unsorted, Page{Next: "same"}},
		"the key must be unique":         {Unsorted, Page{Items: []Item{one("k", "1", "a"), one("k", "1.0", "b")}}},
		"is a time with an offset, but":  {Unsorted, Page{Items: []Item{one("a", "1", ""), one("b", "2026-01-01T00:00:00Z", "")}}},
		"not sorted":                     {Sorted, Page{Items: []Item{one("a", "2", ""), one("b", "1", "")}}},
		"an empty page that is not":      {Sorted, Page{Next: "more"}},
		`the item "k" has no position`:   {Sorted, Page{Items: []Item{{Key: "k"}}}},
		`the item "new" has no position`: {Unsorted, Page{Items: []Item{{Key: "new"}}}},
	} {
		synctest.Test(t, func(t *testing.T) {
			source := sourceFunc(func(Request) (Page, error) { return test.page, nil })
			w := newNode().build(t, "orders", "t", source, func(c *Config) { c.Order = test.order }).opened()
			_, err := w.receive(time.Second)
			wantError(t, err, want)
			wantError(t, w.Unconnected(), want)
		})
	}
}
