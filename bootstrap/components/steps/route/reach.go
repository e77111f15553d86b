package route

import (
	"context"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// Destination is a leaf that reports the parts which it accepts to the ports.Reach of their message.
type Destination struct {
	ports.Producer
	// Removes is set for a leaf that delivers nothing, such as drop.
	Removes bool
}

// Produce implements ports.Producer.
func (d Destination) Produce(ctx context.Context, batch ports.Batch) error {
	result := d.Producer.Produce(ctx, batch)
	d.record(ports.Write{Context: ctx, Batch: batch}, result)
	return result
}

// ProduceGroup implements ports.Producer.
func (d Destination) ProduceGroup(ctx context.Context, group ports.Group) []error {
	results := d.Producer.ProduceGroup(ctx, group)
	for i, write := range group.Writes[:min(len(results), len(group.Writes))] {
		d.record(write, results[i])
	}
	return results
}

func (d Destination) record(write ports.Write, result error) {
	accepted := result == nil
	for i := 0; !accepted && i < write.Batch.Parts(); i++ {
		accepted = ports.FailureAt(result, i) == nil
	}
	switch reach := ports.CallOf(write.Context).Reach; {
	case accepted && d.Removes:
		reach.Remove()
	case accepted:
		reach.Deliver()
	}
}
