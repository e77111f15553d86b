package cachesync_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// A cluster whose in-sync sets are recorded by the voters of an election. Who leads is decided by what they have recorded
// and by what a candidate has been told, and by no clock: a standby that has heard nothing for a day may lead if it is in
// the last set. What is promised: whoever a majority would let lead has all that was committed.

// voter is what a voter has on its disk.
type voter struct {
	granted uint64 // number of the highest term that it has granted
	set     cachesync.Record
}

// ballot is the voters of a cluster. One of them may be a witness, without a mirror.
type ballot struct {
	net    *network
	delay  func() time.Duration
	mu     sync.Mutex // guards voters
	voters map[string]*voter
}

var errNoMajority = errors.New("no majority")

// Record implements cachesync.Recorder.
func (b *ballot) Record(ctx context.Context, record cachesync.Record) error {
	if b.net.mutant == skipVoters {
		return nil
	}
	have := 0
	for id := range b.voters {
		if !sleepFor(ctx, b.delay()) {
			return ctx.Err()
		}
		b.net.mu.Lock()
		reached := !b.net.cuts[pair(record.Term.Node, id)] && (b.net.nodes[id] != nil || id == "w")
		b.net.mu.Unlock()
		if reached && b.keep(id, record) {
			have++
		}
	}
	if have <= len(b.voters)/2 {
		return errNoMajority
	}
	return nil
}

// keep has a voter keep a set, unless it has granted a later term.
func (b *ballot) keep(id string, record cachesync.Record) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	v := b.voters[id]
	if record.Term.Number < v.granted {
		return false
	}
	if v.set.Less(record) && b.net.mutant != forgetSets {
		v.set = record
	}
	return true
}

// lets reports whether a voter has nothing against a node as a master.
func (v *voter) lets(s cluster.MirrorState) bool {
	return v.set.IsZero() || s.Recorded && v.set.Stamp().Compare(cluster.SetStamp{Term: s.SetTerm, Version: s.SetVersion}) <= 0
}

// letting counts the voters that would let a node lead, of those that reached is true for.
func (b *ballot) letting(p *node, reached func(id string) bool) (ids []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := p.State()
	for id, v := range b.voters {
		if reached(id) && v.lets(s) {
			ids = append(ids, id)
		}
	}
	return ids
}

func sleepFor(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// voting is one schedule.
type voting struct {
	*trial
	ballot   *ballot
	majority int
}

// vote runs one schedule and returns what was violated, or "".
func vote(t *testing.T, seed uint64, broken mutant) (violation string) {
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(seed, 17))
		ids := []string{"a", "b", "c"}[:2+random.IntN(2)]
		net := newNetwork(t, seed, func(c *cachesync.Config) {
			c.MessageBytes, c.ShedSlow = 2000, seed%2 == 0
			c.LagTimeout, c.AloneAfter = time.Second, time.Duration(1+random.IntN(8))*time.Second
		})
		b := &ballot{net: net, voters: make(map[string]*voter)}
		b.delay = func() time.Duration {
			net.mu.Lock()
			defer net.mu.Unlock()
			return time.Duration(net.random.Int64N(int64(20 * time.Millisecond)))
		}
		for _, id := range ids {
			b.voters[id] = &voter{}
		}
		if len(ids) == 2 {
			b.voters["w"] = &voter{}
		}
		net.recorder, net.mutant, net.stragglers = b, broken, true
		if *seedFlag != 0 {
			net.log = func(id string) *slog.Logger { return slog.New(slog.NewTextHandler(t.Output(), nil)).With("node", id) }
		}
		net.delay = time.Duration(1+random.IntN(20)) * time.Millisecond
		v := &voting{
			trial: &trial{world: &world{
				network: net, random: random, ids: ids,
				committed: make(map[string]bool), ending: make(map[string]bool), open: make(map[string]int),
			}},
			ballot: b, majority: len(b.voters)/2 + 1,
		}
		for _, id := range ids {
			if random.IntN(2) == 0 {
				net.disks[id] = newDisk()
			}
			net.start(id)
		}
		defer net.stop()
		defer func() {
			if got := recover(); got != nil {
				if _, ours := got.(ended); !ours {
					panic(got)
				}
				violation = v.violation
			}
		}()
		v.schedule()
	})
	return violation
}

func (v *voting) schedule() {
	v.elect(v.nodes["a"])
	for range 60 {
		if v.master != nil && v.nodes[v.master.id] == v.master {
			v.write()
		}
		v.check()
		if v.random.IntN(8) == 0 {
			v.cut("w", v.any())
		}
		v.fault()
		v.rest()
		v.check()
		if v.random.IntN(3) == 0 {
			v.elect(v.nodes[v.any()])
		}
	}
}

// check looks for nodes that a majority would let lead, and that lack something.
func (v *voting) check() {
	for _, id := range v.ids {
		p := v.nodes[id]
		if p == nil || p == v.master || p.State().SetTerm.Number < v.forked {
			continue
		}
		if s := p.State(); !s.Recorded || len(v.ballot.letting(p, func(string) bool { return true })) < v.majority {
			continue
		}
		inTable := make(map[string]bool)
		for _, e := range p.Table().Entries {
			inTable[e.MessageID] = true
		}
		v.mu.Lock()
		for message := range v.committed {
			if !inTable[message] {
				v.mu.Unlock()
				v.violate("a majority would let %s lead, and it lacks %s: %+v", p.id, message, p.State())
			}
		}
		v.mu.Unlock()
	}
}

// elect makes a node master if a majority that it reaches grants that; at times an operator insists (failover.unclean),
// and then what was committed may be gone.
func (v *voting) elect(p *node) {
	if p == nil || p == v.master && p.State().Leading {
		return
	}
	reached := func(id string) bool {
		v.network.mu.Lock()
		defer v.network.mu.Unlock()
		return id == p.id || !v.cuts[pair(p.id, id)] && (v.nodes[id] != nil || id == "w")
	}
	grants := v.ballot.letting(p, reached)
	unclean := len(grants) < v.majority || !p.State().Recorded && v.number > 0
	if unclean {
		if v.random.IntN(6) > 0 {
			return
		}
		grants = nil
		for id := range v.ballot.voters {
			if reached(id) {
				grants = append(grants, id)
			}
		}
		if len(grants) < v.majority {
			return
		}
	}
	v.mu.Lock()
	v.number++ // commits of the old term do not count from now on
	if unclean {
		v.forked = v.number
		clear(v.committed)
	}
	want := make(map[string]bool, len(v.committed))
	for id := range v.committed {
		want[id] = true
	}
	v.mu.Unlock()
	v.ballot.mu.Lock()
	for _, id := range grants {
		v.ballot.voters[id].granted = v.number
	}
	v.ballot.mu.Unlock()
	ctx, cancel := context.WithTimeout(v.t.Context(), 20*time.Second)
	defer cancel()
	taken, err := p.Lead(ctx, cluster.Term{Number: v.number, Node: p.id})
	if err != nil {
		return
	}
	v.master = p
	for _, e := range taken.Entries {
		delete(want, e.MessageID)
	}
	if len(want) > 0 {
		v.violate("term %d, led by %s and sealed at %v, has lost %v", v.number, p.id, taken.Sealed, want)
	}
}

func TestSimulateVoters(t *testing.T) {
	first, last := uint64(1), seedCount()
	if *seedFlag != 0 {
		first, last = *seedFlag, *seedFlag
	}
	for seed := first; seed <= last; seed++ {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			if violation := vote(t, seed, sound); violation != "" {
				t.Fatal(violation)
			}
		})
	}
}

// The simulation notices when the voters are not asked, or forget.
func TestVotersAreNeeded(t *testing.T) {
	onlyInFull(t)
	for _, broken := range []mutant{skipVoters, forgetSets} {
		t.Run(string(broken), func(t *testing.T) {
			const most = 500
			for seed := uint64(1); seed <= most; seed++ {
				if violation := vote(t, seed, broken); violation != "" {
					t.Logf("seed %d: %s", seed, violation)
					return
				}
			}
			t.Errorf("%d schedules do not notice it", most)
		})
	}
}
