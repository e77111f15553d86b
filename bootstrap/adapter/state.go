package adapter

import "slices"

// state is how far a message has come. A message that is left in the mirror, for the next master or the next start of its workflow,
// keeps its state.
type state uint8

const (
	// stateNew: only its source and its worker have it.
	stateNew state = iota
	// stateReceived: the mirror has it, and services work on it.
	stateReceived
	// stateProducing: the mirror knows that a receiver may have it.
	stateProducing
	// stateDone: all of it has come to its end.
	stateDone
	// stateStored: it has failed, and is in the store.
	stateStored
	// stateHeld: it waits for an operator.
	stateHeld
	// stateDropped: an operator did not want it.
	stateDropped
	// stateReturned: its source has it again, and the mirror no more.
	stateReturned
	states
)

// transitions lists the states that may follow each state. Final states have none: a retry of such a message makes a new message value.
var transitions = [states][]state{
	stateNew:       {stateReceived, stateProducing, stateDone, stateStored},
	stateReceived:  {stateProducing, stateDone, stateStored, stateHeld, stateDropped, stateReturned},
	stateProducing: {stateDone, stateStored, stateHeld, stateDropped, stateReturned},
}

func (s state) String() string {
	return [states]string{"new", "received", "producing", "done", "stored", "held", "dropped", "returned"}[s]
}

// isMirrored reports whether the mirror has a message in this state, so that the next master can continue with it.
func (s state) isMirrored() bool { return s == stateReceived || s == stateProducing }

// become changes the state. A transition that is not in the table is a fault of the engine: it is logged, and the message continues.
func (m *message) become(next state) {
	if !slices.Contains(transitions[m.state], next) && m.worker != nil {
		m.worker.loop.workflow.log.Error("a message changed its state in a way that must not be", "message-id", m.id,
			"from", m.state.String(), "to", next.String())
	}
	m.state = next
}
