package fs_test

import (
	"context"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/files/fs"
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
func receiveDeposed(t *testing.T, config fs.ConsumerConfig, shut func() bool) {
	t.Helper()
	ctx, cancel := context.WithCancel(within(t))
	defer cancel()
	ctx = ports.WithCall(ctx, func(c *ports.Call) { c.Leads = lateGate{shut: shut, cancel: cancel}.Check })
	if _, err := openConsumer(t, config).Receive(ctx); err == nil {
		t.Error("a file is delivered although the gate is shut")
	}
}

// A master that wakes up in Receive claims nothing before it has asked the gate.
func TestDeposedMasterClaimsNothing(t *testing.T) {
	dir := t.TempDir()
	write(t, join(dir, "a"), "for the next master")
	receiveDeposed(t, consumerConfig(dir), func() bool { return true })
	expectNames(t, dir, "a")
}

// A master that stood still in the middle of a claim leaves the file as the next master has found it.
func TestDeposedMasterLeavesItsClaim(t *testing.T) {
	dir := t.TempDir()
	write(t, join(dir, "a"), "for the next master")
	before, err := os.Stat(join(dir, "a"))
	must(t, err)
	receiveDeposed(t, consumerConfig(dir), func() bool {
		_, err := os.Stat(join(dir, "a"))
		return err != nil
	})
	after, err := os.Stat(claimed(t, dir, "a"))
	must(t, err)
	if !after.ModTime().Equal(before.ModTime()) {
		t.Error("the file has got another time, and so another message id")
	}
}

func TestDeposedMasterDeliversNoTaggedClaim(t *testing.T) {
	config := consumerConfig(t.TempDir())
	config.TagClaims = true
	write(t, join(config.Directory, "a"), "for the next master")
	receiveDeposed(t, config, func() bool { return names(t, config.Directory)[0] != "a" })
}

// freezeInClaim lets a master claim the file a, and freezes it just after it has found its gate open. wake returns when it has stopped.
func freezeInClaim(t *testing.T, dir string) (wake func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(within(t))
	frozen, stopped := make(chan struct{}), make(chan struct{})
	freeze := sync.OnceFunc(func() { close(frozen); <-ctx.Done() })
	gate := func() error {
		if _, err := os.Stat(join(dir, "a")); err != nil {
			freeze()
		}
		return nil
	}
	old := openConsumer(t, consumerConfig(dir))
	go func() {
		defer close(stopped)
		_, _ = old.Receive(ports.WithCall(ctx, func(c *ports.Call) { c.Leads = gate }))
	}()
	<-frozen
	return func() { cancel(); <-stopped }
}

func TestLateClaimMakesNoSecondMessage(t *testing.T) {
	for name, tagged := range map[string]bool{"claim with a new time": false, "claim with a tag": true} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			write(t, join(dir, "a"), "order")
			if tagged {
				must(t, os.Link(join(dir, "a"), join(dir, ".link")))
			}
			wake := freezeInClaim(t, dir)
			delivery := receive(t, openConsumer(t, consumerConfig(dir)))
			wake()
			if receive(t, openConsumer(t, consumerConfig(dir))).MessageID != delivery.MessageID {
				t.Error("the file has another id after a further takeover")
			}
			must(t, delivery.Settle(t.Context(), nil))
			expectNames(t, dir)
		})
	}
}

func TestLateClaimKeepsTheOrder(t *testing.T) {
	s := newSite(t)
	s.put("a", "order")
	wake := freezeInClaim(t, join(s.dir, "in"))
	s.put("a", "amended")
	s.put("b", "other")
	next := s.consumer("")
	wake()
	s.consume(next, "order", "amended", "other")
}

// An old master deletes or archives a file by the name of its claim, at any later time.
func TestNameOfTaggedClaimIsNotReused(t *testing.T) {
	s := newSite(t)
	consumer := s.consumer("tag-claims: true")
	s.put("a", "order")
	first := receive(t, consumer)
	claim := claimed(t, join(s.dir, "in"), "a")
	must(t, first.Settle(t.Context(), nil))
	s.put("a", "amended")
	receive(t, consumer)
	if os.Remove(claim) == nil {
		t.Error("a late removal of the order has removed its amendment")
	}
}

func TestDeposedMasterLeavesTheNextClaimOfItsName(t *testing.T) {
	dir := t.TempDir()
	write(t, join(dir, "a.wip"), "order")
	var deposed atomic.Bool
	old := newConsumer(t, consumerConfig(dir))
	must(t, old.Open(ports.WithCall(t.Context(), func(c *ports.Call) { c.Leads = lateGate{shut: deposed.Load, cancel: func() {}}.Check })))
	delivery := receive(t, old)
	deposed.Store(true)
	write(t, join(dir, "a.wip"), "amended, and claimed by the next master")
	must(t, delivery.Settle(t.Context(), nil))
	must(t, old.Close(t.Context()))
	expectNames(t, dir, "a.wip")
}

func TestClaimsAreRecoveredInTheOrderOfTheirOriginalNames(t *testing.T) {
	s := newSite(t)
	s.put("order_wipffffffffffff.1.csv.wip", "first")
	s.put("order_wipf00000000000.2.csv.wip", "second")
	s.put("order2_wipf00000000000.csv.wip", "third")
	s.consume(s.consumer(""), "first", "second", "third")
}
