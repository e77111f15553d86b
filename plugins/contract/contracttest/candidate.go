package contracttest

import (
	"context"
	"io"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/internal/property"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// Candidate is a node of an election under test: the plugin, and a host that reports to it and has a gate, as the real one does.
type Candidate struct {
	contract.Plugin
	ID string
	// Stop ends the host and shuts the plugin down. The test does it at its end, too.
	Stop  func()
	clock func() time.Duration

	mu     sync.Mutex // guards the fields below
	report contract.HostReport
	role   contract.RoleReport
	// silent: the host stands still, and its gate only knows the time.
	silent bool
	// opened is the term in which the gate was opened; until is when it shuts by itself.
	opened contract.Term
	until  time.Duration
	// hosts has the socket by which the host can be watched, if there is one.
	hosts *Hosts
}

// StartCandidate starts a node of the cluster "orders". properties are KEY=VALUE. clock is what the plugin's own clock shows.
func StartCandidate(t testing.TB, plugin contract.Plugin, clock func() time.Duration, id string, properties ...string) *Candidate {
	t.Helper()
	c := &Candidate{Plugin: plugin, ID: id, clock: clock}
	c.report = contract.HostReport{CanLead: true, AtRest: true, MirrorInSync: true, Heard: &contract.Term{}}
	set := map[string]string{}
	for _, p := range properties {
		key, value, _ := strings.Cut(p, "=")
		set[key] = value
	}
	values, err := property.Read([]contract.Property{property.Find("failover.delay")}, set)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Agent.Premain(t.Context(), contract.Premain{NodeID: id, Cluster: "orders", DataDir: t.TempDir(), Properties: set}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	reports := make(chan contract.HostReport)
	var parts sync.WaitGroup
	parts.Go(func() { _ = c.Failover.Session(ctx, reports, c.take) })
	parts.Go(func() {
		every := time.NewTicker(values.Duration("failover.delay") / 2)
		defer every.Stop()
		for {
			if r, speaks := c.says(); speaks {
				select {
				case reports <- r:
				case <-ctx.Done():
				}
			}
			select {
			case <-every.C:
			case <-ctx.Done():
				return
			}
		}
	})
	c.Stop = sync.OnceFunc(func() {
		cancel()
		parts.Wait()
		if err := c.Agent.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(c.Stop)
	return c
}

func (c *Candidate) says() (contract.HostReport, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.report.Clock, c.report.GateOpen = c.clock(), c.openLocked()
	return c.report, !c.silent
}

// take does what the host's gate does with a role.
func (c *Candidate) take(r contract.RoleReport) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.silent {
		return nil
	}
	c.role = r
	if r.Role != contract.RoleMaster {
		c.opened, c.until = contract.Term{}, 0
		return nil
	}
	term := r.Term
	c.report.Heard = &term
	if c.report.CanLead {
		c.opened, c.until = r.Term, max(c.until, r.EchoClock+r.Valid)
	}
	return nil
}

func (c *Candidate) openLocked() bool { return !c.opened.IsZero() && c.clock() < c.until }

// Open reports whether the gate is open: this node works.
func (c *Candidate) Open() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.openLocked()
}

// Role is the last report that the host has got.
func (c *Candidate) Role() contract.RoleReport {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.role
}

// Say changes what the host reports from now on. change must not ask the candidate anything.
func (c *Candidate) Say(change func(*contract.HostReport)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if change(&c.report); !c.report.CanLead {
		c.opened = contract.Term{}
	}
}

// StandStill has the host say and hear nothing any more, as a process that was stopped; or ends that.
func (c *Candidate) StandStill(still bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.silent = still
}

// BeWatched has the host report where its process can be watched. It has to do so before it leads.
func (c *Candidate) BeWatched(hosts *Hosts) {
	at := hosts.listen(c.ID)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hosts, c.report.Liveness = hosts, at
}

// Die ends the host without a resignation, as kill -9 does. The plugin outlives it for a moment, in which it may still renew the lease.
func (c *Candidate) Die(moment time.Duration) {
	c.mu.Lock()
	c.opened, c.silent = contract.Term{}, true
	hosts, at := c.hosts, c.report.Liveness
	c.mu.Unlock()
	if hosts != nil {
		hosts.end(at.Address, io.EOF)
	}
	time.Sleep(moment)
	c.Stop()
}

// SeemDead has the other nodes find the host's process gone although it works. inOrder: the connections end as those of a dead process do, and
// not by a reset.
func (c *Candidate) SeemDead(inOrder bool) {
	c.mu.Lock()
	hosts, at := c.hosts, c.report.Liveness
	c.mu.Unlock()
	how := error(syscall.ECONNRESET)
	if inOrder {
		how = io.EOF
	}
	hosts.end(at.Address, how)
}

// Resign shuts the gate and gives the role up, as a host does that has finished its work.
func (c *Candidate) Resign(ctx context.Context, successor string) error {
	c.mu.Lock()
	term := c.role.Term
	c.opened, c.until = contract.Term{}, 0
	c.mu.Unlock()
	return c.Failover.Resign(ctx, term, successor)
}

// Working returns the node whose gate is open, or nil. The test ends if there are two.
func Working(t testing.TB, nodes ...*Candidate) (works *Candidate) {
	t.Helper()
	for _, n := range nodes {
		if !n.Open() {
			continue
		}
		if works != nil && works.Open() && n.Open() { // again, because a busy machine may have held this up since the first look
			t.Fatalf("the gates of %s (term %s) and %s (term %s) are open", works.ID, works.Role().Term, n.ID, n.Role().Term)
		}
		works = n
	}
	return works
}

// Await waits until a node works that is not the one before, if there was one, and returns how long that took.
func Await(t testing.TB, most time.Duration, nodes []*Candidate, before ...*Candidate) (*Candidate, time.Duration) {
	t.Helper()
	began := time.Now()
	for time.Since(began) < most {
		if works := Working(t, nodes...); works != nil && (len(before) == 0 || works != before[0]) {
			return works, time.Since(began)
		}
		time.Sleep(5 * time.Millisecond)
	}
	t.Fatalf("no other node works after %s", most)
	return nil, 0
}
