package components

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// ConnectionTest tries the server of one component.
type ConnectionTest struct {
	Kind       profiler.Kind
	Path, Type string
	// Run builds an instance, which is never opened. The error matches component.ErrNoConnectionTest if the component has no test.
	Run func(ctx context.Context) error
}

// ConnectionTests returns a test for a component that has passed Check. For a producer with members it returns one for each, and for a
// component of Benthos one for each registered service and HTTP client inside it, if there are any.
func (f *Factory) ConnectionTests(spec ports.Spec) (tests []ConnectionTest) {
	specs := []ports.Spec{spec}
	if f.hasMembers(spec) {
		specs, _ = f.members(spec) // Check has reported the faults
	}
	for _, spec := range specs {
		node, _ := f.resolve(spec)
		f.secrets.Learn(node)
		f.secrets.LearnVariables(spec.Node, f.options.LookupEnv)
		sites := []inner{{spec: spec}}
		if definition, registered := f.definition(spec); registered {
			sites[0].definition, sites[0].Node = definition, node
		} else if _, inside := f.layout(spec, node); len(inside) > 0 {
			sites = inside
		}
		if clients := f.httpTests(spec, node); len(clients) > 0 && spec.Kind != profiler.KindConsumer {
			sites = slices.DeleteFunc(sites, func(site inner) bool { return site.Node == nil })
			for i, test := range clients {
				path := spec.Path
				if len(clients) > 1 {
					path += "#" + strconv.Itoa(i+1)
				}
				tests = append(tests, ConnectionTest{Kind: spec.Kind, Path: path, Type: typeHTTP, Run: func(ctx context.Context) error {
					return f.secrets.Error(test(ctx))
				}})
			}
		}
		for _, site := range sites {
			tests = append(tests, ConnectionTest{Kind: site.spec.Kind, Path: site.spec.Path, Type: site.spec.Type, Run: func(ctx context.Context) error {
				return f.secrets.Error(f.testConnection(ctx, site))
			}})
		}
	}
	return tests
}

func (f *Factory) testConnection(ctx context.Context, site inner) error {
	if site.Node == nil {
		return component.ErrNoConnectionTest
	}
	instance, faults := f.instance(site.definition, site.spec, site.Node)
	if len(faults) > 0 {
		return errors.Join(faults...)
	}
	return component.TestConnection(ctx, instance.Component)
}
