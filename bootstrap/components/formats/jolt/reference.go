package jolt

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/jsontree"
)

// template is a text with references to matched keys, such as item-&(1,2).
type template []piece

// piece is a text or, if that is empty, a reference.
type piece struct {
	text      string
	up, group int
}

// lookup is a reference to a value of the input, such as @(2,order.id).
type lookup struct {
	up   int
	path []pathStep
}

// pathStep is a key or an index in a path. At most one of name, lookup and counter is set; an index without any appends.
type pathStep struct {
	index   bool
	name    template
	lookup  *lookup
	counter *int
}

var (
	piecePattern  = regexp.MustCompile(`^(?:&\((\d{1,3})(?:,(\d{1,3}))?\)|&(\d{0,3})|((?:\\.|[^\\&*$@\[\]])+))`)
	lookupPattern = regexp.MustCompile(`^(?:(\d{1,3})(?:,(.*))?|(\D.*))$`)
	stepPattern   = regexp.MustCompile(`^(?:\[([^\]]*)\]|(@\((?:[^()]|\([^()]*\))*\)|(?:\\.|[^\\.\[])+))\.?`)
	indexPattern  = regexp.MustCompile(`^(?:#\d{0,3}|\d*|[&@].*)$`)
)

// digits converts what a pattern has matched; an empty text is 0.
func digits(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

func compileTemplate(text string) (t template, err error) {
	for rest := text; rest != ""; {
		groups := piecePattern.FindStringSubmatch(rest)
		if groups == nil {
			return nil, fmt.Errorf(`%q is not valid; put \ before a special character`, text)
		}
		t = append(t, piece{escaped.ReplaceAllString(groups[4], "$1"), digits(groups[1] + groups[3]), digits(groups[2])})
		rest = rest[len(groups[0]):]
	}
	return t, nil
}

func compileLookup(text string) (*lookup, error) {
	inner := text[1:]
	if strings.HasPrefix(inner, "(") && strings.HasSuffix(inner, ")") {
		inner = inner[1 : len(inner)-1]
	}
	groups := lookupPattern.FindStringSubmatch(inner)
	if groups == nil || strings.ContainsAny(inner, "@*") || strings.Contains(inner, "[]") {
		return nil, fmt.Errorf("%q is not a valid reference to a value", text)
	}
	path, err := compilePath(groups[2] + groups[3])
	return &lookup{digits(groups[1]), path}, err
}

func compilePath(text string) (path []pathStep, err error) {
	for rest := strings.TrimSpace(text); rest != ""; {
		groups := stepPattern.FindStringSubmatch(rest)
		if groups == nil || !indexPattern.MatchString(groups[1]) {
			return nil, fmt.Errorf("%q is not a valid path", text)
		}
		step, name := pathStep{index: groups[2] == ""}, cmp.Or(groups[2], groups[1])
		switch {
		case strings.HasPrefix(name, "@"):
			step.lookup, err = compileLookup(name)
		case step.index && strings.HasPrefix(name, "#"):
			step.counter = new(digits(name[1:]))
		default:
			step.name, err = compileTemplate(name)
		}
		if err != nil {
			return nil, err
		}
		path, rest = append(path, step), rest[len(groups[0]):]
	}
	return path, nil
}

func (s *shifter) above(up int) (l level, found bool) {
	if up >= len(s.levels) {
		return level{}, false
	}
	return s.levels[len(s.levels)-1-up], true
}

func (s *shifter) fill(t template) (text string, found bool) {
	for _, p := range t {
		if p.text == "" {
			l, found := s.above(p.up)
			if !found || p.group >= len(l.groups) {
				s.err = fmt.Errorf("&(%d,%d) refers to a key or a * that does not exist", p.up, p.group)
				return "", false
			}
			p.text = l.groups[p.group]
		}
		text += p.text
	}
	return text, true
}

func (s *shifter) look(l *lookup) (any, bool) {
	start, found := s.above(l.up)
	if !found {
		return nil, false
	}
	return s.follow(start.value, l.path)
}

func (s *shifter) follow(value any, path []pathStep) (any, bool) {
	found := true
	for _, step := range path {
		key, index, valid := s.resolve(step)
		switch container := value.(type) {
		case *jsontree.Object:
			value, found = container.Get(key)
			found = found && !step.index
		case *jsontree.Array:
			if found = step.index && index >= 0 && index < len(container.Items); found {
				value = container.Items[index]
			}
		default:
			found = false
		}
		if !found || !valid {
			return nil, false
		}
	}
	return value, found
}

// resolve returns the key or the index of a step. The index is -1 for the end of the array.
func (s *shifter) resolve(step pathStep) (key string, index int, valid bool) {
	switch {
	case step.counter != nil:
		l, found := s.above(*step.counter)
		if !found {
			s.err = fmt.Errorf("[#%d] refers to a level that does not exist", *step.counter)
			return "", 0, false
		}
		return "", *l.matches, true
	case step.lookup != nil:
		value, _ := s.look(step.lookup)
		switch value.(type) {
		case nil, *jsontree.Object, *jsontree.Array:
		default:
			key, valid = javaText(value), true
		}
		if f, is := fraction(value); is && s.keepsDigits && !step.index {
			key = writtenText(value)
		} else if is && math.Abs(f) <= math.MaxInt32 { // JOLT takes the integer part
			key = strconv.Itoa(int(f))
		}
	case step.name == nil:
		return "", -1, true
	default:
		key, valid = s.fill(step.name)
	}
	if !step.index {
		return key, 0, valid
	}
	index, err := strconv.Atoi(key)
	return key, index, valid && err == nil && index >= 0
}

// write stores a copy of a value. As JOLT defines it, a path that cannot be resolved or meets a value of another type writes nothing,
// and several values for one place become an array.
func (s *shifter) write(path []pathStep, value any) {
	keys, indexes := make([]string, len(path)), make([]int, len(path))
	for i, step := range path {
		var valid bool
		if keys[i], indexes[i], valid = s.resolve(step); !valid {
			return
		}
	}
	current, set := s.output, func(v any) { s.output = v }
	for i, step := range path {
		if current == nil {
			if current = any(&jsontree.Object{}); step.index {
				current = &jsontree.Array{}
			}
			set(current)
		}
		if object, is := current.(*jsontree.Object); is && !step.index {
			current, _ = object.Get(keys[i])
			set = func(v any) { object.Set(keys[i], v) }
			continue
		}
		array, is := current.(*jsontree.Array)
		if !is || !step.index {
			return
		}
		index := indexes[i]
		if index < 0 {
			index = len(array.Items)
		}
		if missing := min(index, maxValues+len(array.Items)) + 1 - len(array.Items); missing > 0 {
			if !s.reserve(missing) {
				return
			}
			array.Items = append(array.Items, make([]any, missing)...)
		}
		current, set = array.Items[index], func(v any) { array.Items[index] = v }
	}
	value = s.copyOf(value)
	switch existing := current.(type) {
	case nil:
		set(value)
	case *jsontree.Array:
		existing.Items = append(existing.Items, value)
	default:
		set(&jsontree.Array{Items: []any{existing, value}})
	}
}

func (s *shifter) copyOf(value any) any {
	return jsontree.Map(value, func(scalar any) any { s.reserve(1); return scalar })
}

func (s *shifter) reserve(values int) bool {
	if s.room -= values; s.room < 0 {
		s.err = fmt.Errorf("the result has more than %d values", maxValues)
	}
	return s.room >= 0
}
