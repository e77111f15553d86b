package builtins

import (
	"encoding/json"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// numberVerb matches a format that may have a verb for numbers.
var numberVerb = regexp.MustCompile(`%[-+# .\[\]\d]*[deEfFgG]`)

// formattable returns the arguments of the method format. The numbers of parsed JSON are strings for package fmt, which would write
// %!f(json.Number=1.) for 1.5 and the verb %.2f.
func formattable(format string, arguments []any) []any {
	if !numberVerb.MatchString(format) {
		return arguments
	}
	arguments = slices.Clone(arguments)
	for i, argument := range arguments {
		if number, is := argument.(json.Number); is {
			arguments[i] = formattedNumber(number)
		}
	}
	return arguments
}

// maxExactLength is the length of the longest number that keeps all its digits when it is formatted.
const maxExactLength = 100

// formattedNumber is a JSON number that is a number for the verbs of numbers, and its text for all others.
type formattedNumber json.Number

// Format implements fmt.Formatter.
func (n formattedNumber) Format(to fmt.State, verb rune) {
	_, _ = fmt.Fprintf(to, fmt.FormatString(to, verb), n.valueFor(verb)) // it writes to memory
}

func (n formattedNumber) valueFor(verb rune) any {
	text := string(n)
	if !strings.ContainsRune("deEfFgG", verb) {
		return json.Number(text)
	}
	float, exact := message.ExactFloat(text)
	if len(text) > maxExactLength || strings.ContainsAny(text, "eE") {
		return float
	}
	long, valid := new(big.Float).SetPrec(8 * maxExactLength).SetString(text)
	switch {
	case valid && verb == 'd' && long.IsInt():
		whole, _ := long.Int(nil)
		return whole
	case valid && verb != 'd' && !exact:
		return long
	}
	return float
}
