// Package native defines registered services that work on the engine's own messages: xml, xsd, xslt, csv, format_csv, charset, command and
// subflow.
//
// Such a service has a component.Spec and a constructor like any other. A workflow runs it as a processor of Benthos (see Register), so
// it can stand wherever a processor can, and parsed content reaches it without being encoded. Through component.Service, as the
// conformance suite and a plugin call it, its messages are converted.
package native

import (
	"context"
	"errors"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Each handles one part. It is called concurrently.
type Each func(context.Context, *service.Message) (service.MessageBatch, error)

// Merge makes one part of one or more. The result is a copy of the first. It is called concurrently.
type Merge func(context.Context, service.MessageBatch) (*service.Message, error)

// Define returns the definition of a service that handles each part by itself.
func Define(spec component.Spec, create func(*component.Config, component.Env) (Each, error)) component.Definition {
	return component.DefineService(spec, func(config *component.Config, env component.Env) (*Service, error) {
		each, err := create(config, env)
		return &Service{Each: each, pure: spec.Capabilities.Pure}, err
	})
}

// DefineMerge returns the definition of a service that merges parts.
func DefineMerge(spec component.Spec, create func(*component.Config, component.Env) (Merge, error)) component.Definition {
	spec.Merges = true
	return component.DefineService(spec, func(config *component.Config, env component.Env) (*Service, error) {
		merge, err := create(config, env)
		return &Service{Merge: merge, pure: spec.Capabilities.Pure}, err
	})
}

// Service is an instance of such a definition. One of Each and Merge is set.
type Service struct {
	Each  Each
	Merge Merge
	pure  bool
	// container is nil unless the service has processors.
	container *container
}

// Open implements component.Service.
func (s *Service) Open(context.Context) (err error) {
	if s.container != nil {
		s.Each, err = s.container.open()
	}
	return err
}

// Close implements component.Service.
func (s *Service) Close(ctx context.Context) error {
	if s.container == nil {
		return nil
	}
	return s.container.close(ctx)
}

// Process implements component.Service.
func (s *Service) Process(ctx context.Context, parts []*component.Message) (results []*component.Message, err error) {
	given := make(service.MessageBatch, len(parts))
	for i, part := range parts {
		given[i] = service.NewMessage(part.Content)
		for key, value := range part.Metadata {
			given[i].MetaSetMut(key, value)
		}
	}
	if s.Merge != nil && len(parts) > 0 {
		merged, err := s.Merge(ctx, given)
		if err != nil {
			return nil, s.classify(err)
		}
		return []*component.Message{derive(parts[0], merged)}, nil
	}
	for i, part := range parts {
		made, err := s.Each(ctx, given[i])
		if err != nil {
			part.Err, results = s.classify(err), append(results, part)
			continue
		}
		for _, m := range made {
			results = append(results, derive(part, m))
		}
	}
	return results, nil
}

// classify decides as the engine does for a processor: a pure service can fail only because of the content or an interruption.
func (s *Service) classify(err error) error {
	interrupted := errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
	if component.IsContent(err) || s.pure && !interrupted {
		return component.Content(err)
	}
	return err
}

func derive(origin *component.Message, m *service.Message) *component.Message {
	content, _ := m.AsBytes() // Benthos never returns an error
	part := origin.Derive(content)
	part.Metadata = map[string]any{}
	_ = m.MetaWalkMut(func(key string, value any) error { // the walk ends with the first error, and there is none
		part.Metadata[key] = value
		return nil
	})
	return part
}
