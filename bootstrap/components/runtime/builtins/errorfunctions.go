package builtins

import (
	"errors"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/internal/redact"
)

// init registers the functions that make and read the error of a part, in the global environment like those of bloblang.go.
func init() {
	throwSpec := bloblang.NewPluginSpec().Param(bloblang.NewStringParam("why"))
	must(0, bloblang.RegisterFunctionV2("throw", throwSpec, func(args *bloblang.ParsedParams) (bloblang.Function, error) {
		why, err := args.GetString("why")
		return func() (any, error) { return nil, redact.Verbatim(errors.New(why)) }, err
	}))
	registerErrorFunction("error", errorCause)
	registerErrorFunction("error_details", errorDetails)
}

func registerErrorFunction(name string, read func(innerPart) (text string, failed bool)) {
	must(0, bloblang.RegisterAdvancedFunction(name, bloblang.NewPluginSpec(), func(*bloblang.ParsedParams) (bloblang.AdvancedFunction, error) {
		return func(ctx *bloblang.ExecContext) (value any, _ error) {
			if part := partOf(ctx); part != nil {
				if text, failed := read(part); failed {
					value = text
				}
			}
			return value, nil
		}, nil
	}))
}

func errorCause(part innerPart) (text string, failed bool) {
	if err := part.ErrorGet(); err != nil {
		return redact.WithoutValues(err), true
	}
	return "", false
}

func errorDetails(part innerPart) (text string, failed bool) {
	if err := part.ErrorGet(); err != nil {
		return err.Error(), true
	}
	return message.FailureDetails(part.GetContext())
}
