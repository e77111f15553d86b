package netns_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// unicastOnly makes the switch drop every multicast packet, as the networks of clouds and containers do.
func (n *network) unicastOnly() {
	n.t.Helper()
	needFirewall(n.t)
	n.must("netns", "exec", n.hub(), "nft", "table bridge cloud {\n chain passing {\n type filter hook forward priority -1\n ip daddr 224.0.0.0/4 drop\n }\n}")
}

// nameHosts lets the hosts know each other by name. To itself each is 127.0.1.1, as Debian sets machines up.
func (n *network) nameHosts() {
	n.t.Helper()
	for i, host := range n.hosts {
		names := "127.0.0.1 localhost\n127.0.1.1 " + host + "\n"
		for j, other := range n.hosts {
			if i != j {
				names += fmt.Sprintf("10.77.0.%d %s\n", j+1, other)
			}
		}
		// What lies there stands for the files of /etc in the namespace of that name.
		folder := filepath.Join("/etc/netns", n.space(host))
		n.t.Cleanup(func() { _ = os.RemoveAll(folder) })
		if err := os.MkdirAll(folder, 0o755); err != nil {
			n.t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(folder, "hosts"), []byte(names), 0o644); err != nil {
			n.t.Fatal(err)
		}
	}
}

// overTCP adds what nodes need where there is no multicast, and nothing else: they find their interfaces themselves.
func overTCP(nodes int, properties map[string]string) map[string]string {
	var peers []string
	for i := range nodes {
		peers = append(peers, fmt.Sprintf("node-%d:2710", i+1))
	}
	properties["failover.socket.mode"], properties["failover.tcp.peers"] = "tcp", strings.Join(peers, ";")
	properties["failover.interface"] = ""
	return properties
}

// layOutCloud makes hosts without multicast.
func layOutCloud(t *testing.T, nodes int, properties map[string]string) *stage {
	t.Helper()
	s := layOutWith(t, cluster.Options{Dir: folder(t), Nodes: nodes, Properties: overTCP(nodes, properties)})
	s.net.unicastOnly()
	s.net.nameHosts()
	return s
}

// newCloudField is newField without multicast.
func newCloudField(t *testing.T, nodes, members int) *field {
	t.Helper()
	s := layOutCloud(t, nodes, timing(members))
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	return observe(t, s)
}

// TestWithoutMulticast: the standbys mirror the master, with a quorum they are known to, and without one its death is seen at
// once. So a crash costs nothing.
func TestWithoutMulticast(t *testing.T) {
	for _, test := range []struct{ name, members string }{{"open", ""}, {"quorum", "3"}} {
		t.Run(test.name, func(t *testing.T) {
			s := layOutCloud(t, 3, map[string]string{"failover.members": test.members})
			if err := s.Start(); err != nil {
				t.Fatal(err)
			}
			master := s.settled()
			if test.members == "" {
				s.watched(master)
			}
			s.busy(300)
			master.Kill()
			s.leads(s.others(master))
			s.feed("after", 50)
			if err := master.Start(); err != nil {
				t.Fatal(err)
			}
			s.settled()
			s.end()
		})
	}
}
