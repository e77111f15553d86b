package exact

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math/big"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
)

// format fails where package fmt would write its complaint into the text, as in %!d(float64=3.5).
func format(target any, arguments []any) (any, error) {
	layout, isText := textOf(target)
	verbs := strings.ReplaceAll(layout, "%%", "")
	if !isText || strings.Contains(verbs, "%T") {
		return nil, errUnaffected
	}
	if err := budget.CheckSize(builtins.FormatSize(layout, arguments)); err != nil {
		return nil, err
	}
	var failure error
	values, blanks := make([]any, len(arguments)), make([]any, len(arguments))
	for i, argument := range arguments {
		values[i], blanks[i] = formatted{argument, &failure}, blank(0)
		if n, is := smallInteger(argument); is && strings.Contains(verbs, "*") {
			values[i] = width(n)
		}
	}
	text := fmt.Sprintf(layout, values...)
	if strings.Contains(text, "%!") && strings.Contains(fmt.Sprintf(verbs, blanks...), "%!") || strings.Contains(text, "%!(BAD") {
		return nil, fmt.Errorf("the format %.60q does not fit its %d arguments; write %%%% for a percent sign", layout, len(arguments))
	}
	return text, failure
}

// blank writes nothing for any verb.
type blank int

// Format implements fmt.Formatter.
func (blank) Format(fmt.State, rune) {}

// width is an argument that a * in the format can use.
type width int64

// Format implements fmt.Formatter.
func (w width) Format(to fmt.State, verb rune) {
	text, err := formatValue(int64(w), to, verb)
	if err != nil {
		text = "%!(BADVERB)"
	}
	_, _ = io.WriteString(to, text) // it writes to memory
}

// formatted is any other argument.
type formatted struct {
	value   any
	failure *error
}

// Format implements fmt.Formatter.
func (f formatted) Format(to fmt.State, verb rune) {
	text, err := formatValue(f.value, to, verb)
	*f.failure = cmp.Or(*f.failure, err)
	_, _ = io.WriteString(to, text) // it writes to memory
}

func formatValue(value any, state fmt.State, verb rune) (string, error) {
	directive, read := fmt.FormatString(state, verb), fractionOf
	if strings.ContainsRune("dfFeEgG", verb) {
		read = readNumber
	}
	switch n, err := read(value); {
	case errors.Is(err, errUnaffected):
	case err != nil:
		return "", fmt.Errorf("%s: %w", directive, err)
	case verb == 'f' || verb == 'F':
		places, given := state.Precision()
		if !given {
			places = 6
		}
		return pad(n.FloatString(places), state, verb), nil
	case strings.ContainsRune("eEgG", verb):
		return fmt.Sprintf(directive, new(big.Float).SetPrec(uint(bitsOf(n))+256).SetRat(n)), nil
	case strings.ContainsRune("vsq", verb):
		if plain, err := withoutExponent(value); err == nil {
			value = plain
		}
		if _, cuts := state.Precision(); cuts {
			return "", fmt.Errorf("%s would cut a number short; round it with a verb such as %%.2f", directive)
		}
		if value = bloblang.ValueToString(value); verb != 'q' {
			return pad(fmt.Sprint(value), state, verb), nil
		}
	case !n.IsInt():
		return "", fmt.Errorf("%s requires an integer, but got %.40s; call round() first, or use %%.2f", directive, bloblang.ValueToString(value))
	case n.Num().IsInt64():
		value = n.Num().Int64()
	default:
		value = n.Num()
	}
	text, complaint := fmt.Sprintf(directive, value), "%!"+string(verb)+"("
	if own, _ := textOf(value); strings.Contains(text, complaint) && !strings.Contains(own, complaint) {
		return "", fmt.Errorf("%s cannot format %.40s", directive, bloblang.ValueToString(value))
	}
	return text, nil
}

// pad applies the width and the flags of a verb to a decimal number.
func pad(number string, state fmt.State, verb rune) string {
	var sign string
	digits, negative := strings.CutPrefix(number, "-")
	switch {
	case negative && strings.Trim(digits, "0.") != "":
		sign = "-"
	case state.Flag('+') && verb != 'v': // %+v asks for the names of fields
		sign = "+"
	case state.Flag(' '):
		sign = " "
	}
	columns, _ := state.Width()
	switch missing := max(columns-len(sign)-len(digits), 0); {
	case state.Flag('-'):
		return sign + digits + strings.Repeat(" ", missing)
	case state.Flag('0'):
		return sign + strings.Repeat("0", missing) + digits
	default:
		return strings.Repeat(" ", missing) + sign + digits
	}
}
