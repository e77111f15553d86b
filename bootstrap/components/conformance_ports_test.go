package components_test

import (
	"context"
	"errors"
	"strconv"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/plugins/component/componenttest"
	"github.com/understudy-ha/understudy/profiler"
)

// This file puts services that are built on Benthos behind the public API, so that the conformance suite can drive them.

func init() {
	componenttest.ServeIfPlugin(append(components.Builtin(), asPublic())...)
}

// asPublic returns a definition whose option step is any service of an adapter file.
func asPublic() component.Definition {
	spec := component.Spec{Kind: component.KindService, Name: "step", Summary: "Any built-in component.", Options: []component.Option{
		{Name: "step", Type: component.TypeString, Doc: "The component, as YAML."},
	}}
	spec.Capabilities.Pure = true
	return component.Definition{Spec: spec, New: func(config *component.Config, env component.Env) (component.Component, error) {
		return &publicStep{text: config.String("step"), env: env}, nil
	}}
}

// publicStep builds its component in Open, as the engine builds a new one for each start of a workflow.
type publicStep struct {
	text string
	env  component.Env

	factory *components.Factory
	service ports.Service
	mu      sync.Mutex
	pure    bool // guarded by mu
}

func (s *publicStep) Open(ctx context.Context) (err error) {
	//nolint:contextcheck // building takes no context
	if s.factory, err = components.New(components.Options{File: "adapter.yaml", Dir: s.env.Dir, Logger: s.env.Logger}); err != nil {
		return err
	}
	s.service, err = s.factory.Service(specOf(profiler.KindService, tryParse(s.text)))
	s.mu.Lock()
	s.pure = s.service.Pure()
	s.mu.Unlock()
	if err != nil {
		return component.Content(errors.Join(err, s.Close(ctx))) // so that the suite does not retry it
	}
	return nil
}

func (s *publicStep) Close(ctx context.Context) error {
	var errs []error
	if s.service != nil {
		errs = append(errs, s.service.Close(ctx))
	}
	if s.factory != nil {
		errs = append(errs, s.factory.Close(ctx))
	}
	s.factory, s.service = nil, nil
	return errors.Join(errs...)
}

func (s *publicStep) Restrict(component.Capabilities) component.Capabilities {
	s.mu.Lock()
	defer s.mu.Unlock()
	return component.Capabilities{Pure: s.pure}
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
	if component.IsContent(err) {
		return component.Content(err)
	}
	return err
}
