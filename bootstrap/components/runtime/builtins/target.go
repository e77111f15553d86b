package builtins

import (
	"context"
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
			return Target{ctx, target}.Call(method)
		}, err
	}))
}

// ConvertFunction replaces a function of Benthos without parameters by one that converts the text which it returns.
func ConvertFunction(name string, convert func(string) string) {
	originals := bloblang.NewEnvironment() // a copy
	original := sync.OnceValue(func() *bloblang.Executor { return must(originals.Parse("root = " + name + "()")) })
	must(0, bloblang.RegisterAdvancedFunction(name, bloblang.NewPluginSpec(), func(*bloblang.ParsedParams) (bloblang.AdvancedFunction, error) {
		return func(ctx *bloblang.ExecContext) (any, error) {
			value, err := Execute(*original(), ctx)
			if text, is := value.(string); is {
				value = convert(text)
			}
			return value, err
		}, nil
	}))
}

// Execute runs a mapping in the context of a call.
func Execute(query bloblang.Executor, ctx *bloblang.ExecContext) (any, error) {
	results := wrappedBy(query).MethodByName("Exec").Call([]reflect.Value{wrappedBy(*ctx)})
	err, _ := results[1].Interface().(error)
	return results[0].Interface(), err
}

// PartOf returns the context of the part for which a mapping runs. TestAMappingKeepsTheOrderOfElements fails if an update of Benthos
// changes the way to it.
func PartOf(ctx *bloblang.ExecContext) context.Context {
	if part := partOf(ctx); part != nil {
		return part.GetContext()
	}
	return context.Background()
}

// innerPart is a part as Benthos has it internally.
type innerPart interface {
	GetContext() context.Context
	ErrorGet() error
}

// partOf returns nil if a mapping runs without a message.
func partOf(ctx *bloblang.ExecContext) innerPart {
	inner := wrappedBy(*ctx)
	index := inner.FieldByName("Index")
	batch, is := inner.FieldByName("MsgBatch").Interface().(interface{ Len() int })
	if !is || int(index.Int()) >= batch.Len() {
		return nil
	}
	return reflect.ValueOf(batch).MethodByName("Get").Call([]reflect.Value{index})[0].Interface().(innerPart)
}

// Target is the expression on which a method is called.
type Target struct {
	Context  *bloblang.ExecContext
	Function *bloblang.ExecFunction
}

// These mappings give the values that the rest of Bloblang recognizes, and that ExecContext.Exec replaces.
var (
	deleted = sync.OnceValue(func() *bloblang.Executor { return must(bloblang.Parse("root = deleted()")) })
	nothing = sync.OnceValue(func() *bloblang.Executor { return must(bloblang.Parse("root = nothing()")) })
)

// Value evaluates the target.
func (t Target) Value() (any, error) {
	value, err := t.Context.Exec(t.Function)
	switch value.(type) {
	case bloblang.ExecResultDelete:
		return Execute(*deleted(), t.Context)
	case bloblang.ExecResultNothing:
		return Execute(*nothing(), t.Context)
	}
	return value, err
}

// Call runs a method on the value.
func (t Target) Call(method bloblang.Method) (any, error) {
	value, err := t.Value()
	if err != nil {
		return nil, err
	}
	if value, err = method(value); err != nil {
		return nil, t.Blame(err)
	}
	return value, nil
}

// Blame names the target in an error, which may be nil.
func (t Target) Blame(err error) error {
	switch reflect.TypeOf(err) {
	case nil:
		return nil
	case typeError:
		reflect.ValueOf(err).Elem().FieldByName("From").SetString(t.String())
		return err
	}
	return fmt.Errorf("%s: %w", t, err)
}

// String returns a description such as "field `this.amount`".
func (t Target) String() string {
	return writtenNames.Replace(wrappedBy(*t.Function).MethodByName("Annotation").Call(nil)[0].String())
}

// typeError is the type of Benthos's "expected string value, got null".
var typeError = reflect.TypeOf(notText(nil))

// wrappedBy returns the internal value in a type of Benthos's public API, which cannot describe a target.
// TestErrorsNameTheField fails if an update of Benthos changes that.
func wrappedBy[T any](public T) reflect.Value {
	field := reflect.ValueOf(&public).Elem().Field(0)
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}

// unreplaced is initialised before any init function of this package runs.
var unreplaced = bloblang.NewEnvironment()

// Unreplaced returns Bloblang as Benthos defines it, with the descriptions that the replacements lack. The caller must not change it.
func Unreplaced() *bloblang.Environment { return unreplaced }
