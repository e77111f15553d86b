package election_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// mutation is a rule that a world breaks. The simulation has to find each of them: a harness that does not is worth
// nothing.
type mutation string

const (
	// voteNotSynced: what a voter has granted is lost when it crashes.
	voteNotSynced mutation = "the vote's fsync is dropped"
	// leaseTooLong: the gate stays open for longer than the voters have promised.
	leaseTooLong mutation = "the lease is longer than the promise"
	// driftForgotten: the lease is as long as the promise, but clocks differ.
	driftForgotten mutation = "the drift of the clocks is forgotten"
	// noWaitAfterStart: a voter that was restarted grants at once.
	noWaitAfterStart mutation = "a restarted voter grants at once"
	// lostDiskVotes: a node that has lost its disk goes on voting.
	lostDiskVotes mutation = "a voter that lost its disk votes"
	// strangersAcknowledge: acknowledgements of one node count as those of all.
	strangersAcknowledge mutation = "acknowledgements count more than once"
	// strangersGrant: grants of one node count as those of all.
	strangersGrant mutation = "grants count more than once"
	// gateIgnoresLease: the gate stays open until the demotion.
	gateIgnoresLease mutation = "the gate ignores that the lease has run out"
	// termNotSynced: the highest term is lost when a node crashes.
	termNotSynced mutation = "the term's fsync is dropped"
	// objectionLost: nobody says that it hears a master that the claimant does not.
	objectionLost mutation = "the objection is forgotten"
	// setNotSynced: what a voter has recorded of the in-sync sets is lost when it crashes.
	setNotSynced mutation = "the in-sync set's fsync is dropped"
	// setNotRecorded: a master's mirror goes on before the voters have recorded the smaller set.
	setNotRecorded mutation = "the mirror does not wait for the record"
	// setNotTold: heartbeats do not say what the set is, and are acknowledged all the same.
	setNotTold mutation = "the in-sync set does not reach the voters"
	// outsidersVouch: whoever claims says that it knows the latest set, and ignores the sets in grants, which would make it withdraw.
	outsidersVouch mutation = "a claimant vouches for what it does not have"
	// ownPromise: a voter promises a master no more than its own delay and retries say.
	ownPromise mutation = "the promise is shorter than the master's lease"
	// promiseForgotten: what a voter has promised to a master with a longer delay is lost when it is restarted.
	promiseForgotten mutation = "the length of the promise is lost"
	// failuresIgnored: a vote that could not be written counts as written.
	failuresIgnored mutation = "a failed write of the vote is ignored"
	// grantForgotten: who has granted a later term acknowledges a heartbeat of the master before.
	grantForgotten mutation = "a late heartbeat is acknowledged after a grant"
	// withdrawnEarly: who claims says at the same time that it has withdrawn.
	withdrawnEarly mutation = "a claim counts as withdrawn while it may win"
	// wonForgotten: who has led says that its claim was in vain.
	wonForgotten mutation = "a term counts as never worked in although somebody has"
	// unheardUntold: nobody tells a node that it is not heard.
	unheardUntold mutation = "a node is not told that a later life of it is known"
	// mirrorUnsaid: a better node is never in sync with a mirror that nobody has.
	mirrorUnsaid mutation = "a host does not say that it has no mirror"
	// lifeIgnored: a node that hears no datagrams takes over from a master whose host says that it works.
	lifeIgnored mutation = "what the master's host says is ignored"
	// rivalIgnored: a master goes on although it hears of one of a higher term.
	rivalIgnored mutation = "the master of the lower term does not stand down"
	// allStandDown: a master takes any other one for that of a higher term.
	allStandDown mutation = "the master of the higher term stands down, too"
	// cutIsRefusal: a connection to the master's process that is cut counts as if a new one had been refused.
	cutIsRefusal mutation = "a lost connection is evidence of a death"
	// programsOutlive: the election plugin resigns for a crashed host without waiting for that host's programs.
	programsOutlive mutation = "the resignation does not wait for the programs"
	// successorResignsEarly: a restarted election plugin reports an idle node while the host is still stopping its work.
	successorResignsEarly mutation = "a restarted plugin does not wait for the work to stop"
	// resignationOfAnyTerm: a resignation ends the current term, whichever term it names.
	resignationOfAnyTerm mutation = "a replayed resignation ends a later term"
	// cloneResigns: an idle clone of the master counts as its restarted process.
	cloneResigns mutation = "a clone resigns for the original"
)

// needsRoll: the delay is changed, node by node.
func (m mutation) needsRoll() bool { return m == ownPromise || m == promiseForgotten }

// needsClocks: clocks are set, and disks are lost without a quorum.
func (m mutation) needsClocks() bool { return m == unheardUntold }

// needsCrashes: single processes crash, resignations are replayed, and clones appear.
func (m mutation) needsCrashes() bool {
	return m == programsOutlive || m == successorResignsEarly || m == resignationOfAnyTerm || m == cloneResigns
}

func (m mutation) needsFullDisks() bool { return m == failuresIgnored }

func (m mutation) needsQuorum() bool {
	switch m {
	case "", termNotSynced, objectionLost, mirrorUnsaid, lifeIgnored, unheardUntold, rivalIgnored, allStandDown, cutIsRefusal:
		return false
	}
	return true
}

func (m mutation) needsMirrors() bool {
	return m == setNotSynced || m == setNotRecorded || m == setNotTold || m == outsidersVouch
}

func (c *testCluster) mutateStart(n *node, config *election.Config) {
	switch c.mutation {
	case setNotSynced:
		config.Vote.Set = cluster.InSyncSet{}
	case voteNotSynced:
		config.Vote.Granted, config.Vote.Open = cluster.Term{}, nil
	case leaseTooLong:
		config.Drift = -0.3
	case driftForgotten:
		config.Drift = 0
	case promiseForgotten:
		config.Vote.Promise = 0
	case noWaitAfterStart:
		if n.life > 1 {
			config.Start -= config.Suspicion()
		}
	case termNotSynced:
		config.Term, n.savedTerm = 0, 0
	}
}

func (c *testCluster) mutateLoss(n *node) election.Vote {
	if c.mutation == lostDiskVotes {
		return election.Vote{Node: n.id, Disk: n.savedVote.Disk, Voters: n.savedVote.Voters}
	}
	return election.Vote{}
}

// mutateMessage returns what is sent in place of a message.
func (c *testCluster) mutateMessage(msg election.Message) []election.Message {
	multiply := false
	switch body := msg.Body.(type) {
	case election.Heartbeat:
		if c.mutation == setNotTold {
			body.Set = cluster.InSyncSet{}
			msg.Body = body
		}
		if c.mutation == ownPromise {
			msg.About.Delay = 0
		}
	case election.Claim:
		if c.mutation == outsidersVouch {
			body.Set = cluster.SetStamp{Term: body.Term}
			msg.Body = body
		}
	case election.Ack:
		multiply = c.mutation == strangersAcknowledge
	case election.Answer:
		multiply = c.mutation == strangersGrant && body.Verdict == election.Grant
		if c.mutation == outsidersVouch && body.Verdict == election.Grant {
			body.Set = cluster.InSyncSet{}
			msg.Body = body
		}
		if c.mutation == objectionLost && body.Verdict == election.Object {
			return nil
		}
	}
	if c.mutation == objectionLost {
		msg.About.Heard = election.Heard{}
	}
	if c.mutation == unheardUntold {
		msg.About.Unheard = nil
	}
	if n := c.node(msg.From); c.mutation == wonForgotten && n.machine.State().Role != election.Master {
		msg.About.Claims.Won = 0
		msg.About.Claims.Withdrawn = max(msg.About.Claims.Withdrawn, n.told)
	}
	if c.mutation == withdrawnEarly {
		msg.About.Claims = election.Claims{Withdrawn: math.MaxInt64}
	}
	messages := []election.Message{msg}
	if multiply {
		for _, n := range c.nodes {
			if n.id != msg.From {
				other := msg
				other.From, other.Boot, other.Sequence, other.About.Disk = n.id, n.boot, 1, n.savedVote.Disk
				messages = append(messages, other)
			}
		}
	}
	return messages
}

// mutateDelivery returns what a node hears in place of a message; nil if it hears nothing.
func (c *testCluster) mutateDelivery(n *node, msg *election.Message) *election.Message {
	beat, beats := msg.Body.(election.Heartbeat)
	switch {
	case c.mutation == resignationOfAnyTerm:
		return c.applyToCurrentTerm(n, msg)
	case c.mutation == grantForgotten && beats:
		c.acknowledgeLate(n, msg.From, beat)
	case c.mutation == rivalIgnored && !n.term.IsZero() && (beat.Term.Compare(n.term) > 0 || msg.About.Heard.Term.Compare(n.term) > 0):
		return nil
	case c.mutation == allStandDown && beats && beat.Term.Compare(n.term) < 0:
		other := *msg
		beat.Term.Number = n.term.Number + 1
		other.Body = beat
		return &other
	}
	return msg
}

// acknowledgeLate has a voter acknowledge a heartbeat in spite of its later grant, as long as it has not heard the next master.
func (c *testCluster) acknowledgeLate(n *node, master string, beat election.Heartbeat) {
	if !n.running || n.resumeAt > 0 || !n.votes() ||
		beat.Term.Number >= n.savedVote.Granted.Number || n.machine.State().Leader.Compare(beat.Term) > 0 {
		return
	}
	ack := election.Ack{Term: beat.Term, Sequence: beat.Sequence, Voters: n.savedVote.Voters.Stamp}
	c.carry(n, master, &election.Message{From: n.id, Boot: n.boot, Sequence: 1, About: election.About{Disk: n.savedVote.Disk}, Body: ack})
}

// mutateCut gives evidence to those whose connection to the master's process was cut.
func (c *testCluster) mutateCut() {
	if c.mutation != cutIsRefusal {
		return
	}
	for _, n := range c.nodes {
		if n.running && !c.connected(n.id, n.lastWatched.Term.Node) {
			c.gone(n, n.lastWatched.Term)
		}
	}
}

// TestMutations breaks one rule after the other: each time the simulation must find a fault.
func TestMutations(t *testing.T) {
	onlyInFull(t)
	t.Parallel()
	// Each begins shortly before a schedule that found it, which only saves time.
	for broken, first := range map[mutation]uint64{
		voteNotSynced: 1, leaseTooLong: 1, driftForgotten: 1, lostDiskVotes: 6200, strangersAcknowledge: 2200,
		strangersGrant: 10800, gateIgnoresLease: 1, termNotSynced: 1,
		setNotSynced: 1, setNotRecorded: 1, setNotTold: 1, outsidersVouch: 1,
		ownPromise: 1200, promiseForgotten: 1200, failuresIgnored: 1, mirrorUnsaid: 1, lifeIgnored: 1, unheardUntold: 1,
		rivalIgnored: 1, allStandDown: 1, cutIsRefusal: 1,
		programsOutlive: 1, successorResignsEarly: 1, resignationOfAnyTerm: 1, cloneResigns: 1,
	} {
		t.Run(string(broken), func(t *testing.T) {
			t.Parallel()
			const schedules = 50_000
			for seed := first; seed <= first+schedules; seed++ {
				if faults := simulate(seed, broken, nil); len(faults) > 0 {
					t.Logf("found by schedule %d: %s", seed, faults[0])
					return
				}
			}
			t.Errorf("not found in %d schedules", schedules)
		})
	}
}

// TestObjectionStopsADeafClaimant cuts the way from the master to one standby: the others tell it that the master lives.
func TestObjectionStopsADeafClaimant(t *testing.T) {
	t.Parallel()
	for _, broken := range []mutation{"", objectionLost} {
		c := newCluster(1)
		c.mutation = broken
		for _, id := range []string{"a", "b", "c"} {
			c.start(c.add(id, election.Config{Delay: simDelay, Retries: simRetries}))
		}
		c.run(5 * simDelay)
		before := c.promotions
		master := c.masters()[0]
		for _, n := range c.nodes {
			if n.id != master {
				c.network.cut[[2]string{master, n.id}] = true
				break
			}
		}
		c.run(time.Duration(4*simRetries) * simDelay)
		if disturbed := c.promotions != before; disturbed != (broken != "") {
			t.Errorf("mutation %q: %d promotions after %d", broken, c.promotions, before)
		}
	}
}

// TestRestartedVoterKeepsItsVote restarts a voter right after its acknowledgement, cut off from the master from then on:
// if it granted the claim of a node that has missed the master for long, two gates would be open. (Chance finds this
// once in 100000 schedules, so it is told here.)
func TestRestartedVoterKeepsItsVote(t *testing.T) {
	t.Parallel()
	for _, broken := range []mutation{"", noWaitAfterStart} {
		c := threeVoters(broken)
		master := c.masters()[0] // c, which has the greatest id.
		c.isolate("a")
		c.run(simRetries*simDelay - 300*time.Millisecond)
		clear(c.network.cut)
		c.isolate(master)
		c.kill(c.node("b"))
		c.start(c.node("b"))
		c.run(simRetries * simDelay)
		if found := len(c.faults) > 0; found != (broken != "") {
			t.Errorf("mutation %q: faults %v", broken, c.faults)
		}
		c.run(3 * simRetries * simDelay)
		if broken == "" && (len(c.masters()) != 1 || c.masters()[0] == master) {
			t.Errorf("masters %v, want one on the side of a and b", c.masters())
		}
	}
}

// TestLateHeartbeatAfterGrant delivers a heartbeat of the master that is cut off to a voter that has just granted the next
// term: if it acknowledged that, the old master's lease would be renewed, and two gates be open. (Chance does not find this in
// 50000 schedules, so it is told here.)
func TestLateHeartbeatAfterGrant(t *testing.T) {
	t.Parallel()
	for _, broken := range []mutation{"", grantForgotten, withdrawnEarly} {
		c := threeVoters(broken)
		if got := c.masters(); len(got) != 1 || got[0] != "c" {
			t.Fatalf("masters %v, want c, which has the greatest id", got)
		}
		var late *election.Message
		c.trace = func(_ time.Duration, id string, what fmt.Stringer) {
			if send, ok := what.(election.Send); ok && id == "c" && send.To == "" {
				if _, beats := send.Message.Body.(election.Heartbeat); beats {
					late = send.Message
				}
			}
		}
		c.isolate("c")
		a := c.node("a")
		before := a.savedVote.Granted
		for a.savedVote.Granted == before && c.now < 60*simDelay {
			c.run(100 * time.Microsecond)
		}
		if a.savedVote.Granted == before || late == nil {
			t.Fatalf("a has granted %v, c's last heartbeat is %v: there is nothing to test", a.savedVote.Granted, late)
		}
		delete(c.network.cut, [2]string{"a", "c"}) // Only a's answers reach it.
		c.deliver(a, late)
		c.run(100 * time.Millisecond)
		if found := len(c.faults) > 0; found != (broken != "") {
			t.Errorf("mutation %q: faults %v", broken, c.faults)
		}
	}
}

// threeVoters is a cluster with a quorum in which c leads.
func threeVoters(broken mutation) *testCluster {
	c := newCluster(1)
	c.mutation, c.oneGate = broken, true
	for _, id := range []string{"a", "b", "c"} {
		c.start(c.add(id, election.Config{Delay: simDelay, Retries: simRetries, Members: 3, Drift: 0.05}))
	}
	c.run(5 * simDelay)
	return c
}

// isolate cuts a node off from all others.
func (c *testCluster) isolate(id string) {
	for _, other := range c.nodes {
		c.network.cut[[2]string{id, other.id}] = true
		c.network.cut[[2]string{other.id, id}] = true
	}
}

// TestRollingDelay changes the delay node by node, and cuts the master off that has still the old one: the others, which are
// faster now, wait as long as it counts on them, also if they are restarted meanwhile.
func TestRollingDelay(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		broken  mutation
		restart bool
	}{{"", false}, {"", true}, {ownPromise, false}, {promiseForgotten, true}} {
		c := threeVoters(test.broken)
		master := c.masters()[0] // c, which has the greatest id.
		for _, id := range []string{"a", "b"} {
			c.roll(c.node(id), world{delay: simDelay / 3})
			c.run(2 * simRetries * simDelay)
		}
		if got := c.masters(); len(got) != 1 || got[0] != master {
			t.Errorf("%+v: masters %v, want %s still", test, got, master)
		}
		c.isolate(master)
		for _, id := range []string{"a", "b"} {
			if test.restart {
				c.kill(c.node(id))
				c.start(c.node(id))
			}
		}
		c.run(3 * simRetries * simDelay)
		if found := len(c.faults) > 0; found != (test.broken != "") {
			t.Errorf("%+v: faults %v", test, c.faults)
		}
		if got := c.masters(); test.broken == "" && (len(got) != 1 || got[0] == master) {
			t.Errorf("%+v: masters %v, want one that is not cut off", test, got)
		}
	}
}
