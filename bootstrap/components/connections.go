package components

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// ConnectionTest tries the server of one component.
type ConnectionTest struct {
	Kind       profiler.Kind
	Path, Type string
	// Local is set if the component uses no server.
	Local bool
	// Run tests an instance that is never opened. The error matches component.ErrNoConnectionTest if the component has no test. A Local
	// test runs every few seconds, and keeps its instance. Any other builds one for each run, which reads the current keys and certificates.
	// Calls must not overlap.
	Run func(ctx context.Context) error
	// Caveats returns what the last successful Run has found the server to lack. It is nil for a component without a test.
	Caveats func() []string
	// Write is the same for a component.WriteTester.
	Write func(ctx context.Context) (notes []string, err error)
}

// caveatReporter is a component whose connection test also finds the safeguards that its server lacks.
type caveatReporter interface {
	// TestServer is TestConnection, and also returns a sentence for each missing safeguard.
	TestServer(ctx context.Context) (caveats []string, err error)
}

func testServer(ctx context.Context, instance component.Component) (caveats []string, err error) {
	if reporter, is := instance.(caveatReporter); is {
		return reporter.TestServer(ctx)
	}
	return nil, component.TestConnection(ctx, instance)
}

// ConnectionTests returns the tests for a component that has passed Check: one for each branch, registered service and HTTP client inside
// it, or else one for the component itself.
func (f *Factory) ConnectionTests(spec ports.Spec) []ConnectionTest {
	return f.analyzer.connectionTests(f.Steps(spec))
}

func (a *analyzer) connectionTests(s *steptree.Step) (tests []ConnectionTest) {
	add := func(path, name string, instance func() (component.Component, error)) {
		local, tested := a.declared(s).Local, instance
		if local {
			tested = keepInstance(instance)
		}
		var caveats []string
		tests = append(tests, ConnectionTest{Kind: s.Kind, Path: path, Type: name, Local: local, Run: func(ctx context.Context) error {
			made, err := tested()
			if err == nil {
				caveats, err = testServer(ctx, made)
			}
			return a.secrets.Error(err)
		}, Caveats: func() []string { return caveats }, Write: func(ctx context.Context) (notes []string, err error) {
			made, err := instance()
			if err == nil {
				notes, err = component.TestWrite(ctx, made)
			}
			return notes, a.secrets.Error(err)
		}})
	}
	var inside []*steptree.Step
	switch {
	case s.Routes:
		inside = s.Branches
	case s.Definition != nil:
		add(s.Path, s.Type, func() (component.Component, error) { return a.withoutExpressions(s) })
	case s.Kind != profiler.KindConsumer:
		of, _ := a.types.nativeType(ports.Spec{Kind: s.Kind, Type: typeHTTP})
		clients := benthos.OptionsOf(of.Spec.Name, s.Node)
		for i, options := range clients {
			path := s.Path
			if len(clients) > 1 {
				path += "#" + strconv.Itoa(i+1)
			}
			add(path, typeHTTP, func() (component.Component, error) { return componentOf(of.Parse(options, a.env(s))) })
		}
		inside = s.Registered()
	}
	for _, inner := range inside {
		tests = append(tests, a.connectionTests(inner)...)
	}
	if len(tests) == 0 {
		add(s.Path, s.Type, func() (component.Component, error) {
			if of, is := a.types.nativeType(s.Spec); is && s.Kind == profiler.KindProducer && s.Type == "file" {
				return componentOf(of.Parse(s.Options, a.env(s)))
			}
			return nil, component.ErrNoConnectionTest
		})
	}
	return tests
}

// withoutExpressions builds a step with a Definition for a test. A test evaluates no expressions, and compiling them costs most of a build.
func (a *analyzer) withoutExpressions(s *steptree.Step) (component.Component, error) {
	built, err := s.Definition.BuildParsed(a.options(s), a.env(s))
	return built, errors.Join(optionFaults(a.source(s.File), fmt.Sprintf("%s %s", s.Kind, s.Type), err, s.Node.Line)...)
}

func componentOf(instance *bridge.Instance, err error) (component.Component, error) {
	if err != nil {
		return nil, err
	}
	return instance.Component, nil
}

// keepInstance calls build until it has succeeded once.
func keepInstance(build func() (component.Component, error)) func() (component.Component, error) {
	var kept component.Component
	return func() (component.Component, error) {
		if kept != nil {
			return kept, nil
		}
		made, err := build()
		if err == nil {
			kept = made
		}
		return made, err
	}
}
