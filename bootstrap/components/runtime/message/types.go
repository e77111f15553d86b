package message

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"
)

// types lists the paths in parsed content whose values JSON would turn into text: bytes, from content() or a hash, and times. A path
// has keys and, for lists, indexes.
type types struct {
	Bytes [][]any `json:"bytes,omitempty"`
	Times [][]any `json:"times,omitempty"`
	// Metadata is the same for metadata, whose key each path begins with. Older versions leave such values as text.
	Metadata *types `json:"metadata,omitempty"`
	// Outline is OutlineOf: JSON has no order either. Older versions ignore it.
	Outline string `json:"outline,omitempty"`
	// SameOutline stands for the outline of the previous part of the batch. All parts of a split have that of the whole document.
	SameOutline bool `json:"sameOutline,omitempty"`
	// Thrown has the texts in the error of the part that the user has thrown. Older versions ignore it.
	Thrown []string `json:"thrown,omitempty"`
}

// typesOf returns the types of a message as JSON; nil if it has no such values. previous has the parts before it in its batch.
func typesOf(m *service.Message, previous service.MessageBatch, withMetadata bool) []byte {
	t := types{Outline: OutlineOf(m)}
	if t.Outline != "" && t.Outline == lastOutline(previous) {
		t = types{SameOutline: true}
	}
	t.Thrown = storedThrown(m.GetError())
	if withMetadata {
		t.Metadata = typesOfMetadata(m)
	}
	if m.HasStructured() {
		if root, err := m.AsStructured(); err == nil && hasTypedValue(root) {
			t.find(root, nil)
		}
	}
	if t.Metadata == nil && t.Bytes == nil && t.Times == nil && t.Outline == "" && !t.SameOutline && t.Thrown == nil {
		return nil
	}
	data, _ := json.Marshal(t) // texts and numbers
	return data
}

func lastOutline(parts service.MessageBatch) string {
	if len(parts) == 0 {
		return ""
	}
	return OutlineOf(parts[len(parts)-1])
}

func typesOfMetadata(m *service.Message) *types {
	var t *types
	// The walk cannot fail, because the callback returns no error.
	_ = m.MetaWalkMut(func(key string, value any) error {
		if _, plain := value.(string); plain {
			return nil
		}
		if _, known := value.([]byte); known || !hasTypedValue(value) { // the mirror has a kind for bytes
			return nil
		}
		if t == nil {
			t = &types{}
		}
		t.find(value, []any{key})
		return nil
	})
	if t != nil { // sorted, so that equal messages have equal bytes
		for _, paths := range [][][]any{t.Bytes, t.Times} {
			slices.SortFunc(paths, func(a, b []any) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
		}
	}
	return t
}

func hasTypedValue(v any) bool {
	switch v := v.(type) {
	case []byte, time.Time:
		return true
	case map[string]any:
		for _, inner := range v {
			if hasTypedValue(inner) {
				return true
			}
		}
	case []any:
		return slices.ContainsFunc(v, hasTypedValue)
	}
	return false
}

func (t *types) find(v any, path []any) {
	switch v := v.(type) {
	case []byte:
		t.Bytes = append(t.Bytes, slices.Clone(path))
	case time.Time:
		t.Times = append(t.Times, slices.Clone(path))
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			t.find(v[key], append(path, key))
		}
	case []any:
		for i, inner := range v {
			t.find(inner, append(path, i))
		}
	}
}

// restorePart gives values the types that typesOf has listed. It skips paths that the content no longer has: an operator may have
// edited it.
func (t *types) restorePart(m *service.Message) {
	if t.Metadata != nil {
		t.Metadata.restoreMetadata(m)
	}
	if t.Bytes == nil && t.Times == nil {
		return
	}
	if root, err := m.AsStructuredMut(); err == nil {
		m.SetStructuredMut(t.restore(root))
	}
}

func (t *types) restoreMetadata(m *service.Message) {
	values := map[string]any{}
	for _, path := range slices.Concat(t.Bytes, t.Times) {
		if key, ok := path[0].(string); ok {
			values[key], _ = m.MetaGetMut(key)
		}
	}
	restored, _ := t.restore(values).(map[string]any)
	for key, value := range restored {
		m.MetaSetMut(key, value)
	}
}

func (t *types) restore(root any) any {
	for _, path := range t.Bytes {
		root = replace(root, path, func(text string) (any, error) { return base64.StdEncoding.DecodeString(text) })
	}
	for _, path := range t.Times {
		root = replace(root, path, func(text string) (any, error) { return time.Parse(time.RFC3339Nano, text) })
	}
	return root
}

// replace returns v with the text at path read by from, or as it was if there is none.
func replace(v any, path []any, from func(string) (any, error)) any {
	if len(path) == 0 {
		if text, ok := v.(string); ok {
			if value, err := from(text); err == nil {
				return value
			}
		}
		return v
	}
	switch v := v.(type) {
	case map[string]any:
		if key, ok := path[0].(string); ok && v[key] != nil {
			v[key] = replace(v[key], path[1:], from)
		}
	case []any:
		if i, ok := path[0].(float64); ok && i >= 0 && i < float64(len(v)) {
			v[int(i)] = replace(v[int(i)], path[1:], from)
		}
	}
	return v
}
