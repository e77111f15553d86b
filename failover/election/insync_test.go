package election_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// Two masters in a row fail before their sets without d take effect, and all voters lose their mirrors. Only d has the commits then.
func TestSetsWithoutEffectForgetNoNode(t *testing.T) {
	t.Parallel()
	for name, missed := range map[string]bool{"the second master has every set": false, "only another voter knows of d": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newVoters(3, 9, 8, 7, 6)
			for _, n := range c.nodes {
				n.config.Unclean, n.host.MirrorKnown = false, true
			}
			a, b, d := c.node("a"), c.node("b"), c.node("d")
			voters, all := []string{"a", "b", "c"}, []string{"a", "b", "c", "d"}
			c.startAll(c.nodes[:3])
			c.run(5 * simDelay)
			c.start(d)
			c.know(cluster.InSyncSet{Term: a.term, Version: 1, Members: voters}, voters...)
			c.network.cut[[2]string{"a", "b"}] = missed
			c.network.cut[[2]string{"c", "b"}] = missed
			c.know(cluster.InSyncSet{Term: a.term, Version: 2, Members: all}, all...)
			c.kill(d)
			c.know(cluster.InSyncSet{Term: a.term, Version: 3, Members: voters, Before: all}, voters...)
			c.kill(a)
			clear(c.network.cut)
			c.until(t, "b works", func() bool { return c.open(b) })
			c.know(cluster.InSyncSet{Term: b.term, Version: 1, Members: voters[1:], Before: voters}, voters[1:]...)

			for _, n := range c.nodes[:3] {
				c.kill(n)
				n.host.Set, n.host.MirrorInSync = cluster.InSyncSet{}, false
			}
			c.startAll(c.nodes[:3])
			c.run(4 * simRetries * simDelay)
			if why := b.machine.State().Reason; len(c.masters()) > 0 || !strings.Contains(why, "waits for one of [d]") {
				t.Fatalf("masters %v; b says: %s", c.masters(), why)
			}
			c.start(d)
			c.run(4 * simRetries * simDelay)
			if got := c.masters(); !slices.Equal(got, []string{"d"}) {
				t.Errorf("masters %v, want d", got)
			}
		})
	}
}
