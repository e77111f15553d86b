package components

import (
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/guard"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/uncaught"
	"github.com/understudy-ha/understudy/profiler"
)

// isStrict reports whether the rule of package uncaught applies to a step. It does not inside of a branch that is meant for failed parts.
func isStrict(s *steptree.Step) bool {
	return s.Errors == ports.ErrorsStrict && s.Closest(func(inner *steptree.Step) bool {
		return inner.Parent != nil && uncaught.Branches(inner.Parent.Node)[inner.Node]
	}) == nil
}

// handles reports whether the errors of earlier services have to reach a step under that rule. A log is no reason: the node logs a failure
// too, and can still retry it.
func (a *analyzer) handles(s *steptree.Step) bool {
	if s.Kind == profiler.KindProducer {
		return a.runtime.Handlers().OutputHandles(s.Node)
	}
	return s.Kind == profiler.KindService && s.Type != "log" && a.runtime.Handlers().Handles(s.Node)
}

// failedParts returns what a producer without branches does with a failed part. node is its configuration.
func (a *analyzer) failedParts(s *steptree.Step, node *yaml.Node) guard.Failed {
	catches := func(outer *steptree.Step) bool { return outer != s && outer.Chooses() && a.runtime.Catches(outer.Node) }
	switch {
	case isStrict(s) && !a.runtime.Handlers().OutputHandles(node):
		return guard.FailedRefused
	case a.runtime.Catches(node) || s.Closest(catches) != nil:
		return guard.FailedHandled
	}
	return guard.FailedWritten
}
