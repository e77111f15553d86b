package track

import (
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// Excerpt implements ports.Tracker.
func (t *Tracker) Excerpt(batches []ports.Batch) (c ports.Content) {
	for _, batch := range batches {
		c.Total += batch.Parts()
		own, err := message.Own(batch)
		if err != nil {
			continue
		}
		for i, part := range own.View() {
			if c.IsFull() {
				break
			}
			if message.IsByReference(part) {
				c.Add(own.Name(i), nil, true)
				continue
			}
			data, err := part.Copy().AsBytes() // a structured original would keep its encoding, and later steps could tell
			c.Add(own.Name(i), data, err != nil)
		}
	}
	return c
}
