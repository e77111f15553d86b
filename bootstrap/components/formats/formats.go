// Package formats has the service charset, which converts texts between encodings.
package formats

import (
	"context"
	"fmt"

	"github.com/redpanda-data/benthos/v4/public/service"
)

// definition is how a processor is made.
type definition struct {
	spec *service.ConfigSpec
	make service.ProcessorConstructor
}

func processors() map[string]definition {
	return map[string]definition{
		"charset": {charsetSpec(), newCharset},
	}
}

// Register adds the processors to an environment.
func Register(environment *service.Environment) {
	for name, p := range processors() {
		if err := environment.RegisterProcessor(name, p.spec, p.make); err != nil {
			panic(fmt.Sprintf("%s: %v", name, err)) // only the name could be wrong
		}
	}
}

// processor changes one message at a time.
type processor func(*service.Message) (service.MessageBatch, error)

// Process implements service.Processor.
func (p processor) Process(_ context.Context, m *service.Message) (service.MessageBatch, error) {
	return p(m)
}

// Close has nothing to close.
func (processor) Close(context.Context) error { return nil }
