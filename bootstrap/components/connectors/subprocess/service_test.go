package subprocess

import (
	"errors"
	"testing"
)

// A program that logs a warning and then answers must not give that answer to the next message.
func TestRejectionDiscardsTheAnswer(t *testing.T) {
	t.Parallel()
	running := &process{stdout: make(chan []byte, 1), stderr: make(chan []byte)}
	running.stdout <- []byte("order 1")
	err := readRejection(running, []byte("deprecated"))
	if got, ok := errors.AsType[rejection](err); !ok || got != "deprecated"+alsoAnswered {
		t.Errorf("got %v, want a rejection that mentions the answer", err)
	}
	if running.takeOutput() {
		t.Error("the answer is left for the next message")
	}
	close(running.stdout)
	if running.takeOutput() {
		t.Error("the end of the output counts as an answer")
	}
}
