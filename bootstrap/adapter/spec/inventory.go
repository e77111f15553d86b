package spec

import (
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/profiler"
)

// Component is one component of an adapter file, as the weaver is asked about it.
type Component struct {
	Kind profiler.Kind
	// Type and Path are what patterns of the weave file match beside the ID; Path is adapter/channel/workflow/id.
	ID, Type, Path string
}

// Components lists all components, each after its parent, in the order of the file.
func (c *Config) Components() []Component {
	var all []Component
	add := func(kind profiler.Kind, id, typ, path string) {
		all = append(all, Component{Kind: kind, ID: id, Type: typ, Path: path})
	}
	spec := func(s ports.Spec, parent string) { add(s.Kind, s.ID, s.Type, parent+"/"+s.ID) }
	onError := func(h *ErrorHandler, parent string) {
		for _, s := range h.Steps() {
			spec(s, parent)
		}
	}
	add(profiler.KindAdapter, c.ID, "adapter", c.ID)
	onError(c.OnError, c.ID)
	for i := range c.Channels {
		channel := &c.Channels[i]
		at := c.ID + "/" + channel.ID
		add(profiler.KindChannel, channel.ID, "channel", at)
		onError(channel.OnError, at)
		for k := range channel.Workflows {
			w := &channel.Workflows[k]
			at := at + "/" + w.ID
			add(profiler.KindWorkflow, w.ID, w.TypeName(), at)
			spec(w.Consumer, at)
			for _, s := range w.Services {
				spec(s.Spec, at)
			}
			spec(w.Producer, at)
			onError(w.OnError, at)
		}
	}
	return all
}

// TypeName is the name that Interlok has for a workflow of this kind.
func (c *WorkflowConfig) TypeName() string {
	if c.Pool > 1 {
		return "PoolingWorkflow"
	}
	return "StandardWorkflow"
}
