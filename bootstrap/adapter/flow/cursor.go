package flow

import (
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// cursor is what a producer has got of a message.
type cursor struct {
	// batch is the index of the batch that is produced next. numbers are those of its parts that are still to be sent; nil before its turn.
	// offset is the number of parts in the batches before it.
	batch, offset int
	numbers       []int
	// partly says that single parts have been dealt with.
	partly bool
	// alone says that the last write has failed temporarily, diverted that an on-error was given the message, and hadSplits that parts were
	// split off before this produce began.
	alone, diverted, hadSplits bool
	// first is set for a split-off part that a receiver may have under the key of its first attempt.
	first *record.FirstAttempt
}

// isWhole reports whether no batch or part of the message has been dealt with.
func (c *cursor) isWhole() bool { return c.batch == 0 && !c.partly }

func (c *cursor) numberBatch(size int) {
	c.numbers = make([]int, size)
	for i := range c.numbers {
		c.numbers[i] = c.offset + i + 1
	}
}

func (c *cursor) passBatch(size int) {
	c.batch, c.offset, c.numbers = c.batch+1, c.offset+size, nil
}

// reasons returns the failure of each part of the batch; nil for a part that the receiver has.
func (c *cursor) reasons(err error) []error {
	reasons := make([]error, len(c.numbers))
	for i := range reasons {
		reasons[i] = ports.FailureAt(err, i)
	}
	return reasons
}

// repeatsAt reports whether the message is a split-off part that is back at the step which failed it. If a new service has split the
// part since, its pieces cannot share one key, and the last one that is left keeps its own.
func (m *Message) repeatsAt(step string) bool {
	return m.cursor.first != nil && m.cursor.first.Step == step && m.cursor.isWhole() && len(m.payload.Shape.Sizes) == 1 && m.payload.Shape.Sizes[0] == 1
}
