package message

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/components/filename"
)

// PartID is the name under which a receiver gets a part of a message, the same each time that the part is produced, also when others
// of its batch are done: the id of the message, the number of the part from the second one on, and "!error" if it goes to an on-error,
// which may be the same receiver. It is empty if the message has no id. i counts from 0.
// forms are those of the message for a receiver that version 0.1.0 can write to, and else the newest.
func PartID(messages service.MessageBatch, i int, forms adapter.Forms) string {
	id := MetaText(messages[i], adapter.MetaMessageID)
	if id == "" {
		return ""
	}
	if place, _ := PlaceOf(messages, i); place > 0 {
		id += filename.PartSeparator(id, forms) + strconv.Itoa(place+1)
	}
	if members, joined := messages[i].Context().Value(joinedKey{}).(string); joined {
		id += members
	}
	if MetaText(messages[i], adapter.MetaErrorStep) != "" {
		id += "!error"
	}
	return id
}

// joinedKey is the key of what Joined adds to the PartID of a part.
type joinedKey struct{}

// repackedKey is the key of the mark that Repacked sets.
type repackedKey struct{}

// Repacked marks the parts for an output with an archive or an unarchive inside. What these make has the id and the place of its first
// source part, whatever else is in it.
func Repacked(messages service.MessageBatch) service.MessageBatch {
	out := make(service.MessageBatch, len(messages))
	for i, m := range messages {
		out[i] = withValue(m, repackedKey{}, true)
	}
	return out
}

// Keys returns the PartID of each part, for a receiver behind processors. The key of a Repacked part also stands for its content, and
// parts that would still have the same key are counted. A part without an id has no key.
func Keys(messages service.MessageBatch) []string {
	keys, seen := make([]string, len(messages)), map[string]int{}
	for i, m := range messages {
		key := PartID(messages, i, adapter.NewestForms)
		if key == "" {
			continue
		}
		if m.Context().Value(repackedKey{}) != nil {
			content, _ := m.AsBytes() // without content the send fails
			key += hashSuffix(content)
		}
		if seen[key]++; seen[key] > 1 {
			key += hashSuffix([]byte(strconv.Itoa(seen[key])))
		}
		keys[i] = key
	}
	return keys
}

func hashSuffix(data []byte) string {
	sum := sha256.Sum256(data)
	return "+" + hex.EncodeToString(sum[:16])
}

// Members returns a suffix that tells these parts from any other set of parts, or "" if all belong to one message. What is made of
// several messages needs it behind the id of the first: after a takeover that message may be in a batch with others.
func Members(parts service.MessageBatch) string {
	several := slices.ContainsFunc(parts, func(part *service.Message) bool {
		return MetaText(part, adapter.MetaMessageID) != MetaText(parts[0], adapter.MetaMessageID)
	})
	if !several {
		return ""
	}
	var ids []byte
	for i := range parts {
		ids = strconv.AppendQuote(ids, PartID(parts, i, adapter.NewestForms))
	}
	return hashSuffix(ids)
}

// Joined returns the parts that processors have made of a batch, with the Members of that batch in their PartID. From the second part on
// their index is in it, too: several may have been made of one.
func Joined(made service.MessageBatch, members string) service.MessageBatch {
	out := make(service.MessageBatch, len(made))
	for i, m := range made {
		suffix := members
		if i > 0 {
			suffix = hashSuffix([]byte(members + "/" + strconv.Itoa(i)))
		}
		out[i] = withValue(m, joinedKey{}, suffix)
	}
	return out
}

// MetaText is a metadata value of a part as text, "" if there is none.
func MetaText(part *service.Message, key string) string {
	value, _ := part.MetaGet(key)
	return value
}

// HeaderID is an id as the value of a header. Headers lose spaces at the ends and cannot hold control characters, those of HTTP only
// ASCII. An id that would change, or that begins like an escaped one, is percent-encoded, so that different ids stay different.
func HeaderID(id string, onlyASCII bool) string {
	changes := id != strings.TrimSpace(id) || adapter.IsEscapedID(id)
	for i := range len(id) {
		c := id[i]
		changes = changes || c < ' ' || c == 0x7f || onlyASCII && c > 0x7f
	}
	if !changes {
		return id
	}
	return adapter.EscapeID(id)
}

// maxSourceID is how long an id that a source gives may be, in bytes. A longer one is replaced by its SHA-256.
const maxSourceID = 256

// SourceID is an id that a source gives, in a form that every store takes.
func SourceID(id string) string {
	if len(id) <= maxSourceID && utf8.ValidString(id) {
		return id
	}
	sum := sha256.Sum256([]byte(id))
	return hex.EncodeToString(sum[:])
}
