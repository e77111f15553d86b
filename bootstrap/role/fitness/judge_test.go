package fitness_test

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/role/fitness"
	"github.com/understudy-ha/understudy/internal/cluster"
)

const (
	disk, receiver, other = "disk", "receiver", "other"
	program               = "program"
	tick                  = 500 * time.Millisecond
	// onset is when the faults of a simulation begin.
	onset = 30 * time.Second
)

// outcome is what a probe finds. The zero value is a quick success.
type outcome struct {
	took                     time.Duration
	fails, refused, untested bool
}

func hangsIf(broken bool) outcome {
	if broken {
		return outcome{took: fitness.Timeout, fails: true}
	}
	return outcome{}
}

// world is three judges whose reports are delayed at random. Node 0 is the first master.
type world struct {
	random *rand.Rand
	now    time.Duration
	// ends is a random time after the onset.
	ends   time.Duration
	master int
	moves  []time.Duration
	// logins counts the probes of the receiver by each node.
	logins [3]int
}

type situation struct {
	probe func(w *world, node int, name string) outcome
	// stalled gives the workflow errors, and busy makes it wait without any.
	stalled, busy bool
	// refusals is how many regular tests of the receiver have failed on the master before the onset.
	refusals int
	// outOfSync makes the standbys ineligible.
	outOfSync bool
	// moves and logins are upper limits. to is the node that must lead within 20 s, or 0.
	moves, logins, to int
}

func simulate(seed uint64, s situation, length time.Duration) *world {
	w := &world{random: rand.New(rand.NewPCG(seed, 1))}
	w.ends = onset + time.Duration(w.random.Int64N(int64(time.Minute)))
	var judges [3]*fitness.Judge
	var reports [3]fitness.Report
	for i := range judges {
		judges[i] = fitness.NewJudge()
		judges[i].SetProbes([]fitness.Probe{
			{Name: disk, Quick: 125 * time.Millisecond},
			{Name: program, Rehearsal: true, Workflow: "orders", Quick: 2 * time.Second},
			{Name: receiver, Server: true, Workflow: "orders", Quick: 2 * time.Second},
			{Name: other, Server: true, Workflow: "invoices", Quick: 2 * time.Second},
		})
	}
	for range s.refusals {
		judges[0].Record(receiver, fitness.Result{Began: 1, Ended: 1, Fault: "broken", Refused: true})
	}
	results := map[time.Duration][]func(){}
	for w.now = tick; w.now < length; w.now += tick {
		for _, record := range results[w.now] {
			record()
		}
		for _, i := range w.random.Perm(len(judges)) {
			view := fitness.View{Now: w.now, Works: i == w.master}
			if (s.stalled || s.busy) && w.now >= onset+3*time.Second {
				view.Stalled = []string{"orders"}
			}
			if s.stalled {
				view.Failing = view.Stalled
			}
			for _, p := range []int{(i + 1) % 3, (i + 2) % 3} {
				view.Peers = append(view.Peers, fitness.Peer{Node: strconv.Itoa(p), Leads: p == w.master, Eligible: !s.outOfSync, Report: reports[p]})
			}
			findings, move := judges[i].Step(view)
			runs, _ := judges[i].Due(w.now)
			if w.random.IntN(4) > 0 {
				reports[i].Probes = findings
			}
			for _, run := range runs {
				result := w.probe(s, i, run.Name)
				at := (result.Ended + tick).Truncate(tick)
				results[at] = append(results[at], func() { judges[i].Record(run.Name, result) })
			}
			if move != nil {
				judges[i].Moved(move, w.now)
				w.master, _ = strconv.Atoi(move.To)
				w.moves = append(w.moves, w.now)
			}
		}
	}
	return w
}

func (w *world) probe(s situation, node int, name string) fitness.Result {
	var found outcome
	if w.now >= onset {
		found = s.probe(w, node, name)
	}
	if name == receiver {
		w.logins[node]++
	}
	result := fitness.Result{Began: w.now, Ended: w.now + found.took, Refused: found.refused, Untested: found.untested}
	if found.fails {
		result.Fault = "broken"
	}
	return result
}

// broken makes one probe of each node hang, or none for "".
func broken(names ...string) func(*world, int, string) outcome {
	return func(_ *world, node int, name string) outcome { return hangsIf(names[node] == name) }
}

// TestSimulateFaults runs each situation for a quarter of an hour.
func TestSimulateFaults(t *testing.T) {
	for name, s := range map[string]situation{
		"all is well":                      {probe: broken("", "", "")},
		"the master's disk hangs":          {probe: broken(disk, "", ""), moves: 1, to: 1, logins: 1},
		"no standby is in sync":            {probe: broken(disk, "", ""), outOfSync: true},
		"the master is cut off":            {probe: broken(receiver, "", ""), stalled: true, moves: 1, to: 1, logins: 20},
		"a standby is cut off too":         {probe: broken(receiver, receiver, ""), stalled: true, moves: 1, to: 2, logins: 20},
		"only the master's probe fails":    {probe: broken(receiver, "", "")},
		"the standbys lack something else": {probe: broken(receiver, other, disk), stalled: true, logins: 30},
		"the receiver is down":             {probe: broken(receiver, receiver, receiver), stalled: true, logins: 30},
		"a message is refused":             {probe: broken("", "", ""), stalled: true, logins: 17},
		"an old refusal is over":           {probe: broken("", "", ""), stalled: true, refusals: 2, logins: 18},
		"a call hangs on the master":       {probe: broken(receiver, "", ""), busy: true, moves: 1, to: 1, logins: 20},
		"an upload uses the only session": {busy: true, logins: 1, probe: func(w *world, node int, name string) outcome {
			return outcome{fails: node == w.master && name == receiver, refused: node == w.master}
		}},
		"only the master is refused": {stalled: true, moves: 1, to: 1, logins: 20, probe: func(_ *world, node int, name string) outcome {
			return outcome{fails: node == 0 && name == receiver, refused: node == 0}
		}},
		"one disk is full, the others are busy": {moves: 1, to: 1, logins: 1, probe: func(_ *world, node int, name string) outcome {
			return outcome{fails: node == 0 && name == disk, took: time.Duration(node) * 200 * time.Millisecond}
		}},
		"all disks are full": {probe: func(_ *world, _ int, name string) outcome { return outcome{fails: name == disk} }},
		"all nodes lack something else": {moves: 1, to: 1, logins: 1, probe: func(_ *world, node int, name string) outcome {
			return outcome{fails: name == other || node == 0 && name == disk}
		}},
		"the receiver recovers": {stalled: true, logins: 20, probe: func(w *world, _ int, name string) outcome {
			return outcome{fails: name == receiver && w.now < w.ends}
		}},
		"the password is wrong": {stalled: true, logins: 1, probe: func(_ *world, _ int, name string) outcome {
			return outcome{fails: name == receiver, refused: name == receiver}
		}},
		"all nodes are overloaded": {stalled: true, logins: 30, probe: func(w *world, _ int, _ string) outcome {
			took := time.Duration(w.random.Int64N(int64(2 * fitness.Timeout)))
			return outcome{took: min(took, fitness.Timeout), fails: took >= fitness.Timeout}
		}},
		"the master lacks an unused program": {probe: broken(program, "", "")},
		"only one node has the program":      {probe: broken(program, program, ""), stalled: true, moves: 1, to: 2, logins: 20},
		"a hook mounts the folder": {probe: func(w *world, node int, name string) outcome {
			return outcome{fails: name == disk && node == w.master, untested: name == disk && node != w.master}
		}},
		"the fault follows the role": {moves: 12, logins: 25, probe: func(w *world, node int, name string) outcome {
			return hangsIf(node == w.master && name == disk)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(15) {
				w := simulate(seed, s, 15*time.Minute)
				if len(w.moves) > s.moves || slices.Max(w.logins[:]) > s.logins || s.to != 0 && (w.master != s.to || w.moves[0] > onset+20*time.Second) {
					t.Fatalf("seed %d: node %d leads after moves at %v; logins %v", seed, w.master, w.moves, w.logins)
				}
			}
		})
	}
}

func TestOutageSparesOtherServers(t *testing.T) {
	simulate(1, situation{stalled: true, probe: func(w *world, node int, name string) outcome {
		if name == other {
			t.Fatalf("node %d logs in to an unrelated server at %s", node, w.now)
		}
		return hangsIf(name == receiver)
	}}, 15*time.Minute)
}

func TestLargestReportFits(t *testing.T) {
	const most = 1<<64 - 1
	keys := slices.Repeat([]uint32{1<<32 - 1}, 16)
	listeners := fitness.NewListeners(1<<32-1, "", []uint16{65001, 65002, 65003, 65004, 65005, 65006, 65007})
	listeners.Release, listeners.Open = 1<<32-1, true
	report := fitness.Report{
		Withdrawn: fitness.Withdraw(strconv.FormatUint(most, 2), most/2),
		Listeners: listeners,
		Survived:  slices.Repeat([]uint64{most}, fitness.MaxSurvived),
		Probes:    fitness.Findings{Answers: most, Failed: keys, Slow: keys, Turn: fitness.Turn{Term: most, Unstarted: 1 << 20}},
		Copy: fitness.Copy{Ready: true, Standby: true, Round: most, Record: fitness.Record{
			Measured: true, On: most, Position: most, Latest: fitness.Timeline{ID: most, Parent: most, Base: most, End: most},
		}},
	}
	if text := report.Encode(); len(text) > cluster.MaxFitness || fitness.Decode(text).Copy != report.Copy {
		t.Errorf("%d bytes: %s", len(text), text)
	}
}

func TestStalls(t *testing.T) {
	var stalls fitness.Stalls
	var got, failing []string
	for i := range uint64(6) {
		got, failing = stalls.Observe(time.Duration(i)*time.Second, []health.Workflow{
			{ID: "idle", State: health.Running},
			{ID: "busy", State: health.Running, InFlight: 9, Steps: []health.Step{{Done: i, Errors: i}}},
			{ID: "stopped", State: health.Stopped, InFlight: 1},
			{ID: "waiting", State: health.Running, InFlight: 1, Steps: []health.Step{{Done: i}, {}}},
			{ID: "failing", State: health.Running, Steps: []health.Step{{Errors: i}}},
			{ID: "disconnected", State: health.Running, Steps: []health.Step{{Disconnected: 1}}},
		})
	}
	if want := []string{"waiting", "failing", "disconnected"}; !slices.Equal(got, want) || !slices.Equal(failing, want[1:]) {
		t.Errorf("stalled: %v, failing: %v; want %v and %v", got, failing, want, want[1:])
	}
}
