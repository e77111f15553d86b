package failover

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/failover/wire"
)

func TestAddressBook(t *testing.T) {
	var b addressBook
	b.set(NodeAddress{"a", "192.0.2.1:1"})
	b.add(NodeAddress{"b", "192.0.2.2:1"})
	b.add(NodeAddress{"c", "192.0.2.3:1"})
	for _, e := range []NodeAddress{{"a", "192.0.2.9:1"}, {"d", "192.0.2.1:1"}, {"d", "name.example:1"}, {"", "192.0.2.9:1"}} {
		if b.add(e) {
			t.Errorf("a third node has changed the book with %v", e)
		}
	}
	b.set(NodeAddress{"a", "192.0.2.9:1"}) // a has moved
	b.set(NodeAddress{"d", "192.0.2.2:1"}) // d has replaced b
	if want := []NodeAddress{{"c", "192.0.2.3:1"}, {"a", "192.0.2.9:1"}, {"d", "192.0.2.2:1"}}; !slices.Equal(b.entries, want) {
		t.Errorf("the book is %v, want %v", b.entries, want)
	}
	if absent := b.absent([]election.Hearing{{NodeID: "a"}, {NodeID: "d"}}); len(absent) != 1 || absent[0].GetNodeId() != "c" {
		t.Errorf("absent: %v", absent)
	}
	for i := range 2 * wire.MaxNodes {
		b.set(NodeAddress{fmt.Sprint("n", i), fmt.Sprint("192.0.2.7:", i+1)})
	}
	if len(b.entries) != wire.MaxNodes || len(b.absent(nil)) != maxIntroduced {
		t.Errorf("%d entries, of which %d are passed on", len(b.entries), len(b.absent(nil)))
	}
}

func TestAddressFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second, third := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("192.0.2.3")
		var mu sync.Mutex // guards the next three
		machine, at, busy := []netip.Addr{first}, first, false
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go AddressFollower{
			Address: first, Log: slog.New(slog.DiscardHandler),
			Has: func(ip netip.Addr) bool {
				mu.Lock()
				defer mu.Unlock()
				return slices.Contains(machine, ip)
			},
			Locate: func() (netip.Addr, error) {
				mu.Lock()
				defer mu.Unlock()
				if len(machine) == 0 {
					return netip.Addr{}, errors.New("no address")
				}
				return machine[0], nil
			},
			Move: func(to netip.Addr) error {
				mu.Lock()
				defer mu.Unlock()
				if busy {
					return errors.New("the port is taken")
				}
				at = to
				return nil
			},
		}.Run(ctx)
		synctest.Wait()
		for _, step := range []struct {
			name    string
			machine []netip.Addr
			busy    bool
			want    netip.Addr
		}{
			{"an additional address", []netip.Addr{second, first}, false, first},
			{"no address", nil, false, first},
			{"a new address whose port is taken", []netip.Addr{second}, true, first},
			{"the port is free", []netip.Addr{second}, false, second},
			{"another additional address", []netip.Addr{third, second}, false, second},
			{"the first address returns", []netip.Addr{first, second}, false, first},
		} {
			mu.Lock()
			machine, busy = step.machine, step.busy
			mu.Unlock()
			time.Sleep(3 * followInterval)
			mu.Lock()
			if at != step.want {
				t.Errorf("%s: the listener is at %v, want %v", step.name, at, step.want)
			}
			mu.Unlock()
		}
	})
}
