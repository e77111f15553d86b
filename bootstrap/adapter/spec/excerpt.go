package spec

import "github.com/understudy-ha/understudy/bootstrap/adapter/ports"

// Excerpt returns the file with only the workflows whose steps and on-errors all meet a condition, and the ids of the others.
func (c *Config) Excerpt(meets func(ports.Spec) bool) (_ *Config, others []string) {
	part := *c
	part.Channels, part.OnError = nil, nil
	for _, channel := range c.Channels {
		var kept []WorkflowConfig
		for _, w := range channel.Workflows {
			alone := Config{OnError: c.OnError, Channels: []ChannelConfig{{OnError: channel.OnError, Workflows: []WorkflowConfig{w}}}}
			all := true
			for step := range alone.Specs {
				all = all && meets(step)
			}
			if all {
				kept = append(kept, w)
			} else {
				others = append(others, w.ID)
			}
		}
		if len(kept) > 0 {
			channel.Workflows = kept
			part.Channels, part.OnError = append(part.Channels, channel), c.OnError
		}
	}
	return &part, others
}
