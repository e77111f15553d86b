// Package methods adds Bloblang methods and functions for JSON text, date patterns, arithmetic and text. Importing it registers them.
package methods

import (
	"errors"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
)

// method is the definition of a Bloblang method.
type method struct {
	params []bloblang.ParamDefinition
	build  bloblang.MethodConstructorV2
}

// init uses the global Bloblang environment, the only one that interpolations use.
func init() {
	for _, group := range []map[string]method{jsonMethods(), dateMethods(), decimalMethods(), textMethods(), charsetMethods()} {
		for name, m := range group {
			spec := bloblang.NewPluginSpec()
			for _, param := range m.params {
				spec = spec.Param(param)
			}
			builtins.AddNamingMethod(name, spec, m.build)
		}
	}
	builtins.AddFunction("calculate", bloblang.NewPluginSpec().Variadic(), newCalculate)
}

func params(definitions ...bloblang.ParamDefinition) []bloblang.ParamDefinition { return definitions }

// onBytes defines a method without parameters on a string or bytes.
func onBytes(apply func([]byte) (any, error)) method {
	return method{build: func(*bloblang.ParsedParams) (bloblang.Method, error) { return bloblang.BytesMethod(apply), nil }}
}

// stringArguments returns the values of two parameters.
func stringArguments(args *bloblang.ParsedParams, first, second string) (a, b string, err error) {
	a, errA := args.GetString(first)
	b, errB := args.GetString(second)
	return a, b, errors.Join(errA, errB)
}
