package control

import (
	"errors"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

func TestDoubtIsAFieldAndNoPartOfTheError(t *testing.T) {
	m := adapter.FailedMessage{Failed: &ports.Failed{Error: "no answer; a receiver may have the message, and may not recognise it after an edit"}}
	if got := failedProto(m); got.GetError() != "no answer" || !got.GetPossibleDuplicate() {
		t.Error(got)
	}
	if mentions(&m, "edit") {
		t.Error("a search matches the notice")
	}
}

func TestChangeInDoubtIsNeitherRefusedNorDone(t *testing.T) {
	doubt := errors.Join(adapter.ErrNotRunning, adapter.ErrInDoubt)
	for _, err := range []error{inflightError(doubt), failedError(doubt)} {
		if status.Code(err) != codes.DeadlineExceeded {
			t.Errorf("got %v, want an unknown outcome", err)
		}
	}
	if got := resultOf(0, doneWith(""), doubt); got.Outcome != string(adapter.RetryLeft) {
		t.Errorf("the trail gets %v", got)
	}
}
