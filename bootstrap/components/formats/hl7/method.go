package hl7

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/hl7/er7"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// init adds the method to the global Bloblang environment, the only one that interpolations use.
func init() {
	spec := bloblang.NewPluginSpec().Param(bloblang.NewStringParam("address")).Param(bloblang.NewStringParam("charset").Default(""))
	builtins.AddMethod("hl7", spec, newMethod)
}

func newMethod(args *bloblang.ParsedParams) (bloblang.Method, error) {
	text, textErr := args.GetString("address")
	encoding, encodingErr := args.GetString("charset")
	a, addressErr := parseAddress(text)
	if !IsWide(encoding) && lookUp(encoding) == nil {
		encodingErr = errUnknownCharset(encoding)
	}
	return func(target any) (any, error) {
		q := &query{address: a, found: []any{}}
		if err := q.run(target, encoding); err != nil {
			return nil, fmt.Errorf("hl7(%s): %w", text, err)
		}
		switch {
		case a.isList():
			return q.found, nil
		case len(q.found) == 0:
			return nil, nil
		}
		return q.found[0], nil
	}, cmp.Or(textErr, addressErr, encodingErr)
}

// query is one call of the method.
type query struct {
	address
	// seen counts the segments with the tag of the address.
	seen  int
	found []any
	// size is about the memory that found takes.
	size int64
}

func (q *query) run(target any, encoding string) error {
	switch target := target.(type) {
	case map[string]any:
		return q.inObject(target)
	case string:
		return q.inContent([]byte(target), encoding)
	case []byte:
		return q.inContent(target, encoding)
	}
	return errors.New("want a message of HL7, its JSON form, or a segment of that")
}

func (q *query) inContent(content []byte, encoding string) error {
	if !bytes.HasPrefix(bytes.TrimLeft(content, blank), []byte("{")) {
		return q.inMessage(content, encoding)
	}
	if err := message.CheckParsedSize(content); err != nil {
		return err
	}
	var object map[string]any
	decoder := json.NewDecoder(bytes.NewReader(content))
	decoder.UseNumber()
	if decoder.Decode(&object) != nil || decoder.More() {
		return errors.New("the content is neither HL7 nor one JSON object")
	}
	return q.inObject(object)
}

// selects counts a segment, and reports whether the address selects it.
func (q *query) selects(tag string) bool {
	if tag != q.tag {
		return false
	}
	q.seen++
	return q.occurrence == every || q.occurrence == q.seen
}

// tagAddendum is that of a segment which continues the one before it, from the middle of a value if need be.
const tagAddendum = "ADD"

var errContinued = errors.New("continues in ADD, so the value may be incomplete; have the sender write the segment in one piece, or join the keys of the JSON form")

// isCut reports whether the segment that follows a selected one may have a part of the field.
func (q *query) isCut(nextTag string, lastField func() int) bool {
	return nextTag == tagAddendum && q.tag != tagAddendum && q.place[atField] >= lastField()
}

func (s segment) lastField() int {
	if len(s.leaves) == 0 {
		return 0
	}
	return s.leaves[len(s.leaves)-1].place[atField]
}

func (q *query) add(syntax *er7.Syntax, leaves []leaf) error {
	values, err := q.values(syntax, leaves)
	q.found = append(q.found, values...)
	for _, value := range values {
		text, _ := value.(string)
		q.size += int64(len(text)) + budget.ValueMemory
	}
	return cmp.Or(err, budget.CheckParsed(q.size))
}

func (q *query) inObject(object map[string]any) error {
	segments, syntax := []any{object}, er7.Standard()
	if tagOf(object) == "" {
		d, err := documentOf(map[string]any{"segments": object["segments"]})
		if err != nil {
			return err
		}
		segments, syntax = d.segments, d.syntax
	}
	for i, value := range segments {
		if !q.selects(tagOf(value)) {
			continue
		}
		s, err := segmentOf(i+1, value)
		if err == nil && i+1 < len(segments) && q.isCut(tagOf(segments[i+1]), s.lastField) {
			err = fmt.Errorf("segment %d %w", i+1, errContinued)
		}
		if err == nil {
			err = q.add(syntax, s.leaves)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// inMessage fails only for an error that could change the result, so that a message with other errors can be ordered and passed on.
func (q *query) inMessage(content []byte, encoding string) error {
	content, encoding, err := narrow(content, encoding)
	if err != nil {
		return err
	}
	if content, err = unframed(content); err != nil {
		return err
	}
	if m, err := er7.ParseHeader(content); err == nil && m.Header.ID() != tagMessage {
		return fmt.Errorf("a batch %w", errSeveral)
	}
	s, err := openMessage(content, encoding)
	if err != nil {
		return err
	}
	number, wasSelected := 0, false
	var previous er7.Segment
	lastField := func() (last int) {
		for n := range previous.Fields() {
			last = n
		}
		return last
	}
	for segment := range s.Segments() {
		if wasSelected && q.isCut(segment.ID(), lastField) {
			return fmt.Errorf("segment %d %w", number, errContinued)
		}
		number++
		isDone := q.occurrence != every && q.seen >= q.occurrence
		if err := s.checkSegment(number, segment); err != nil && (!isDone || errors.Is(err, errSeveral)) {
			return err
		}
		if previous, wasSelected = segment, q.selects(segment.ID()); !wasSelected {
			continue
		}
		if err := q.inSegment(s, segment); err != nil {
			return fmt.Errorf("segment %d, %w", number, err)
		}
	}
	return nil
}

func (q *query) inSegment(s *source, segment er7.Segment) error {
	number := q.place[atField]
	var leaves []leaf
	err := eachValue(q.tag, number, segment.Field(number), func(at place, v er7.Value) (err error) {
		if len(v.Raw) == 0 {
			return nil
		}
		l := leaf{place: at, text: string(v.Raw)}
		if q.covers(at) && !isDelimiters(q.tag, number) {
			l, err = s.leaf(at, v)
		}
		leaves = append(leaves, l)
		return cmp.Or(err, budget.CheckParsed(int64(len(leaves))*leafMemory))
	})
	if err != nil {
		return err
	}
	return q.add(s.Syntax, leaves)
}

// leafMemory is about what a leaf takes, apart from its text.
const leafMemory = 200
