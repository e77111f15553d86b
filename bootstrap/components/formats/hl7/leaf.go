package hl7

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/hl7/er7"
)

// maxPlace is the highest number of a field, a repetition, a component or a subcomponent.
const maxPlace = 99_999

// The levels of a place.
const (
	atField = iota
	atRepetition
	atComponent
	atSubcomponent
	levels
)

// place has the numbers of a value in its segment, which count from 1.
type place [levels]int

func (p place) compare(other place) int {
	return cmp.Or(p[atField]-other[atField], p[atRepetition]-other[atRepetition], p[atComponent]-other[atComponent], p[atSubcomponent]-other[atSubcomponent])
}

// key is the key of the component in JSON.
func (p place) key() string {
	return "f" + strconv.Itoa(p[atField]) + "_" + strconv.Itoa(p[atComponent])
}

// spellingKey is the key of the subcomponent's spellings in JSON.
func (p place) spellingKey() string {
	if p[atSubcomponent] == 1 {
		return p.key()
	}
	return p.key() + "_" + strconv.Itoa(p[atSubcomponent])
}

// address returns the place as the method hl7 takes it, such as PID-3[2].1.
func (p place) address(tag string) string {
	text := fmt.Sprintf("%s-%d", tag, p[atField])
	if p[atRepetition] > 1 {
		text += fmt.Sprintf("[%d]", p[atRepetition])
	}
	text += fmt.Sprintf(".%d", p[atComponent])
	if p[atSubcomponent] > 1 {
		text += fmt.Sprintf(".%d", p[atSubcomponent])
	}
	return text
}

// leaf is a subcomponent. An empty one only makes the writer put the delimiters before it.
type leaf struct {
	place
	text      string
	isNull    bool
	spellings []string
}

func (l leaf) isEmpty() bool { return l.text == "" && !l.isNull }

// delimiters returns those that lead from one place to a later one. It returns false if the syntax lacks one of them.
func delimiters(syntax *er7.Syntax, from, to place) (_ string, ok bool) {
	var all strings.Builder
	moved := false
	for level, delimiter := range [levels]byte{syntax.Field, syntax.Repetition, syntax.Component, syntax.Subcomponent} {
		if moved {
			from[level] = 1
		}
		count := to[level] - from[level]
		if count > 0 && delimiter == 0 {
			return "", false
		}
		for range count {
			all.WriteByte(delimiter)
		}
		moved = moved || count > 0
	}
	return all.String(), true
}

// eachValue visits the subcomponents of a field, the empty ones too.
func eachValue(tag string, number int, field er7.Value, visit func(place, er7.Value) error) error {
	for r, repetition := range field.Repetitions() {
		for c, component := range repetition.Components() {
			for s, value := range component.Subcomponents() {
				at := place{number, r, c, s}
				if max(number, r, c, s) > maxPlace {
					return fmt.Errorf("%s: a number in this position is above %d, which is the limit", at.address(tag), maxPlace)
				}
				if err := visit(at, value); err != nil {
					return fmt.Errorf("%s: %w", at.address(tag), err)
				}
			}
		}
	}
	return nil
}

// isDelimiters reports whether a field is MSH-1 or MSH-2.
func isDelimiters(tag string, field int) bool { return tag == tagMessage && field <= 2 }

// declaration returns the repetitions of MSH-18 among the values of MSH, which are in order.
func declaration(header []leaf) (names []string) {
	for _, l := range header {
		if l.place == (place{charsetField, l.place[atRepetition], 1, 1}) && l.text != "" {
			if len(names) == 0 && l.place[atRepetition] > 1 {
				names = append(names, "")
			}
			names = append(names, l.text)
		}
	}
	return names
}
