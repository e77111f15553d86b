// Package javascript has the service javascript, which runs a script for each part of a message.
package javascript

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"time"

	"github.com/dop251/goja"
	"github.com/dop251/goja/parser"

	"github.com/understudy-ha/understudy/plugins/component"
)

// maxCallDepth ends a recursion long before the Go stack overflows.
const maxCallDepth = 1000

// Components returns the definition of the service javascript.
func Components() []component.Definition {
	return []component.Definition{component.DefineService(component.Spec{
		Name: "javascript", Summary: "Runs a script that reads and changes the message.",
		Capabilities: component.Capabilities{Pure: true},
		Options: []component.Option{
			{Name: "code", Type: component.TypeString, Example: `message.addMetadata("seen", "yes")`, Doc: "The script."},
			{Name: "file", Type: component.TypeFile, Doc: "A file with the script, instead of `code`."},
			{Name: "timeout", Type: component.TypeDuration, Default: "10s", Doc: "The time for one part."},
			{Name: "max-memory", Type: component.TypeSize, Default: "256MiB", Doc: "How much the node's heap may grow while the script runs."},
			{Name: "interlok", Type: component.TypeBool, Default: "false", Doc: "Run a script that was [written for Interlok](../adapter-xml.md#scripts)."},
		},
	}, newService)}
}

type service struct {
	// prelude applies the restrictions.
	prelude, program *goja.Program
	timeout          time.Duration
	maxMemory        int64
	interlok         bool
	log              *slog.Logger
}

// Compile parses a script.
func Compile(code string) (*goja.Program, error) {
	parsed, err := goja.Parse("script", code, parser.WithDisableSourceMaps) // a source map would be read from a file
	if err != nil {
		return nil, err
	}
	return goja.CompileAST(parsed, false)
}

func newService(options *component.Config, env component.Env) (*service, error) {
	if options.Has("code") == options.Has("file") {
		return nil, errors.New("set either code or file")
	}
	code := options.String("code")
	if options.Has("file") {
		content, err := os.ReadFile(options.Path("file"))
		if err != nil {
			return nil, err
		}
		code = string(content)
	}
	s := &service{timeout: options.Duration("timeout"), maxMemory: options.Size("max-memory"), interlok: options.Bool("interlok"), log: env.Logger}
	if s.timeout <= 0 || s.maxMemory <= 0 {
		return nil, errors.New("timeout and max-memory must be positive")
	}
	prelude := fmt.Sprintf(restrictions, s.maxMemory)
	if s.interlok {
		prelude += javaPrelude
	}
	var err error
	if s.prelude, err = Compile(prelude); err == nil {
		s.program, err = Compile(code)
	}
	return s, err
}

// Open implements component.Service.
func (*service) Open(context.Context) error { return nil }

// Close implements component.Service.
func (*service) Close(context.Context) error { return nil }

// Process implements component.Service. A part that fails stays as it was, except for its metadata with the option interlok.
func (s *service) Process(ctx context.Context, parts []*component.Message) ([]*component.Message, error) {
	for i, part := range parts {
		changed := part.Derive(part.Content)
		err := s.run(ctx, changed)
		if errors.Is(err, errMemory) { // another workflow may have filled the heap
			runtime.GC()
			changed = part.Derive(part.Content)
			err = s.run(ctx, changed)
		}
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err != nil:
			if s.interlok {
				keepMetadata(part, changed)
			}
			part.Err = component.Content(fmt.Errorf("script: %w", err))
		default:
			parts[i] = changed
		}
	}
	return parts, nil
}

// run uses a new runtime, so that nothing passes from one message to another.
func (s *service) run(ctx context.Context, part *component.Message) (err error) {
	vm := goja.New()
	vm.SetMaxCallStackSize(maxCallDepth)
	vm.SetParserOptions(parser.WithDisableSourceMaps)
	defer s.watch(ctx, vm)()
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panicked: %v", r)
		}
	}()
	var message map[string]any
	if s.interlok {
		delete(part.Metadata, MetaNextService) // a sender must not choose the next service
		message = interlokMessage(vm, part)
	} else {
		message = messageObject(part, func(key string) string { return key })
	}
	_, err = vm.RunProgram(s.prelude)
	if err := errors.Join(err, boundJSON(vm), vm.Set("message", message), vm.Set("log", logObject(ctx, s.log))); err != nil {
		return err
	}
	if _, err = vm.RunProgram(s.program); err == nil {
		return nil
	}
	if _, is := errors.AsType[*goja.StackOverflowError](err); is {
		return fmt.Errorf("functions are nested more than %d deep", maxCallDepth)
	}
	if _, is := errors.AsType[*goja.InterruptedError](err); is {
		return err
	}
	return errors.New(err.Error()) // the text of an exception is computed by the script, so it must be read while the limits apply
}
