package jolt

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/jsontree"
)

// keyKind is the kind of a key in a shift. Computed keys are tried in the order of their kinds.
type keyKind int

const (
	keyLiteral keyKind = iota
	keyReference
	keyManyStars
	keyTwoStars
	keyOneStar
	keyAny
	keyValue    // @
	keyLookup   // @(1,name)
	keyName     // $
	keyConstant // #text
)

// rule is one key of a shift, with its output paths or its children.
type rule struct {
	kind keyKind
	// text is the literal, the constant, or the key as it is written.
	text      string
	pattern   *regexp.Regexp
	reference template
	lookup    *lookup

	leaf                        bool
	outputs                     [][]pathStep
	special, literals, computed []*rule
	// inputOrder is set if a computed key may match a literal key too. Otherwise the literal keys are applied first, in their own order.
	inputOrder bool
}

// level is a value on the way from the root to the current value.
type level struct {
	value any
	// groups are the key, and what each * in the rule has matched.
	groups []string
	// matches counts the children that have matched; it is what [#2] refers to.
	matches *int
}

// shifter is the state of one shift or modify operation.
type shifter struct {
	levels    []level
	output    any
	variables Variables
	// keepsDigits is set if a number becomes a key as it is written.
	keepsDigits bool
	// room is how many more values may be created.
	room int
	err  error
}

// maxValues bounds the result of a shift, which an index from the message could make arbitrarily large.
const maxValues = 10_000_000

func compileShift(spec *jsontree.Object) (operation, error) {
	root := &rule{text: "root"}
	if err := root.compileChildren(spec); err != nil {
		return nil, err
	}
	return func(input any, v Variables) (any, error) {
		s := &shifter{levels: []level{{input, []string{"root"}, new(int)}}, variables: v, room: maxValues}
		s.keepsDigits = v.Numbers == NumbersDigits || v.Numbers == NumbersDecimal
		if s.apply(root, "root", input); s.err != nil {
			return nil, fmt.Errorf("shift: %w", s.err)
		}
		return s.output, nil
	}, nil
}

func (r *rule) compileChildren(spec *jsontree.Object) error {
	if len(spec.Keys()) == 0 || r.kind == keyValue || r.kind == keyName {
		return errors.New("requires an output path")
	}
	for _, keys := range spec.Keys() {
		value, _ := spec.Get(keys)
		for key := range strings.SplitSeq(keys, "|") {
			child, err := compileRule(key, value)
			switch {
			case err != nil:
				return fmt.Errorf("%q: %w", key, err)
			case child.kind == keyLiteral:
				if i := slices.IndexFunc(r.literals, func(other *rule) bool { return other.text == child.text }); i >= 0 {
					r.literals[i] = child
				} else {
					r.literals = append(r.literals, child)
				}
			case child.kind <= keyAny:
				r.computed = append(r.computed, child)
			default:
				r.special = append(r.special, child)
			}
		}
	}
	slices.SortStableFunc(r.computed, compareRules)
	for _, computed := range r.computed {
		r.inputOrder = r.inputOrder || computed.pattern == nil ||
			slices.ContainsFunc(r.literals, func(literal *rule) bool { return computed.pattern.MatchString(literal.text) })
	}
	return nil
}

// compareRules orders computed keys, the most specific first.
func compareRules(a, b *rule) int {
	return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(len(b.text), len(a.text)), cmp.Compare(a.text, b.text))
}

func compileRule(key string, value any) (*rule, error) {
	r, err := compileKey(key)
	if err != nil {
		return nil, err
	}
	paths := []any{value}
	switch value := value.(type) {
	case *jsontree.Object:
		return r, r.compileChildren(value)
	case *jsontree.Array:
		paths = value.Items
	case nil:
		paths = nil
	}
	r.leaf = true
	for _, path := range paths {
		text, is := path.(string)
		if !is {
			return nil, errors.New("an output path must be a string")
		}
		steps, err := compilePath(text)
		if err != nil {
			return nil, err
		}
		r.outputs = append(r.outputs, steps)
	}
	return r, nil
}

var escaped = regexp.MustCompile(`\\(.)`)

func compileKey(key string) (r *rule, err error) {
	r = &rule{text: key}
	plain := escaped.ReplaceAllString(key, "")
	switch {
	case key == "@":
		r.kind = keyValue
	case strings.HasPrefix(key, "@"):
		r.kind = keyLookup
		r.lookup, err = compileLookup(key)
	case strings.HasPrefix(key, "#"):
		r.kind, r.text = keyConstant, key[1:]
	case strings.HasPrefix(key, "$"):
		r.kind = keyName
		if r.reference, err = compileTemplate("&" + key[1:]); len(r.reference) != 1 {
			err = errors.New("is not a valid reference")
		}
	case strings.ContainsAny(plain, "@$[]") || strings.Contains(plain, "&") && strings.Contains(plain, "*"):
		err = errors.New(`is not a valid key; put \ before a special character`)
	case strings.Contains(plain, "&"):
		r.kind = keyReference
		r.reference, err = compileTemplate(key)
	case strings.Contains(plain, "*"):
		r.kind, r.pattern = max(keyManyStars, keyAny-keyKind(strings.Count(plain, "*"))), starPattern(key)
		if key == "*" {
			r.kind = keyAny
		}
	default:
		r.text = escaped.ReplaceAllString(key, "$1")
	}
	return r, err
}

// starPattern compiles a key in which each * stands for one or more characters. A * alone also matches the empty key.
func starPattern(key string) *regexp.Regexp {
	if key == "*" {
		return regexp.MustCompile(`(?s)^.*$`)
	}
	return regexp.MustCompile(`(?s)^` + strings.ReplaceAll(regexp.QuoteMeta(key), `\*`, `(.+?)`) + `$`)
}

// match returns the level that a rule adds for a key, without its value. Its groups are nil if the rule does not match.
func (s *shifter) match(r *rule, key string) level {
	matched := level{matches: new(int)}
	switch r.kind {
	case keyLiteral:
		matched.groups = []string{key}
	case keyReference:
		if text, found := s.fill(r.reference); found && text == key {
			matched.groups = []string{key}
		}
	case keyValue, keyLookup:
		return s.levels[len(s.levels)-1]
	case keyName:
		if text, found := s.fill(r.reference); found {
			matched.groups = []string{text}
		}
	case keyConstant:
		matched.groups = []string{jsontree.Text(s.variables.expand(r.text))}
	default:
		matched.groups = r.pattern.FindStringSubmatch(key)
	}
	return matched
}

// apply reports whether the rule has consumed the key.
func (s *shifter) apply(r *rule, key string, value any) bool {
	matched, data, parent := s.match(r, key), value, s.levels[len(s.levels)-1]
	if matched.groups == nil || s.err != nil {
		return false
	}
	switch r.kind {
	case keyName, keyConstant:
		data = matched.groups[0]
	case keyLookup:
		var found bool
		if data, found = s.look(r.lookup); !found {
			return false
		}
	default:
	}
	if matched.value = value; !r.leaf && r.kind == keyLookup {
		matched.value = data
	}
	s.levels = append(s.levels, matched)
	for _, path := range r.outputs {
		s.write(path, data)
	}
	if !r.leaf {
		s.descend(r, key, matched.value)
	}
	s.levels = s.levels[:len(s.levels)-1]
	consumed := !r.leaf || r.kind <= keyAny
	if consumed {
		*parent.matches++
	}
	return consumed
}

func (s *shifter) descend(r *rule, key string, value any) {
	for _, special := range r.special {
		s.apply(special, key, value)
	}
	keys, children := entries(value)
	if _, is := fraction(value); is && s.keepsDigits && (r.hasLiteral(writtenText(value)) || !r.hasLiteral(keys[0])) {
		keys[0] = writtenText(value)
	}
	if !r.inputOrder {
		for _, literal := range r.literals {
			if i := slices.Index(keys, literal.text); i >= 0 {
				s.apply(literal, keys[i], children[i])
			}
		}
	}
	for i, key := range keys {
		if at := slices.IndexFunc(r.literals, func(literal *rule) bool { return literal.text == key }); at >= 0 {
			if r.inputOrder {
				s.apply(r.literals[at], key, children[i])
			}
			continue
		}
		for _, computed := range r.computed {
			if s.apply(computed, key, children[i]) {
				break
			}
		}
	}
}

func (r *rule) hasLiteral(key string) bool {
	return slices.ContainsFunc(r.literals, func(literal *rule) bool { return literal.text == key })
}

// entries returns the keys and values that rules match. A scalar is a key without a value.
func entries(value any) (keys []string, children []any) {
	switch value := value.(type) {
	case nil:
		return nil, nil
	case *jsontree.Object:
		return value.Keys(), jsontree.Children(value)
	case *jsontree.Array:
		for i := range value.Items {
			keys = append(keys, strconv.Itoa(i))
		}
		return keys, value.Items
	}
	return []string{javaText(value)}, []any{nil}
}
