package components_test

import (
	"context"
	"errors"
	"maps"
	"strconv"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/plugins/component/componenttest"
	"github.com/understudy-ha/understudy/profiler"
)

// This file puts components that are built on Benthos behind the public API, so that the conformance suite can drive them.

func init() {
	componenttest.ServeIfPlugin(append(components.Builtin(), asPublic(component.KindConsumer), asPublic(component.KindService), asPublic(component.KindProducer))...)
}

// asPublic returns a definition whose option step is any component of an adapter file.
func asPublic(kind component.Kind) component.Definition {
	spec := component.Spec{Kind: kind, Name: "step", Summary: "Any built-in component.", Options: []component.Option{
		{Name: "step", Type: component.TypeString, Doc: "The component, as YAML."},
	}}
	spec.Capabilities.Pure = kind == component.KindService
	return component.Definition{Spec: spec, New: func(config *component.Config, env component.Env) (component.Component, error) {
		return &publicStep{kind: kind, text: config.String("step"), env: env}, nil
	}}
}

// publicStep builds its component in Open, as the engine builds a new one for each start of a workflow.
type publicStep struct {
	kind component.Kind
	text string
	env  component.Env

	factory  *components.Factory
	consumer ports.Consumer
	service  ports.Service
	producer ports.Producer
	mu       sync.Mutex
	pure     bool // guarded by mu
}

func (s *publicStep) Open(ctx context.Context) (err error) {
	if s.factory, err = components.New(components.Options{File: "adapter.yaml", Dir: s.env.Dir, Logger: s.env.Logger}); err != nil {
		return err
	}
	switch node := tryParse(s.text); s.kind {
	case component.KindConsumer:
		if s.consumer, err = s.factory.Consumer(specOf(profiler.KindConsumer, node)); err == nil {
			err = s.consumer.Open(ctx)
		}
	case component.KindProducer:
		if s.producer, err = s.factory.Producer(specOf(profiler.KindProducer, node)); err == nil { //nolint:contextcheck // building takes no context
			err = s.producer.Open(ctx)
		}
	case component.KindService:
		s.service, err = s.factory.Service(specOf(profiler.KindService, node)) //nolint:contextcheck // building takes no context
		pure, declares := s.service.(ports.PureService)
		s.mu.Lock()
		s.pure = declares && pure.Pure()
		s.mu.Unlock()
	}
	if err != nil {
		return component.Content(errors.Join(err, s.Close(ctx))) // so that the suite does not retry it
	}
	return nil
}

func (s *publicStep) Close(ctx context.Context) error {
	var errs []error
	for _, part := range []interface{ Close(context.Context) error }{s.consumer, s.service, s.producer} {
		if part != nil {
			errs = append(errs, part.Close(ctx))
		}
	}
	if s.factory != nil {
		errs = append(errs, s.factory.Close(ctx))
	}
	s.factory, s.consumer, s.service, s.producer = nil, nil, nil, nil
	return errors.Join(errs...)
}

func (s *publicStep) Restrict(component.Capabilities) component.Capabilities {
	s.mu.Lock()
	defer s.mu.Unlock()
	return component.Capabilities{Pure: s.pure}
}

func (s *publicStep) Receive(ctx context.Context) (*component.Delivery, error) {
	delivery, err := s.consumer.Receive(ctx)
	if err != nil {
		return nil, publicFailure(err)
	}
	parts, err := publicParts(delivery.Batch, &component.Message{})
	return &component.Delivery{ID: delivery.MessageID, Parts: parts, Digest: delivery.Digest, Fault: delivery.Fault, Settle: delivery.Settle}, err
}

func (s *publicStep) Produce(ctx context.Context, parts []*component.Message) error {
	return publicFailure(s.producer.Produce(ctx, engineBatch(parts)))
}

// originKey is the metadata by which a result is traced to its argument.
const originKey = "origin"

func (s *publicStep) Process(ctx context.Context, parts []*component.Message) (results []*component.Message, err error) {
	attempt := ports.Attempt{MessageID: parts[0].ID, Step: s.env.Step, Before: parts[0].Index, Term: parts[0].Term.String(), Repeated: parts[0].PossibleDuplicate}
	batches, err := s.service.Process(attempt.In(ctx), engineBatch(parts))
	for _, b := range batches {
		made, failed := publicParts(b, parts[0])
		results, err = append(results, made...), errors.Join(err, failed)
	}
	return results, publicFailure(err)
}

func engineBatch(parts []*component.Message) ports.Batch {
	var messages service.MessageBatch
	for i, part := range parts {
		m := service.NewMessage(part.Content)
		for key, value := range part.Metadata {
			m.MetaSetMut(key, value)
		}
		m.MetaSetMut(originKey, strconv.Itoa(i))
		m.MetaSetMut(ports.MetaPossibleDuplicate, strconv.FormatBool(part.PossibleDuplicate))
		messages = append(messages, m)
	}
	return message.NewBatch(messages)
}

func publicParts(from ports.Batch, model *component.Message) (parts []*component.Message, err error) {
	messages, err := message.From(from)
	for _, m := range messages {
		content, failed := m.AsBytes()
		part := model.Derive(content)
		part.Metadata = map[string]any{}
		_ = m.MetaWalkMut(func(key string, value any) error {
			part.Metadata[key] = value
			return nil
		})
		part.Origin, _ = strconv.Atoi(part.Meta(originKey))
		parts, err = append(parts, part), errors.Join(err, failed)
	}
	for _, failure := range from.Failures() {
		parts[failure.Part].Err = publicFailure(failure.Err)
	}
	return parts, err
}

func publicFailure(err error) error {
	if parts, is := errors.AsType[*ports.PartErrors](err); is {
		failed := maps.Clone(parts.Failed)
		for i, reason := range failed {
			failed[i] = publicFailure(reason)
		}
		return &component.PartErrors{Failed: failed}
	}
	switch {
	case ports.IsContent(err):
		return component.Content(err)
	case errors.Is(err, ports.ErrEndOfInput):
		return component.ErrEndOfInput
	}
	return err
}
