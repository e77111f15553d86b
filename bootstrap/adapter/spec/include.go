package spec

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/internal/warning"
	"github.com/understudy-ha/understudy/internal/textfile"
)

// adapter.include names files that have one channel each. Their channels are appended to adapter.channels before anything else reads the
// tree, so a channel means the same in both places.

const (
	includePath = "adapter.include"
	// includedPath is the key path of an included channel.
	includedPath = "channel"
	// maxIncludedNodes is maxNodes for all included channels together.
	maxIncludedNodes = 5 * maxNodes
)

// includes is what the reader knows of the included channels.
type includes struct {
	patterns []string
	// names has the name of the file for each included item of adapter.channels, and ordered has the same names in the order of these items.
	names   map[*yaml.Node]string
	ordered []string
	// inline is the number of channels in the adapter file itself.
	inline int
}

// includeChannels merges the included channels into the tree. It returns an error if one of their files cannot be read or parsed.
func (r *reader) includeChannels(root *yaml.Node) error {
	adapter := valueAt(root, "adapter")
	setting := valueAt(adapter, "include")
	if setting == nil {
		return nil
	}
	names, err := r.includedNames(setting)
	if err != nil {
		return fmt.Errorf("%s:%d: %s: %w", r.file, setting.Line, includePath, err)
	}
	channels := valueAt(adapter, "channels")
	if channels == nil {
		channels = &yaml.Node{Kind: yaml.SequenceNode, Tag: "!!seq", Line: setting.Line}
		adapter.Content = append(adapter.Content, textAt(setting, "channels"), channels)
	}
	if channels.Kind != yaml.SequenceNode {
		return nil // config reports it
	}
	r.includes.inline, r.includes.names = len(channels.Content), map[*yaml.Node]string{}
	var faults []error
	size := 0
	for _, name := range names {
		text, err := r.include(name, r.besideAdapter(name))
		if err != nil {
			faults = append(faults, fmt.Errorf("%s:%d: %s: %w", r.file, setting.Line, includePath, err))
			continue
		}
		channel, err := r.parseChannel(name, text)
		if r.tooLarge {
			return errors.Join(append(faults, r.err())...)
		}
		if err != nil {
			faults = append(faults, err)
			continue
		}
		if size += countNodes(channel); size > maxIncludedNodes {
			return fmt.Errorf("%s:%d: %s: the files have more than %d parts when their aliases are written out", r.file, setting.Line, includePath, maxIncludedNodes)
		}
		channels.Content = append(channels.Content, channel)
		r.includes.names[channel], r.includes.ordered = name, append(r.includes.ordered, name)
	}
	return errors.Join(faults...)
}

// includedNames reads the patterns, and returns the files that they match.
func (r *reader) includedNames(setting *yaml.Node) (names []string, _ error) {
	for _, item := range itemsOrSelf(setting) {
		pattern, ok := includePattern(item)
		if !ok {
			r.fault(item, includePath, "%s is not allowed; want a pattern without variables for YAML files in or below the folder of the adapter file, "+
				"such as channels/*.yaml", show(item))
			continue
		}
		r.includes.patterns = append(r.includes.patterns, pattern)
		found, err := r.files.match(pattern)
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			r.warnings = append(r.warnings, warning.EmptyInclude.Newf("%s:%d: %s: no file matches %s", r.file, item.Line, includePath, pattern))
		}
		names = append(names, found...)
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

func itemsOrSelf(n *yaml.Node) []*yaml.Node {
	if n.Kind == yaml.SequenceNode {
		return n.Content
	}
	return []*yaml.Node{n}
}

// parseChannel returns the tree of a channel's file, without its tests.
func (r *reader) parseChannel(name string, text []byte) (*yaml.Node, error) {
	defer r.inFile(name)()
	if ExceedsChannel(text) {
		return nil, fmt.Errorf("%s:1: the file has more than %d bytes", r.file, maxFileSize)
	}
	decoded, err := textfile.UTF8(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", r.file, err)
	}
	sum := sha256.Sum256(text)
	r.included, r.texts = append(r.included, hex.EncodeToString(sum[:])), append(r.texts, string(decoded))
	root, err := document(r.file, decoded)
	if err != nil && !errors.Is(err, errEmptyFile) {
		return nil, err
	}
	const want = "want one channel, with id and workflows at the start of their lines"
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s:1: the file is empty; %s", r.file, want)
	case root.Kind != yaml.MappingNode:
		return nil, fmt.Errorf("%s:%d: %s is not allowed in an included file; %s", r.file, root.Line, show(root), want)
	}
	r.keepDocument(name, text, root)
	root = r.expand(root)
	for i := 0; i+1 < len(root.Content); i += 2 {
		if root.Content[i].Value == "tests" { // for bootstrap test
			root.Content = slices.Delete(root.Content, i, i+2)
		}
	}
	if id := valueAt(root, "id"); id != nil && strings.Contains(id.Value, "${") {
		r.fault(id, includedPath+".id", "a variable is not allowed here, because deployments find the file by this id; want a name")
	}
	return root, nil
}

func countNodes(n *yaml.Node) int {
	count := 1
	for _, child := range n.Content {
		count += countNodes(child)
	}
	return count
}

// besideAdapter returns the path of a file that the adapter file or a channel names.
func (r *reader) besideAdapter(name string) string { return besideAdapter(r.sources[0].Path, name) }

func besideAdapter(adapterFile, name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(filepath.Dir(adapterFile), name)
}

// inFile makes errors name an included file until restore is called. It does nothing for "".
func (r *reader) inFile(name string) (restore func()) {
	before := r.file
	if name != "" {
		r.file = r.besideAdapter(name)
	}
	return func() { r.file = before }
}

// fileOf returns the name of the file of an item of adapter.channels, or "" if that is the adapter file.
func (in *includes) fileOf(channel int) string {
	if channel < in.inline || channel-in.inline >= len(in.ordered) {
		return ""
	}
	return in.ordered[channel-in.inline]
}

// requireID reports a channel or a workflow without an id in an adapter with include. Default ids are positions, so they would change
// whenever a channel moves into a file.
func (r *reader) requireID(at *yaml.Node, v values, path string) {
	if len(r.includes.patterns) > 0 && v != nil && v["id"] == nil {
		r.wrongKey(at, path+".id", "missing; with include, every channel and workflow must state its id. If it has run without one, "+
			"write the id that bootstrap status shows")
	}
}

// uniqueInAdapter is unique for the ids of channels and workflows, which may be in several files.
func (r *reader) uniqueInAdapter(first map[string]idPlace, id string, at *yaml.Node, path, what string) {
	switch other, taken := first[id]; {
	case !taken:
		first[id] = idPlace{r.file, at.Line}
	case other.file == r.file:
		r.fault(at, path+".id", "%q is also the id of the %s on line %d; want each id once", id, what, other.line)
	default:
		r.fault(at, path+".id", "%q is also the id of the %s at %s:%d; want each id once", id, what, other.file, other.line)
	}
}

// idPlace is where an id is given.
type idPlace struct {
	file string
	line int
}

// Include returns the valid patterns of an adapter file's include. Unlike Load, it needs no other file.
func (s Source) Include() (patterns []string) {
	if !bytes.Contains(s.Text, []byte("include")) && !bytes.Contains(s.Text, []byte{0}) { // a zero is a sign of UTF-16
		return nil
	}
	if setting := valueAt(valueAt(s.Tree(), "adapter"), "include"); setting != nil {
		for _, item := range itemsOrSelf(setting) {
			if pattern, ok := includePattern(item); ok {
				patterns = append(patterns, pattern)
			}
		}
	}
	return patterns
}

// Channel returns the channel with an id, or nil.
func (c *Config) Channel(id string) *ChannelConfig {
	for i := range c.Channels {
		if c.Channels[i].ID == id {
			return &c.Channels[i]
		}
	}
	return nil
}

// PathOf returns the path of the file with a channel's settings, as errors name it.
func (c *Config) PathOf(channel *ChannelConfig) string {
	if channel.File == "" {
		return c.File
	}
	return besideAdapter(c.File, channel.File)
}
