package election_test

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// haunt lets a twin of a node speak for a while: a process with the same id that was started later. It is starting, and its
// host has not said yet that it is at rest: one that has would free the voters of a quorum from its namesake, which works.
func (c *testCluster) haunt() {
	if c.mutation != "" || c.twins.IntN(8) != 0 {
		return
	}
	n := c.nodes[c.twins.IntN(len(c.nodes))]
	c.appear(n, 1+c.twins.IntN(3))
}

// appear multicasts some presences of a twin, one per delay. The node that has its id hears them too.
func (c *testCluster) appear(n *node, times int) {
	if !n.running {
		return
	}
	c.haunted = true
	n.twinBoot = max(n.boot, n.twinBoot) + 1
	boot := n.twinBoot
	c.note(n, word("has a twin"))
	for i := range times {
		msg := &election.Message{
			From: n.id, Boot: boot, Sequence: uint64(i) + 1, Body: election.Presence{Asks: true},
			About: election.About{
				Role:     election.Starting,
				Settings: election.Settings{Delay: n.config.Delay, Retries: n.config.Retries, Members: n.config.Members},
			},
		}
		c.after(time.Duration(i)*n.config.Delay, func() {
			if c.mended {
				return
			}
			for _, to := range c.nodes {
				if to == n || !c.network.cut[[2]string{n.id, to.id}] {
					c.after(c.network.latency, func() { c.deliver(to, msg) })
				}
			}
		})
	}
}

// revived is how long after the last fault all nodes hear each other again.
func (c *testCluster) revived() time.Duration {
	if !c.haunted {
		return 0
	}
	return (simRetries + 1) * simDelay
}

// TestTwinIsOutlived: a node whose twin has come and gone is heard by all others again, S after the twin's last word, and can
// lead.
func TestTwinIsOutlived(t *testing.T) {
	t.Parallel()
	for _, members := range []int{0, 3} {
		for _, id := range []string{"a", "b", "c"} { // c leads: it has the greatest id.
			c := newCluster(1)
			for _, id := range []string{"a", "b", "c"} {
				c.start(c.add(id, election.Config{Delay: simDelay, Retries: simRetries, Members: members, Drift: 0.05}))
			}
			c.run(8 * simDelay)
			n := c.node(id)
			boot := n.boot
			c.appear(n, 2)
			c.run(2 * simDelay)
			if s := n.machine.State(); s.Role == election.Master {
				t.Errorf("members %d, %s: it leads beside a later twin", members, id)
			}
			c.run((simRetries - 1) * simDelay / 2)
			if n.boot != boot {
				t.Errorf("members %d, %s: boot %d before the twin was silent for S", members, id, n.boot)
			}
			c.run((simRetries + 4) * simDelay)
			if n.boot != boot+2 {
				t.Errorf("members %d, %s: boot %d, want one above the twin's %d", members, id, n.boot, boot+1)
			}
			for _, other := range c.nodes {
				if other != n {
					c.kill(other)
					break
				}
			}
			c.run((4*simRetries + 4) * simDelay)
			heard := false
			for _, o := range c.nodes {
				if o != n && o.running {
					for _, p := range o.machine.Peers() {
						heard = heard || p.ID == id && o.local(c.now)-p.At < 2*simDelay
					}
				}
			}
			if !heard || len(c.masters()) != 1 || len(c.faults) > 0 {
				t.Errorf("members %d, %s: heard %v, masters %v, faults %v", members, id, heard, c.masters(), c.faults)
			}
		}
	}
}

// TestBootIsKeptWhenALaterWriteFails: a disk may fill between the new boot number and what is written after it. The number that is
// on disk is the one that the node speaks with.
func TestBootIsKeptWhenALaterWriteFails(t *testing.T) {
	t.Parallel()
	for name, failed := range map[string]struct {
		later int
		want  uint64
	}{"the number itself": {0, 1}, "a later write": {1, 3}} {
		m := election.New(election.Config{ID: "a", Boot: 1, Delay: simDelay, Retries: simRetries})
		now := time.Duration(0)
		m.Step(election.Received{At: now, Message: &election.Message{From: "a", Boot: 2, Sequence: 1, Body: election.Presence{}}})
		number := -1
		for number < 0 {
			if now += simDelay / 2; now > 2*simRetries*simDelay {
				t.Fatalf("%s: the twin was silent for %v, and no new number is saved", name, now)
			}
			number = slices.IndexFunc(m.Step(election.Tick{At: now}), func(a election.Action) bool {
				save, ok := a.(election.SaveTerm)
				return ok && save.Boot == 3
			})
		}
		m.Step(election.SaveFailed{At: now, Reason: "disk full", Done: number + failed.later})
		var spoken uint64
		for spoken == 0 {
			now += simDelay / 2
			for _, action := range m.Step(election.Tick{At: now}) {
				if send, ok := action.(election.Send); ok {
					spoken = send.Message.Boot
				}
			}
		}
		if spoken != failed.want {
			t.Errorf("%s could not be saved: it speaks with boot %d, want %d", name, spoken, failed.want)
		}
	}
}

// TestStandbyInSyncKeepsItsID runs two processes with one id beside a master. The one that is in sync keeps the id, whichever is older.
func TestStandbyInSyncKeepsItsID(t *testing.T) {
	t.Parallel()
	term := cluster.Term{Number: 1, Node: "a"}
	for _, apart := range []time.Duration{simDelay / 2, 5 * simDelay} {
		for holder := range 2 {
			var twins []*election.Machine
			var now time.Duration
			renewals := 0
			var step func(i int, event election.Event)
			step = func(i int, event election.Event) {
				for _, action := range twins[i].Step(event) {
					if send, ok := action.(election.Send); ok && len(twins) == 2 {
						step(1-i, election.Received{At: now, Message: send.Message})
					} else if save, ok := action.(election.SaveTerm); ok && save.Boot != 0 {
						renewals++
					}
				}
			}
			for beat := uint64(1); now < 30*simDelay; now, beat = now+simDelay/2, beat+1 {
				if now == 0 || now == apart {
					twins = append(twins, election.New(election.Config{ID: "b", Boot: 100 * beat, Start: now, Delay: simDelay, Retries: simRetries}))
				}
				for i := range twins {
					set := cluster.InSyncSet{Term: term, Version: 1, Members: []string{"a", "b"}}
					step(i, election.HostChanged{At: now, Host: cluster.HostReport{CanLead: true, AtRest: true, MirrorInSync: i == holder, Set: set}})
					step(i, election.Received{At: now, Message: &election.Message{From: "a", Boot: 1, Sequence: beat, Body: election.Heartbeat{Term: term, Sequence: beat}}})
				}
			}
			if kept, lost := twins[holder].State().Obstacle, twins[1-holder].State().Obstacle; kept != "" || lost == "" || renewals > 2 {
				t.Errorf("%v apart, process %d is in sync: its obstacle is %q, the other's %q, after %d boot numbers", apart, holder, kept, lost, renewals)
			}
		}
	}
}
