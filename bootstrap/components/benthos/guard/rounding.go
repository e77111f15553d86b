package guard

import (
	"bytes"
	"fmt"
	"math"
	"strconv"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// rounding describes which numbers a processor converts to float64, including those that it only passes on.
type rounding uint8

const (
	roundsNothing rounding = iota
	roundsDecimals
	roundsAll
)

// rounded has the numbers of a batch that a processor will change, by the index of their part and the float64 that they become. Under
// anyPart are those of all parts.
type rounded map[roundedKey]string

type roundedKey struct {
	part  int
	value float64
}

const anyPart = -1

// roundedNumbers returns the numbers that the processor will change; nil if there are none.
func (g *Guard) roundedNumbers(given service.MessageBatch) (all rounded) {
	if g.rounds == roundsNothing {
		return nil
	}
	for i, m := range given {
		content, _ := m.AsBytes() // Benthos never returns an error
		for number := range numbers(content, false) {
			if g.rounds == roundsDecimals && !bytes.ContainsAny(number, ".eE") {
				continue
			}
			if value, exact := message.ExactFloat(string(number)); !exact && !isSpelledOut(string(number), value) {
				if all == nil {
					all = rounded{}
				}
				value = finite(value)
				all[roundedKey{i, value}], all[roundedKey{anyPart, value}] = string(number), string(number)
			}
		}
	}
	return all
}

// check returns an error if a result has one of the changed numbers. If aligned is set, the result is that of the part with this index.
func (r rounded) check(result *service.Message, index int, aligned bool) error {
	if !aligned {
		index = anyPart
	}
	content, _ := result.AsBytes() // as above
	for number := range numbers(content, true) {
		value, isFloat := message.ExactFloat(string(number))
		if original, found := r[roundedKey{index, value}]; found && isFloat {
			return fmt.Errorf("the number %.50s has more digits than a 64-bit float keeps, and would become %.50s; use a mapping, which keeps all digits, or make it a string first",
				original, number)
		}
	}
	return nil
}

// isSpelledOut reports whether a number is a short decimal as C writes its float64 with 17 digits, such as 0.10000000000000001 for 0.1.
// In a large number, or in one without such a run of zeros or nines, the last digits could be meant.
func isSpelledOut(number string, value float64) bool {
	short, _ := message.ExactFloat(strconv.FormatFloat(value, 'g', 12, 64))
	return math.Abs(value) < 1e9 && short == value && number == strconv.FormatFloat(value, 'g', 17, 64)
}

// finite returns what jq writes for a float64: the largest one in place of an infinity.
func finite(value float64) float64 { return max(-math.MaxFloat64, min(value, math.MaxFloat64)) }

// numbers yields the numbers in JSON, and if inStrings is set also those inside of strings.
func numbers(text []byte, inStrings bool) func(yield func([]byte) bool) {
	return func(yield func([]byte) bool) {
		quoted := false
		for at := 0; at < len(text); at++ {
			switch c := text[at]; {
			case c == '\\':
				at++
			case c == '"':
				quoted = !quoted
			case (c == '-' || isDigit(c)) && (inStrings || !quoted):
				start := at
				for at+1 < len(text) && (isDigit(text[at+1]) || bytes.IndexByte([]byte(".eE+-"), text[at+1]) >= 0) {
					at++
				}
				if isDigit(text[at]) && !yield(text[start:at+1]) {
					return
				}
			}
		}
	}
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }
