package hl7

import (
	"errors"
	"fmt"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/hl7/er7"
)

// writer makes the bytes of one message.
type writer struct {
	speller
	checkSize func(bytes int64) error
	out       []byte
}

func (d *document) write(checkSize func(bytes int64) error) ([]byte, error) {
	names := declaration(d.header.leaves)
	w := &writer{speller: speller{syntax: d.syntax, codec: declaredCodec(names), hasAlternatives: len(names) > 1}, checkSize: checkSize}
	if d.form.Charset != "" && d.form.Declared == strings.Join(names, "~") {
		w.codec = lookUp(d.form.Charset)
	}
	d.syntax.Layout = w.codec.layout
	w.out = []byte(d.form.Start)
	if w.codec.name != nameUTF8 {
		w.out = []byte(strings.TrimPrefix(d.form.Start, er7.ByteOrderMark))
	}
	for i, value := range d.segments {
		s, err := segmentOf(i+1, value)
		if err != nil {
			return nil, err
		}
		if i > 0 && isBoundary(s.tag) {
			return nil, fmt.Errorf("segment %d is %s, which cannot be inside a message; make a part of each message", i+1, s.tag)
		}
		if err := w.segment(s); err != nil {
			return nil, fmt.Errorf("segment %d, %w", i+1, err)
		}
		w.out = append(w.out, d.endingOf(s, i == len(d.segments)-1)...)
	}
	return w.out, checkSize(int64(len(w.out)))
}

// endingOf uses the empty lines that were read only where they still end the segment.
func (d *document) endingOf(s segment, isLast bool) string {
	usual := d.syntax.Ending
	if end := d.form.End; isLast && end != nil && (strings.HasPrefix(*end, usual) || strings.Trim(*end, "\r\n\x1a") == "") {
		return *end
	}
	if !d.isRegular && !isLast && strings.HasPrefix(s.ending, usual) && strings.HasSuffix(s.ending, usual) {
		return s.ending
	}
	return usual
}

func (w *writer) segment(s segment) error {
	w.out = append(w.out, s.tag...)
	at := place{0, 1, 1, 1}
	if s.tag == tagMessage {
		w.out, at[atField] = append(append(w.out, w.syntax.Field), w.syntax.EncodingCharacters()...), 2
	}
	for _, l := range s.leaves {
		if isDelimiters(s.tag, l.place[atField]) {
			continue
		}
		if s.tag == tagMessage && strings.ContainsAny(strings.Join(l.spellings, ""), "\r\n") { // the first line break would end MSH
			l.spellings = nil
		}
		if err := w.leaf(at, l); err != nil {
			return fmt.Errorf("%s: %w", l.address(s.tag), err)
		}
		at = l.place
	}
	return nil
}

var errNoDelimiter = errors.New("MSH-2 lacks the delimiter for this position")

// leaf writes a value, given the place of the one before it.
func (w *writer) leaf(from place, l leaf) error {
	between, ok := delimiters(w.syntax, from, l.place)
	if !ok {
		return errNoDelimiter
	}
	w.out = append(w.out, between...)
	if l.isNull {
		w.out = append(w.out, er7.Null...)
	} else {
		raw, err := w.spell(l.text, l.spellings)
		if err != nil {
			return err
		}
		w.out = append(w.out, raw...)
	}
	return w.checkSize(int64(len(w.out)))
}
