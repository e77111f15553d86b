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
// forms are those of the message for a receiver that version b8ea75b can write to, and else the newest.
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

// joinedKey is the key of Members in a part that was made of several messages.
type joinedKey struct{}

// Members returns a suffix that tells these parts from any other set of parts, or "" if all belong to one message. What is made of
// several messages needs it behind the id of the first: after a takeover that message may be in a batch with others.
func Members(parts service.MessageBatch) string {
	several := slices.ContainsFunc(parts, func(part *service.Message) bool {
		return MetaText(part, adapter.MetaMessageID) != MetaText(parts[0], adapter.MetaMessageID)
	})
	if !several {
		return ""
	}
	hash := sha256.New()
	for i := range parts {
		hash.Write([]byte(strconv.Quote(PartID(parts, i, adapter.NewestForms))))
	}
	return "+" + hex.EncodeToString(hash.Sum(nil)[:16])
}

// Joined returns the parts that processors have made of a batch, with the Members of that batch in their PartID.
func Joined(made service.MessageBatch, members string) service.MessageBatch {
	out := make(service.MessageBatch, len(made))
	for i, m := range made {
		out[i] = withValue(m, joinedKey{}, members)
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
