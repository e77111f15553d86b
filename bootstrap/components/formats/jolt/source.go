package jolt

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/jsontree"
)

// source computes a value for a modify operation: a constant, @(1,name), ^name or =function(arguments).
type source func(s *shifter, at slot) (value any, found bool)

var (
	callPattern     = regexp.MustCompile(`(?s)^=(\w+)(?:\((.*)\))?$`)
	argumentPattern = regexp.MustCompile(`^(?:'[^']*'|\([^)]*\)|[^,])*`)
)

func compileSource(value any) (source, error) {
	switch text, _ := value.(string); {
	case strings.HasPrefix(text, "="):
		return compileCall(text)
	case strings.HasPrefix(text, "@"):
		l, err := compileLookup(text)
		return func(s *shifter, _ slot) (any, bool) { return s.look(l) }, err
	case strings.HasPrefix(text, "^"):
		path, err := compilePath(text[1:])
		return func(s *shifter, _ slot) (any, bool) { return s.follow(s.variables.Context, path) }, err
	}
	return func(s *shifter, _ slot) (any, bool) { return s.variables.expand(value), true }, nil
}

// namesNoFunction reports whether a value is =name with an unknown name, after which JOLT tries the next alternative.
func namesNoFunction(value any) bool {
	text, _ := value.(string)
	return strings.HasPrefix(text, "=") && !strings.Contains(text, "(") && functions[text[1:]] == nil
}

func compileCall(text string) (source, error) {
	groups := callPattern.FindStringSubmatch(text)
	if groups == nil || functions[groups[1]] == nil {
		return nil, fmt.Errorf("%q is not a call of one of JOLT's functions", text)
	}
	arguments := []source{func(_ *shifter, at slot) (any, bool) { return at.value, at.present }}
	if strings.HasSuffix(text, ")") {
		arguments = nil
		for rest, more := groups[2], true; more; {
			written := argumentPattern.FindString(rest)
			argument, err := compileArgument(strings.TrimSpace(written))
			if err != nil {
				return nil, err
			}
			arguments = append(arguments, argument)
			rest, more = strings.CutPrefix(rest[len(written):], ",")
		}
	}
	return func(s *shifter, at slot) (any, bool) {
		values := make([]any, len(arguments))
		for i, argument := range arguments {
			var found bool
			if values[i], found = argument(s, at); !found && len(arguments) == 1 {
				return nil, false
			}
		}
		result, err := s.variables.Numbers.call(groups[1], values)
		if err != nil && !errors.Is(err, errNoResult) {
			s.err = fmt.Errorf("%s: %w", text, err)
		}
		return result, err == nil
	}, nil
}

func compileArgument(written string) (source, error) {
	if strings.IndexAny(written, "@^") == 0 {
		return compileSource(written)
	}
	return func(s *shifter, _ slot) (any, bool) {
		text := jsontree.Text(s.variables.expand(written))
		switch n, isNumber := toNumber(text); {
		case text == "":
			return nil, true
		case len(written) > 1 && written[0] == '\'' && strings.HasSuffix(written, "'"):
			return text[1 : len(text)-1], true
		case isNumber:
			return n.value(), true
		}
		if truth, err := toBoolean(text); err == nil {
			return truth, true
		}
		return text, true
	}, nil
}
