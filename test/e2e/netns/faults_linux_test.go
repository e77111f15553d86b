package netns_test

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// fault is something that happens to a cluster at work, most often to its master.
type fault struct {
	name string
	// strike makes it happen, and returns how it ends; nil if it ends by itself.
	strike func(f *field, master *cluster.Node) (undo func())
	// hold is how long it lasts without a quorum and with one; until another node leads if it is 0.
	hold, holdQuorum time.Duration
	// apart: without a quorum both sides may have a master while it lasts.
	apart bool
	// keeps: the master's side is a majority. With a quorum it works on as if nothing had happened.
	keeps bool
	// killed: the process of the master's host dies of it; or that of the node victim.
	killed bool
	victim string
	// noisy: an election may be under way when it ends.
	noisy bool
}

// short is enough for what silence brings about, long also for what the mirrors do about it, whose patience is 2 s.
const (
	short = silence * 3 / 2
	long  = 3 * silence
)

// kill, stop and the others are the faults of package netns's table.
func killHost(f *field, master *cluster.Node) func() {
	master.Kill()
	return func() { f.start(master) }
}

func killPlugin(f *field, master *cluster.Node) func() {
	f.kill(f.plugin(master))
	return nil
}

func killBoth(f *field, master *cluster.Node) func() {
	pid := f.plugin(master)
	f.signal(master, syscall.SIGSTOP) // So that neither process can resign for the other.
	if process, err := os.FindProcess(pid); err == nil {
		_ = process.Kill()
	}
	master.Kill()
	return func() { f.start(master) }
}

func freeze(f *field, master *cluster.Node) func() {
	f.signal(master, syscall.SIGSTOP)
	return func() { f.signal(master, syscall.SIGCONT) }
}

func linkDown(f *field, master *cluster.Node) func() {
	f.net.plug(master.ID, "down")
	return func() { f.net.plug(master.ID, "up") }
}

// partition parts the network into sides: M is the master, who is on the first one, and S a standby. Who is alone is cut off; one of
// the larger sides stays where it is, and another one, there is no third, is put elsewhere.
func partition(sides ...string) func(*field, *cluster.Node) func() {
	return func(f *field, master *cluster.Node) func() {
		nodes, stayed := append([]*cluster.Node{master}, f.others(master)...), false
		for _, side := range sides {
			members := nodes[:len(side)]
			nodes = nodes[len(side):]
			switch {
			case len(members) == 1:
				f.net.cut(members[0].ID)
			case !stayed:
				stayed = true
			default:
				for _, node := range members {
					f.net.split(node.ID)
				}
			}
		}
		return func() {
			for _, node := range f.Nodes {
				f.net.mend(node.ID)
			}
		}
	}
}

func mute(f *field, master *cluster.Node) func() {
	f.net.mute(master.ID)
	return f.net.clear
}

func deafen(f *field, master *cluster.Node) func() {
	f.net.deafen(master.ID)
	return f.net.clear
}

func lossy(f *field, _ *cluster.Node) func() {
	f.net.lose(30)
	return f.net.clear
}

func resets(f *field, master *cluster.Node) func() {
	f.net.reset(master.ID, "")
	f.nudge(master)
	return func() { f.net.accept(master.ID) }
}

var twoNodes = []fault{
	{name: "SIGKILL host", strike: killHost, killed: true},
	{name: "partition M / S", strike: partition("M", "S"), apart: true},
}

var threeNodes = []fault{
	{name: "SIGKILL host", strike: killHost, killed: true},
	{name: "SIGKILL failover plugin", strike: killPlugin, hold: silence, holdQuorum: silence},
	{name: "SIGKILL host and plugin", strike: killBoth, killed: true},
	{name: "SIGSTOP host 300 ms, SIGCONT", strike: freeze, hold: 300 * time.Millisecond, holdQuorum: 300 * time.Millisecond},
	{name: "SIGSTOP host until another leads, SIGCONT", strike: freeze},
	{name: "link of the master down, up", strike: linkDown, apart: true},
	{name: "partition M / SS", strike: partition("M", "SS"), apart: true},
	{name: "partition MS / S, 1.5 s", strike: partition("MS", "S"), apart: true, keeps: true, hold: short, holdQuorum: short},
	{name: "partition MS / S, 3 s", strike: partition("MS", "S"), apart: true, keeps: true, hold: long, holdQuorum: long},
	{name: "partition M / S / S, 1.5 s", strike: partition("M", "S", "S"), apart: true, hold: short, holdQuorum: short},
	{name: "master sends nothing", strike: mute, apart: true},
	{name: "master hears nothing", strike: deafen, apart: true, hold: short},
	{name: "30 % loss, 4 s", strike: lossy, apart: true, noisy: true, hold: 4 * time.Second, holdQuorum: 4 * time.Second},
	{name: "firewall at the master resets TCP", strike: resets, apart: true, hold: long, holdQuorum: long},
}

var fiveNodes = []fault{
	{name: "SIGKILL host", strike: killHost, killed: true},
	{name: "SIGKILL failover plugin", strike: killPlugin, hold: silence, holdQuorum: silence},
	{name: "SIGKILL host and plugin", strike: killBoth, killed: true},
	{name: "SIGSTOP host 300 ms, SIGCONT", strike: freeze, hold: 300 * time.Millisecond, holdQuorum: 300 * time.Millisecond},
	{name: "SIGSTOP host until another leads, SIGCONT", strike: freeze},
	{name: "link of the master down, up", strike: linkDown, apart: true},
	{name: "partition M / SSSS", strike: partition("M", "SSSS"), apart: true},
	{name: "partition MSSS / S, 1.5 s", strike: partition("MSSS", "S"), apart: true, keeps: true, hold: short, holdQuorum: short},
	{name: "partition MS / SSS", strike: partition("MS", "SSS"), apart: true},
	{name: "partition MSS / SS, 1.5 s", strike: partition("MSS", "SS"), apart: true, keeps: true, hold: short, holdQuorum: short},
	{name: "partition MS / SS / S, 1.5 s", strike: partition("MS", "SS", "S"), apart: true, hold: short, holdQuorum: short},
	{name: "partition M / S / S / S / S, 1.5 s", strike: partition("M", "S", "S", "S", "S"), apart: true, hold: short, holdQuorum: short},
	{name: "master sends nothing", strike: mute, apart: true},
	{name: "master hears nothing", strike: deafen, apart: true, hold: short},
	{name: "firewall at the master resets TCP", strike: resets, apart: true, hold: long, holdQuorum: long},
	{name: "30 % loss, 4 s", strike: lossy, apart: true, noisy: true, hold: 4 * time.Second, holdQuorum: 4 * time.Second},
}

// fiveParted are the splits that tell something new only where votes are counted: without a quorum each side has a master.
var fiveParted = []fault{
	{name: "partition MSS / S / S, 1.5 s", strike: partition("MSS", "S", "S"), keeps: true, holdQuorum: short},
	{name: "partition M / SSS / S", strike: partition("M", "SSS", "S")},
	{name: "partition M / SS / SS, 1.5 s", strike: partition("M", "SS", "SS"), holdQuorum: short},
	{name: "partition M / SS / S / S, 1.5 s", strike: partition("M", "SS", "S", "S"), holdQuorum: short},
	{name: "partition MS / S / S / S, 1.5 s", strike: partition("MS", "S", "S", "S"), holdQuorum: short},
}

// withoutMulticast are those that meet connections in another way than datagrams.
var withoutMulticast = []fault{
	{name: "SIGKILL host", strike: killHost, killed: true},
	{name: "SIGSTOP host until another leads, SIGCONT", strike: freeze},
	{name: "link of the master down, up", strike: linkDown, apart: true},
	{name: "partition M / SS", strike: partition("M", "SS"), apart: true},
	{name: "partition MS / S, 3 s", strike: partition("MS", "S"), apart: true, keeps: true, hold: long, holdQuorum: long},
	{name: "master sends nothing", strike: mute, apart: true},
	{name: "30 % loss, 4 s", strike: lossy, apart: true, noisy: true, hold: 4 * time.Second, holdQuorum: 4 * time.Second},
	{name: "firewall at the master resets TCP", strike: resets, apart: true, hold: long, holdQuorum: long},
}

// row is what a fault has cost.
type row struct {
	nodes, members int
	tcp            bool
	fault          string
	// most is how many gates were open at once, twice for how long more than one was.
	most  int
	twice time.Duration
	// shut is for how long none was open, pause for how long no file came out.
	shut, pause time.Duration
	promotions  int
	// stalled: a machine that is busy may have been the reason for them.
	stalled bool
	// masters is how many gates were open when the fault ended, stoodDown how many of them were shut then.
	masters, stoodDown int
	// fenced is how many masters heard from the output folder that a later one has written there.
	fenced int
}

const tableHead = `| nodes | quorum | fault | gates open at once | more than one for | no gate open for | no file for | promotions | masters at its end | then stood down | fenced off |
|---|---|---|---|---|---|---|---|---|---|---|`

func (r row) String() string {
	quorum := "no"
	if r.members > 0 {
		quorum = strconv.Itoa(r.members)
	}
	over := ""
	if r.tcp {
		over = ", tcp"
	}
	return fmt.Sprintf("| %d%s | %s | %s | %d | %d ms | %d ms | %d ms | %d | %d | %d | %d |", r.nodes, over, quorum, r.fault, r.most,
		r.twice.Milliseconds(), r.shut.Milliseconds(), r.pause.Milliseconds(), r.promotions, r.masters, r.stoodDown, r.fenced)
}

// TestFaults: whatever happens, with a quorum there is never more than one open gate, and without one only where the
// network is cut; when it is over there is one master, all who led beside it have stood down, in the same process, and
// no file is lost or written twice. The table of what it took is in the log.
func TestFaults(t *testing.T) {
	needNetwork(t)
	var table []string
	for _, group := range []struct {
		name           string
		nodes, members int
		tcp            bool
		faults         []fault
	}{
		{"2", 2, 0, false, twoNodes},
		{"3", 3, 0, false, threeNodes},
		{"3quorum", 3, 3, false, threeNodes},
		{"3tcp", 3, 0, true, withoutMulticast},
		{"3tcpquorum", 3, 3, true, withoutMulticast},
		{"5", 5, 0, false, fiveNodes},
		{"5quorum", 5, 5, false, slices.Concat(fiveNodes, fiveParted)},
	} {
		t.Run(group.name, func(t *testing.T) {
			if testing.Short() && group.members == 0 && (group.tcp || group.nodes == 5) {
				t.Skip("make soak runs this group")
			}
			start := newField
			if group.tcp {
				start = newCloudField
			}
			f := start(t, group.nodes, group.members)
			for _, fault := range group.faults {
				if testing.Short() && group.nodes == 5 && !strings.Contains(fault.name, "partition MS") {
					continue // Three nodes cover the faults of the master alone, and make soak runs them with five.
				}
				r, ok := f.suffer(t, fault, group.members)
				if !ok {
					t.Fatal("the cluster has not come to rest, so nothing more can be told of it")
				}
				if r.tcp = group.tcp; r.nodes > 0 {
					table = append(table, r.String())
				}
			}
			f.finish()
			if group.members > 0 {
				f.undeceived() // With a quorum no connection counts.
			}
		})
	}
	t.Logf("%s, %d cores, delay %v, retries %d\n%s\n%s", time.Now().UTC().Format(time.DateOnly), runtime.NumCPU(), delay, retries,
		tableHead, strings.Join(table, "\n"))
}

// suffer lets a fault happen, as a subtest, waits until all is well, and says what it took. It is not ok if that never
// came about; a subtest that -run leaves out is.
func (f *field) suffer(t *testing.T, c fault, members int) (r row, ok bool) {
	parent := f.t
	defer func() { f.t = parent }()
	ok = true
	t.Run(c.name, func(t *testing.T) {
		f.t, ok = t, false
		r = f.strike(c, members)
		t.Log(r)
		ok = true
	})
	return r, ok
}

func (f *field) strike(c fault, members int) row {
	f.t.Helper()
	master := f.settled()
	f.warm(master)
	pids, fenced := f.pids(), f.fenced()

	struck := time.Now()
	undo := c.strike(f, master)
	hold := c.hold
	if members > 0 {
		hold = c.holdQuorum
	}
	missed := "" // the node whose silence is the fault
	if hold > 0 {
		<-time.After(hold) // The fault lasts so long.
	} else {
		f.leads(f.others(master))
		missed = master.ID
	}
	healed := time.Now()
	if undo != nil {
		undo()
	}
	last := f.settled()

	f.slow(struck)
	over := time.Now()
	all := spans(f.gates.since(struck.Add(-before)))
	r := row{
		nodes: len(f.Nodes), members: members, fault: c.name, shut: shut(all), pause: pause(f.writes, struck, over),
		promotions: f.saidBetween(struck, over, promotion), stalled: f.stalled(struck, ""), fenced: f.fenced() - fenced,
	}
	r.most, r.twice = overlap(all)
	if r.most > 1 && (members > 0 || !c.apart) {
		f.t.Errorf("%d gates were open at once, for %v", r.most, r.twice)
	}
	if members > 0 && c.keeps && !r.stalled && (r.shut > 0 || r.promotions > 0) {
		f.t.Errorf("no gate was open for %v, and %d were promoted, while the master had a majority", r.shut, r.promotions)
	}
	for _, s := range all {
		if s.from.Before(healed) && s.to.After(healed) {
			r.masters++
			if s.node != last.ID {
				r.stoodDown++
			}
		}
	}
	if !f.stalled(healed, missed) {
		f.heal(c, r, f.saidBetween(healed, over, promotion))
	}
	f.stayed(c, master, pids)
	if f.t.Failed() {
		for _, s := range all {
			f.t.Logf("gate of %s open from %v to %v after the fault, which ended at %v", s.node, s.from.Sub(struck), s.to.Sub(struck), healed.Sub(struck))
		}
	}
	return r
}

// heal sees that nobody was promoted anew when a fault was over and somebody led, so that exactly one of two masters
// stood down. A master that the output folder has fenced off resigns, and its side of a cut network has a successor S later:
// that may be just when it heals. On a machine that stood still for about a silence anybody may have missed the master.
func (f *field) heal(c fault, r row, anew int) {
	f.t.Helper()
	if anew > r.fenced && r.masters > 0 && !c.noisy {
		f.t.Errorf("%d promotions when the fault was over, and %d led: all but one of them should just stand down", anew, r.masters)
	}
}

// before is from how long before a fault on the gates count.
const before = 100 * time.Millisecond

// warm waits until the master's gate has been seen open since before, so that a fault has something to end.
func (f *field) warm(master *cluster.Node) {
	f.t.Helper()
	from := time.Now()
	f.eventually("the gate of "+master.ID+" has been seen", func() error {
		for _, s := range spans(f.gates.since(from)) {
			if s.node == master.ID && s.to.Sub(s.from) >= before/2 {
				return nil
			}
		}
		return errors.New("it has not")
	})
}

// stayed sees that every node is in the process in which it was, but for one that was killed and started again.
func (f *field) stayed(c fault, master *cluster.Node, pids map[string]int) {
	f.t.Helper()
	victim := c.victim
	if c.killed && victim == "" {
		victim = master.ID
	}
	for _, node := range f.Nodes {
		if same := node.PID() == pids[node.ID]; !node.Running() || same == (node.ID == victim) {
			f.t.Errorf("%s: running %v, in the same process %v; killed was %q", node.ID, node.Running(), same, victim)
		}
	}
}

// promoted is how often anybody was promoted.
func (f *field) promoted() int { return sum(f.promotions()) }

func sum(counts map[string]int) (all int) {
	for _, n := range counts {
		all += n
	}
	return all
}

func (f *field) start(node *cluster.Node) {
	f.t.Helper()
	if err := node.Start(); err != nil {
		f.t.Fatal(err)
	}
}

func (f *field) signal(node *cluster.Node, signal os.Signal) {
	f.t.Helper()
	if err := node.Signal(signal); err != nil {
		f.t.Fatal(err)
	}
}

// plugin is the process of a node's failover plugin.
func (f *field) plugin(node *cluster.Node) int {
	f.t.Helper()
	return f.pluginOf(node, "failover")
}

// pluginOf is the process of one of a node's plugins.
func (f *field) pluginOf(node *cluster.Node, name string) (pid int) {
	f.t.Helper()
	f.eventually(node.ID+" has a plugin "+name, func() error {
		for _, plugin := range f.gates.status(node.ID).GetPlugins() {
			if plugin.GetName() == name && plugin.GetPid() > 0 {
				pid = int(plugin.GetPid())
				return nil
			}
		}
		return errors.New("it says nothing of one")
	})
	return pid
}

func (f *field) kill(pid int) {
	f.t.Helper()
	process, err := os.FindProcess(pid)
	if err == nil {
		err = process.Kill()
	}
	if err != nil {
		f.t.Fatalf("kill %d: %v", pid, err)
	}
}
