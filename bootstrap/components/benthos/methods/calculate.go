package methods

import (
	"errors"
	"fmt"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/adapter/compatibility"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/formula"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

func newCalculate(args *bloblang.ParsedParams) (bloblang.Function, error) {
	given := args.AsSlice()
	if len(given) == 0 {
		return nil, errors.New(`requires a formula, as in calculate("$1 + $2", @a, @b)`)
	}
	operands := make([]string, len(given))
	for i, value := range given {
		if value == nil {
			return nil, fmt.Errorf("the value for $%d is null", i)
		}
		operands[i] = bloblang.ValueToString(value)
	}
	compiled, err := formula.Compile(operands[0], len(operands)-1)
	return func() (any, error) {
		right, err := compiled.Evaluate(operands[1:], true)
		if !compatibility.MethodLegacy().CalculateTruncates {
			return right, err
		}
		result, err := compiled.Evaluate(operands[1:], false)
		if err == nil && result != right {
			message.WarnOnce(`calculate() has discarded the remainder of a division; set adapter.compatibility to "0.5" to keep it, or begin ` +
				`the formula with "` + formula.IntegerPrefix + `"`)
		}
		return result, err
	}, err
}
