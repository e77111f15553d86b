// Package metadata maps between the headers of a broker's message and metadata, so that a header arrives whatever its name.
package metadata

import (
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Names describes the metadata of one connector.
type Names struct {
	// Escape precedes the name of a header that the engine or the consumer would overwrite.
	Escape string
	// Own reports whether the consumer sets this metadata itself.
	Own func(key string) bool
}

// Key returns the metadata key that preserves a header.
func (n Names) Key(header string) string {
	if header == component.MetaMessageID || header == component.MetaTerm || header == component.MetaPossibleDuplicate ||
		n.Own(header) || strings.HasPrefix(header, n.Escape) {
		return n.Escape + header
	}
	return header
}

// Header is the inverse of Key. It returns false for the metadata of the engine and of the consumer.
func (n Names) Header(key string) (string, bool) {
	header := strings.TrimPrefix(key, n.Escape)
	return header, n.Key(header) == key
}

// Set stores headers under their keys, a repeated one as a list. Each also keeps its plain name until that is overwritten.
func (n Names) Set(part *component.Message, headers map[string][]any) {
	for name, values := range headers {
		var value any = values
		if len(values) == 1 {
			value = values[0]
		}
		if part.Metadata[n.Key(name)] = value; !strings.HasPrefix(name, n.Escape) {
			part.Metadata[name] = value
		}
	}
}

// Selected reports whether a key matches one of the patterns of the option metadata.
func Selected(patterns []string, key string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, key) // the constructors check the patterns
		return matches || pattern == "*"
	})
}

// Value returns text if the bytes are UTF-8, and otherwise the bytes.
func Value(data []byte) any {
	switch {
	case data == nil:
		return nil
	case utf8.Valid(data):
		return string(data)
	}
	return data
}

// Bytes is the inverse of Value. Other values become text, as in a template.
func Bytes(value any) []byte {
	if value == nil {
		return nil
	}
	holder := component.Message{Metadata: map[string]any{"": value}}
	return append([]byte{}, holder.Meta("")...)
}
