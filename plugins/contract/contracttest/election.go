package contracttest

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// Cluster is the nodes of an election under test. They share a place at which they find each other, and which no other test uses.
type Cluster struct {
	// Start starts a node.
	Start func(id string, properties ...string) *Candidate
	// Silence is the detection time, failover.delay × failover.retries. In real time leave it at the default of 5 s: a busy machine may hold
	// any node up for two seconds, and that must not cost it the role.
	Silence time.Duration
	// Crash is how long a takeover may take when the master's process has died, in simulated time; 0 if the election does not watch it.
	Crash time.Duration
	// Least is how many nodes it needs to begin with; 0 is two.
	Least int
	// Keep remembers what the servers of the election hold, and returns what has them come back with that; nil where this cannot be done.
	Keep func() (restore func())
}

// RunElection runs what every election must pass with two and three candidates: there is one master at most, each has a later term than the
// one before, and no two have the same number. newCluster is called for each test. In simulated time wrap it into synctest.Test: within is how
// a test is run, nil in real time. There newCluster can call t.Parallel.
func RunElection(t *testing.T, within func(*testing.T, func(*testing.T)), newCluster func(*testing.T) Cluster) {
	t.Helper()
	for _, test := range []struct {
		name string
		run  func(*trial)
	}{
		{"a named successor leads next", (*trial).namedSuccessor},
		{"a holder that stands still is replaced", (*trial).standstill},
		{"a lease runs out", (*trial).expiredLease},
		{"a process dies, and comes back", (*trial).death},
		{"a host that cannot work does not keep the role", (*trial).unfit},
		{"servers come back with old data", (*trial).oldData},
		{"nobody is promoted during a pause", (*trial).pause},
		{"a mirror that lacks messages does not lead", (*trial).insync},
	} {
		t.Run(test.name, func(t *testing.T) {
			run := func(t *testing.T) {
				test.run(&trial{T: t, Cluster: newCluster(t), simulated: within != nil, terms: map[uint64]string{}})
			}
			if within == nil {
				run(t)
				return
			}
			within(t, run)
		})
	}
}

// trial is one test of an election.
type trial struct {
	*testing.T
	Cluster
	// simulated: no node is ever held up, so that the next master is known.
	simulated bool
	nodes     []*Candidate
	// latest is the last term in which a node has worked; terms has the node of each number.
	latest contract.Term
	terms  map[uint64]string
}

func (t *trial) start(ids ...string) {
	for _, more := range []string{"c", "d", "e"} {
		if len(ids) < t.Least && !slices.Contains(ids, more) {
			ids = append(ids, more)
		}
	}
	for _, id := range ids {
		t.nodes = append(t.nodes, t.Start(id))
	}
}

// look returns the node that works now, and holds it to the rules.
func (t *trial) look() *Candidate {
	t.Helper()
	works := Working(t, t.nodes...)
	if works == nil {
		return nil
	}
	term := works.Role().Term
	if node, known := t.terms[term.Number]; known && node != term.Node {
		t.Fatalf("%s and %s have both had term %d", node, term.Node, term.Number)
	}
	t.terms[term.Number] = term.Node
	if term.Less(t.latest) {
		t.Fatalf("term %s follows %s", term, t.latest)
	}
	t.latest = term
	return works
}

// next waits until another node than the one before works.
func (t *trial) next(before *Candidate) *Candidate {
	t.Helper()
	most := 12 * t.Silence // The bound is for what never comes.
	for began := time.Now(); time.Since(began) < most; time.Sleep(5 * time.Millisecond) {
		if works := t.look(); works != nil && works != before {
			return works
		}
	}
	for _, n := range t.nodes {
		t.Logf("%s is told %+v", n.ID, n.Role())
	}
	t.Fatalf("no node has worked within %s that did not before", most)
	return nil
}

// live holds the nodes to the rules for a time, in which only the given one may work; nil: none.
func (t *trial) live(d time.Duration, only *Candidate) {
	t.Helper()
	for began := time.Now(); time.Since(began) < d; time.Sleep(5 * time.Millisecond) {
		if works := t.look(); works != nil && works != only {
			t.Fatalf("%s works in term %s: %s", works.ID, works.Role().Term, works.Role().Reason)
		}
	}
}

// resign has a master give the role up, and returns the next one. The old one cannot lead before that: in real time the others may be held up
// for so long that it would be its turn again.
func (t *trial) resign(master *Candidate, successor string) *Candidate {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 12*t.Silence)
	defer cancel()
	if err := master.Resign(ctx, successor); err != nil {
		t.Fatal(err)
	}
	master.Say(func(r *contract.HostReport) { r.CanLead, r.Reason = false, "it has just resigned" })
	next := t.next(master)
	master.Say(func(r *contract.HostReport) { r.CanLead, r.Reason = true, "" })
	return next
}

func (t *trial) namedSuccessor() {
	t.start("a", "b", "c")
	first := t.next(nil)
	t.live(t.Silence/2, first)
	for range 3 {
		successor := t.nodes[0]
		if first == successor {
			successor = t.nodes[1]
		}
		if first = t.resign(first, successor.ID); first != successor && t.simulated {
			t.Fatalf("%s works, want %s", first.ID, successor.ID)
		}
		if r := first.Role(); r.Takeover == nil || r.Takeover.Cause == "" {
			t.Errorf("the takeover is not explained: %+v", r)
		}
		t.live(t.Silence/4, first)
	}
}

func (t *trial) standstill() {
	t.start("a", "b")
	first := t.next(nil)
	first.StandStill(true)
	next := t.next(first)
	first.StandStill(false)
	t.live(t.Silence/2, next)
}

func (t *trial) expiredLease() {
	t.start("a", "b", "c")
	first := t.next(nil)
	first.Stop() // It does not resign.
	next := t.next(first)
	t.live(t.Silence/2, next)
}

func (t *trial) death() {
	t.start("a", "b", "c")
	first := t.next(nil)
	t.live(t.Silence/2, first)
	began := time.Now()
	first.Die(time.Millisecond)
	next := t.next(first)
	took := time.Since(began)
	t.Logf("%s works %s after the death of %s", next.ID, took, first.ID)
	if t.Crash > 0 && took > t.Crash {
		t.Errorf("that is more than %s", t.Crash)
	}
	for i, n := range t.nodes {
		if n == first {
			t.nodes[i] = t.Start(n.ID)
		}
	}
	t.live(t.Silence/2, next)
}

func (t *trial) unfit() {
	t.start("a", "b")
	first := t.next(nil)
	first.Say(func(r *contract.HostReport) { r.CanLead, r.Reason = false, "no disk" })
	t.next(first)
}

func (t *trial) oldData() {
	if t.Keep == nil {
		t.Skip("this cannot be played with this election")
	}
	t.start("a", "b", "c")
	first := t.next(nil)
	t.live(t.Silence/4, first)
	leading := t.Keep()
	if err := first.Resign(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	resigned := t.Keep()
	t.live(t.Silence/2, t.next(first))
	// The servers know an old resignation only, or an old master, and the nodes know better.
	for _, restore := range []func(){resigned, leading} {
		restore()
		for began := time.Now(); time.Since(began) < 3*t.Silence; time.Sleep(5 * time.Millisecond) {
			t.look()
		}
		t.live(t.Silence/4, t.next(nil))
	}
}

func (t *trial) pause() {
	t.start("a", "b", "c")
	first := t.next(nil)
	t.live(t.Silence/4, first)
	standby := t.nodes[0]
	if standby == first {
		standby = t.nodes[1]
	}
	if err := standby.Failover.Pause(t.Context(), true); err != nil {
		t.Skipf("this election cannot be paused: %v", err)
	}
	if s, err := first.Failover.Status(t.Context()); err != nil || s.PausedBy != "" && s.PausedBy != standby.ID {
		t.Errorf("paused by %q, %v", s.PausedBy, err)
	}
	t.live(t.Silence/2, first) // The master goes on.
	first.Die(0)
	t.live(2*t.Silence, nil)
	if s, err := standby.Failover.Status(t.Context()); err != nil || !s.Paused || s.PausedBy != standby.ID {
		t.Errorf("paused: %v, by %q, %v", s.Paused, s.PausedBy, err)
	}
	if err := standby.Failover.Pause(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	t.next(first)
}

func (t *trial) insync() {
	t.start("a", "b", "c")
	first := t.next(nil)
	if !first.Role().Records {
		t.Skip("this election records no in-sync sets")
	}
	var others []*Candidate
	for _, n := range t.nodes {
		if n != first {
			others = append(others, n)
		}
	}
	member, left := others[0], others[1]
	record := func(version uint64, members ...string) {
		set := contract.InSyncSet{Term: first.Role().Term, Version: version, Members: members}
		first.Say(func(r *contract.HostReport) { r.Set, r.MirrorKnown = set, true })
		for began := time.Now(); first.Role().Recorded != version; time.Sleep(5 * time.Millisecond) {
			if time.Since(began) > 12*t.Silence {
				t.Fatalf("set %d is not recorded: %+v", version, first.Role())
			}
		}
		for _, n := range t.nodes {
			n.Say(func(r *contract.HostReport) {
				r.MirrorKnown, r.MirrorInSync = true, set.Has(n.ID)
				if set.Has(n.ID) {
					r.Set = set
				}
			})
		}
	}
	record(1, "a", "b", "c")
	ids := []string{first.ID, member.ID}
	if ids[0] > ids[1] {
		ids[0], ids[1] = ids[1], ids[0]
	}
	record(2, ids...)
	t.live(t.Silence/2, first)
	// The successor that was named lacks messages: the node in the set has to lead.
	if next := t.resign(first, left.ID); next != member {
		t.Fatalf("%s leads, and was left out of the in-sync set", next.ID)
	}
	first.Die(0)
	member.Die(0)
	t.live(2*t.Silence, nil)
	if s, err := left.Failover.Status(t.Context()); err != nil || s.Reason == "" {
		t.Errorf("the status does not say why nobody leads: %+v, %v", s, err)
	} else {
		t.Log(s.Reason)
	}
}
