package monitor

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/health/notify"
	"github.com/understudy-ha/understudy/bootstrap/health/stall"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	failoverv1 "github.com/understudy-ha/understudy/proto/gen/understudy/failover/v1"
)

// pair is a cluster of the nodes a and b, with one workflow that expects a message every ten minutes.
type pair struct {
	t   *testing.T
	dir string
	// keyed lets the nodes exchange reports, and mirrored gives them a mirror, which all read and the master writes.
	keyed, mirrored bool

	mu      sync.Mutex // guards the remaining fields
	nodes   map[string]*fakeNode
	master  string
	mirror  string
	waiting int64
	events  []string
	// incidentMirror is the memo of the past incidents.
	incidentMirror string
}

type fakeNode struct {
	*pair
	id       string
	monitor  *Monitor
	stop     func()
	last     time.Time
	filtered time.Time
	finished uint64
}

func (p *pair) locked(do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	do()
}

func (p *pair) start(id string) {
	n := &fakeNode{pair: p, id: id}
	dir := filepath.Join(p.dir, id)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		p.t.Fatal(err)
	}
	n.monitor = New(n, Options{
		NodeID: id, DataDir: dir, MinFree: 1, Destinations: []Destination{n}, Delay: 15 * time.Second, Interval: time.Minute,
		Problems: new(health.Board), Log: slog.New(slog.DiscardHandler), IncidentMemo: incidentMemo{n},
	})
	ctx, cancel := context.WithCancel(p.t.Context())
	var running sync.WaitGroup
	n.stop = func() {
		p.locked(func() { delete(p.nodes, id) })
		cancel()
		running.Wait()
	}
	p.locked(func() { p.nodes[id] = n })
	running.Go(func() { n.monitor.Run(ctx) })
	p.t.Cleanup(n.stop)
}

func newPair(t *testing.T, keyed, mirrored bool) *pair {
	t.Helper()
	p := &pair{t: t, dir: t.TempDir(), keyed: keyed, mirrored: mirrored, nodes: map[string]*fakeNode{}, master: "a"}
	p.start("a")
	p.start("b")
	return p
}

// deliver passes a message through the master.
func (p *pair) deliver() {
	p.locked(func() {
		n := p.nodes[p.master]
		n.last, n.finished, p.waiting = time.Now(), n.finished+1, 0
	})
}

// after compares the events about the workflow some time later.
func (p *pair) after(d time.Duration, want string) {
	p.t.Helper()
	time.Sleep(d)
	p.mu.Lock()
	defer p.mu.Unlock()
	if got := strings.Join(p.events, ", "); got != want {
		p.t.Fatalf("got %q, want %q", got, want)
	}
}

func (n *fakeNode) Status(context.Context) *controlv1.StatusResponse {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := &controlv1.StatusResponse{NodeId: n.id, MasterId: n.master, Phase: running, Election: &failoverv1.StatusResponse{}}
	if n.master == n.id {
		s.Role = failoverv1.Role_ROLE_MASTER
	}
	for id := range n.nodes {
		if id != n.id {
			s.Election.Peers = append(s.Election.Peers, &failoverv1.PeerStatus{NodeId: id, CanLead: true})
		}
	}
	return s
}

func (n *fakeNode) Workflows() []health.Workflow {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.master != n.id {
		return nil
	}
	return []health.Workflow{{ID: "orders", State: health.Running, InFlight: n.waiting, Finished: n.finished, Progressed: n.finished > 0}}
}

func (n *fakeNode) Traffic() map[string]health.Traffic {
	n.mu.Lock()
	defer n.mu.Unlock()
	return map[string]health.Traffic{"orders": health.Traffic{Arrived: n.last, Delivered: n.last}.Merge(health.Traffic{Arrived: n.filtered, Undelivered: n.filtered})}
}

func (*fakeNode) Limits() map[string]health.Limits {
	return map[string]health.Limits{"orders": {StalledAfter: time.Minute, Expect: &health.Expectation{Every: 10 * time.Minute}}}
}

func (*fakeNode) CertificateFiles() []CertificateFile { return nil }

func (n *fakeNode) Exchange(_ context.Context, node string, request []byte) ([]byte, error) {
	var other *fakeNode
	n.locked(func() { other = n.nodes[node] })
	if other == nil || !n.keyed {
		return nil, errors.New("unreachable")
	}
	return other.monitor.Serve(request)
}

func (n *fakeNode) LoadState(context.Context) (text string, _ error) {
	n.locked(func() {
		if n.mirrored {
			text = n.mirror
		}
	})
	return text, nil
}

func (n *fakeNode) SaveState(_ context.Context, text string) error {
	n.locked(func() {
		if n.mirrored && n.master == n.id {
			n.mirror = text
		}
	})
	return nil
}

func (*fakeNode) Name() string { return "test" }

func (n *fakeNode) Send(_ context.Context, sent notify.Notification) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, e := range sent.Events {
		if e.Reason.Workflow != "" || e.Kind == notify.Takeover {
			n.events = append(n.events, e.Reason.Code.String()+" "+string(e.Kind)+" by "+sent.Node)
		}
	}
	return nil
}

// Silence and an open incident pass to the next master by the exchange alone, and by the mirror alone.
func TestStateSurvivesATakeover(t *testing.T) {
	t.Parallel()
	for _, keyed := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t, keyed, !keyed)
			time.Sleep(time.Minute)
			p.deliver()
			p.after(6*time.Minute, "")
			p.locked(func() { p.master = "b" })
			p.after(4*time.Minute, "")
			p.after(time.Minute, "silence opened by b")
			p.locked(func() { p.master = "a" })
			p.after(time.Minute, "silence opened by b")
			p.deliver()
			p.after(time.Minute, "silence opened by b, silence resolved by a")
		})
	}
}

func TestMissingDeliveriesOutlastATakeover(t *testing.T) {
	t.Parallel()
	for _, keyed := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t, keyed, !keyed)
			filter := func() { p.locked(func() { p.nodes[p.master].filtered = time.Now() }) }
			time.Sleep(time.Minute)
			p.deliver()
			p.after(6*time.Minute, "")
			filter()
			p.after(time.Minute, "")
			p.locked(func() { p.master = "b" })
			p.after(3*time.Minute, "")
			p.after(time.Minute, "nothing-delivered opened by b")
			p.deliver()
			p.after(time.Minute, "nothing-delivered opened by b, nothing-delivered resolved by b")
		})
	}
}

func TestLockoutOutlastsATakeover(t *testing.T) {
	t.Parallel()
	for _, keyed := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t, keyed, !keyed)
			partner := health.Request{Port: "port 80", Workflow: "orders", Sender: 1}
			a, b := &p.nodes["a"].monitor.options.Problems.Requests, &p.nodes["b"].monitor.options.Problems.Requests
			a.Accept(partner, time.Now())
			for range health.MostRefusals - 1 {
				a.TurnAway(partner, "405", time.Now())
			}
			p.after(time.Minute, "")
			p.locked(func() { p.master = "b" })
			p.after(time.Minute, "")
			b.TurnAway(partner, "405", time.Now())
			p.after(time.Minute, "turned-away opened by b")
			p.locked(func() { p.master = "a" })
			p.after(time.Minute, "turned-away opened by b")
			a.Accept(partner, time.Now())
			p.after(time.Minute, "turned-away opened by b, turned-away resolved by a")
		})
	}
}

func TestStateSurvivesARestartOfAllNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, true, false)
		restart := func(downtime time.Duration) {
			p.nodes["a"].stop()
			p.nodes["b"].stop()
			time.Sleep(downtime)
			p.start("a")
			p.start("b")
		}
		time.Sleep(time.Minute)
		p.deliver() // just before the stop, so that only the last pass records it
		restart(8 * time.Minute)
		p.after(2*time.Minute, "")
		p.after(time.Minute, "silence opened by a")
		restart(time.Minute)
		p.after(time.Minute, "silence opened by a")
	})
}

func TestStallOutlastsATakeover(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, true, true)
		p.locked(func() { p.waiting = 1 })
		p.after(90*time.Second, "stalled opened by a")
		standby := p.nodes["b"]
		if h := standby.monitor.Health(standby.Status(t.Context())); h.Verdict != "failing" || h.Partial || !slices.Equal(h.Workflows[0].Nodes, []string{"a"}) {
			t.Errorf("the standby reports %v", h)
		}
		p.locked(func() { p.master = "b" })
		p.after(2*time.Minute, "stalled opened by a")
		p.deliver()
		p.after(time.Minute, "stalled opened by a, stalled resolved by b")
	})
}

// The measure passes to the next master by the exchange alone, and by the mirror alone. Once it has ended it does not come back.
func TestStallIsMeasuredThroughTakeovers(t *testing.T) {
	t.Parallel()
	for _, keyed := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t, keyed, !keyed)
			stalledAfterTakeover := func(id string) time.Duration {
				p.locked(func() { p.master = id })
				time.Sleep(time.Second)
				n := p.nodes[id]
				return time.Duration(n.monitor.Health(n.Status(t.Context())).Workflows[0].StalledNanos)
			}
			p.locked(func() { p.waiting = 1 })
			time.Sleep(40 * time.Second)
			if got := stalledAfterTakeover("b"); got < 37*time.Second || got > 41*time.Second {
				t.Errorf("after 41 s the next master measures %s", got)
			}
			p.after(45*time.Second, "stalled opened by b")
			p.deliver()
			time.Sleep(10 * time.Second)
			if got := stalledAfterTakeover("a"); got != 0 {
				t.Errorf("after the recovery the next master measures %s", got)
			}
		})
	}
}

// The workflows start between the two calls with which a sample reads the status and the workflows.
func TestStallSurvivesAStatusFromBeforeThePromotion(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, true, true)
		p.locked(func() { p.waiting = 1 })
		time.Sleep(40*time.Second + resample)
		synctest.Wait()
		next := p.nodes["b"]
		asStandby := next.Status(t.Context())
		p.locked(func() { p.master = "b" })
		next.monitor.Health(asStandby)
		time.Sleep(2 * time.Second)
		if got := time.Duration(next.monitor.Health(next.Status(t.Context())).Workflows[0].StalledNanos); got < 37*time.Second {
			t.Errorf("after 42 s the next master measures %s", got)
		}
	})
}

func TestOnlyAHarmlessHandoverIsNotNotified(t *testing.T) {
	t.Parallel()
	const notified = "takeover takeover by b"
	for _, c := range []struct {
		handedOver string
		harmless   bool
		want       string
	}{{"2:a", true, ""}, {"2:a", false, notified}, {"1:a", true, notified}, {"", true, notified}} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t, true, true)
			time.Sleep(time.Minute)
			p.locked(func() { p.master = "b" })
			p.nodes["b"].monitor.TookOver(Takeover{After: "2:a", Harmless: c.harmless})
			time.Sleep(time.Second)
			p.nodes["a"].monitor.HandedOver(c.handedOver)
			p.after(time.Minute, c.want)
		})
	}
}

func TestMastersReasonsLastUntilItsFailureIsDetected(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, true, true)
		p.locked(func() { p.waiting = 1 })
		p.after(90*time.Second, "stalled opened by a")
		standby := p.nodes["b"]
		status := standby.Status(t.Context())
		status.PatienceNanos = int64(time.Minute)
		p.nodes["a"].stop()
		standby.stop() // its own status has no detection time
		time.Sleep(time.Minute)
		if h := standby.monitor.Health(status); h.Verdict != "failing" || h.Partial {
			t.Errorf("at the end of the detection time the standby reports %v", h)
		}
		time.Sleep(time.Minute)
		if h := standby.monitor.Health(status); !h.Partial {
			t.Errorf("long after it the standby reports %v", h)
		}
	})
}

func TestMeter(t *testing.T) {
	t.Parallel()
	m, began := meters{}, time.Now()
	measure := func(second int, w health.Workflow) health.Workflow {
		w.ID, w.State = "orders", health.Running
		all := []health.Workflow{w}
		m.measure(all, nil, func(string) stall.Clock { return stall.Clock{} }, began.Add(time.Duration(second)*time.Second))
		return all[0]
	}
	var got health.Workflow
	for second := 0; second <= 200; second += 2 {
		done := uint64(5 * min(second, 170))
		got = measure(second, health.Workflow{InFlight: 1, Finished: done, DivertedTotal: 3, Steps: []health.Step{{Done: done, Errors: uint64(second)}}})
	}
	if s := got.Steps[0]; got.Stalled != 30*time.Second || got.Diverted != 3 || s.PerSecond != 2.5 || s.ErrorsPerSecond != 1 {
		t.Errorf("30 s after the last progress: %+v", got)
	}
	if got = measure(400, health.Workflow{Finished: 850, DivertedTotal: 3}); got.Stalled != 0 || got.Diverted != 0 {
		t.Errorf("when nothing waits: %+v", got)
	}
	if got = measure(402, health.Workflow{Finished: 850, DivertedTotal: 3, InFlight: 1, Load: health.Load{QueuedAge: 1000 * time.Hour}}); got.Oldest != 2*time.Second {
		t.Errorf("a file with an old date has waited for %s", got.Oldest)
	}
	if got = measure(500, health.Workflow{InFlight: 1}); got.Stalled != 0 || got.Observed != 0 {
		t.Errorf("in a new term: %+v", got)
	}
}

func TestStallIncludesTheOutageBeforeARestart(t *testing.T) {
	t.Parallel()
	m, began := meters{}, time.Now()
	for _, c := range []struct {
		second                     int
		state                      health.State
		disconnected               time.Duration
		errors, restarts, finished uint64
		stalled                    time.Duration
	}{
		{0, health.Running, time.Second, 1, 0, 0, 0},
		{118, health.Running, 119 * time.Second, 9, 0, 0, 0},
		{120, health.Restarting, 0, 10, 1, 0, 120 * time.Second},
		{122, health.Running, 0, 10, 1, 0, 122 * time.Second},
		{140, health.Running, 141 * time.Second, 11, 1, 0, 140 * time.Second},
		{142, health.Running, 0, 11, 1, 1, 0},
		{144, health.Restarting, 0, 12, 2, 1, 0},
	} {
		all := []health.Workflow{{
			ID: "orders", State: c.state, Finished: c.finished, Load: health.Load{Restarts: c.restarts},
			Steps: []health.Step{{Errors: c.errors, Disconnected: c.disconnected}},
		}}
		m.measure(all, nil, func(string) stall.Clock { return stall.Clock{} }, began.Add(time.Duration(c.second)*time.Second))
		if all[0].Stalled != c.stalled {
			t.Errorf("after %d s: stalled for %s, want %s", c.second, all[0].Stalled, c.stalled)
		}
	}
}
