// Package xml provides the XML services and Bloblang methods.
package xml

import (
	"context"

	"github.com/redpanda-data/benthos/v4/public/service"
)

// Register adds the XML services to an environment.
func Register(environment *service.Environment) error {
	return environment.RegisterProcessor("xml", xmlSpec(), newXML)
}

// processor changes one message at a time.
type processor func(*service.Message) (service.MessageBatch, error)

// Process implements service.Processor.
func (p processor) Process(_ context.Context, m *service.Message) (service.MessageBatch, error) {
	return p(m)
}

// Close has nothing to close.
func (processor) Close(context.Context) error { return nil }
