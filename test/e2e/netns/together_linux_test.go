package netns_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// TestServerQuorum: three nodes with a quorum take turns with a real server on one data folder, while a client on every host writes
// to the server of its own. The master is cut off, twice; its host is killed, and frozen. Never do two servers, or what is
// left of one, work on the folder at one time; what was committed is there in the end, in order, and the folder is sound.
func TestServerQuorum(t *testing.T) {
	needNetwork(t)
	for name, of := range map[string]func(*testing.T, *hosts) *server{"PostgreSQL": postgres, "Redis": redis} {
		t.Run(name, func(t *testing.T) {
			h := &hosts{}
			p := newPlay(t, of(t, h), h)
			p.progress(p.leads(p.Nodes))
			for _, fault := range []struct {
				name   string
				strike func(master *cluster.Node) (mend func() error)
			}{
				{"the master is cut off", p.cutOff}, {"the next one is cut off", p.cutOff},
				{"its host is killed", p.killHost}, {"its host is frozen", p.freezeHost},
			} {
				p.suffer(fault.name, fault.strike)
			}
			p.end()
		})
	}
}

// play is a cluster that runs a server, with its clients and the witnesses of what it does.
type play struct {
	*stage
	server  *server
	once    once
	writers map[string]*writer
	census  *census
	enough  context.CancelFunc
	writing sync.WaitGroup
}

func newPlay(t *testing.T, server *server, h *hosts) *play {
	t.Helper()
	p := &play{server: server, once: newOnce(t), writers: map[string]*writer{}}
	properties := map[string]string{
		"failover.members": "3", "failover.delay": "400", "failover.retries": "6",
		"workload.command":      words(append([]string{p.once.script, p.once.lock}, server.command...)...),
		"workload.stop.timeout": "1s", "workload.dir": "/", "stop.timeout": "3s",
	}
	maps.Copy(properties, server.properties)
	p.stage = layOut(t, 3, properties)
	h.net = p.net
	p.census = takeCensus(p.net, server.dir)
	ctx, enough := context.WithCancel(t.Context())
	p.enough = enough
	for _, node := range p.Nodes {
		w := &writer{host: node.ID, open: server.open}
		p.writers[node.ID] = w
		p.writing.Go(func() { w.run(ctx) })
	}
	t.Cleanup(p.stop) // before the network goes
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	return p
}

func (p *play) stop() {
	p.enough()
	p.writing.Wait()
	p.census.stop()
}

// suffer lets a fault happen to the master, and waits until another one has written, and all is well again.
func (p *play) suffer(name string, strike func(master *cluster.Node) (mend func() error)) {
	p.t.Helper()
	master := p.leads(p.Nodes)
	p.progress(master)
	if taken, err := p.once.taken(); err != nil || !taken {
		p.t.Errorf("the server of %s does not hold the lock: %v", master.ID, err)
	}
	begun := time.Now()
	mend := strike(master)
	next := p.leads(p.others(master))
	p.progress(next)
	p.t.Logf("%s: %s -> %s, %d rows with the next one after %s", name, master.ID, next.ID, enoughRows, time.Since(begun).Round(time.Millisecond))
	if at := p.census.now(); slices.Contains(at, master.ID) {
		p.t.Errorf("%s: %s writes, and the server of %s is still there", name, next.ID, master.ID)
	}
	if err := mend(); err != nil {
		p.t.Fatal(err)
	}
	if _, err := p.Master(p.within()); err != nil {
		p.t.Fatal(err)
	}
}

func (p *play) cutOff(master *cluster.Node) func() error {
	pid := master.PID()
	p.net.cut(master.ID)
	return func() error {
		if status, err := master.Status(p.t.Context()); err != nil {
			p.t.Error(err)
		} else if status.GetProgram().GetPid() != 0 || status.GetGateOpen() {
			p.t.Errorf("%s is cut off, and its program is %v", master.ID, status.GetProgram())
		}
		p.net.mend(master.ID)
		if master.PID() != pid || !master.Running() {
			p.t.Errorf("%s has not stayed in its process", master.ID)
		}
		return nil
	}
}

func (p *play) killHost(master *cluster.Node) func() error {
	master.Kill()
	return func() error { return master.Start() }
}

func (p *play) freezeHost(master *cluster.Node) func() error {
	if err := master.Signal(syscall.SIGSTOP); err != nil {
		p.t.Fatal(err)
	}
	return func() error { return master.Signal(syscall.SIGCONT) }
}

// enoughRows show that a server works.
const enoughRows = 20

// progress waits until the client on a node's host has got rows into its server.
func (p *play) progress(node *cluster.Node) {
	p.t.Helper()
	w := p.writers[node.ID]
	from := w.count()
	p.eventually("rows come in on "+node.ID, func() error {
		if now := w.count(); now < from+enoughRows {
			return fmt.Errorf("%d rows, last: %w", now-from, w.trouble())
		}
		return nil
	})
}

// end stops everything and counts.
func (p *play) end() {
	p.t.Helper()
	master, err := p.Master(p.within())
	if err != nil {
		p.t.Fatal(err)
	}
	p.progress(master)
	p.enough()
	p.writing.Wait()
	rows, err := p.server.rows(master.ID)
	if err != nil {
		p.t.Fatal(err)
	}
	if err := p.Stop(p.within()); err != nil {
		p.t.Error(err)
	}
	p.census.stop()
	p.count(rows)
	if faults := p.census.faults(); len(faults) > 0 {
		p.t.Errorf("two at one time: %s", strings.Join(faults, "; "))
	}
	if text, err := p.once.overlaps(); err != nil || text != "" {
		p.t.Errorf("two at one time: %s%v", text, err)
	}
	if taken, err := p.once.taken(); err != nil || taken {
		p.t.Errorf("something of the server is left: %v", err)
	}
	if err := p.server.sound(); err != nil {
		p.t.Errorf("the data folder: %v", err)
	}
	for _, node := range p.Nodes {
		for _, line := range node.Log.Lines(0) {
			for _, sign := range p.server.signs {
				if strings.Contains(line.Raw, sign) {
					p.t.Errorf("%s: %s", node.ID, line.Raw)
				}
			}
		}
	}
}

// count compares what clients were told with what is there.
func (p *play) count(rows []string) {
	p.t.Helper()
	there := map[string]int{}
	for _, row := range rows {
		there[row]++
	}
	committed, lost, twice := 0, 0, 0
	for _, w := range p.writers {
		for _, row := range w.committed {
			committed++
			if there[row] == 0 {
				lost++
			}
		}
	}
	for _, n := range there {
		if n > 1 {
			twice++
		}
	}
	// A client writes to the server of its own host only, so the hosts in the order of the rows are those on which it ran.
	starts, err := p.once.starts()
	if err != nil {
		p.t.Fatal(err)
	}
	var hosts []string
	for _, row := range rows {
		host, _, _ := strings.Cut(row, "/")
		hosts = append(hosts, host)
	}
	hosts, starts = slices.Compact(hosts), slices.Compact(starts)
	p.t.Logf("rows committed=%d found=%d lost=%d twice=%d; it ran on %v", committed, len(rows), lost, twice, starts)
	if lost > 0 || twice > 0 {
		p.t.Errorf("of %d rows that were committed %d are lost, %d are there twice", committed, lost, twice)
	}
	if len(hosts) > len(starts) || len(starts) < 5 {
		p.t.Errorf("rows came in on %v, the server was started on %v", hosts, starts)
	}
}

// writer is a client on one host, which writes rows as long as there is a server.
type writer struct {
	host string
	open func(ctx context.Context, host string) (session, error)

	mu        sync.Mutex
	committed []string // guarded by mu until run has ended
	last      error    // guarded by mu
}

func (w *writer) run(ctx context.Context) {
	pause := time.NewTicker(50 * time.Millisecond)
	defer pause.Stop()
	number := 0
	for ctx.Err() == nil {
		s, err := w.open(ctx, w.host)
		for err == nil && ctx.Err() == nil {
			// A number is never tried again: a row that was not answered may be there.
			number++
			row := fmt.Sprintf("%s/%d", w.host, number)
			if err = s.write(row); err == nil {
				w.note(row)
			}
		}
		if s != nil {
			s.close()
		}
		w.mu.Lock()
		w.last = err
		w.mu.Unlock()
		select {
		case <-pause.C:
		case <-ctx.Done():
		}
	}
}

func (w *writer) note(row string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.committed = append(w.committed, row)
}

func (w *writer) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.committed)
}

func (w *writer) trouble() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.last
}

// census looks all the time for processes whose working folder is the server's, and for the hosts that they are on.
type census struct {
	dir    string
	spaces map[string]string // names of hosts by what /proc says of their namespace
	end    chan struct{}
	ended  sync.Once
	done   sync.WaitGroup

	mu    sync.Mutex
	found []string // guarded by mu
}

// resident is a process of the server.
type resident struct{ pid, host, started string }

func takeCensus(n *network, dir string) *census {
	c := &census{dir: dir, spaces: map[string]string{}, end: make(chan struct{})}
	for _, host := range n.hosts {
		var st syscall.Stat_t
		if err := syscall.Stat("/run/netns/"+n.space(host), &st); err != nil {
			n.t.Fatal(err)
		}
		c.spaces[fmt.Sprintf("net:[%d]", st.Ino)] = host
	}
	c.done.Go(func() {
		every := time.NewTicker(15 * time.Millisecond)
		defer every.Stop()
		for {
			select {
			case <-every.C:
				c.look()
			case <-c.end:
				return
			}
		}
	})
	return c
}

// look finds two at work: a process of one host that is still there after one of another host has been seen.
func (c *census) look() {
	all := c.residents()
	for i, one := range all {
		for _, other := range all[i+1:] {
			if one.host != other.host && c.resident(one.pid) == one {
				c.mu.Lock()
				c.found = append(c.found, fmt.Sprintf("process %s of %s was there with %s of %s", one.pid, one.host, other.pid, other.host))
				c.mu.Unlock()
			}
		}
	}
}

func (c *census) residents() (all []resident) {
	paths, _ := filepath.Glob("/proc/[0-9]*")
	for _, path := range paths {
		if r := c.resident(filepath.Base(path)); r.host != "" {
			all = append(all, r)
		}
	}
	return all
}

// resident is a process, without a host if it is none of the server's. A zombie works on nothing.
func (c *census) resident(pid string) resident {
	cwd, err := os.Readlink("/proc/" + pid + "/cwd")
	if err != nil || cwd != c.dir {
		return resident{}
	}
	space, err1 := os.Readlink("/proc/" + pid + "/ns/net")
	stat, err2 := os.ReadFile("/proc/" + pid + "/stat")
	_, after, _ := strings.Cut(string(stat), ") ")
	fields := strings.Fields(after)
	const startTime = 19 // field 22 of all
	if errors.Join(err1, err2) != nil || len(fields) <= startTime {
		return resident{}
	}
	return resident{pid: pid, host: c.spaces[space], started: fields[startTime]}
}

// now are the hosts on which the server is.
func (c *census) now() (hosts []string) {
	for _, r := range c.residents() {
		hosts = append(hosts, r.host)
	}
	return slices.Compact(slices.Sorted(slices.Values(hosts)))
}

func (c *census) stop() {
	c.ended.Do(func() { close(c.end) })
	c.done.Wait()
}

func (c *census) faults() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.found[:min(len(c.found), 5)]
}
