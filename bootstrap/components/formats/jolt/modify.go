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

// mode determines which values a modify operation replaces. As the first character of a key, it applies to that key.
type mode byte

const (
	modeOverwrite mode = '+'
	modeDefault   mode = '~' // missing values and null
	modeDefine    mode = '_' // missing values
)

// modification is one key of a modify operation. It has either sources or children.
type modification struct {
	key *rule
	// index is -1 unless the key is one such as [2].
	index int
	mode  mode
	// ifPresent is set by a ? after the key.
	ifPresent bool
	// sources are tried until one has a value.
	sources            []source
	literals, computed []*modification
	// ofObject or ofArray is set if the children require that type. An array is extended to length.
	ofObject, ofArray bool
	length            int
}

// slot is a place in an object or array.
type slot struct {
	key     string
	value   any
	present bool
	set     func(any)
}

func (m mode) compile(spec *jsontree.Object) (operation, error) {
	root := &modification{mode: m}
	if err := root.compileChildren(spec, m); err != nil {
		return nil, err
	}
	return func(input any, v Variables) (any, error) {
		top := level{input, []string{"root"}, new(int)}
		s := &shifter{levels: []level{top, top}, variables: v, room: maxValues}
		if root.descend(s, input); s.err != nil {
			return nil, fmt.Errorf("modify: %w", s.err)
		}
		return input, nil
	}, nil
}

func (m *modification) compileChildren(spec *jsontree.Object, fallback mode) error {
	for _, keys := range spec.Keys() {
		value, _ := spec.Get(keys)
		for key := range strings.SplitSeq(keys, "|") {
			child, err := compileModification(key, value, fallback)
			if err != nil {
				return fmt.Errorf("%q: %w", key, err)
			}
			if child.key.kind == keyLiteral {
				m.literals = append(m.literals, child)
			} else {
				m.computed = append(m.computed, child)
			}
			m.ofArray = m.ofArray || child.index >= 0
			m.ofObject = m.ofObject || child.index < 0 && child.key.kind != keyAny
			if !child.ifPresent {
				m.length = max(m.length, child.index+1)
			}
		}
	}
	if m.ofArray && m.ofObject {
		return errors.New("has both indexes and names as keys")
	}
	slices.SortStableFunc(m.computed, func(a, b *modification) int { return compareRules(a.key, b.key) })
	return nil
}

var indexKey = regexp.MustCompile(`^\[(\d{1,4})\]$`)

func compileModification(key string, value any, fallback mode) (m *modification, err error) {
	m = &modification{index: -1, mode: fallback}
	if strings.IndexAny(key, "+~_") == 0 {
		m.mode, key = mode(key[0]), key[1:]
	}
	if len(key) > 1 && !strings.HasSuffix(key, `\?`) {
		key, m.ifPresent = strings.CutSuffix(key, "?")
	}
	if groups := indexKey.FindStringSubmatch(key); groups != nil {
		m.index = digits(groups[1])
		key = strconv.Itoa(m.index)
	}
	if m.key, err = compileKey(key); err != nil || m.key.kind == keyReference || m.key.kind > keyAny {
		return nil, cmp.Or(err, errors.New("a key must be a name, a pattern with * or an index such as [0]"))
	}
	if inner, is := value.(*jsontree.Object); is && len(inner.Keys()) > 0 {
		return m, m.compileChildren(inner, fallback)
	}
	alternatives := []any{value}
	if list, is := value.(*jsontree.Array); is && len(list.Items) > 0 {
		last := len(list.Items) - 1
		alternatives = append(slices.DeleteFunc(slices.Clone(list.Items[:last]), namesNoFunction), list.Items[last])
	}
	m.sources = make([]source, len(alternatives))
	for i := 0; err == nil && i < len(alternatives); i++ {
		m.sources[i], err = compileSource(alternatives[i])
	}
	return m, err
}

// apply reports whether the key matches.
func (m *modification) apply(s *shifter, at slot) bool {
	matched := s.match(m.key, at.key)
	if matched.groups == nil || m.ifPresent && !at.present || s.err != nil {
		return matched.groups != nil
	}
	writable := m.mode == modeOverwrite || at.value == nil && (m.mode == modeDefault || !at.present)
	if at.value == nil && writable && (m.ofObject || m.ofArray) {
		if at.value = any(&jsontree.Object{}); m.ofArray {
			at.value = &jsontree.Array{}
		}
		at.set(at.value)
	}
	matched.value = at.value
	s.levels = append(s.levels, matched)
	defer func() { s.levels = s.levels[:len(s.levels)-1] }()
	if m.sources == nil {
		m.descend(s, at.value)
	}
	for i := 0; writable && i < len(m.sources); i++ {
		if value, found := m.sources[i](s, at); found {
			at.set(s.copyOf(value))
			break
		}
	}
	return true
}

func (m *modification) descend(s *shifter, container any) {
	slotOf := m.slots(container)
	if slotOf == nil {
		return
	}
	for _, literal := range m.literals {
		literal.apply(s, slotOf(literal.key.text))
	}
	keys, _ := entries(container)
	for _, key := range slices.Clone(keys) {
		if m.mode == modeDefine && m.ofArray && slices.ContainsFunc(m.literals, func(l *modification) bool { return l.key.text == key }) {
			continue
		}
		for _, computed := range m.computed {
			if computed.apply(s, slotOf(key)) {
				break
			}
		}
	}
}

// slots returns the access to a container by key, or nil if the children do not fit its type.
func (m *modification) slots(container any) func(key string) slot {
	if object, is := container.(*jsontree.Object); is && !m.ofArray {
		return func(key string) slot {
			value, present := object.Get(key)
			return slot{key, value, present, func(v any) { object.Set(key, v) }}
		}
	}
	array, is := container.(*jsontree.Array)
	if !is || m.ofObject {
		return nil
	}
	original := len(array.Items)
	array.Items = append(array.Items, make([]any, max(0, m.length-original))...)
	return func(key string) slot {
		i := digits(key)
		value := itemAt(array.Items, i)
		return slot{key, value, i < original || value != nil, func(v any) {
			if i < len(array.Items) { // squashNulls may have shortened the array
				array.Items[i] = v
			}
		}}
	}
}
