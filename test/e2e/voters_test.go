package e2e_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// TestVotersLostForGood: a typing error costs nobody the vote; a new node votes in place of one that is dead; and of three voters one
// goes on when the others will never run again, after it has been told so, and not before.
func TestVotersLostForGood(t *testing.T) {
	t.Parallel()
	c := newCluster(t, cluster.Options{Nodes: 4, Properties: map[string]string{"failover.members": "3"}})
	born, fresh := c.Nodes[:3], c.Nodes[3]
	for _, node := range born {
		if err := node.Start(); err != nil {
			t.Fatal(err)
		}
	}
	master := settled(t, c)
	want := feed(t, c, "before", 50)
	drained(t, c)
	left, dead := others(c, master)[0], others(c, master)[1]
	vote(t, left, born...)
	refuses(t, master, "typo is unreachable", "members", "replace", left.ID, "typo")

	dead.Kill()
	if err := fresh.Start(); err != nil {
		t.Fatal(err)
	}
	settled(t, c)
	changeVoters(t, master, []*cluster.Node{master, left, fresh}, "replace", dead.ID, fresh.ID)
	vote(t, left, master, left, fresh)

	lost := []string{fresh.ID, master.ID}
	recovery := append([]string{"members", "recover"}, lost...)
	refuses(t, left, "stop this node first", recovery...)
	for _, node := range c.Nodes {
		node.Kill()
	}
	refuses(t, left, "NOTHING HAS BEEN CHANGED YET", recovery...)
	refuses(t, left, "are a majority", "members", "recover", master.ID)
	if out, err := left.Command(within(t), append(recovery, "--force")...); err != nil || out != "the voters are now: "+left.ID+"\n" {
		t.Fatalf("%q, %v", out, err)
	}
	if err := left.Start(); err != nil {
		t.Fatal(err)
	}
	if now := settled(t, c); now != left {
		t.Errorf("%s leads", now.ID)
	}
	for name, digest := range feed(t, c, "after", 50) {
		want[name] = digest
	}
	drained(t, c)

	// Whoever comes back all the same has no vote until it gets one.
	if err := master.Start(); err != nil {
		t.Fatal(err)
	}
	vote(t, master, left)
	changeVoters(t, left, []*cluster.Node{left, master}, "add", master.ID)
	vote(t, master, left, master)
	settled(t, c)
	changeVoters(t, left, []*cluster.Node{left}, "remove", master.ID)
	vote(t, master, left)
	stop(t, c)
	intact(t, c, want)
}

// changeVoters changes the voters on the master, which says who they are now.
func changeVoters(t *testing.T, master *cluster.Node, want []*cluster.Node, args ...string) {
	t.Helper()
	out, err := master.Command(within(t), append([]string{"members"}, args...)...)
	if err != nil || out != "the voters are now: "+strings.Join(ids(want), ", ")+"\n" {
		t.Fatalf("%v: %q, %v", args, out, err)
	}
}

// vote waits until a node knows that these are the voters.
func vote(t *testing.T, node *cluster.Node, want ...*cluster.Node) {
	t.Helper()
	eventually(t, node.ID+" knows the voters", func() error {
		status, err := node.Status(within(t))
		if got := status.GetElection().GetQuorum().GetVoters(); err == nil && !slices.Equal(got, ids(want)) {
			err = errors.New(strings.Join(got, " "))
		}
		return err
	})
}

// ids are the names of nodes, in the order in which voters are listed.
func ids(nodes []*cluster.Node) (ids []string) {
	for _, node := range nodes {
		ids = append(ids, node.ID)
	}
	slices.Sort(ids)
	return ids
}
