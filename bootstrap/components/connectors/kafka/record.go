package kafka

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/understudy-ha/understudy/plugins/component"
)

// The metadata that the producer reads back.
const (
	metaKey       = "kafka_key"
	metaTombstone = "kafka_tombstone"
)

// messageID returns the same id on every node. The digest makes it differ for a record that has the same offset in a topic that was
// created again, or in a log that was truncated. It contains neither "!" nor "#".
func messageID(group string, topic topicInfo, r *kgo.Record) string {
	digest := sha256.Sum256(fmt.Appendf(nil, "%q %q %x %d %d", group, topic.cluster, topic.id, r.LeaderEpoch, r.Timestamp.UnixMilli()))
	return fmt.Sprintf("%s-%d-%d-%x", topic.name, r.Partition, r.Offset, digest[:8])
}

func messageOf(r *kgo.Record) *component.Message {
	m := component.NewMessage(r.Value)
	for _, header := range r.Headers {
		name, value := strings.ToValidUTF8(header.Key, "\uFFFD"), valueOf(header.Value)
		before, repeated := m.Metadata[name]
		if list, isList := before.([]any); isList {
			list = append(list, value)
			value = list
		} else if repeated {
			value = []any{before, value}
		}
		m.Metadata[name] = value
	}
	// Headers must not pass for the properties of the record.
	delete(m.Metadata, metaKey)
	delete(m.Metadata, metaTombstone)
	if r.Key != nil {
		m.Metadata[metaKey] = valueOf(r.Key)
	}
	if r.Value == nil {
		m.Content, m.Metadata[metaTombstone] = []byte{}, true
	}
	m.Metadata["kafka_topic"], m.Metadata["kafka_partition"], m.Metadata["kafka_offset"] = r.Topic, int64(r.Partition), r.Offset
	m.Metadata["kafka_timestamp"] = r.Timestamp.UTC().Format(time.RFC3339Nano)
	return m
}

// valueOf returns text if the bytes are text.
func valueOf(data []byte) any {
	switch {
	case data == nil:
		return nil
	case utf8.Valid(data):
		return string(data)
	}
	return data
}

// bytesOf is the inverse of valueOf. Other values become text, as in a template.
func bytesOf(value any) []byte {
	if value == nil {
		return nil
	}
	holder := component.Message{Metadata: map[string]any{"": value}}
	return append([]byte{}, holder.Meta("")...)
}

// recordFormat makes records of parts.
type recordFormat struct {
	topic string
	// hasKey is set if the option key is.
	hasKey   bool
	patterns []string
}

func (f recordFormat) record(part *component.Message) (kgo.Record, error) {
	r := kgo.Record{Topic: f.topic, Key: bytesOf(part.Metadata[metaKey]), Value: part.Content, Headers: f.headers(part)}
	if f.hasKey {
		key, err := part.Text("key")
		if err != nil {
			return r, component.Content(err)
		}
		r.Key = append([]byte{}, key...)
	}
	if len(r.Value) == 0 {
		if r.Value = []byte{}; part.Meta(metaTombstone) == "true" {
			r.Value = nil
		}
	}
	return r, nil
}

func (f recordFormat) headers(part *component.Message) (headers []kgo.RecordHeader) {
	add := func(name string, value any) {
		headers = append(headers, kgo.RecordHeader{Key: name, Value: bytesOf(value)})
	}
	for _, name := range slices.Sorted(maps.Keys(part.Metadata)) {
		if !f.forwards(name) {
			continue
		}
		values, isList := part.Metadata[name].([]any)
		if !isList {
			add(name, part.Metadata[name])
		}
		for _, value := range values {
			add(name, value)
		}
	}
	add("Understudy-Message-Id", part.ID)
	add("Understudy-Key", part.Key)
	if !part.Term.IsZero() {
		add("Understudy-Term", part.Term.String())
	}
	if part.PossibleDuplicate {
		add("Understudy-Possible-Duplicate", "true")
	}
	return headers
}

func (f recordFormat) forwards(name string) bool {
	if name == component.MetaMessageID || name == component.MetaTerm || name == component.MetaPossibleDuplicate ||
		strings.HasPrefix(name, "kafka_") || strings.HasPrefix(strings.ToLower(name), "understudy-") {
		return false
	}
	return slices.ContainsFunc(f.patterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, name) // the constructor has checked the pattern
		return matches || pattern == "*"
	})
}

// sizeOf returns the size of a record without its framing.
func sizeOf(r *kgo.Record) int {
	size := len(r.Key) + len(r.Value)
	for _, header := range r.Headers {
		size += len(header.Key) + len(header.Value)
	}
	return size
}
