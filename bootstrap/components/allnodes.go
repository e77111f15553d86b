package components

import (
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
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
	if usesRefreshToken(config.node) {
		return fault("with nodes: all each node would use the OAuth 2 refresh token, and one use may invalidate it for the others; log in with " +
			"client credentials, or move this step to a workflow with nodes: master")
	}
	if spec.Kind != profiler.KindConsumer {
		return nil
	}
	instance := config.instance
	if instance == nil {
		var err error
		if instance, err = f.direct(spec, config.node); err != nil {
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

// usesRefreshToken reports whether an HTTP client in a component logs in with an OAuth 2 refresh token.
func usesRefreshToken(node *yaml.Node) bool {
	return slices.ContainsFunc(benthos.OptionsOf("oauth2", node), func(options *yaml.Node) bool {
		var login struct {
			Enabled bool
			Params  map[string][]string `yaml:"endpoint_params"`
		}
		return options.Decode(&login) == nil && login.Enabled && slices.Contains(login.Params["grant_type"], "refresh_token")
	})
}
