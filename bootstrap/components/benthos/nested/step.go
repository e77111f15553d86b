package nested

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Outer is the processor around the services, built from Layout.Running.
type Outer interface {
	ports.Service
	Merges() bool
}

// Step is a processor together with the registered services inside it. It is safe for concurrent use.
type Step struct {
	Outer
	services []*bridge.Service
	hide     func(error) error
	// inUse is locked for reading during each call of a service: a processor may still run after an interrupted Process has returned.
	inUse sync.RWMutex
}

// NewStep takes over a processor and the service of each of its sites. hide removes secrets from an error before a catch can read it.
func NewStep(outer Outer, services []*bridge.Service, hide func(error) error) *Step {
	return &Step{Outer: outer, services: services, hide: hide}
}

// Process implements ports.Service. If a service is fenced or the node has lost its role, the whole step ends with that error, which no
// catch can remove.
func (s *Step) Process(ctx context.Context, batch ports.Batch) ([]ports.Batch, error) {
	running, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	c := &call{step: s, parts: batch.Parts(), abort: abort}
	batches, err := s.Outer.Process(context.WithValue(running, callKey{}, c), batch)
	if cause := context.Cause(running); endsTerm(cause) {
		return nil, cause
	}
	if err == nil && ctx.Err() != nil { // a catch may have removed the failure of an interrupted service
		return nil, ctx.Err()
	}
	return batches, err
}

// Pure implements ports.Service.
func (*Step) Pure() bool { return false }

// Merges implements ports.Service.
func (s *Step) Merges() bool {
	return s.Outer.Merges() || slices.ContainsFunc(s.services, (*bridge.Service).Merges)
}

func endsTerm(err error) bool {
	return errors.Is(err, component.ErrFenced) || errors.Is(err, component.ErrNotLeading)
}

// Close closes the processor and the services.
func (s *Step) Close(ctx context.Context) error {
	errs := []error{s.Outer.Close(ctx)}
	s.inUse.Lock()
	defer s.inUse.Unlock()
	for _, service := range s.services {
		errs = append(errs, service.Close(ctx))
	}
	return errors.Join(errs...)
}
