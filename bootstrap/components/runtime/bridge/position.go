package bridge

import (
	"context"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Positioner implements ports.Consumer.
func (c *consumer) Positioner() component.Positioner {
	if source, is := c.source.(component.Positioner); is {
		return positioner{in: c.in, source: source}
	}
	return nil
}

// positioner gives each call the Host that Open would get.
type positioner struct {
	in     *Instance
	source component.Positioner
}

func (p positioner) Position(ctx context.Context) (component.Position, error) {
	return p.source.Position(p.in.newHost(ctx, nil).attach(ctx))
}

func (p positioner) SetPosition(ctx context.Context, value string) error {
	return p.source.SetPosition(p.in.newHost(ctx, nil).attach(ctx), value)
}
