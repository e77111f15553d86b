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

var defaultIndex = regexp.MustCompile(`^(?:\*|\d{1,4}(?:\|\d{1,4})*)(?:\[\])?$`)

func compileDefault(spec *jsontree.Object) (operation, error) {
	if err := checkDefault(spec, false); err != nil {
		return nil, err
	}
	fitsArray := checkDefault(spec, true) == nil
	return func(input any, v Variables) (any, error) {
		if input == nil {
			input = &jsontree.Object{}
		}
		_, isArray := input.(*jsontree.Array)
		if isArray && !fitsArray {
			return nil, errors.New("default: the input is an array, but the keys of the specification are not indexes")
		}
		applyDefaults(spec, input, isArray, v)
		return input, nil
	}, nil
}

func checkDefault(spec *jsontree.Object, ofArray bool) error {
	for _, key := range spec.Keys() {
		if ofArray && !defaultIndex.MatchString(key) || strings.Contains(key, "*") && strings.TrimSuffix(key, "[]") != "*" {
			return fmt.Errorf("%q is not a valid key here", key)
		}
		value, _ := spec.Get(key)
		if inner, is := value.(*jsontree.Object); is {
			if err := checkDefault(inner, strings.HasSuffix(key, "[]")); err != nil {
				return err
			}
		}
	}
	return nil
}

// precedence orders the keys of default: literals, then alternatives by their number, then *.
func precedence(key string) int {
	if strings.HasPrefix(key, "*") {
		return 1 << 30
	}
	return strings.Count(key, "|")
}

func applyDefaults(spec *jsontree.Object, target any, ofArray bool, v Variables) {
	object, isObject := target.(*jsontree.Object)
	array, isArray := target.(*jsontree.Array)
	if ofArray && !isArray || !ofArray && !isObject {
		return
	}
	ordered := slices.Clone(spec.Keys())
	slices.SortStableFunc(ordered, func(a, b string) int {
		if order := cmp.Compare(precedence(a), precedence(b)); order != 0 || precedence(a) == 0 {
			return order
		}
		return cmp.Compare(a, b)
	})
	for _, key := range ordered {
		value, _ := spec.Get(key)
		name, holdsArray := strings.CutSuffix(key, "[]")
		names := []string{name}
		if precedence(key) > 0 {
			existing, _ := entries(target)
			names = slices.DeleteFunc(slices.Clone(existing), func(k string) bool { return name != "*" && !slices.Contains(strings.Split(name, "|"), k) })
		}
		for _, name := range names {
			if isObject {
				current, _ := object.Get(name)
				object.Set(name, withDefault(current, value, holdsArray, v))
				continue
			}
			i := digits(name)
			array.Items = append(array.Items, make([]any, max(0, i+1-len(array.Items)))...)
			array.Items[i] = withDefault(array.Items[i], value, holdsArray, v)
		}
	}
}

func withDefault(current, value any, holdsArray bool, v Variables) any {
	inner, nested := value.(*jsontree.Object)
	switch {
	case current != nil:
	case !nested:
		current = v.expand(value)
	case holdsArray:
		current = &jsontree.Array{}
	default:
		current = &jsontree.Object{}
	}
	if nested {
		applyDefaults(inner, current, holdsArray, v)
	}
	return current
}

// removal is one key of remove. Without children it removes what it matches.
type removal struct {
	pattern  *regexp.Regexp
	key      string
	children []removal
}

func compileRemove(spec *jsontree.Object) (operation, error) {
	rules, err := compileRemovals(spec)
	return func(input any, _ Variables) (any, error) { remove(rules, input); return input, nil }, err
}

func compileRemovals(spec *jsontree.Object) ([]removal, error) {
	rules := []removal{}
	for _, keys := range spec.Keys() {
		value, _ := spec.Get(keys)
		var children []removal
		if inner, is := value.(*jsontree.Object); is {
			var err error
			if children, err = compileRemovals(inner); err != nil {
				return nil, err
			}
		} else if value != "" {
			return nil, fmt.Errorf(`%q: the value must be "" or an object`, keys)
		}
		for key := range strings.SplitSeq(keys, "|") {
			rules = append(rules, removal{starPattern(key), key, children})
		}
	}
	return rules, nil
}

func remove(rules []removal, target any) {
	keys, children := entries(target)
	array, isArray := target.(*jsontree.Array)
	removed := map[string]bool{}
	for _, r := range rules {
		for i, key := range keys {
			switch {
			case isArray && r.key != "*" && r.key != key, !r.pattern.MatchString(key):
			case r.children == nil:
				removed[key] = true
			default:
				remove(r.children, children[i])
			}
		}
	}
	if object, is := target.(*jsontree.Object); is {
		object.DeleteFunc(func(key string) bool { return removed[key] })
	} else if isArray {
		array.Items = nil
		for i, item := range children {
			if !removed[strconv.Itoa(i)] {
				array.Items = append(array.Items, item)
			}
		}
	}
}

// sortKeys orders the keys of all objects. Keys that start with ~ come first.
func sortKeys(value any) {
	if object, is := value.(*jsontree.Object); is {
		object.SortKeys(func(a, b string) int {
			if first := strings.HasPrefix(a, "~"); first != strings.HasPrefix(b, "~") {
				if first {
					return -1
				}
				return 1
			}
			return strings.Compare(a, b)
		})
	}
	for _, child := range jsontree.Children(value) {
		sortKeys(child)
	}
}
