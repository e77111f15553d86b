package builtins

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// addressMethod returns its target, unless that is missing. Its argument is the text of the expression.
const addressMethod = "understudy_address"

// addedCalls matches the methods that package exact has added to an expression.
var addedCalls = regexp.MustCompile(`\.understudy_\w+\((?:"[^"]*", \w+)?\)`)

// AsAddress returns a template whose expressions fail instead of writing a missing value as "null".
func AsAddress(template string) string {
	for _, at := range slices.Backward(message.Interpolations(template)) {
		inside := template[at.Start:at.End]
		shown := strings.TrimSpace(addedCalls.ReplaceAllString(inside, ""))
		call := "." + addressMethod + "(" + strconv.Quote(shown) + ")"
		if checked := "(" + strings.ReplaceAll(inside, ".string()", call+".string()") + ")" + call; message.IsExpression(checked) {
			template = template[:at.Start] + checked + template[at.End:]
		}
	}
	return template
}

func init() {
	spec := bloblang.NewPluginSpec().Param(bloblang.NewStringParam("expression"))
	bloblang.MustRegisterAdvancedMethod(addressMethod, spec, func(args *bloblang.ParsedParams) (bloblang.AdvancedMethod, error) {
		expression, _ := args.GetString("expression") // the parser has checked it
		return func(ctx *bloblang.ExecContext, target *bloblang.ExecFunction) (any, error) {
			value, err := ctx.Exec(target)
			if err != nil {
				return nil, err
			}
			switch value.(type) {
			case nil, bloblang.ExecResultNothing, bloblang.ExecResultDelete:
				return nil, fmt.Errorf(`%s is null, and a missing value cannot be part of an address; correct the message, or add a default with .or("")`, expression)
			}
			return value, nil
		}, nil
	})
}
