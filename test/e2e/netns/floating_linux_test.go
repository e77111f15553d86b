package netns_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

const (
	floating4, floating6 = "10.77.0.100", "fd77::100"
	// clientHost has no node.
	clientHost = "node-4"
)

// newFloatingNetwork makes three hosts whose port 7000 answers with the host's name, and one for a client. Once the client has a host's
// link-layer address it keeps it for an hour, so only an announcement can move it to another host.
func newFloatingNetwork(t testing.TB) *network {
	t.Helper()
	n := newNetwork(t, 4)
	for i, host := range n.hosts {
		n.must("-n", n.space(host), "address", "add", fmt.Sprintf("fd77::%d/64", i+1), "dev", "eth0", "nodad")
		for _, family := range []string{"tcp4", "tcp6"} {
			var listener net.Listener
			if err := n.inside(host, func() (err error) { listener, err = net.Listen(family, ":7000"); return err }); err != nil {
				t.Fatal(err)
			}
			var serving sync.WaitGroup
			t.Cleanup(func() { _ = listener.Close(); serving.Wait() })
			serving.Go(func() {
				for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
					_, _ = io.WriteString(conn, host+"\n")
					_ = conn.Close()
				}
			})
		}
	}
	for _, table := range []string{"arp_cache", "ndisc_cache"} {
		n.must("-n", n.space(clientHost), "ntable", "change", "name", table, "dev", "eth0", "base_reachable", "3600000", "delay_probe", "3600000")
	}
	return n
}

// ask returns the host that answers the client at an address.
func (n *network) ask(ctx context.Context, address string, timeout time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := n.dialer(clientHost)(ctx, "tcp", net.JoinHostPort(address, "7000"))
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(timeout))
	host, err := bufio.NewReader(conn).ReadString('\n')
	return strings.TrimSpace(host), err
}

// layOutFloating makes three nodes with a quorum that have nothing but floating addresses.
func layOutFloating(t testing.TB, n *network, properties map[string]string) *stage {
	t.Helper()
	properties["failover.members"], properties["failover.floating.address"] = "3", floating4+", "+floating6+"/64 dev eth0"
	s := layOutOn(t, n, cluster.Options{Dir: folder(t), Nodes: 3, Properties: properties})
	for _, node := range s.Nodes {
		if err := os.Remove(node.ConfigFile("adapter.yaml")); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// served waits until the client reaches the master among the nodes at both addresses, and no other host has one of them.
func (s *stage) served(among []*cluster.Node) (master *cluster.Node) {
	s.t.Helper()
	s.eventually("the client reaches the master", func() (err error) {
		master = s.leads(among)
		for _, address := range []string{floating4, floating6} {
			if host, failure := s.net.ask(s.t.Context(), address, time.Second); host != master.ID {
				err = errors.Join(err, fmt.Errorf("%s is answered by %q, and %s leads", address, host, master.ID), failure)
			}
			for _, other := range s.others(master) {
				if list, _ := run("-n", s.net.space(other.ID), "address"); strings.Contains(list, address+"/") {
					err = errors.Join(err, fmt.Errorf("%s still has %s", other.ID, address))
				}
			}
		}
		return err
	})
	return master
}

// signalHost sends a signal to every process of a host.
func (n *network) signalHost(host string, signal syscall.Signal) {
	list, _ := run("netns", "pids", n.space(host))
	for _, word := range strings.Fields(list) {
		if pid, err := strconv.Atoi(word); err == nil && pid != os.Getpid() {
			_ = syscall.Kill(pid, signal) // it may have exited
		}
	}
}

func TestFloatingAddress(t *testing.T) {
	t.Parallel()
	s := layOutFloating(t, newFloatingNetwork(t), map[string]string{"failover.delay": "500", "failover.retries": "6"})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(s.Start())
	master := s.served(s.Nodes)

	t.Log("the host crashes: its shim removes the addresses")
	crashed := master
	crashed.Kill()
	s.served(s.others(crashed))
	must(crashed.Start())
	_, err := s.Master(s.within())
	must(err)
	master = s.served(s.Nodes)

	t.Log("an address that is deleted comes back")
	s.net.must("-n", s.net.space(master.ID), "address", "del", floating4+"/32", "dev", "eth0")
	master = s.served(s.Nodes)

	t.Log("all processes of the master are frozen: the kernel removes the addresses")
	frozen := master
	s.net.signalHost(frozen.ID, syscall.SIGSTOP)
	t.Cleanup(func() { s.net.signalHost(frozen.ID, syscall.SIGCONT) })
	s.served(s.others(frozen))
	s.net.signalHost(frozen.ID, syscall.SIGCONT)
	_, err = s.Master(s.within())
	must(err)
	master = s.served(s.Nodes)

	t.Log("the master stops")
	must(master.Terminate())
	s.served(s.others(master))
	// The node resigns before it exits, and Stop must not send it a second signal.
	if code, err := master.Wait(s.within()); err != nil || code != 0 {
		t.Fatalf("%s: exit code %d after SIGTERM, want 0: %v", master.ID, code, err)
	}
	must(s.Stop(s.within()))
	for _, node := range s.Nodes {
		list, _ := run("-n", s.net.space(node.ID), "address")
		routes, _ := run("-n", s.net.space(node.ID), "-6", "route")
		if strings.Contains(list, floating4) || strings.Contains(list, floating6) || !strings.Contains(routes, "fd77::/64") {
			t.Errorf("%s is not left as it was:\n%s%s", node.ID, list, routes)
		}
	}
}

// TestFloatingAddressIsNotTheNodesOwn: the kernel lists the newest IPv6 address of an interface first, so a plugin that starts on the master
// would choose the floating one.
func TestFloatingAddressIsNotTheNodesOwn(t *testing.T) {
	t.Parallel()
	s := layOutFloating(t, newFloatingNetwork(t), map[string]string{})
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	master := s.served(s.Nodes)
	check := func(define string) string {
		prefix := s.net.enter(master.ID)
		cmd := exec.CommandContext(t.Context(), prefix[0], append(prefix[1:], "/proc/"+strconv.Itoa(master.PID())+"/exe", "-configcheck", define, "bootstrap.properties")...)
		cmd.Dir = master.Dir
		out, _ := cmd.CombinedOutput()
		return string(out)
	}
	for _, address := range []string{floating4, floating6} {
		if out := check("-Dfailover.interface=" + address); !strings.Contains(out, "there is no such interface") {
			t.Errorf("the election may use %s: %s", address, out)
		}
	}
	for value, want := range map[string]string{
		"10.77.0." + strings.TrimPrefix(master.ID, "node-"): "already has the address as one of its own",
		"192.0.2.1":          "name the interface",
		"192.0.2.1 dev eth9": "name an interface that ip link lists",
	} {
		if out := check("-Dfailover.floating.address=" + value); !strings.Contains(out, want) {
			t.Errorf("%s: %s", value, out)
		}
	}
}
