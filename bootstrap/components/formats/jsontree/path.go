package jsontree

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// ErrNotFound is returned when a path names a key or an index that does not exist.
var ErrNotFound = errors.New("selects nothing")

// maxVisits bounds the work of paths such as $..*..*..*.
const maxVisits = 10_000_000

// Path is a compiled JSONPath expression. It is safe for concurrent use.
type Path struct {
	source   string
	segments []segment
	// length is set if the path ends with length().
	length bool
}

// segment selects from one value. applies is false if the value has the wrong type, or lacks the key.
type segment struct {
	pick func(value, root any) (picked []any, applies bool)
	// many is set if the segment can select several values, and descends if it applies at every depth.
	many, descends bool
}

var (
	namePattern    = regexp.MustCompile(`^(?:\.([^\s.\[\]()*'"=!<>&|,]+)|\[\s*'([^'\\]*)'\s*\]|\[\s*"([^"\\]*)"\s*\])`)
	anyPattern     = regexp.MustCompile(`^(?:\.\*|\[\s*\*\s*\])`)
	indexesPattern = regexp.MustCompile(`^\[\s*(-?\d{1,9}(?:\s*,\s*-?\d{1,9})*)\s*\]`)
	// slicePattern has no negative end: implementations disagree about it.
	slicePattern  = regexp.MustCompile(`^\[(?:(\d{0,9}):(\d{1,9})|(-?\d{1,9}):)\]`)
	lengthPattern = regexp.MustCompile(`^\.(?:length|size)\(\)$`)
)

// CompilePath parses a JSONPath expression.
func CompilePath(source string) (*Path, error) {
	p := &parser{rest: strings.TrimSpace(source)}
	if !p.skip("$") && !strings.HasPrefix(p.rest, "[") {
		p.rest = "." + p.rest
	}
	path := p.path()
	path.source = source
	if path.length = lengthPattern.MatchString(p.rest) && path.Definite(); !path.length && (p.failed || p.rest != "") {
		return nil, fmt.Errorf("JSONPath %s: invalid or not supported at %q", source, p.rest)
	}
	return path, nil
}

// Definite reports whether the path selects at most one value.
func (p *Path) Definite() bool {
	for _, s := range p.segments {
		if s.many || s.descends {
			return false
		}
	}
	return true
}

// Select returns the value of a definite path, and an array of all matches for any other path.
func (p *Path) Select(root any) (any, error) {
	values, err := p.from(root, root)
	switch {
	case err != nil:
		return nil, fmt.Errorf("JSONPath %s %w", p.source, err)
	case !p.Definite():
		return &Array{Items: values}, nil
	case !p.length:
		return values[0], nil
	}
	switch values[0].(type) {
	case *Array, *Object:
		return json.Number(strconv.Itoa(len(Children(values[0])))), nil
	}
	return nil, fmt.Errorf("JSONPath %s: length() requires an array or an object", p.source)
}

func (p *Path) from(start, root any) ([]any, error) {
	values, definite, visits := []any{start}, true, 0
	for _, s := range p.segments {
		var next []any
		missed := false
		var visit func(value any)
		visit = func(value any) {
			if visits++; visits > maxVisits {
				return
			}
			picked, applies := s.pick(value, root)
			next, missed, visits = append(next, picked...), missed || !applies, visits+len(picked)
			if s.descends {
				for _, child := range Children(value) {
					visit(child)
				}
			}
		}
		for _, value := range values {
			visit(value)
		}
		switch {
		case visits > maxVisits:
			return nil, fmt.Errorf("visits more than %d values", maxVisits)
		case definite && !s.descends && missed:
			return nil, ErrNotFound
		}
		values, definite = next, definite && !s.many && !s.descends
	}
	if definite && len(values) == 0 {
		return nil, ErrNotFound
	}
	return values, nil
}

// parser consumes rest. After an error it sets failed, and its results are meaningless.
type parser struct {
	rest   string
	failed bool
}

func (p *parser) skip(prefix string) (found bool) {
	p.rest, found = strings.CutPrefix(p.rest, prefix)
	return found
}

func (p *parser) match(pattern *regexp.Regexp) []string {
	groups := pattern.FindStringSubmatch(p.rest)
	if groups != nil {
		p.rest = p.rest[len(groups[0]):]
	}
	return groups
}

func (p *parser) path() *Path {
	path := &Path{}
	for !p.failed && !lengthPattern.MatchString(p.rest) {
		descends := strings.HasPrefix(p.rest, "..")
		if descends {
			p.skip(".")
		}
		if strings.HasPrefix(p.rest, ".[") {
			p.skip(".")
		}
		s := p.segment()
		if s.pick == nil {
			p.failed = descends
			break
		}
		// Implementations disagree about the order and the repetitions of a wildcard or a filter at every depth.
		p.failed = p.failed || descends && s.many
		s.descends = descends
		path.segments = append(path.segments, s)
	}
	return path
}

func (p *parser) segment() segment {
	if groups := p.match(namePattern); groups != nil {
		return segment{pick: pickKey(groups[1] + groups[2] + groups[3])}
	}
	if p.match(anyPattern) != nil {
		return segment{many: true, pick: func(value, _ any) ([]any, bool) { return Children(value), true }}
	}
	if groups := p.match(indexesPattern); groups != nil {
		indexes := strings.Split(groups[1], ",")
		return segment{many: len(indexes) > 1, pick: pickItems(func(items []any) (picked []any) {
			for _, text := range indexes {
				if i := position(text, len(items)); i >= 0 && i < len(items) {
					picked = append(picked, items[i])
				}
			}
			return picked
		})}
	}
	if groups := p.match(slicePattern); groups != nil {
		return segment{many: true, pick: pickItems(func(items []any) []any {
			end := len(items)
			if groups[2] != "" {
				end = min(end, position(groups[2], end))
			}
			return items[min(max(position(groups[1]+groups[3], len(items)), 0), end):end]
		})}
	}
	if p.skip("[?(") {
		test := p.or()
		p.failed = p.failed || !p.token(")") || !p.token("]")
		return segment{many: true, pick: pickMatches(test)}
	}
	return segment{}
}

// position converts an index that counts from the end if it is negative.
func position(text string, length int) int {
	i, _ := strconv.Atoi(strings.TrimSpace(text)) // the patterns admit only digits, or nothing for 0
	if i < 0 {
		return length + i
	}
	return i
}

func pickKey(key string) func(value, root any) ([]any, bool) {
	return func(value, _ any) ([]any, bool) {
		if object, is := value.(*Object); is {
			if child, found := object.Get(key); found {
				return []any{child}, true
			}
		}
		return nil, false
	}
}

func pickItems(choose func(items []any) []any) func(value, root any) ([]any, bool) {
	return func(value, _ any) ([]any, bool) {
		if array, is := value.(*Array); is {
			return choose(array.Items), true
		}
		return nil, false
	}
}

// pickMatches tests the items of an array, or an object itself.
func pickMatches(test predicate) func(value, root any) ([]any, bool) {
	return func(value, root any) (picked []any, applies bool) {
		candidates := []any{value}
		switch value := value.(type) {
		case *Array:
			candidates = value.Items
		case *Object:
		default:
			return nil, false
		}
		for _, candidate := range candidates {
			if test(candidate, root) {
				picked = append(picked, candidate)
			}
		}
		return picked, true
	}
}
