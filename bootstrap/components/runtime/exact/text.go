package exact

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
)

func textOf(value any) (text string, is bool) {
	if content, isBytes := value.([]byte); isBytes {
		return string(content), true
	}
	text, is = value.(string)
	return text, is
}

// multibyte returns a string in which characters and bytes have different positions. In a string that is not UTF-8, bytes count.
func multibyte(value any) (string, error) {
	if text, _ := value.(string); utf8.RuneCountInString(text) < len(text) && utf8.ValidString(text) {
		return text, nil
	}
	return "", errUnaffected
}

func length(target any, _ []any) (any, error) {
	text, err := multibyte(target)
	return int64(utf8.RuneCountInString(text)), err
}

func indexOf(target any, arguments []any) (any, error) {
	text, err := multibyte(target)
	before, _, found := strings.Cut(text, bloblang.ValueToString(arguments[0]))
	if !found {
		return nil, errUnaffected
	}
	return int64(utf8.RuneCountInString(before)), err
}

// indexOfColumn is indexOf that fails for bytes if the position of the character is another one.
func indexOfColumn(target any, arguments []any) (any, error) {
	content, _ := target.([]byte)
	before, _, found := bytes.Cut(content, []byte(bloblang.ValueToString(arguments[0])))
	if found && utf8.RuneCount(before) < len(before) && utf8.Valid(content) {
		return nil, errors.New("the text has a character of several bytes; write string().index_of() to count characters, or bytes().index_of() to count bytes")
	}
	return indexOf(target, arguments)
}

// checkBounds is the check that the original slice makes when a mapping is parsed.
func checkBounds(arguments []any) error {
	low, _ := arguments[0].(int64)
	if high, _ := arguments[1].(int64); high > 0 && low >= high {
		return fmt.Errorf("lower slice bound %d must be lower than upper (%d)", low, high)
	}
	return nil
}

func slice(target any, arguments []any) (any, error) {
	text, err := multibyte(target)
	if err != nil {
		return nil, err
	}
	count := int64(utf8.RuneCountInString(text))
	position := func(argument any) int64 {
		at, given := argument.(int64)
		if !given || at < 0 {
			return max(count+at, 0)
		}
		return at
	}
	low, high := position(arguments[0]), min(position(arguments[1]), count)
	if low > high {
		return nil, fmt.Errorf("lower slice bound %d must be lower than or equal to upper bound (%d) and target length (%d)", low, high, count)
	}
	return text[offsetOf(text, low):offsetOf(text, high)], nil
}

func offsetOf(text string, characters int64) int {
	for offset := range text {
		if characters--; characters < 0 {
			return offset
		}
	}
	return len(text)
}

// sliceColumns is slice with fixed positions, as in a fixed-width record. For bytes that are text, these could mean either unit.
func sliceColumns(target any, arguments []any) (any, error) {
	content, isBytes := target.([]byte)
	if !isBytes {
		return slice(target, arguments)
	}
	low, _ := arguments[0].(int64)
	high, _ := arguments[1].(int64)
	head := content[:min(max(low, high, 0), int64(len(content)))]
	if bytes.ContainsFunc(head, func(r rune) bool { return r >= utf8.RuneSelf && r != '\ufeff' }) && utf8.Valid(content) &&
		!bytes.ContainsFunc(content, func(r rune) bool { return r < '\t' }) {
		return nil, errors.New("the text has a character of several bytes; write string().slice() to count characters, or bytes().slice() to count bytes")
	}
	return nil, errUnaffected
}

func toText[T string | []byte](target any, _ []any) (any, error) {
	plain, err := withoutExponent(target)
	if err != nil {
		return nil, err
	}
	return T(bloblang.ValueToString(plain)), nil
}

var (
	leadingZero = regexp.MustCompile(`\b0\d`)
	octal       = regexp.MustCompile(`^[-+]?0+[1-7][0-7]+$`)
)

// refuseOctal fails for YAML with a number such as 010, which is 8 in YAML 1.1 and 10 in YAML 1.2.
func refuseOctal(target any, _ []any) (any, error) {
	var document yaml.Node
	content, _ := bloblang.ValueAsBytes(target) // the original reports all other errors
	if leadingZero.Match(content) && budget.CheckYAML(content) == nil && yaml.Unmarshal(content, &document) == nil {
		for nodes := document.Content; len(nodes) > 0; nodes = append(nodes[1:], nodes[0].Content...) {
			if n := nodes[0]; n.Tag == "!!int" && octal.MatchString(n.Value) {
				return nil, fmt.Errorf("the number in line %d has a leading zero, and could be octal; have the sender put it in quotes", n.Line)
			}
		}
	}
	return nil, errUnaffected
}
