package queues

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/queues/groups"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// This file has what the mirror stores of a queue. docs/internals/formats.md describes it.

// deliveredStep is the step of a closing whose members are being removed.
const deliveredStep = "delivered"

func memberID(queue string, key groups.Key) string {
	return cluster.MemberPrefix + queue + "/" + key.String()
}

func closingID(queue string, key groups.Key) string {
	return ports.GroupPrefix + queue + "/" + key.String()
}

// messageID returns the id under which a member or a group is delivered. It has no path, so a renamed consumer recognises a repeat.
func messageID(queue string, key groups.Key) string {
	return cluster.QueueWorkflowPrefix + queue + "@" + key.String()
}

// MessageID returns the id that the member with this id has if it is delivered alone.
func MessageID(member string) string {
	queue, key, _ := parseID(member, cluster.MemberPrefix)
	return messageID(queue, key)
}

// parseID is the inverse of memberID or closingID.
func parseID(id, prefix string) (queue string, key groups.Key, ok bool) {
	rest, ok := strings.CutPrefix(id, prefix)
	if !ok {
		return "", key, false
	}
	queue, digits, _ := strings.Cut(rest, "/")
	if len(digits) != hex.EncodedLen(len(key)) {
		return "", key, false
	}
	_, err := hex.Decode(key[:], []byte(digits))
	return queue, key, err == nil
}

// header is the envelope of the payload of a member.
type header struct {
	groups.Order
	groups.Origin
	// Arrived is in Unix milliseconds.
	Arrived int64  `json:"at"`
	Value   string `json:"group,omitempty"`
	Source  string `json:"from"`
	Marked  bool   `json:"marked,omitempty"`
}

// member returns the member that has this header.
func (h *header) member(key groups.Key, payload []byte) *groups.Member {
	return &groups.Member{
		Key: key, Order: h.Order, Origin: h.Origin, Arrived: time.UnixMilli(h.Arrived), Value: h.Value, Source: h.Source, Marked: h.Marked, Payload: payload,
	}
}

func (h *header) appendTo(codec ports.Codec, payload []byte) []byte {
	text, _ := json.Marshal(h) // it has numbers and texts
	return codec.WithEnvelope(slices.Clip(payload), text)
}

// decodeMember returns a member with Origin.Damaged if the header cannot be read.
func decodeMember(codec ports.Codec, key groups.Key, e *ports.Entry) *groups.Member {
	var h header
	if err := json.Unmarshal(codec.Envelope(e.Payload), &h); err != nil {
		h = header{Origin: groups.Origin{Damaged: true}, Arrived: e.Received.UnixMilli()}
	}
	h.Marked = h.Marked || e.PossibleDuplicate
	return h.member(key, e.Payload)
}

// encodeClosing returns one line of JSON, followed by the keys.
func encodeClosing(c groups.Closing) []byte {
	line, _ := json.Marshal(c) // it has numbers and texts
	encoded := append(slices.Grow(line, 1+len(c.Keys)*len(groups.Key{})), '\n')
	for i := range c.Keys {
		encoded = append(encoded, c.Keys[i][:]...)
	}
	return encoded
}

func decodeClosing(key groups.Key, e *ports.Entry) (c groups.Closing, err error) {
	line, keys, _ := bytes.Cut(e.Payload, []byte("\n"))
	if err := json.Unmarshal(line, &c); err != nil {
		return c, err
	}
	for ; len(keys) >= len(key); keys = keys[len(key):] {
		c.Keys = append(c.Keys, groups.Key(keys))
	}
	if c.Delivered = e.Step == deliveredStep; c.Key() != key || c.By == "" {
		return c, errors.New("its content does not match its id")
	}
	return c, nil
}
