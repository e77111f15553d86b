package simulation_test

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	benthos "github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/compatibility"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
)

func (m *master) newFactory(t *testing.T) ports.Factory {
	t.Helper()
	if m.world.producers == nil {
		return factory{m}
	}
	registry := &component.Registry{}
	for _, typ := range []string{table, queue, "errors"} {
		spec := component.Spec{
			Name: typ, Capabilities: component.Capabilities{RemovesDuplicates: typ == table},
			Options: []component.Option{{Name: "name", Type: component.TypeString}, {Name: "host", Type: component.TypeString}, {Name: "release", Type: component.TypeInt}},
		}
		if err := registry.Register(component.DefineProducer(spec, func(options *component.Config, _ component.Env) (leaf, error) {
			return leaf{master: m, typ: typ, name: options.String("name"), host: options.String("host"), release: options.Int("release")}, nil
		})); err != nil {
			t.Fatal(err)
		}
	}
	made, err := components.New(components.Options{Registry: registry, Level: []compatibility.Level{compatibility.Base, compatibility.V04}[m.world.seed%2]})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = made.Close(context.Background()) })
	return routingFactory{made, factory{m}}
}

// routingFactory is the real factory, with the consumer and the split of the model. The content of a message is a part as JSON.
type routingFactory struct {
	ports.Factory
	model factory
}

func (f routingFactory) of(s ports.Spec) ports.Factory {
	if s.Type == "in" || s.Type == "split" {
		return f.model
	}
	return f.Factory
}

func (f routingFactory) Check(s ports.Spec) []error            { return f.of(s).Check(s) }
func (f routingFactory) Traits(s ports.Spec) ports.Traits      { return f.of(s).Traits(s) }
func (f routingFactory) Inspect(s ports.Spec) ports.Inspection { return f.of(s).Inspect(s) }

func (f routingFactory) Consumer(ports.Spec) (ports.Consumer, error) {
	return encodingConsumer{&consumer{master: f.model.master}}, nil
}

func (routingFactory) Service(ports.Spec) (ports.Service, error) { return splitter{}, nil }

func (f routingFactory) Producer(s ports.Spec) (ports.Producer, error) {
	p, err := f.Factory.Producer(s)
	if f.model.world.mutation == lostChoices {
		p = withoutNotes{p}
	}
	return p, err
}

type withoutNotes struct{ ports.Producer }

func (p withoutNotes) Produce(ctx context.Context, b ports.Batch) error {
	return p.Producer.Produce(ports.WithCall(ctx, func(c *ports.Call) { c.Notes = nil }), b)
}

type encodingConsumer struct{ *consumer }

func (c encodingConsumer) Receive(ctx context.Context) (*ports.Delivery, error) {
	d, err := c.consumer.Receive(ctx)
	if err != nil {
		return nil, err
	}
	d.Batch = encode(d.Batch.(*batch).List)
	return d, nil
}

func encode(parts []part) ports.Batch {
	var messages benthos.MessageBatch
	for _, p := range parts {
		content, _ := json.Marshal(p) // it has only texts and numbers
		messages = append(messages, benthos.NewMessage(content))
	}
	return message.NewBatch(messages)
}

type splitter struct{ service }

func (splitter) Process(_ context.Context, b ports.Batch) ([]ports.Batch, error) {
	var whole part
	contents, err := b.Contents()
	if err == nil {
		err = json.Unmarshal(contents[0], &whole)
	}
	return []ports.Batch{encode(whole.Lines)}, err
}

// leaf is a branch that writes, or the on-error.
type leaf struct {
	stateless
	master          *master
	typ, name, host string
	release         int
}

func (l leaf) Produce(ctx context.Context, parts []*component.Message) error {
	return component.InTurn(parts, func(m *component.Message) error {
		err := l.write(m)
		if !wait.Sleep(ctx, time.Millisecond) {
			return ctx.Err()
		}
		return err
	})
}

// write may fail before or after the arrival. Only a table refuses bad content.
func (l leaf) write(m *component.Message) error {
	var p part
	if err := json.Unmarshal(m.Content, &p); err != nil {
		return err
	}
	w := l.master.world
	defer w.call(l.master, "produce %s to %s %s", p.Name, l.typ, l.name)()
	switch {
	case l.master.dead || w.fails("connect "+l.name, p.Name):
		return errAway
	case l.typ == table && p.Bad != "":
		return errBad
	case l.typ == "errors":
		for _, name := range names([]part{p}) {
			w.arrivals = append(w.arrivals, arrival{name: name, onError: true})
		}
	default:
		w.writeToBranch(l, p.Name, m)
	}
	if w.fails("answer "+l.name, p.Name) {
		return errAway
	}
	return nil
}
