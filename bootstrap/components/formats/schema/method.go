package schema

import (
	"fmt"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
	"github.com/understudy-ha/understudy/bootstrap/internal/privatefile"
)

// init uses the global Bloblang environment, the only one that interpolations use.
func init() {
	builtins.ReplaceMethod("json_schema", bloblang.NewPluginSpec().Param(bloblang.NewStringParam("schema")), newMethod)
}

func newMethod(args *bloblang.ParsedParams) (bloblang.Method, error) {
	text, err := args.GetString("schema")
	if err != nil {
		return nil, err
	}
	validate, err := source{text: text, read: privatefile.Read}.compile()
	if err != nil {
		return nil, fmt.Errorf("failed to parse json schema definition: %w", err)
	}
	return func(value any) (any, error) { return value, validate(value) }, nil
}
