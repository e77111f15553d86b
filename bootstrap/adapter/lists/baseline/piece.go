package baseline

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
)

// This file has the encoding of a piece: one line of JSON, and then the entries. docs/internals/formats.md describes it.

// role is the purpose of a piece.
type role string

const (
	// roleUpdate has entries that have changed.
	roleUpdate role = "update"
	// roleCopy repeats entries, so that earlier pieces can be deleted.
	roleCopy role = "copy"
	// roleCompacted follows the last copy, and precedes those deletions.
	roleCompacted role = "compacted"
)

type header struct {
	Role role `json:"role"`
	// Number rises by one with each piece, and After is the name of the previous one.
	Number  uint64  `json:"number"`
	After   string  `json:"after,omitempty"`
	Summary Summary `json:"summary"`
}

// decodeHeader also returns the encoded entries. The Role is empty if the piece cannot be read.
func decodeHeader(data []byte) (h header, body []byte) {
	line, body, _ := bytes.Cut(data, []byte("\n"))
	if json.Unmarshal(line, &h) != nil {
		return header{}, nil
	}
	return h, body
}

// The flags of an entry, and those of a pending change. Version 0.7.0 ignores the last two.
const (
	flagJSON = 1 << iota
	flagPresent
	flagUnsure
	flagRemoves
	flagFollowsGap
	flagFollowsDoubt
)

func flagIf(set bool, flag byte) byte {
	if set {
		return flag
	}
	return 0
}

func appendText(body []byte, text string) []byte {
	return append(binary.AppendUvarint(body, uint64(len(text))), text...)
}

func appendEntry(body []byte, key string, e entry) []byte {
	body = append(appendText(body, key), e.digest[:]...)
	body = append(body, flagIf(e.isJSON, flagJSON)|flagIf(e.present, flagPresent)|flagIf(e.unsure, flagUnsure))
	body = binary.AppendUvarint(appendText(body, e.lostID), uint64(len(e.pending)))
	for _, p := range e.pending {
		body = append(appendText(body, p.id), flagIf(p.removes, flagRemoves)|flagIf(p.followsGap, flagFollowsGap)|flagIf(p.followsDoubt, flagFollowsDoubt))
	}
	return body
}

// decodeEntries visits the entries up to the first that is damaged.
func decodeEntries(body []byte, visit func(key string, e entry)) (intact bool) {
	for d := (decoder{rest: body}); len(d.rest) > 0; {
		key := d.text()
		var e entry
		copy(e.digest[:], d.take(uint64(len(e.digest))))
		flags := d.number()
		e.isJSON, e.present, e.unsure = flags&flagJSON != 0, flags&flagPresent != 0, flags&flagUnsure != 0
		e.lostID = d.text()
		for n := d.number(); n > 0 && !d.damaged; n-- {
			p := pending{id: d.text()}
			flags := d.number()
			p.removes, p.followsGap, p.followsDoubt = flags&flagRemoves != 0, flags&flagFollowsGap != 0, flags&flagFollowsDoubt != 0
			e.pending = append(e.pending, p)
		}
		if d.damaged {
			return false
		}
		visit(key, e)
	}
	return true
}

type decoder struct {
	rest    []byte
	damaged bool
}

func (d *decoder) take(length uint64) (taken []byte) {
	if length > uint64(len(d.rest)) {
		d.damaged = true
		return nil
	}
	taken, d.rest = d.rest[:length], d.rest[length:]
	return taken
}

func (d *decoder) number() uint64 {
	value, length := binary.Uvarint(d.rest)
	if length <= 0 {
		d.damaged = true
		return 0
	}
	d.rest = d.rest[length:]
	return value
}

func (d *decoder) text() string { return string(d.take(d.number())) }
