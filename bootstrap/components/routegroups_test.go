package components_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// sharedBook is one receiver behind several branches.
type sharedBook struct {
	lines   []string
	largest int
}

// bookWriter is a branch that takes groups, and refuses content with an x.
type bookWriter struct {
	*sharedBook
	path string
}

func (bookWriter) Open(context.Context) error   { return nil }
func (bookWriter) Close(context.Context) error  { return nil }
func (bookWriter) Grouping() component.Grouping { return component.TakesGroups }

func (w bookWriter) Produce(ctx context.Context, parts []*component.Message) error {
	return component.ProduceAlone(ctx, w, parts)
}

func (w bookWriter) ProduceGroup(_ context.Context, group []component.Write) []error {
	results := make([]error, len(group))
	w.largest = max(w.largest, len(group))
	for i, write := range group {
		if part := write.Parts[0]; strings.Contains(string(part.Content), "x") {
			results[i] = component.Content(errors.New("refused"))
		} else {
			w.lines = append(w.lines, fmt.Sprintln(w.path, part.Key, part.PossibleDuplicate, string(part.Content)))
		}
	}
	return results
}

func TestGroupsChangeNothingBehindARouter(t *testing.T) {
	const first, second = `{check: 'content().has_prefix("a")', output: {label: a, book: {}}`, `{check: 'content().has_prefix("b")', output: {label: b, book: {}}}`
	for text, largest := range map[string]int{
		"switch: {strict_mode: true, cases: [" + first + "}, " + second + "]}": 3,
		"switch: {cases: [" + first + ", continue: true}, " + second + "]}":    3,
		"all: [{label: a, book: {}}, {label: b, book: {}}]":                    1,
	} {
		alone, want := writeBook(t, text, false)
		grouped, got := writeBook(t, text, true)
		if !slices.Equal(grouped.lines, alone.lines) || got != want || grouped.largest != largest {
			t.Errorf("%s\nin groups: %v %s\none by one: %v %s", text, grouped, got, alone, want)
		}
	}
}

func TestGroupsChangeNothingBehindAll(t *testing.T) {
	const file = "{label: a, file: {path: out.txt}}"
	const apart = "all: [" + file + ", {label: b, jetstream: {urls: ['nats://127.0.0.1:1'], subject: s}}]"
	for text, shares := range map[string]bool{apart: true, "all: [" + file + ", {label: b, fs: {directory: out}}]": false} {
		made := factory(t, components.Options{})
		for _, failure := range []error{component.Content(errors.New("refused")), errors.New("down")} {
			for at := range 20 {
				var outcomes [2]string
				for i, grouped := range []bool{false, true} {
					members := map[string]*failingBranch{"a": {at: at, failure: failure}, "b": {at: at - 10, failure: failure}}
					p, err := made.ProducerWith(spec(t, profiler.KindProducer, text), func(s *steptree.Step) ports.Producer { return members[s.Label] })
					must(t, err)
					must(t, p.Open(t.Context()))
					results := deliverTen(t, p, grouped, members["a"])
					outcomes[i] = fmt.Sprint(results, members["a"].lines, members["b"].lines)
					if must(t, p.Close(t.Context())); members["b"].grouped != (grouped && shares) {
						t.Errorf("%s: %v at %d: got a group: %t", text, failure, at, members["b"].grouped)
					}
				}
				if outcomes[0] != outcomes[1] {
					t.Errorf("%s: %v at %d\none by one: %s\nin groups: %s", text, failure, at, outcomes[0], outcomes[1])
				}
			}
		}
	}
}

// deliverTen repeats a failed write alone, as the engine does.
func deliverTen(t *testing.T, p ports.Producer, grouped bool, first *failingBranch) (outcomes []string) {
	t.Helper()
	for writes := tenWrites(t); len(writes) > 0; {
		var results []error
		if grouped {
			results = slices.DeleteFunc(p.ProduceGroup(t.Context(), ports.Group{Writes: writes}), func(err error) bool { return errors.Is(err, ports.ErrNotAttempted) })
		} else {
			results = []error{p.Produce(t.Context(), writes[0].Batch)}
		}
		if len(results) == 0 || len(slices.Compact(slices.Clone(first.ids))) != len(outcomes)+len(results) {
			t.Fatalf("the first branch got %v, but the results are %v and %v", first.ids, outcomes, results)
		}
		for i, err := range results {
			if err != nil && !component.IsContent(err) {
				err = p.Produce(t.Context(), writes[i].Batch)
			}
			outcomes = append(outcomes, fmt.Sprint(err, ports.IsInconclusive(err)))
		}
		writes = writes[len(results):]
	}
	return outcomes
}

// failingBranch fails the write with the index at, and ends each group after three messages.
type failingBranch struct {
	bridge.Members
	at         int
	failure    error
	ids, lines []string
	grouped    bool
}

func (*failingBranch) Idempotent() bool         { return false }
func (*failingBranch) Grouping() ports.Grouping { return ports.Appends }
func (*failingBranch) Ledger() ports.Ledger     { return ports.Ledger{} }

func (f *failingBranch) Produce(_ context.Context, b ports.Batch) error {
	parts, err := message.Lend(b, message.WritesNowhere)
	f.lines = append(f.lines, message.PartID(parts, 0, component.FormatNewest)+" "+b.Meta(ports.MetaPossibleDuplicate))
	if f.ids = append(f.ids, b.Meta(ports.MetaMessageID)); len(f.ids) == f.at+1 {
		return f.failure
	}
	return err
}

func (f *failingBranch) ProduceGroup(ctx context.Context, group ports.Group) []error {
	f.grouped = f.grouped || len(group.Writes) > 1
	n := min(3, len(group.Writes))
	results := bridge.InSections(ctx, n, func(i int) []error { return []error{f.Produce(ctx, group.Writes[i].Batch)} })
	return append(results, component.NotAttempted(len(group.Writes)-n)...)
}

func TestGroupEndsBeforeABranchThatWouldRepeatIt(t *testing.T) {
	book, p := openBook(t, `switch: {cases: [{check: 'content().has_prefix("b")', output: {reject: no}}, {output: {book: {}}}]}`)
	writes, recognises := tenWrites(t), p.Ledger().Recognises
	if !recognises(nil) || !recognises(writes[2].Batch) || recognises(writes[3].Batch) {
		t.Error("the forecast is not that of the branches")
	}
	results := p.ProduceGroup(t.Context(), ports.Group{Writes: writes, Selective: true})
	if want := append(make([]error, 3), component.NotAttempted(7)...); fmt.Sprint(results) != fmt.Sprint(want) || book.largest != 3 {
		t.Errorf("%v: %v", book, results)
	}
	if _, p = openBook(t, `switch: {cases: [{check: 'count("turn") > 1', output: {reject: no}}, {output: {book: {}}}]}`); p.Ledger().Recognises != nil {
		t.Error("a forecast would advance the counter")
	}
}

func openBook(t *testing.T, text string) (*sharedBook, ports.Producer) {
	t.Helper()
	book, registry := &sharedBook{}, &component.Registry{}
	must(t, registry.Register(component.DefineProducer(
		component.Spec{Name: "book", Summary: "Lists parts.", Capabilities: component.Capabilities{RemovesDuplicates: true}},
		func(_ *component.Config, env component.Env) (bookWriter, error) {
			return bookWriter{book, env.Path}, nil
		})))
	p, err := factory(t, components.Options{Registry: registry}).Producer(spec(t, profiler.KindProducer, text))
	must(t, err)
	must(t, p.Open(t.Context()))
	t.Cleanup(func() { must(t, p.Close(context.Background())) })
	return book, p
}

func tenWrites(t *testing.T) (writes []ports.Write) {
	t.Helper()
	for content := range strings.FieldsSeq("a1 a2 a3 b4 a5 c6 b7 bx8 b9 a10") {
		b := message.NewBatch(service.MessageBatch{service.NewMessage([]byte(content))})
		b.SetMeta(ports.MetaMessageID, content)
		ctx := ports.WithCall(t.Context(), func(c *ports.Call) { c.Writes.Parts = &ports.PartWrites{} })
		writes = append(writes, ports.Write{Context: ctx, Batch: b})
	}
	return writes
}

// writeBook produces ten messages, and returns the receiver and the results.
func writeBook(t *testing.T, text string, grouped bool) (*sharedBook, string) {
	t.Helper()
	book, p := openBook(t, text)
	if p.Grouping() != ports.TakesGroups {
		t.Fatalf("%s takes no groups", text)
	}
	writes := tenWrites(t)
	var results []error
	for range writes {
		if rest := writes[len(results):]; !grouped {
			results = append(results, p.Produce(t.Context(), rest[0].Batch))
		} else {
			results = append(results, p.ProduceGroup(t.Context(), ports.Group{Writes: rest})...)
			results = slices.DeleteFunc(results, func(err error) bool { return errors.Is(err, ports.ErrNotAttempted) })
		}
	}
	return book, fmt.Sprint(results)
}
