//go:build unix

package e2e_test

import (
	"fmt"
	"maps"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
	"github.com/understudy-ha/understudy/test/e2e/engines"
)

// TestElectionServers has three nodes whose role is kept by servers of others, without multicast. Files flow while the role goes to a node by its
// name, and while all of the servers are away for longer than a lease lasts. Lost masters and lost machines are in netns: TestEngines.
func TestElectionServers(t *testing.T) {
	for _, name := range engines.Names() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			options := cluster.Options{Nodes: 3, Binaries: binaries(t)} // or skip
			dist := t.TempDir()
			e := engines.Start(t, name, dist, engines.Loopback)
			if len(e.Servers) == 0 {
				t.Skip("this election has no servers")
			}
			c := newCluster(t, e.Cluster(t, dist, options))
			first := up(t, c)
			want := feed(t, c, "first", 200)

			second := others(c, first)[0]
			done := handOver(t, first, second.ID)
			if done.To != second.ID || done.NewTerm.GetNumber() <= done.Term.GetNumber() {
				t.Errorf("handed over: %v", done)
			}

			master := settled(t, c)
			servers := e.Servers
			if e.Front != nil {
				servers = append(servers, e.Front)
			}
			for _, server := range servers {
				server.Kill()
			}
			eventually(t, master.ID+" works no longer", func() error {
				status, err := master.Status(t.Context())
				if err == nil && cluster.Leads(status) {
					err = fmt.Errorf("it is in the phase %s", status.GetPhase())
				}
				return err
			})
			maps.Copy(want, feed(t, c, "away", 200))
			for _, server := range servers {
				server.Start()
			}
			for _, server := range servers {
				server.Ready()
			}
			again := settled(t, c)
			t.Logf("%s led first, %s before the servers were away, and %s since they are back", first.ID, master.ID, again.ID)
			maps.Copy(want, feed(t, c, "last", 200))
			drained(t, c)
			stop(t, c)
			intact(t, c, want)
		})
	}
}
