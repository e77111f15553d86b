package message

import (
	"regexp"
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
			if inside := text[at:end]; !strings.ContainsAny(inside, `{"#`) || isExpression(inside) {
				found, at = append(found, Span{at, end}), end
				break
			}
		}
	}
}

func isExpression(text string) bool {
	_, err := bloblang.GlobalEnvironment().Deactivated().Parse("root = (" + text + ")")
	return err == nil
}

// plainValue matches an expression that only names a field or one metadata value. The step that has made the value has checked it.
var plainValue = regexp.MustCompile(`^\s*(@?[\w.]+|\w+\(("[^"]+")\)|(content|error|uuid_v4|now|timestamp_\w+|counter|batch_index)\(\))\s*$`)

// CheckInterpolations returns a text whose interpolations fail for a value that JSON cannot hold. Benthos would write NaN, or null in
// place of a whole object.
func CheckInterpolations(text string) string {
	var out strings.Builder
	done := 0
	for _, at := range Interpolations(text) {
		inside := text[at.Start:at.End]
		if replaced := "(" + inside + ")." + CheckedMethod + "()"; !plainValue.MatchString(inside) && isExpression(replaced) {
			out.WriteString(text[done:at.Start] + replaced)
			done = at.End
		}
	}
	return out.String() + text[done:]
}
