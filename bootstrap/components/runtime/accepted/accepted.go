// Package accepted passes the risks in a workflow's setting accept to a built-in component that can detect them only in its messages.
package accepted

import (
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Scope returns the Env.Own of a component whose workflow accepts these risks.
func Scope(risks ports.Risk) *component.Scope {
	scope := &component.Scope{}
	component.Shared(scope, func() *ports.Risk { return &risks })
	return scope
}

// Has reports whether the workflow of a component accepts a risk.
func Has(env component.Env, risk ports.Risk) bool {
	return *component.Shared(env.Own, func() *ports.Risk { return new(ports.Risk) })&risk != 0
}
