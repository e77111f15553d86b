package builtins

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	_ "github.com/redpanda-data/benthos/v4/public/components/pure" // defines one of the replaced methods

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
)

// replacement replaces a function or method of Bloblang that panics, or takes all memory, for some content of a message.
type replacement struct {
	name string
	// call is how the original is called, with the target, if it is a method, and the arguments in a list.
	call string
	spec *bloblang.PluginSpec
	// resultSize returns the size of a call's result in bytes, if the arguments determine it. length is the length of a method's
	// target.
	resultSize func(length int, arguments []any) float64
}

// init registers the replacements in the global Bloblang environment, because texts with ${! } know no other. Benthos also runs
// mappings in goroutines of its own, where a panic cannot be recovered: such a message would crash this node, and then each node that
// takes over. TestBloblangDoesNotPanic finds what is missing here.
func init() {
	number, text, spec := bloblang.NewInt64Param, bloblang.NewStringParam, bloblang.NewPluginSpec
	length := func(_ int, a []any) float64 { return float(a[0]) }
	originals := bloblang.NewEnvironment()                 // a copy
	parse := func(call string) func() *bloblang.Executor { // lazily: at the start of each command it would cost 8 ms
		return sync.OnceValue(func() *bloblang.Executor { return must(originals.Parse("root = " + call)) })
	}
	for _, r := range []replacement{
		{"bytes", "bytes(this.index(0))", spec().Param(number("length")), length},
		{
			"nanoid", "nanoid(this.index(0), this.index(1))",
			spec().Param(number("length").Default(21)).
				Param(text("alphabet").Default("_-0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ")),
			length,
		},
		{
			"range", "range(this.index(0), this.index(1), this.index(2))",
			spec().Param(number("start")).Param(number("stop")).Param(number("step").Default(1)).Static(),
			func(_ int, a []any) float64 { return 16 * (float(a[1]) - float(a[0])) / float(a[2]) },
		},
	} {
		original := parse(r.call)
		must(0, bloblang.RegisterFunctionV2(r.name, r.spec, func(args *bloblang.ParsedParams) (bloblang.Function, error) {
			return func() (any, error) { return r.run(original(), 0, args.AsSlice()) }, nil
		}))
	}
	aes := func() *bloblang.PluginSpec { return spec().Param(text("scheme")).Param(text("key")).Param(text("iv")) }
	for _, r := range []replacement{
		{
			"repeat", "repeat(this.index(1))", spec().Param(number("count")),
			func(length int, a []any) float64 { return float64(length) * float(a[1]) },
		},
		{"compress", "compress(this.index(1), this.index(2))", spec().Param(text("algorithm")).Param(number("level").Default(-1)), nil},
		{"encrypt_aes", "encrypt_aes(this.index(1), this.index(2), this.index(3))", aes(), nil},
		{"decrypt_aes", "decrypt_aes(this.index(1), this.index(2), this.index(3))", aes(), nil},
	} {
		original := parse("this.index(0)." + r.call)
		// The probe rejects invalid arguments, so literal ones in the file fail before the first message.
		probe := parse("this.index(0)." + strings.Replace(r.call, "decrypt", "encrypt", 1))
		ReplaceMethod(r.name, r.spec, func(args *bloblang.ParsedParams) (bloblang.Method, error) {
			if _, err := r.run(probe(), 0, append([]any{""}, args.AsSlice()...)); err != nil {
				return nil, err
			}
			return func(target any) (any, error) {
				return bloblang.BytesMethod(func(content []byte) (any, error) {
					if _, isText := target.(string); !isText {
						target = bytes.Clone(content) // decrypt_aes writes to it, and the next attempt would decrypt that once more
					}
					return r.run(original(), len(content), append([]any{target}, args.AsSlice()...))
				})(target)
			}, nil
		})
	}
}

// must is for errors that only the constant texts above could cause.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func float(number any) float64 {
	n, _ := number.(int64)
	return float64(n)
}

// run calls the original; a panic is an error.
func (r replacement) run(original *bloblang.Executor, length int, values []any) (result any, err error) {
	if r.resultSize != nil {
		if size := r.resultSize(length, values); size > float64(budget.CurrentLimits().Size) {
			return nil, fmt.Errorf("%s: that would make %.0f bytes: %w", r.name, size, budget.CheckSize(math.MaxInt64))
		}
	}
	defer func() {
		if fault := recover(); fault != nil {
			err = fmt.Errorf("%s: %v", r.name, fault)
		}
	}()
	return QueryValue(original, values)
}

// QueryValue runs a mapping that calls an original method on this.index(0).
func QueryValue(original *bloblang.Executor, value any) (any, error) {
	result, err := original.Query(value)
	if reason := errors.Unwrap(err); reason != nil {
		err = reason // without the line, which is not one that the user has written
	}
	if reason := errors.Unwrap(err); reason != nil && strings.HasPrefix(err.Error(), "method index: ") {
		err = reason // and without the target
	}
	return result, err
}
