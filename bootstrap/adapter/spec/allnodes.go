package spec

import (
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// checkAllNodes reports the settings of a workflow with nodes: all that need the mirror.
func (r *reader) checkAllNodes(w *WorkflowConfig, v values, path string) {
	const why = "a workflow with nodes: all has no mirror, because its source keeps each message until it is done"
	for _, key := range []string{"window", "on-takeover", "max-takeovers"} {
		if n, set := v[key]; set {
			r.fault(n, path+"."+key, "%s; remove this setting", why)
		}
	}
	if w.Acknowledge == AcknowledgeEarly && v["acknowledge"] != nil { // order-by implies it
		r.fault(v["acknowledge"], path+".acknowledge", "%s; remove this setting", why)
	}
	if i := slices.IndexFunc(w.Services, func(s ServiceConfig) bool { return s.Checkpoint }); i >= 0 {
		r.fault(v["nodes"], path+".nodes", "%s; remove checkpoint from the service %s", why, w.Services[i].ID)
	}
}

// HasAllNodes reports whether a workflow has nodes: all.
func (c *Config) HasAllNodes() bool { return len(c.OnAllNodes()) > 0 }

// OnAllNodes returns the ids of the workflows with nodes: all.
func (c *Config) OnAllNodes() (ids []string) {
	for _, w := range c.workflows() {
		if w.AllNodes {
			ids = append(ids, w.ID)
		}
	}
	return ids
}

// ForAllNodes returns the part of the file that every node runs: the workflows with nodes: all, and the on-errors above them. It has no
// channels if there is no such workflow.
func (c *Config) ForAllNodes() *Config {
	part := *c
	part.Channels, part.OnError = nil, nil
	for _, channel := range c.Channels {
		channel.Workflows = filtered(channel.Workflows, func(w *WorkflowConfig) bool { return w.AllNodes })
		if len(channel.Workflows) > 0 {
			channel.OnError = channel.OnError.withAllNodes(true)
			part.Channels, part.OnError = append(part.Channels, channel), c.OnError.withAllNodes(true)
		}
	}
	return &part
}

// filtered returns a new list of the workflows to keep. It copies no others, because a WorkflowConfig is large.
func filtered(workflows []WorkflowConfig, keep func(*WorkflowConfig) bool) (kept []WorkflowConfig) {
	for i := range workflows {
		if keep(&workflows[i]) {
			kept = append(kept, workflows[i])
		}
	}
	return kept
}

// ForMaster returns the file as the master runs it. A workflow with nodes: all is there only for retries of its failed messages. They
// have the master's term and mirror, so only the consumer keeps ports.Spec.AllNodes.
func (c *Config) ForMaster() *Config {
	whole := *c
	whole.Channels = slices.Clone(c.Channels)
	for i := range whole.Channels {
		workflows := slices.Clone(whole.Channels[i].Workflows)
		for k, w := range workflows {
			workflows[k] = w.withAllNodes(false)
			workflows[k].Consumer = w.Consumer
		}
		whole.Channels[i].Workflows = workflows
	}
	return &whole
}

// withAllNodes returns a copy in which each component has ports.Spec.AllNodes set or cleared.
func (c WorkflowConfig) withAllNodes(all bool) WorkflowConfig {
	c.Consumer.AllNodes, c.Producer.AllNodes, c.OnError = all, all, c.OnError.withAllNodes(all)
	c.Services = slices.Clone(c.Services)
	for i := range c.Services {
		c.Services[i].AllNodes = all
	}
	return c
}

func (h *ErrorHandler) withAllNodes(all bool) *ErrorHandler {
	if h == nil {
		return nil
	}
	changed := *h
	changed.Spec.AllNodes, changed.Services = all, slices.Clone(h.Services)
	for i := range changed.Services {
		changed.Services[i].AllNodes = all
	}
	return &changed
}

// outerHandlers returns the components in the on-errors of the adapter and its channels.
func (c *Config) outerHandlers() (specs []ports.Spec) {
	specs = c.OnError.Steps()
	for _, channel := range c.Channels {
		specs = append(specs, channel.OnError.Steps()...)
	}
	return slices.DeleteFunc(specs, func(s ports.Spec) bool { return s.Node == nil })
}
