package jetstream

import (
	"fmt"
	"path"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/understudy-ha/understudy/plugins/component"
)

// The headers that Understudy adds to a produced message.
const (
	HeaderMessageID         = "Understudy-Message-Id"
	HeaderTerm              = "Understudy-Term"
	HeaderPossibleDuplicate = "Understudy-Possible-Duplicate"
)

// reserved are the header prefixes that metadata cannot set. Some NATS headers are commands to the server (Nats-Rollup deletes earlier
// messages), and Understudy's must not be forged.
var reserved = []string{"nats-", "understudy-"}

// engine lists the engine's metadata keys that are not copied to headers: they have dedicated headers, or are internal.
var engine = map[string]bool{
	component.MetaMessageID: true, component.MetaTerm: true, component.MetaPossibleDuplicate: true,
}

// setMetadata makes metadata of headers: text, or a list if there are several values.
func setMetadata(part *component.Message, header nats.Header) {
	for key, values := range header {
		switch len(values) {
		case 0:
		case 1:
			part.Metadata[key] = values[0]
		default:
			list := make([]any, len(values))
			for i, value := range values {
				list[i] = value
			}
			part.Metadata[key] = list
		}
	}
}

// headers makes headers of metadata. Names and values that a header cannot have are returned in left.
func headers(part *component.Message, patterns []string) (header nats.Header, left []string) {
	header = nats.Header{}
	for key, value := range part.Metadata {
		if engine[key] || isReserved(key) || !selected(key, patterns) {
			continue
		}
		var values []string
		if list, ok := value.([]any); ok {
			for _, one := range list {
				values = append(values, fmt.Sprint(one))
			}
		} else {
			values = []string{part.Meta(key)}
		}
		if !headerName(key) || strings.ContainsAny(strings.Join(values, ""), "\r\n") {
			left = append(left, key)
			continue
		}
		header[key] = values
	}
	return header, left
}

func isReserved(key string) bool {
	for _, prefix := range reserved {
		if len(key) >= len(prefix) && strings.EqualFold(key[:len(prefix)], prefix) {
			return true
		}
	}
	return false
}

func selected(key string, patterns []string) bool {
	for _, pattern := range patterns {
		if ok, err := path.Match(pattern, key); err == nil && ok || pattern == "*" {
			return true
		}
	}
	return false
}

// headerName reports whether a text can be the name of a header: printable, without spaces and colons.
func headerName(key string) bool {
	return key != "" && !strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r >= 0x7f || r == ':' })
}
