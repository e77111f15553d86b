// Package bridgetest builds components for tests that drive them through the ports of the engine.
package bridgetest

import (
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Try builds a component from lines of YAML.
func Try(definition component.Definition, env component.Env, lines ...string) (*bridge.Instance, error) {
	node, err := component.ParseYAML(strings.Join(lines, "\n"))
	if err != nil {
		return nil, err
	}
	return bridge.Build(definition, component.Parse(definition.Spec.Options, node, env.Dir), env)
}

// Build is Try for valid options.
func Build(t testing.TB, definition component.Definition, env component.Env, lines ...string) *bridge.Instance {
	t.Helper()
	instance, err := Try(definition, env, lines...)
	if err != nil {
		t.Fatal(err)
	}
	return instance
}

// Of returns a definition whose constructor returns an instance that the test has made.
func Of(definition component.Definition, instance component.Component) component.Definition {
	definition.New = func(*component.Config, component.Env) (component.Component, error) { return instance, nil }
	return definition
}
