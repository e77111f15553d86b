package hl7

import (
	"errors"
	"regexp"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/hl7/er7"
)

// every stands for * in an address.
const every = -1

// address selects values of a message.
type address struct {
	tag string
	// occurrence is that of the segment.
	occurrence int
	// place has the numbers of the first depth levels. The others are 1.
	place
	depth int
}

const numberPattern = `[1-9]\d{0,4}`

var addressPattern = regexp.MustCompile(strings.ReplaceAll(`^([A-Z][A-Z0-9]{2})(?:\[(#|\*)\])?-(#)(?:\[(#|\*)\])?(?:\.(#)(?:\.(#))?)?$`, "#", numberPattern))

func parseAddress(text string) (address, error) {
	match := addressPattern.FindStringSubmatch(text)
	if match == nil { // a mapping with its arguments mixed up could have a patient's data here
		return address{}, errors.New("want an address such as PID-5.1, PID-3[2].4.1 or OBX[*]-5, whose numbers count from 1")
	}
	number := func(text string) int {
		if text == "*" {
			return every
		}
		n, _ := strconv.Atoi(text) // only "" is no number
		return max(n, 1)
	}
	a := address{tag: match[1], occurrence: number(match[2])}
	for level, given := range match[3:] {
		a.place[level] = number(given)
		if given != "" {
			a.depth = level + 1
		}
	}
	return a, nil
}

func (a address) isList() bool { return a.occurrence == every || a.place[atRepetition] == every }

// covers reports whether a value of the right segment is selected.
func (a address) covers(at place) bool {
	for level := range a.depth {
		if a.place[level] != at[level] && a.place[level] != every {
			return false
		}
	}
	return true
}

// values returns what the address selects among the leaves of a segment: one value, or one for each repetition up to the last that is
// not empty.
func (a address) values(syntax *er7.Syntax, leaves []leaf) ([]any, error) {
	var groups [][]leaf
	if a.place[atRepetition] != every {
		groups = make([][]leaf, 1)
	}
	for _, l := range leaves {
		if l.isEmpty() || l.place[atField] != a.place[atField] {
			continue
		}
		for a.place[atRepetition] == every && len(groups) < l.place[atRepetition] {
			groups = append(groups, nil)
		}
		if a.covers(l.place) {
			groups[len(groups)-1] = append(groups[len(groups)-1], l)
		}
	}
	values := make([]any, len(groups))
	for i, group := range groups {
		var err error
		if values[i], err = a.join(syntax, group); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// join returns a whole value, with the delimiters between its parts.
func (a address) join(syntax *er7.Syntax, parts []leaf) (any, error) {
	if len(parts) == 0 {
		return nil, nil
	}
	at := place{1, 1, 1, 1}
	copy(at[:a.depth], parts[0].place[:])
	if len(parts) == 1 && parts[0].isNull && parts[0].place == at {
		return map[string]any{"null": true}, nil
	}
	var text strings.Builder
	for _, l := range parts {
		between, ok := delimiters(syntax, at, l.place)
		if !ok {
			return nil, errNoDelimiter
		}
		text.WriteString(between)
		text.WriteString(l.text)
		if l.isNull {
			text.WriteString(er7.Null)
		}
		if err := budget.CheckSize(int64(text.Len())); err != nil {
			return nil, err
		}
		at = l.place
	}
	return text.String(), nil
}
