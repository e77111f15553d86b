package spec

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/internal/yamltree"
	"github.com/understudy-ha/understudy/internal/textfile"
)

// Source is one file of a configuration, with its variables not replaced.
type Source struct {
	// Path is where the adapter file was read or, for an included file, the name by which the adapter file refers to it.
	Path string
	Text []byte
	// parsed is set for the adapter file and the files of channels in a Config.
	parsed *parsedText
}

// parsedText is a text with its YAML document, which is read-only.
type parsedText struct {
	text []byte
	root *yaml.Node
}

// Variables reports whether it is a file of variables.
func (s Source) Variables() bool { return strings.HasSuffix(s.Path, variablesSuffix) }

// LoadSources is Load for the Sources of an earlier Config. file is where the adapter file is now, for relative paths and for errors.
// Files of variables that are not among the sources are read from there.
func LoadSources(file string, sources []Source) (*Config, error) {
	return loadSources(file, sources, nil)
}

func loadSources(file string, sources []Source, overrides Variables) (*Config, error) {
	if len(sources) == 0 {
		return nil, errors.New("the adapter file is missing")
	}
	return parseWith(file, sources[0].Text, nil, overrides, filesAmong(file, sources[1:]))
}

// filesAmong returns the included sources of an adapter file. Files of variables that are not among them are read from the disk.
func filesAmong(file string, included []Source) files {
	read := func(name, path string) ([]byte, error) {
		for _, s := range included {
			if s.Path == name {
				return s.Text, nil
			}
		}
		if strings.HasSuffix(name, variablesSuffix) {
			return ReadIncluded(path)
		}
		return nil, fmt.Errorf("%s was not kept with this version: %w", name, fs.ErrNotExist)
	}
	match := func(pattern string) ([]string, error) { return includedSources(file, pattern, included), nil }
	return files{read, match}
}

// include reads the file at path, which the adapter file calls name.
func (r *reader) include(name, path string) ([]byte, error) {
	if i := slices.IndexFunc(r.sources[1:], func(s Source) bool { return s.Path == name }); i >= 0 {
		return r.sources[1+i].Text, nil
	}
	text, err := r.files.read(name, path)
	if err == nil {
		r.sources = append(r.sources, Source{Path: name, Text: text})
	}
	return text, err
}

// keepDocument lets Tree use the document of a source's text. The reader must not change root.
func (r *reader) keepDocument(name string, text []byte, root *yaml.Node) {
	if i := slices.IndexFunc(r.sources, func(s Source) bool { return s.Path == name }); i >= 0 {
		r.sources[i].parsed = &parsedText{text, root}
	}
}

// Tree returns a new tree of the file, with its aliases written out. It returns nil for a file that is YAML only when its variables are replaced.
func (s Source) Tree() *yaml.Node {
	if s.Variables() {
		return variablesTree(s.Text)
	}
	root := s.document()
	if root != nil {
		root, _ = yamltree.Expand(root, maxNodes) // Load has reported the problems
	}
	return root
}

// document returns the read-only YAML document of the file, or nil.
func (s Source) document() *yaml.Node {
	if s.parsed != nil && bytes.Equal(s.parsed.text, s.Text) {
		return s.parsed.root
	}
	text, err := textfile.UTF8(s.Text)
	if err != nil {
		return nil
	}
	root, _ := document(s.Path, text) // Load has reported the error
	return root
}

// Overriding returns the file as it reads with other values for the variables of its files. The results are those of Load.
func (c *Config) Overriding(values Variables) (*Config, error) {
	return loadSources(c.File, c.Sources, values)
}
