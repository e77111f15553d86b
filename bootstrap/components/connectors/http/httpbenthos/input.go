package httpbenthos

import (
	"context"
	"errors"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/native"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpserver"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
)

// input adapts the consumer to Benthos.
type input struct{ *native.Input }

func newInput(instance *bridge.Instance, memory *budget.Budget) (service.BatchInput, error) {
	made := input{native.NewInput(instance.Consumer(memory))}
	if instance.Config.String("address") != "" {
		return made, nil
	}
	return made, made.Connect(context.Background()) // so that the shared server has its path as soon as it listens
}

// ReadBatch waits for the next request.
func (i input) ReadBatch(ctx context.Context) (service.MessageBatch, service.AckFunc, error) {
	messages, ack, err := i.Input.ReadBatch(ctx)
	if errors.Is(err, httpserver.ErrNotOpen) {
		err = service.ErrEndOfInput
	}
	return messages, ack, err
}
