package host

import (
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

func TestAnInheritedHoldIsNotNew(t *testing.T) {
	var failed ports.Entry
	failed.MessageID, failed.State = "failed", cluster.EntryHeld
	if _, _, held, newlyHeld, _ := newTally(ports.NoMirror{}, []ports.Entry{failed}).takenOver(); held != 1 || newlyHeld != 0 {
		t.Errorf("%d held, %d of them newly; want 1 and 0", held, newlyHeld)
	}
}
