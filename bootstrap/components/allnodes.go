package components

import (
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// checkOnAllNodes reports why a valid component cannot be in a workflow with nodes: all.
func (f *Factory) checkOnAllNodes(spec ports.Spec, config part) []error {
	fault := func(format string, args ...any) []error {
		return []error{f.source(spec.File).Fault(spec.Node.Line, spec.Kind.String()+" "+spec.Type+": "+format, args...)}
	}
	if config.served {
		return fault("the server of adapter.http listens only on the master; with nodes: all, give the %s an address", spec.Kind)
	}
	if spec.Kind != profiler.KindConsumer {
		return nil
	}
	instance := config.instance
	if instance == nil {
		var err error
		if instance, err = f.direct(f.http.Server, spec, config.node); err != nil {
			return []error{err}
		}
	}
	if instance != nil && component.CapabilitiesOf(instance.Spec, instance.Component).SharesWork {
		return nil
	}
	return fault("nodes: all needs a source that shares out its messages and redelivers them, such as kafka, jetstream, an amqp queue or http, " +
		"and this one would give every node the same messages. Use one reader and many workers: read it in a workflow with nodes: master that " +
		"publishes to a broker, and consume from the broker on all nodes")
}
