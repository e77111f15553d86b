package cli

import (
	"testing"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

func TestAccountShowsWhatWaitsForAWorker(t *testing.T) {
	for inFlight, want := range map[uint64]string{2: "", 500: "503 received = 3 produced + 500 in flight"} {
		account := &controlv1.Account{Received: 3 + inFlight, Produced: 3, InFlight: inFlight}
		if got := accountText(&controlv1.WorkflowStatus{InFlight: 1, Held: 1, Account: account}); got != want {
			t.Errorf("%d in flight: got %q, want %q", inFlight, got, want)
		}
	}
}
