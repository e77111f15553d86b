package components

import (
	"strconv"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/nested"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// inner is a registered service inside a processor of Benthos.
type inner struct {
	nested.Site
	definition component.Definition
	spec       ports.Spec
}

// layout separates the resolved configuration of a component of Benthos from the registered services inside it.
func (f *Factory) layout(spec ports.Spec, node *yaml.Node) (layout nested.Layout, inside []inner) {
	layout = nested.Find(node, func(name string) bool {
		_, registered := f.definition(ports.Spec{Kind: profiler.KindService, Type: name})
		return registered
	})
	for i, site := range layout.Sites {
		one, number := inner{Site: site, spec: spec}, "/"+strconv.Itoa(i+1) // no id in a file contains a slash
		one.spec.Kind, one.spec.Type, one.spec.Node = profiler.KindService, site.Type, site.Node
		one.spec.ID, one.spec.Path = spec.ID+number, spec.Path+number
		one.definition, _ = f.definition(one.spec)
		inside = append(inside, one)
	}
	return layout, inside
}

// readNested builds the registered services inside a component of Benthos.
func (f *Factory) readNested(source document.Source, spec ports.Spec, node *yaml.Node) (config part, faults []error) {
	layout, inside := f.layout(spec, node)
	config = part{node: layout.Running, checked: layout.Checked}
	if spec.Kind != profiler.KindService {
		return config, misplaced(source, spec.Kind.String(), inside)
	}
	for _, one := range inside {
		instance, wrong := f.instance(one.definition, one.spec, one.Node)
		if faults = append(faults, wrong...); instance == nil {
			continue
		}
		service := instance.Service()
		if one.Loop != "" && !service.Pure() {
			faults = append(faults, source.Fault(one.Node.Line, "service %s: cannot stand inside %s, because it has one key for each part; "+
				"to repeat it after a failure, set retry: {steps: all} for the workflow", one.Type, one.Loop))
		}
		config.inside = append(config.inside, service)
	}
	return config, faults
}

// misplaced reports registered services outside the services of a workflow, where a part has no message id or term yet, or no single step.
func misplaced(source document.Source, what string, inside []inner) (faults []error) {
	for _, one := range inside {
		faults = append(faults, source.Fault(one.Node.Line, "%s: the service %s cannot stand here; move it to the services of the workflow, "+
			"where it may be inside branch, switch or try", what, one.Type))
	}
	return faults
}

// checkResources reports what is wrong with the resources. The registry must be filled.
func (f *Factory) checkResources(source document.Source, resources *yaml.Node) []error {
	if resources == nil {
		return nil
	}
	if _, inside := f.layout(ports.Spec{}, resources); len(inside) > 0 {
		return misplaced(source, "resources", inside)
	}
	return f.runtime.CheckResources()
}

// processor makes a service that Benthos runs.
func (f *Factory) processor(spec ports.Spec, node *yaml.Node, inside []*bridge.Service) (ports.Service, error) {
	outer, err := benthos.NewService(f.runtime, spec.Path, node)
	switch {
	case err != nil:
		return nil, err
	case len(inside) == 0:
		return outer, nil
	}
	return nested.NewStep(outer, inside, f.secrets.Error), nil
}
