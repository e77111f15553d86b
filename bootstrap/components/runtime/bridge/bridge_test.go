package bridge_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge/bridgetest"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// fake is a component of any kind whose behaviour the test sets.
type fake struct {
	open    func() error
	receive func(context.Context) (*component.Delivery, error)
	process func([]*component.Message) ([]*component.Message, error)
	produce func([]*component.Message) error
}

func (f *fake) Open(context.Context) error {
	if f.open == nil {
		return nil
	}
	return f.open()
}

func (*fake) Close(context.Context) error { return nil }

func (f *fake) Receive(ctx context.Context) (*component.Delivery, error) { return f.receive(ctx) }

func (f *fake) Process(_ context.Context, parts []*component.Message) ([]*component.Message, error) {
	return f.process(parts)
}

func (f *fake) Produce(_ context.Context, parts []*component.Message) error { return f.produce(parts) }

const path = "shop/orders/send/step"

func build(t *testing.T, kind component.Kind, f *fake, options string) *bridge.Instance {
	t.Helper()
	spec := component.Spec{Kind: kind, Name: "fake", Options: []component.Option{
		{Name: "to", Type: component.TypeObject, Options: []component.Option{{Name: "topic", Type: component.TypeTemplate}}},
		{Name: "values", Type: component.TypeExpressions},
	}}
	return bridgetest.Build(t, bridgetest.Of(component.Definition{Spec: spec}, f), component.Env{Path: path, Step: "step"}, options)
}

func batchOf(contents ...string) *message.Batch {
	var messages service.MessageBatch
	for _, content := range contents {
		messages = append(messages, service.NewMessage([]byte(content)))
	}
	batch := message.NewBatch(messages)
	batch.SetMeta(ports.MetaMessageID, "7")
	batch.SetMeta(ports.MetaTerm, "3:a")
	return batch
}

func TestProducerGetsIdentityAndEvaluatedOptions(t *testing.T) {
	var got []string
	producer := build(t, component.KindProducer, &fake{produce: func(parts []*component.Message) error {
		for _, p := range parts {
			topic, err := p.Text("to.topic")
			values, _ := p.Values("values")
			got = append(got, fmt.Sprintf("%s %s %d/%d %s %t %q %t %v", p.Content, p.Key, p.Index, p.Total, p.Term, p.PossibleDuplicate, topic, component.IsContent(err), values))
		}
		return nil
	}}, `{to: {topic: 'a.${! content().number() }'}, values: ['content().length()', 'meta("none")']}`).Producer()
	batch := batchOf("1", "2", "NaN")
	batch.SetMeta(ports.MetaPossibleDuplicate, "true")
	batch.Replace(map[int][]ports.Batch{0: nil})
	err := producer.Produce(t.Context(), batch)
	if want := []string{`2 7!/2 1/3 3:a true "a.2" false [1 <nil>]`, `NaN 7!/3 2/3 3:a true "" true [3 <nil>]`}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v\nwant %q", got, err, want)
	}
}

func TestPartsShareOnlyEqualMetadata(t *testing.T) {
	batch := batchOf("a", "b", "c", "d", "e")
	messages := batch.Messages()
	messages[2].MetaSetMut("k", 1)
	messages[3].MetaSetMut("k", 2)
	var got []string
	distinct := map[string]bool{}
	err := build(t, component.KindProducer, &fake{produce: func(parts []*component.Message) error {
		for _, part := range parts {
			got, distinct[fmt.Sprintf("%p", part.Metadata)] = append(got, part.Meta("k")), true
		}
		return nil
	}}, "{}").Producer().Produce(t.Context(), batch)
	if err != nil || !slices.Equal(got, []string{"", "", "1", "2", ""}) || len(distinct) != 4 {
		t.Errorf("%q in %d maps, %v", got, len(distinct), err)
	}
}

func TestFailuresKeepTheirClass(t *testing.T) {
	bad := component.Content(errors.New("bad"))
	for name, test := range map[string]struct {
		err error
		is  func(error) bool
	}{
		"temporary": {errors.New("down"), func(err error) bool { return !component.IsContent(err) && err.Error() == path+": down" }},
		"content":   {fmt.Errorf("wrapped: %w", bad), component.IsContent},
		"not sent":  {component.ErrNotSent, func(err error) bool { return errors.Is(err, component.ErrNotSent) }},
		"postponed": {&component.RetryError{After: time.Hour, Err: errors.New("busy")}, func(err error) bool { return ports.RetryAfter(err) == time.Hour }},
		"fenced": {component.Fenced(component.Term{Number: 4, Node: "b"}), func(err error) bool {
			fenced, is := errors.AsType[*component.FencedError](err)
			return is && fenced.By.String() == "4:b" && errors.Is(err, component.ErrFenced)
		}},
		"one part": {&component.PartErrors{Failed: map[int]error{1: bad}}, func(err error) bool {
			parts, is := errors.AsType[*component.PartErrors](err)
			return is && len(parts.Failed) == 1 && component.IsContent(parts.Failed[1])
		}},
		// The engine would take both parts for delivered.
		"a part that does not exist": {&component.PartErrors{Failed: map[int]error{2: bad}}, isMisuse},
		"no part":                    {&component.PartErrors{}, isMisuse},
	} {
		producer := build(t, component.KindProducer, &fake{produce: func([]*component.Message) error { return test.err }}, "{}").Producer()
		if err := producer.Produce(t.Context(), batchOf("a", "b")); err == nil || !test.is(err) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func isMisuse(err error) bool {
	_, named := errors.AsType[*component.PartErrors](err)
	return !named && !component.IsContent(err) && strings.Contains(err.Error(), "report that to its author")
}

func TestServiceChangesSplitsFiltersAndFails(t *testing.T) {
	opens := 0
	step := build(t, component.KindService, &fake{
		open: func() error {
			if opens++; opens == 1 {
				return errors.New("not yet")
			}
			return nil
		},
		process: func(parts []*component.Message) ([]*component.Message, error) {
			second := parts[0].Derive([]byte("a2"))
			second.Metadata["key"] = second.Key
			delete(parts[0].Metadata, "key")
			parts[2].Err = component.Content(errors.New("bad"))
			parts[3].Content, parts[3].Field = []byte("12345678901234567890"), "n"
			return []*component.Message{parts[0], second, parts[2], parts[3]}, nil
		},
	}, "{}").Service()
	original := batchOf("a", "b", "c", `{"d":1}`)
	original.SetMeta("key", "old")
	ctx := ports.Attempt{MessageID: "7", Step: "step", Before: 10}.In(t.Context())
	if _, err := step.Process(ctx, original.Copy()); err == nil {
		t.Error("Process succeeded although Open failed")
	}
	for range 2 {
		out, err := step.Process(ctx, original.Copy())
		if err != nil {
			t.Fatal(err)
		}
		if got, want := show(t, out[0]), `a= a2=7!step/11 c=old {"d":1,"n":12345678901234567890}=old`; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if failures := out[0].Failures(); len(failures) != 1 || failures[0].Part != 2 || failures[0].From != 2 || !component.IsContent(failures[0].Err) {
			t.Errorf("failures: %+v", failures)
		}
	}
	if got := show(t, original); opens != 2 || got != `a=old b=old c=old {"d":1}=old` || original.Err() != nil {
		t.Errorf("%d opens, and the engine's snapshot is %s, %v", opens, got, original.Err())
	}
}

func show(t *testing.T, batch ports.Batch) string {
	t.Helper()
	messages, err := message.From(batch)
	if err != nil {
		t.Fatal(err)
	}
	var texts []string
	for _, m := range messages {
		content, _ := m.AsBytes()
		texts = append(texts, string(content)+"="+message.MetaText(m, "key"))
	}
	return strings.Join(texts, " ")
}

func TestConsumerIDsAndSettlement(t *testing.T) {
	var settled error
	parts := []*component.Message{component.NewMessage([]byte("x"))}
	consumer := build(t, component.KindConsumer, &fake{receive: func(context.Context) (*component.Delivery, error) {
		return &component.Delivery{ID: "1", Parts: parts, Settle: func(_ context.Context, failure error) error { settled = failure; return nil }}, nil
	}}, "{}").Consumer(nil)
	delivery, err := consumer.Receive(t.Context())
	if err != nil || delivery.MessageID != path+"@1" || consumer.Redelivers() {
		t.Fatalf("%+v, %v", delivery, err)
	}
	for given, want := range map[error]error{nil: nil, ports.ErrGateShut: component.ErrHandover, component.ErrIDReused: component.ErrIDReused} {
		if err := delivery.Settle(t.Context(), given); err != nil || !errors.Is(settled, want) {
			t.Errorf("%v became %v, %v", given, settled, err)
		}
	}
	parts, settled = nil, nil
	if _, err := consumer.Receive(t.Context()); err == nil || settled == nil {
		t.Errorf("a delivery without parts: %v, settled with %v", err, settled)
	}
}

// Headers that are made of metadata must not change when a producer moves from Benthos's message to the public one.
func TestMetadataReadsAsInBenthos(t *testing.T) {
	for _, value := range []any{
		"a<", []byte("b"), nil, true, 1, int64(-2), uint64(math.MaxUint64), 1.5, 1e21, 1e-7, 100000000.0, float32(0.1), json.Number("1.10"),
		time.Date(2026, 6, 1, 12, 0, 0, 5, time.UTC), []any{"<", 1}, map[string]any{"a": "&"},
	} {
		m := service.NewMessage(nil)
		m.MetaSetMut("k", value)
		if got, want := (&component.Message{Metadata: map[string]any{"k": value}}).Meta("k"), message.MetaText(m, "k"); got != want {
			t.Errorf("%#v: %s, in Benthos %s", value, got, want)
		}
	}
}
