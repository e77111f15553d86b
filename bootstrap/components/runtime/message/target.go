package message

import (
	"fmt"
	"reflect"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
)

// ReplaceMethod registers a method in place of one of Benthos. Its errors name the target, such as "field `this.amount`", like those of the
// original. It panics if the definition is wrong.
func ReplaceMethod(name string, spec *bloblang.PluginSpec, construct bloblang.MethodConstructorV2) {
	must(0, bloblang.RegisterAdvancedMethod(name, spec, func(args *bloblang.ParsedParams) (bloblang.AdvancedMethod, error) {
		method, err := construct(args)
		return func(ctx *bloblang.ExecContext, target *bloblang.ExecFunction) (any, error) {
			return call(ctx, target, method)
		}, err
	}))
}

// ConvertFunction replaces a function of Benthos without parameters by one that converts the text which it returns.
func ConvertFunction(name string, convert func(string) string) {
	originals := bloblang.NewEnvironment() // a copy
	original := sync.OnceValue(func() *bloblang.Executor { return must(originals.Parse("root = " + name + "()")) })
	must(0, bloblang.RegisterAdvancedFunction(name, bloblang.NewPluginSpec(), func(*bloblang.ParsedParams) (bloblang.AdvancedFunction, error) {
		return func(ctx *bloblang.ExecContext) (any, error) {
			value, err := execute(*original(), ctx)
			if text, is := value.(string); is {
				value = convert(text)
			}
			return value, err
		}, nil
	}))
}

// execute runs a mapping or an expression in the context of a call.
func execute[T bloblang.Executor | bloblang.ExecFunction](query T, ctx *bloblang.ExecContext) (any, error) {
	results := wrappedBy(query).MethodByName("Exec").Call([]reflect.Value{wrappedBy(*ctx)})
	err, _ := results[1].Interface().(error)
	return results[0].Interface(), err
}

// call runs a method on its target.
func call(ctx *bloblang.ExecContext, target *bloblang.ExecFunction, method bloblang.Method) (any, error) {
	value, err := ctx.Exec(target)
	switch value.(type) {
	case bloblang.ExecResultDelete, bloblang.ExecResultNothing: // Exec has replaced the values that the rest of Bloblang recognizes
		value, err = execute(*target, ctx)
	}
	if err != nil {
		return nil, err
	}
	if value, err = method(value); err == nil {
		return value, nil
	}
	from := wrappedBy(*target).MethodByName("Annotation").Call(nil)[0].String()
	if reflect.TypeOf(err) == typeError {
		reflect.ValueOf(err).Elem().FieldByName("From").SetString(from)
		return nil, err
	}
	return nil, fmt.Errorf("%s: %w", from, err)
}

// typeError is the type of Benthos's "expected string value, got null".
var typeError = reflect.TypeOf(notText(nil))

// wrappedBy returns the internal value in a type of Benthos's public API, which cannot describe a target.
// TestErrorsNameTheField fails if an update of Benthos changes that.
func wrappedBy[T any](public T) reflect.Value {
	field := reflect.ValueOf(&public).Elem().Field(0)
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}
