package javascript

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dop251/goja"
	"github.com/dop251/goja/parser"

	"github.com/understudy-ha/understudy/plugins/component"
)

// maxCallDepth ends a recursion long before the Go stack overflows.
const maxCallDepth = 1000

// Compile parses a script.
func Compile(code string) (*goja.Program, error) {
	parsed, err := goja.Parse("script", code, parser.WithDisableSourceMaps) // a source map would be read from a file
	if err != nil {
		return nil, err
	}
	return goja.CompileAST(parsed, false)
}

// scripts has the compiled scripts of a worker, by their code.
type scripts map[string]*goja.Program

// run uses a new runtime, so that nothing passes from one message to another.
func (s scripts) run(code string, part *component.Message, interlok bool, log map[string]any, warn func(string)) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panicked: %v", r)
		}
	}()
	vm := goja.New()
	vm.SetMaxCallStackSize(maxCallDepth)
	vm.SetParserOptions(parser.WithDisableSourceMaps)
	var unhandled []*goja.Promise
	vm.SetPromiseRejectionTracker(func(p *goja.Promise, operation goja.PromiseRejectionOperation) {
		if operation == goja.PromiseRejectionReject {
			unhandled = append(unhandled, p)
		} else {
			unhandled = slices.DeleteFunc(unhandled, func(other *goja.Promise) bool { return other == p })
		}
	})
	var message map[string]any
	if interlok {
		delete(part.Metadata, MetaNextService) // a sender must not choose the next service
		message, err = interlokMessage(vm, part), s.evaluate(vm, javaPrelude)
	} else {
		message = messageObject(part, func(key string) string { return key })
	}
	if err := errors.Join(err, applyLocales(vm, warn), vm.Set("message", message), vm.Set("log", log)); err != nil {
		return err
	}
	err = s.evaluate(vm, code)
	switch _, tooDeep := errors.AsType[*goja.StackOverflowError](err); {
	case tooDeep:
		return fmt.Errorf("functions are nested more than %d deep", maxCallDepth)
	case err != nil:
		return errors.New(err.Error()) // the script computes the text of an exception, which can panic
	case len(unhandled) > 0:
		return errors.New(unhandled[0].Result().String() + " (in an async function or a promise)")
	}
	return nil
}

func (s scripts) evaluate(vm *goja.Runtime, code string) (err error) {
	if s[code] == nil {
		if s[code], err = Compile(code); err != nil {
			return err
		}
	}
	_, err = vm.RunProgram(s[code])
	return err
}
