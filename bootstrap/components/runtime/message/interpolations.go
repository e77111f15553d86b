package message

import (
	"strings"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
)

// Span is where the expression of an interpolation is in a text.
type Span struct{ Start, End int }

// Interpolations finds the expressions between "${!" and "}" in a text. An expression can have braces of its own, so it ends at the first
// brace before which it is complete.
func Interpolations(text string) (found []Span) {
	for at := 0; ; {
		next := strings.Index(text[at:], "${!")
		if next < 0 {
			return found
		}
		at += next + len("${!")
		for end := at; end < len(text); end++ {
			if text[end] != '}' {
				continue
			}
			if inside := text[at:end]; !strings.ContainsAny(inside, `{"#`) || IsExpression(inside) {
				found, at = append(found, Span{at, end}), end
				break
			}
		}
	}
}

// IsExpression reports whether a text is one expression of Bloblang.
func IsExpression(text string) bool {
	_, err := bloblang.GlobalEnvironment().Deactivated().Parse("root = (" + text + ")")
	return err == nil
}
