package netns_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

const contradicted = "does a firewall reset connections?"

// reset makes the host's firewall answer in the name of its processes that nobody listens at the port, as
// REJECT --reject-with tcp-reset does; port "" is every one. What is established already ends with the next packet: see nudge.
func (n *network) reset(host, port string) {
	n.t.Helper()
	needFirewall(n.t)
	match := "meta l4proto tcp"
	if port != "" {
		match = "tcp dport " + port
	}
	script := "table ip forger {\n chain in {\n type filter hook input priority 0\n " + match + " reject with tcp reset\n }\n}"
	n.must("netns", "exec", n.space(host), "nft", script)
}

// accept takes the rule away.
func (n *network) accept(host string) {
	n.must("netns", "exec", n.space(host), "nft", "delete table ip forger")
}

// watched waits until every standby has met the process of the master, and returns its liveness port.
func (s *stage) watched(master *cluster.Node) (port string) {
	s.t.Helper()
	for _, node := range s.others(master) {
		s.eventually(node.ID+" watches "+master.ID, func() error {
			status, err := node.Status(s.t.Context())
			if err != nil {
				return err
			}
			w := status.GetElection().GetWatched()
			if w.GetNodeId() != master.ID || !w.GetConnected() {
				return fmt.Errorf("it watches %v", w)
			}
			_, port, err = net.SplitHostPort(w.GetAddress())
			return err
		})
	}
	return port
}

// nudge sends a byte on each connection between the standbys' elections and the host of the master. They are idle: by themselves they
// would notice a firewall with the next keep-alive, fifteen seconds after the last.
func (s *stage) nudge(master *cluster.Node) {
	s.t.Helper()
	host := net.IPv4(10, 77, 0, byte(1+slices.Index(s.Nodes, master)))
	for _, node := range s.others(master) {
		status, err := node.Status(s.within())
		if err != nil {
			s.t.Fatal(err)
		}
		for _, plugin := range status.GetPlugins() {
			if plugin.GetName() != "failover" {
				continue
			}
			if err := speak(int(plugin.GetPid()), host); err != nil {
				s.t.Errorf("nudge %s: %v", node.ID, err)
			}
		}
	}
}

// speak writes a byte to each TCP connection that another process has to a host, with duplicates of its sockets.
func speak(pid int, host net.IP) error {
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return os.NewSyscallError("pidfd_open", err)
	}
	defer unix.Close(process)
	files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	if err != nil {
		return err
	}
	for _, file := range files {
		number, err := strconv.Atoi(file.Name())
		if err != nil {
			return err
		}
		duplicate, err := unix.PidfdGetfd(process, number, 0)
		if errors.Is(err, unix.EBADF) {
			continue // it has been closed meanwhile
		}
		if err != nil {
			return os.NewSyscallError("pidfd_getfd", err)
		}
		if kind, err := unix.GetsockoptInt(duplicate, unix.SOL_SOCKET, unix.SO_TYPE); err == nil && kind == unix.SOCK_STREAM {
			if peer, err := unix.Getpeername(duplicate); err == nil && host.Equal(addressOf(peer)) {
				_, _ = unix.Write(duplicate, []byte{0}) // one that has ended needs no nudge
			}
		}
		_ = unix.Close(duplicate)
	}
	return nil
}

func addressOf(peer unix.Sockaddr) net.IP {
	switch a := peer.(type) {
	case *unix.SockaddrInet4:
		return a.Addr[:]
	case *unix.SockaddrInet6:
		return a.Addr[:]
	}
	return nil
}

// TestForgedReset: a firewall that resets connections makes the standbys take a living master for gone. It objects:
// either its word comes in time, and nothing happens but a claim, or there is a second master until the first hears
// of it. In the end there is one, and nothing is lost. Where such a firewall stands failover.evidence=false is right:
// then nothing happens at all.
func TestForgedReset(t *testing.T) {
	s := newStage(t)
	master := s.settled()
	port := s.watched(master)
	s.busy(100)
	before := s.promotions()
	s.net.reset(master.ID, port)
	s.nudge(master)
	s.eventually("a standby is deceived", func() error {
		for _, node := range s.others(master) {
			if strings.Contains(node.Log.String(), contradicted) {
				return nil
			}
		}
		for id, n := range s.promotions() {
			if n > before[id] {
				return nil
			}
		}
		return errors.New("none says so")
	})
	s.feed("during", 100)
	s.settled()
	t.Logf("promotions %v, then %v", before, s.promotions())
	s.net.accept(master.ID)
	s.feed("after", 50)
	s.settled()
	s.end()
}

// undeceived checks that nobody has taken a living master for gone. Its objection may have come before anything else did.
func (s *stage) undeceived() {
	s.t.Helper()
	for _, node := range s.Nodes {
		if strings.Contains(node.Log.String(), contradicted) {
			s.t.Errorf("%s has believed that the master's process was gone", node.ID)
		}
	}
}

// TestForgedResetWithoutEvidence: no connection of the master's counts, so nobody can feign its death.
func TestForgedResetWithoutEvidence(t *testing.T) {
	s := newStageWith(t, map[string]string{"failover.evidence": "false"})
	master := s.settled()
	before := s.promotions()
	s.net.reset(master.ID, "")
	s.nudge(master)
	s.eventually("the mirrors have lost the master", func() error {
		status, err := master.Status(t.Context())
		if err != nil {
			return err
		}
		if n := status.GetMirror().GetState().GetInSyncStandbys(); n > 0 {
			return fmt.Errorf("%d are in sync", n)
		}
		return nil
	})
	<-time.After(2 * time.Second) // Four times what silence would need.
	s.net.accept(master.ID)
	if now := s.settled(); now != master {
		t.Errorf("%s leads, %s did", now.ID, master.ID)
	}
	for id, n := range s.promotions() {
		if n != before[id] {
			t.Errorf("%s was promoted %d times, then %d", id, before[id], n)
		}
	}
	s.undeceived()
	s.end()
}
