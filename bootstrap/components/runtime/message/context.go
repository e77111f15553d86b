package message

import "context"

// FirstContext returns the context of the first part, in which an input may have left what it knows of the batch. The batch must have a
// part.
func (b *Batch) FirstContext() context.Context { return b.messages[0].Context() }
