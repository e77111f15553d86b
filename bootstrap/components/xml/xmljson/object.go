package xmljson

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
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
	p := &jsonParser{decoder: json.NewDecoder(bytes.NewReader(text)), sorted: true}
	p.decoder.UseNumber()
	value = p.value()
	return value, p.sorted, p.err
}

type jsonParser struct {
	decoder *json.Decoder
	sorted  bool
	err     error
}

func (p *jsonParser) token() (token json.Token) {
	if p.err == nil {
		token, p.err = p.decoder.Token()
	}
	return token
}

func (p *jsonParser) more() bool { return p.err == nil && p.decoder.More() }

func (p *jsonParser) value() any {
	switch token := p.token(); token {
	case json.Delim('['):
		var items []any
		for p.more() {
			items = append(items, p.value())
		}
		p.token()
		return items
	case json.Delim('{'):
		var members object
		for p.more() {
			key, _ := p.token().(string)
			p.sorted = p.sorted && (len(members) == 0 || members[len(members)-1].key < key)
			members = append(members, member{key, p.value()})
		}
		p.token()
		return members
	default:
		return token
	}
}
