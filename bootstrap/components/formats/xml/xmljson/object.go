package xmljson

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// object is a JSON object with its members in order.
type object []member

type member struct {
	key   string
	value any
}

// asObject returns the members of an object. Those of a map are sorted by key.
func asObject(value any) (members object, is bool) {
	fields, isMap := value.(map[string]any)
	if !isMap {
		members, is = value.(object)
		return members, is
	}
	members = make(object, 0, len(fields))
	for key, value := range fields {
		members = append(members, member{key, value})
	}
	slices.SortFunc(members, func(a, b member) int { return strings.Compare(a.key, b.key) })
	return members, true
}

// ParseJSON parses JSON text into a value for ToXML that keeps the order of the keys. sorted reports whether maps would give the same order.
func ParseJSON(text []byte) (value any, sorted bool, err error) {
	if !json.Valid(text) { // this also limits the depth
		return nil, false, fmt.Errorf("the content is not JSON: %w", json.Unmarshal(text, new(json.RawMessage)))
	}
	p := &jsonParser{rest: string(text), sorted: true}
	value = p.value()
	return value, p.sorted, p.err
}

// Sort orders the members of all objects in a result of ParseJSON by their keys.
func Sort(value any) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			Sort(item)
		}
	case object:
		slices.SortStableFunc(value, func(a, b member) int { return strings.Compare(a.key, b.key) })
		for _, m := range value {
			Sort(m.value)
		}
	}
}

// jsonParser reads JSON that is known to be valid. json.Decoder.Token would take several times as long, and copy every string.
type jsonParser struct {
	rest   string
	sorted bool
	err    error
}

// next skips white space and separators, and returns the first byte of the next token.
func (p *jsonParser) next() byte {
	p.rest = strings.TrimLeft(p.rest, " \t\r\n,:")
	return p.rest[0]
}

func (p *jsonParser) take(length int) string {
	token := p.rest[:length]
	p.rest = p.rest[length:]
	return token
}

func (p *jsonParser) value() any {
	switch p.next() {
	case '[':
		var items []any
		for p.take(1); p.next() != ']'; {
			items = append(items, p.value())
		}
		p.take(1)
		return items
	case '{':
		var members object
		for p.take(1); p.next() != '}'; {
			key := p.text()
			p.sorted = p.sorted && (len(members) == 0 || members[len(members)-1].key < key)
			members = append(members, member{key, p.value()})
		}
		p.take(1)
		return members
	case '"':
		return p.text()
	}
	// A number or a boolean is written as it is spelled.
	literal := p.take(len(p.rest) - len(strings.TrimLeft(p.rest, "0123456789+-.Eaeflnrstu")))
	if literal == "null" {
		return nil
	}
	return literal
}

func (p *jsonParser) text() string {
	end := 1
	for ; p.rest[end] != '"'; end++ {
		if p.rest[end] == '\\' {
			end++
		}
	}
	quoted := p.take(end + 1)
	// Go's escapes mean the same as those of JSON, except that it lacks \/ and surrogate pairs.
	if text, err := strconv.Unquote(quoted); err == nil {
		return text
	}
	var text string
	p.err = cmp.Or(p.err, json.Unmarshal([]byte(quoted), &text))
	return text
}
