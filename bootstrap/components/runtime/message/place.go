package message

import "github.com/redpanda-data/benthos/v4/public/service"

// Place implements ports.Batch.
func (b *Batch) Place(i int) (index, total int) { return PlaceOf(b.messages, i) }

// SetPlace implements ports.Batch.
func (b *Batch) SetPlace(index, total int) {
	if i, n := b.Place(0); i != index || n != total {
		b.messages = service.MessageBatch{withValue(b.messages[0], placeKey{}, place{index, total})}
	}
}
