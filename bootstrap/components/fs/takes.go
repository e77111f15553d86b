package fs

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/plugins/component"
)

var (
	_ component.Source      = (*Consumer)(nil)
	_ component.Destination = (*Producer)(nil)
)

// Sample returns the message of a file that the filter lets through.
func (c *Consumer) Sample() *component.Message {
	given := c.config.Filter.example()
	if given == "" {
		return nil
	}
	return &component.Message{Metadata: map[string]any{
		metaFileName: filepath.Base(given), "fs_rel_path": given, "fs_rel_dir": filepath.ToSlash(filepath.Dir(given)),
	}}
}

// Target returns the folder, and the name that a part gets there.
func (p *Producer) Target(part *component.Message) (place, name string) {
	if part != nil {
		name, _ = p.name(part, component.FormatNewest) // it may need metadata that services set
	}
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
	hidden := strings.Contains("/"+filepath.ToSlash(written), "/.")
	return !hidden && config.Filter.matches(written)
}

var wildcards = strings.NewReplacer("**", "x", "*", "x", "?", "x")

// example is a name that the filter lets through, "" if none is found easily.
func (f Filter) example() string {
	names := []string{"x"}
	for _, p := range f.Include {
		names = append(names, wildcards.Replace(p.glob))
	}
	i := slices.IndexFunc(names, func(name string) bool { return name != "" && f.matches(name) })
	if i < 0 {
		return ""
	}
	return names[i]
}
