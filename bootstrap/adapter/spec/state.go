package spec

import (
	"fmt"
	"iter"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/configerr"
	"github.com/understudy-ha/understudy/profiler"
)

// KeepsState names a setting or a component by which the workflow keeps state between messages in the mirror. It returns "" if there is
// none. handlers are the on-errors that apply to the workflow, and may contain nil.
func (c *WorkflowConfig) KeepsState(traits func(ports.Spec) ports.Traits, handlers ...*ErrorHandler) string {
	switch {
	case c.Consumer.OrderBy != nil:
		return c.orderedBy()
	case c.Remember > 0 && !c.impliesRemember:
		return "remember"
	case c.Consumer.MessageID != nil && c.Consumer.Node != nil && traits(c.Consumer).Aliases:
		return "message-id with the consumer " + c.Consumer.Type
	}
	for s := range c.withHandlers(handlers) {
		if s.Node != nil && s.Type != "" && traits(*s).KeepsState {
			return fmt.Sprintf("the %s %s", s.Kind, s.Type)
		}
	}
	return ""
}

// withHandlers yields the consumer, the services and the producer, and then the steps of the on-errors.
func (c *WorkflowConfig) withHandlers(handlers []*ErrorHandler) iter.Seq[*ports.Spec] {
	return func(yield func(*ports.Spec) bool) {
		more := yield(&c.Consumer)
		for i := range c.Services {
			more = more && yield(&c.Services[i].Spec)
		}
		more = more && yield(&c.Producer)
		for _, h := range handlers {
			steps := h.Steps()
			for i := range steps {
				more = more && yield(&steps[i])
			}
		}
	}
}

// Counters returns the sorted names of those that the services of the workflow and of its on-errors use. handlers are as for KeepsState.
func (c *WorkflowConfig) Counters(factory ports.Factory, handlers ...*ErrorHandler) (names []string) {
	for s := range c.withHandlers(handlers) {
		if s.Kind == profiler.KindService && s.Node != nil && s.Type != "" && traitsOf(factory, *s).KeepsState {
			names = append(names, factory.Inspect(*s).Conduct.Counters...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Stateful is a workflow that keeps state between messages.
type Stateful struct {
	Workflow *WorkflowConfig
	// By is the result of WorkflowConfig.KeepsState.
	By string
	// Counters is the result of WorkflowConfig.Counters.
	Counters []string
}

// Errorf returns an error that begins with the place of the workflow, and with what keeps its state.
func (s Stateful) Errorf(format string, args ...any) error {
	at := s.Workflow.Consumer
	return configerr.At(at.File, at.Node.Line, "workflow %s: %s keeps state in the mirror, %s", s.Workflow.ID, s.By, fmt.Sprintf(format, args...))
}

// Stateful returns the workflows that keep state between messages. The components must have passed their checks.
func (c *Config) Stateful(factory ports.Factory) (all []Stateful) {
	traits := func(s ports.Spec) ports.Traits { return traitsOf(factory, s) }
	for _, channel := range c.Channels {
		for i := range channel.Workflows {
			w := &channel.Workflows[i]
			if by := w.KeepsState(traits, w.OnError, channel.OnError, c.OnError); by != "" && w.Consumer.Node != nil {
				all = append(all, Stateful{Workflow: w, By: by, Counters: w.Counters(factory, w.OnError, channel.OnError, c.OnError)})
			}
		}
	}
	return all
}

// checkState reports the workflows that keep state, but have no mirror.
func checkState(cfg *Config, factory ports.Factory) (faults []error) {
	for _, s := range cfg.Stateful(factory) {
		if s.Workflow.AllNodes {
			faults = append(faults, s.Errorf("which a workflow with nodes: all does not have; set nodes: master"))
		}
	}
	return faults
}
