package fs_test

import (
	"context"
	"os"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// lateGate is the gate of a master that has stood still: no context ends before Check has found it shut.
type lateGate struct {
	ports.Gate
	shut   func() bool
	cancel context.CancelFunc
}

func (g lateGate) Check() error {
	if g.shut() {
		g.cancel()
		return ports.ErrGateShut
	}
	return nil
}

// receiveDeposed wants a consumer to deliver nothing once shut says so.
func receiveDeposed(t *testing.T, dir string, shut func() bool) {
	t.Helper()
	ctx, cancel := context.WithCancel(within(t))
	defer cancel()
	ctx = ports.WithCall(ctx, func(c *ports.Call) { c.Leads = lateGate{shut: shut, cancel: cancel}.Check })
	if _, err := openConsumer(t, consumerConfig(dir)).Receive(ctx); err == nil {
		t.Error("a file is delivered although the gate is shut")
	}
}

// A master that wakes up in Receive claims nothing before it has asked the gate.
func TestDeposedMasterClaimsNothing(t *testing.T) {
	dir := t.TempDir()
	write(t, join(dir, "a"), "for the next master")
	receiveDeposed(t, dir, func() bool { return true })
	expectNames(t, dir, "a")
}

// A master that stood still in the middle of a claim leaves the file as the next master has found it.
func TestDeposedMasterLeavesItsClaim(t *testing.T) {
	dir := t.TempDir()
	write(t, join(dir, "a"), "for the next master")
	before, err := os.Stat(join(dir, "a"))
	must(t, err)
	receiveDeposed(t, dir, func() bool {
		_, err := os.Stat(join(dir, "a"))
		return err != nil
	})
	after, err := os.Stat(join(dir, "a.wip"))
	must(t, err)
	if !after.ModTime().Equal(before.ModTime()) {
		t.Error("the file has got another time, and so another message id")
	}
}
