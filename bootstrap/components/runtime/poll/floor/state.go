package floor

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Cursor is a place in the order of a source: by position, and by key within one position.
type Cursor struct {
	// Value is a position whose items are all before the cursor. With Inclusive, only the lower positions are.
	Value     Value `json:"value,omitzero"`
	Inclusive bool  `json:"inclusive,omitempty"`
	// At and Key, if At is not zero, identify the last item before the cursor. More items may have its position.
	At  Value  `json:"at,omitzero"`
	Key string `json:"key,omitempty"`
}

// Highest returns the highest position that an item before the cursor can have.
func (c Cursor) Highest() Value {
	if c.At.IsZero() {
		return c.Value
	}
	return c.At
}

// covers reports whether all items with a position are before the cursor.
func (c Cursor) covers(v Value) bool {
	order := v.Compare(c.Highest())
	return order < 0 || order == 0 && c.At.IsZero() && !c.Inclusive
}

// past returns the cursor behind the next item.
func (c Cursor) past(item *Item) Cursor {
	if !c.At.IsZero() && c.At.Compare(item.Position) < 0 {
		c.Value, c.Inclusive = c.At, false
	}
	c.At, c.Key = item.Position, item.Key
	return c
}

// State is what a poller keeps in the mirror.
type State struct {
	// Source is a digest of what the positions refer to.
	Source string
	// Epoch is a part of each id. It is "" until an operator sets the position.
	Epoch string
	// Floor is where each scan begins. The mirror has had every item before it.
	Floor Cursor
	// Preset is the position that an operator has set, if any. Unlike one that was read, it may be in the future.
	Preset Value
	// Kind is that of the positions of the source, once it has returned one.
	Kind Kind

	// sent has the items above the floor that have been announced.
	sent map[slot]entry
}

// slot is a digest of the key and the position of an item, and digest one of its content.
type (
	slot   uint64
	digest uint64
)

type entry struct {
	position Value
	digest   digest
	// changes counts how often the item has changed without a new position. With it, a return to earlier content gets a new id.
	changes uint64
	// accepted is set when the node has taken the message. Until then the item is offered again, under the same id.
	accepted bool
	// id is that of the message, until it is accepted.
	id string
}

// Remembered returns the number of items above the floor that have been announced.
func (s *State) Remembered() int { return len(s.sent) }

// EntrySize bounds what one remembered item adds to the result of Encode.
const EntrySize = (2*8 + binary.MaxVarintLen32 + 2 + maxValueText) * 4 / 3

const stateVersion = 1

type storedState struct {
	Version int    `json:"version"`
	Source  string `json:"source"`
	Epoch   string `json:"epoch,omitempty"`
	Floor   Cursor `json:"floor"`
	Preset  Value  `json:"preset,omitzero"`
	Kind    Kind   `json:"kind,omitempty"`
	// Sent has for each entry: slot and digest in 8 bytes each, changes*2+accepted as a varint, the number of bytes that the position
	// shares with the previous one, the number of its other bytes, and those.
	Sent []byte `json:"sent,omitempty"`
	// Offered has the message ids of the entries that are not accepted.
	Offered map[slot][]byte `json:"offered,omitempty"`
}

// Encode returns the text for the mirror. Equal states have equal texts.
func (s *State) Encode() string {
	stored := storedState{Version: stateVersion, Source: s.Source, Epoch: s.Epoch, Floor: s.Floor, Preset: s.Preset, Kind: s.Kind, Offered: map[slot][]byte{}}
	slots := slices.SortedFunc(maps.Keys(s.sent), func(a, b slot) int {
		return cmp.Or(cmp.Compare(s.sent[a].position.text, s.sent[b].position.text), cmp.Compare(a, b))
	})
	previous := ""
	for _, id := range slots {
		e := s.sent[id]
		count, text, shared := e.changes*2, e.position.text, 0
		if e.accepted {
			count++
		} else if e.id != "" {
			stored.Offered[id] = []byte(e.id)
		}
		for shared < min(len(text), len(previous)) && text[shared] == previous[shared] {
			shared++
		}
		stored.Sent = binary.BigEndian.AppendUint64(stored.Sent, uint64(id))
		stored.Sent = binary.BigEndian.AppendUint64(stored.Sent, uint64(e.digest))
		stored.Sent = append(binary.AppendUvarint(stored.Sent, count), byte(shared), byte(len(text)-shared))
		stored.Sent, previous = append(stored.Sent, text[shared:]...), text
	}
	text, _ := json.Marshal(stored) // no field can fail
	return string(text)
}

var errDamaged = errors.New("it is damaged")

// Decode is the inverse of Encode.
func Decode(text string) (State, error) {
	var stored storedState
	if err := json.Unmarshal([]byte(text), &stored); err != nil {
		return State{}, err
	}
	if stored.Version != stateVersion {
		return State{}, fmt.Errorf("it has version %d, and this release reads version %d", stored.Version, stateVersion)
	}
	if stored.Kind > WallClock {
		return State{}, errDamaged
	}
	s := State{Source: stored.Source, Epoch: stored.Epoch, Floor: stored.Floor, Preset: stored.Preset, Kind: stored.Kind, sent: map[slot]entry{}}
	for rest, previous := stored.Sent, ""; len(rest) > 0; {
		if len(rest) < 16 {
			return State{}, errDamaged
		}
		id, content := slot(binary.BigEndian.Uint64(rest)), digest(binary.BigEndian.Uint64(rest[8:]))
		count, size := binary.Uvarint(rest[16:])
		if size <= 0 || len(rest) < 16+size+2 {
			return State{}, errDamaged
		}
		shared, own := int(rest[16+size]), int(rest[16+size+1])
		if rest = rest[16+size+2:]; shared > len(previous) || own > len(rest) {
			return State{}, errDamaged
		}
		previous, rest = previous[:shared]+string(rest[:own]), rest[own:]
		position, err := Parse(previous)
		if err != nil {
			return State{}, errDamaged
		}
		s.sent[id] = entry{position: position, digest: content, changes: count / 2, accepted: count%2 == 1, id: string(stored.Offered[id])}
	}
	return s, nil
}
