// Package produce has the service that gives a message to a producer in the middle of a workflow, and passes it on unchanged.
package produce

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/exact"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/expression"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/need"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Definition returns the service. It has one option for each producer among the definitions.
func Definition(definitions []component.Definition) component.Definition {
	producers := map[string]component.Definition{}
	spec := component.Spec{Name: "produce", Summary: "Gives each part to a producer, and passes it on unchanged."}
	for _, d := range definitions {
		if d.Spec.Kind == component.KindProducer && !d.Spec.RendersTemplates {
			producers[d.Spec.Name] = d
			spec.Options = append(spec.Options, component.Option{
				Name: d.Spec.Name, Type: component.TypeObject, Options: d.Spec.Options, Doc: "The producer has its usual options.",
			})
		}
	}
	return component.DefineService(spec, func(options *component.Config, env component.Env) (*Service, error) {
		names := slices.Sorted(maps.Keys(producers))
		chosen := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !options.Has(name) })
		if len(chosen) != 1 {
			return nil, fmt.Errorf("set exactly one of %s", strings.Join(names, ", "))
		}
		name := chosen[0]
		definition, own := producers[name], options.Object(name)
		if definition.Traits != nil && definition.Traits(own).Gathers > 0 {
			return nil, fmt.Errorf("%s: a producer that collects messages cannot be a service; make it the producer of a workflow", name)
		}
		built, err := definition.BuildParsed(own, env)
		producer, _ := built.(component.Producer) // BuildParsed has checked the kind
		return &Service{Producer: producer, prefix: name + "."}, err
	}).Declaring(func(options *component.Config, env component.Env) (declared component.Declaration) {
		for name, definition := range producers {
			if options.Has(name) && definition.Declare != nil {
				declared.Notes = definition.Declare(options.Object(name), env).Notes
			}
		}
		return declared
	})
}

// Service calls its producer. It is safe for concurrent use.
type Service struct {
	component.Producer
	// prefix is before the names of the producer's options in the service's configuration.
	prefix string
}

// Process implements component.Service. A part that the producer refuses carries the failure.
func (s *Service) Process(ctx context.Context, parts []*component.Message) ([]*component.Message, error) {
	given := make([]*component.Message, len(parts))
	for i, part := range parts {
		given[i] = s.asMessage(ports.CallOf(ctx).Attempt, part)
	}
	err := s.Produce(ctx, given)
	failures, named := errors.AsType[*component.PartErrors](err)
	if err != nil && !named {
		return nil, err
	}
	for i, part := range parts {
		if part.Answer = given[i].Answer; named {
			part.Err = failures.Failed[i]
		}
	}
	return parts, nil
}

// asMessage makes a whole message of a part. Its id names the step and the part, so that the receiver can distinguish this step's write from any
// other.
func (s *Service) asMessage(attempt ports.Attempt, part *component.Message) *component.Message {
	whole := *part
	whole.ID, whole.Index, whole.Total = part.Key, 0, 1
	if attempt.MessageID != "" {
		whole.ID = attempt.PartID(part.Index)
	}
	whole.Evaluated = map[string]component.Evaluation{}
	for option, result := range part.Evaluated {
		if name, own := strings.CutPrefix(option, s.prefix); own {
			whole.Evaluated[name] = result
		}
	}
	return &whole
}

// TestConnection implements component.ConnectionTester.
func (s *Service) TestConnection(ctx context.Context) error {
	return component.TestConnection(ctx, s.Producer)
}

// Evaluates implements expression.Evaluator.
func (s *Service) Evaluates() bool {
	own, is := s.Producer.(expression.Evaluator)
	return is && own.Evaluates()
}

// ReadColumns implements expression.Evaluator.
func (s *Service) ReadColumns(rows exact.Rows) error {
	if own, is := s.Producer.(expression.Evaluator); is {
		return own.ReadColumns(rows)
	}
	return nil
}

// PreviewParts implements components.PartsPreviewer for a producer whose values the options do not show.
func (s *Service) PreviewParts(parts []*component.Message) func(context.Context, *component.Message) (map[string]string, error) {
	if own, is := s.Producer.(interface {
		PreviewParts([]*component.Message) func(context.Context, *component.Message) (map[string]string, error)
	}); is && s.Evaluates() {
		return own.PreviewParts(parts)
	}
	return nil
}

// Needs implements need.Declarer.
func (s *Service) Needs() []need.Need { return need.Of(s.Producer) }

// TestWrite implements component.WriteTester.
func (s *Service) TestWrite(ctx context.Context) ([]string, error) {
	return component.TestWrite(ctx, s.Producer)
}
