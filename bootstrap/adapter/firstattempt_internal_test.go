package adapter

import "testing"

type batchOfOnePart struct{ Batch }

func (batchOfOnePart) Parts() int { return 1 }

// A new service has split a stored part, and the receiver has taken all pieces but one. That one was sent under a key of its own.
func TestLastPieceDoesNotTakeTheKeyOfItsPart(t *testing.T) {
	m := &message{}
	m.batches, m.firstAttempt = []Batch{batchOfOnePart{}}, &firstAttempt{step: "out", messageID: "1001", index: 1, total: 3}
	if !m.repeatsAt("out") {
		t.Error("a whole part does not get the key of its first attempt")
	}
	if m.partly = true; m.repeatsAt("out") {
		t.Error("the remaining piece changes its key")
	}
}
