// Package nativetest builds the services of package native for tests.
package nativetest

import (
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/components/benthos/native"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Build makes the service with this name from options in YAML, as a workflow does.
func Build(definitions []component.Definition, name, options string, env component.Env) (*native.Service, error) {
	for _, definition := range definitions {
		if definition.Spec.Name != name {
			continue
		}
		spec, err := native.ConfigSpec(definition.Spec)
		if err != nil {
			return nil, err
		}
		parsed, err := spec.ParseYAML(options, nil)
		if err != nil {
			return nil, err
		}
		return native.Build(definition, parsed, env)
	}
	return nil, fmt.Errorf("there is no service %s", name)
}
