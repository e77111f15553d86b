package adapter

// source is what a workflow has to know of the place that its messages come from. Its fields are independent of each other, except that
// the sender of a transient source never wants a result.
type source struct {
	sender sender
	// transient is the trait of the consumer: it may lose a message that is given back to it.
	transient bool
	// redelivers says that the source delivers an unacknowledged message again, on any node.
	redelivers bool
	// earlyAck says that the source is acknowledged before the work, not after it.
	earlyAck bool
}

// sender is what the sender of a message expects of the workflow. Each value includes the one before.
type sender uint8

const (
	// senderAbsent: the message lies in a folder, a table or a queue, and no sender waits for it.
	senderAbsent sender = iota
	// senderWaits: the sender waits to hear how the message ends.
	senderWaits
	// senderWantsResult: the sender also expects an answer or the result. It must hear of a failure, even if an on-error or the store has
	// taken the message.
	senderWantsResult
)

// waits reports whether the sender of a message waits to hear how it ends.
func (s source) waits() bool { return s.sender >= senderWaits }

// wantsResult reports whether the sender must hear of a failure.
func (s source) wantsResult() bool { return s.sender == senderWantsResult }

// deliversAgain reports whether the source delivers again what was in flight at a takeover, so that the next master waits for it.
func (s source) deliversAgain() bool { return s.redelivers && !s.earlyAck }

// forgets reports whether the mirror may have the only copy of a message, even if the source has delivered it a second time.
func (s source) forgets() bool { return s.earlyAck || s.transient || s.waits() }
