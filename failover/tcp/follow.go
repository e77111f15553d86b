package tcp

import (
	"fmt"
	"net/netip"

	"github.com/understudy-ha/understudy/failover"
)

// follow keeps the listener at this machine's address until the transport closes.
func (t *Transport) follow() {
	failover.AddressFollower{
		Address: t.own().Addr(), Move: t.move, Has: t.network.has, Log: t.options.Log.With("listener", "election"),
		Locate: func() (netip.Addr, error) {
			place, err := t.choosePlace()
			return place.Advertised, err
		},
	}.Run(t.dialling)
}

// move advertises another address, and listens there unless all addresses are listened on. Connections over the old address time out,
// and are dialled again.
func (t *Transport) move(to netip.Addr) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return errClosed
	}
	own := netip.AddrPortFrom(to, t.own().Port())
	if t.place.Listen.IsValid() {
		listener, err := t.network.listen(to, int(own.Port()))
		if err != nil {
			return fmt.Errorf("%s: %w", keyPort, err)
		}
		_ = t.listener.Close() // Its address is gone, so nobody waits in its queue.
		t.listener = listener
		t.running.Go(func() { t.accept(listener) })
	}
	t.advertised.Store(&own)
	return nil
}
