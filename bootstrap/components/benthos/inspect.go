package benthos

import "gopkg.in/yaml.v3"

// SelfContained reports whether a processor works on the message alone.
func (r *Runtime) SelfContained(node *yaml.Node) bool { return r.processorReach(node) == reachNothing }

// Configurations returns a component's configuration, and those of the resources that it uses.
func (r *Runtime) Configurations(node *yaml.Node) []*yaml.Node { return r.withResources(node) }
