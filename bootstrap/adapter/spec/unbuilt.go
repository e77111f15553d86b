package spec

import (
	"errors"
	"iter"
	"slices"
	"strconv"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// Unbuilt are the parts of a valid adapter file that a machine cannot build.
type Unbuilt struct {
	// Workflows has the reasons by the ids. It includes all workflows that use one of the other parts.
	Workflows map[string]error
	// OnErrors are ids of channels, and Resources are items in the lists of Config.Resources.
	OnErrors  []string
	Resources []*yaml.Node
	HTTP      bool
}

// Count returns the number of parts.
func (u *Unbuilt) Count() int {
	count := len(u.Workflows) + len(u.OnErrors) + len(u.Resources)
	if u.HTTP {
		count++
	}
	return count
}

// Without returns the file as a machine runs it that cannot build some parts. Their workflows keep their places, with
// WorkflowConfig.Unbuilt. The other parts are left out.
func (c *Config) Without(u Unbuilt) *Config {
	whole := c.Whole()
	if u.Count() == 0 {
		return whole
	}
	part := *whole
	part.whole, part.Unbuilt, part.Channels = whole, u, slices.Clone(whole.Channels)
	part.Resources = whole.ResourcesWith(func(item *yaml.Node) bool { return !slices.Contains(u.Resources, item) })
	if u.HTTP {
		part.HTTP = nil
	}
	for i := range part.Channels {
		channel := &part.Channels[i]
		if slices.Contains(u.OnErrors, channel.ID) {
			channel.OnError, channel.Unbuilt = nil, true
		}
		channel.Workflows = slices.Clone(channel.Workflows)
		for k := range channel.Workflows {
			w := &channel.Workflows[k]
			w.Unbuilt = u.Workflows[w.ID]
		}
	}
	return &part
}

// Whole undoes Without.
func (c *Config) Whole() *Config {
	if c.whole != nil {
		return c.whole
	}
	return c
}

// Buildable returns the file without the workflows that have Unbuilt. The result is read-only.
func (c *Config) Buildable() *Config {
	part := *c
	part.Channels = slices.Clone(c.Channels)
	for i := range part.Channels {
		channel := &part.Channels[i]
		if slices.ContainsFunc(channel.Workflows, func(w WorkflowConfig) bool { return w.Unbuilt != nil }) {
			channel.Workflows = filtered(channel.Workflows, func(w *WorkflowConfig) bool { return w.Unbuilt == nil })
		}
	}
	return &part
}

// ResourceItems returns the items in the lists of Resources.
func (c *Config) ResourceItems() (items []*yaml.Node) {
	if c.Resources == nil {
		return nil
	}
	for _, list := range c.Resources.Content {
		if list.Kind == yaml.SequenceNode {
			items = append(items, list.Content...)
		}
	}
	return items
}

// ResourcesWith returns Resources with only some of their items.
func (c *Config) ResourcesWith(keep func(item *yaml.Node) bool) *yaml.Node {
	if c.Resources == nil {
		return nil
	}
	part := *c.Resources
	part.Content = slices.Clone(part.Content)
	for i, list := range part.Content {
		if list.Kind == yaml.SequenceNode {
			kept := *list
			kept.Content = slices.DeleteFunc(slices.Clone(list.Content), func(item *yaml.Node) bool { return !keep(item) })
			part.Content[i] = &kept
		}
	}
	return &part
}

// UnbuiltResources returns the resources that Without has left out, or nil.
func (c *Config) UnbuiltResources() *yaml.Node {
	if len(c.Unbuilt.Resources) == 0 {
		return nil
	}
	return c.whole.ResourcesWith(func(item *yaml.Node) bool { return slices.Contains(c.Unbuilt.Resources, item) })
}

// Doorkeeper returns the consumer that takes the place of that of an unbuilt workflow.
func (c *WorkflowConfig) Doorkeeper() ports.Spec {
	consumer := c.Consumer
	consumer.Unbuilt = true
	return consumer
}

// Definitions returns what the file sets for each workflow, by its channel and id: its settings, its components, and the on-errors above it.
func (c *Config) Definitions() map[[2]string][]*yaml.Node {
	all := map[[2]string][]*yaml.Node{}
	for _, channel := range c.Channels {
		for i := range channel.Workflows {
			w := &channel.Workflows[i]
			nodes := []*yaml.Node{w.written, w.Consumer.Node}
			for _, step := range w.Steps() {
				nodes = append(nodes, step.Node)
			}
			nodes = slices.Concat(nodes, channel.OnError.definition(), c.OnError.definition())
			all[[2]string{channel.ID, w.ID}] = slices.DeleteFunc(nodes, func(n *yaml.Node) bool { return n == nil })
		}
	}
	return all
}

func (h *ErrorHandler) definition() (nodes []*yaml.Node) {
	if h != nil {
		for _, flag := range []bool{h.Store, h.Source, h.Pass, h.Original} {
			nodes = append(nodes, &yaml.Node{Kind: yaml.ScalarNode, Value: strconv.FormatBool(flag)})
		}
	}
	for _, step := range h.Steps() {
		nodes = append(nodes, step.Node)
	}
	return nodes
}

// Precedes reports whether a node of this file is the same as one of a later version, in which variables may have lost their values.
func (c *Config) Precedes(own, later *yaml.Node) bool {
	if Equal(own, later) {
		return true
	}
	if len(c.variables) == 0 || later == nil {
		return false
	}
	completed := clone(later)
	(&reader{}).replaceFromFiles(completed, c.variables)
	return Equal(own, completed)
}

// Completes reports whether this file has a workflow of an earlier version with the same settings, apart from variables that it lacked.
func (c *Config) Completes(earlier *WorkflowConfig) bool {
	return slices.ContainsFunc(c.workflows(), func(w *WorkflowConfig) bool {
		return w.Consumer.Path == earlier.Consumer.Path && c.Precedes(w.written, earlier.written) && c.Precedes(w.Consumer.Node, earlier.Consumer.Node)
	})
}

func clone(n *yaml.Node) *yaml.Node {
	copied := *n
	copied.Content = make([]*yaml.Node, len(n.Content))
	for i, child := range n.Content {
		copied.Content[i] = clone(child)
	}
	return &copied
}

// progress is how far a reader has come.
type progress struct{ faults, unset, resources int }

// leaveToCheck moves the errors of a workflow that lacks a variable to WorkflowConfig.Incomplete. The resources of its Benthos file are
// left out, because other workflows must not use them with empty values.
func (r *reader) leaveToCheck(w *WorkflowConfig, v values, began progress, http *yaml.Node) {
	identified := !slices.Contains(r.unknownValue, v["id"]) && !slices.Contains(r.unknownValue, v["nodes"])
	if r.unset == began.unset || !identified || r.more > 0 || r.tooLarge {
		return
	}
	w.Incomplete = errors.Join(r.faults[began.faults:]...)
	r.faults, r.resources, r.http = r.faults[:began.faults], r.resources[:began.resources], http
}

// CheckSteps is Check for components that are taken out of their file.
func CheckSteps(factory ports.Factory, steps iter.Seq[ports.Spec]) error {
	var faults []error
	for step := range steps {
		found, err := checkSpec(factory, step)
		faults = append(append(faults, found...), err)
	}
	return errors.Join(faults...)
}
