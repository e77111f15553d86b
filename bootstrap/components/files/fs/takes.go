package fs

import (
	"path/filepath"

	"github.com/understudy-ha/understudy/plugins/component"
)

var (
	_ component.Source      = (*Consumer)(nil)
	_ component.Destination = (*Producer)(nil)
)

// Sample returns the message of a file that the filter lets through.
func (c *Consumer) Sample() *component.Message { return c.config.Filter.Sample() }

// Target returns the folder, and the name that a part gets there.
func (p *Producer) Target(part *component.Message) (place, name string) {
	_, name = p.shared.Target(part)
	return p.config.Directory, name
}

// Reads reports whether the consumer may take the file with this name in a folder.
func (c *Consumer) Reads(dir, name string) bool {
	config := &c.config
	if dir != config.Directory && (!config.Recursive || !within(config.Directory, dir)) {
		return false
	}
	if name == "" {
		return true
	}
	written, err := filepath.Rel(config.Directory, filepath.Join(dir, name))
	if err != nil || !config.Recursive && written != filepath.Base(written) {
		return false
	}
	return !config.Filter.Hides(written) && config.Filter.Matches(written)
}
