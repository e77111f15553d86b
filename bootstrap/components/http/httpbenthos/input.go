package httpbenthos

import (
	"context"
	"errors"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/http/httpserver"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

// input adapts the consumer to Benthos's input interface.
type input struct {
	ports.Consumer

	mu        sync.Mutex
	connected bool // guarded by mu
}

func newInput(instance *bridge.Instance, memory *budget.Budget) (service.BatchInput, error) {
	made := &input{Consumer: instance.Consumer(memory)}
	if instance.Config.String("address") != "" {
		return made, nil
	}
	return made, made.Connect(context.Background()) // so that the shared server has its path as soon as it listens
}

// Connect begins to take requests.
func (i *input) Connect(ctx context.Context) (err error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if !i.connected {
		err = i.Open(ctx)
		i.connected = err == nil
	}
	return err
}

// ReadBatch waits for the next request.
func (i *input) ReadBatch(ctx context.Context) (service.MessageBatch, service.AckFunc, error) {
	delivery, err := i.Receive(ctx)
	switch {
	case errors.Is(err, httpserver.ErrNotOpen):
		return nil, nil, service.ErrEndOfInput
	case err != nil:
		return nil, nil, err
	}
	delivery.Memory.Release() // the engine reserves what comes out of Benthos
	messages, err := message.From(delivery.Batch)
	return messages, delivery.Settle, err
}
