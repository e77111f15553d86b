package installation_test

import (
	"context"
	"errors"
	"flag"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
	"github.com/understudy-ha/understudy/test/e2e/compat/released"
	"github.com/understudy-ha/understudy/test/freeport"
	"github.com/understudy-ha/understudy/test/testserver"
)

var (
	workflows = flag.Int("workflows", 300, "the size of the large installation")
	takeovers = flag.Int("takeovers", 3, "how often the master of each installation is killed")
)

const (
	// patience bounds each wait.
	patience = 15 * time.Minute
	// idleTime is how long the processor time of an idle cluster is measured.
	idleTime = 15 * time.Second
	// votesAfter is a little longer than a restarted node abstains from elections.
	votesAfter = 6 * time.Second
)

// BenchmarkInstallation compares one workflow with many. Run it with -benchtime=1x.
func BenchmarkInstallation(b *testing.B) {
	testserver.Connectors(b)
	binaries := workingTree(b)
	b.Run("one", func(b *testing.B) { newInstallation(b, binaries, 1).measure() })
	b.Run("many", func(b *testing.B) { newInstallation(b, binaries, *workflows).measure() })
}

func workingTree(b *testing.B) cluster.Binaries {
	dist := os.Getenv("UNDERSTUDY_DIST")
	if dist == "" {
		return released.Current(b).Binaries
	}
	binaries, err := cluster.InDist(dist)
	must(b, err)
	return binaries
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func within(b *testing.B) context.Context {
	ctx, cancel := context.WithTimeout(b.Context(), patience)
	b.Cleanup(cancel)
	return ctx
}

// installation is three nodes with the settings of init --members 3 and the metrics agent.
type installation struct {
	b        *testing.B
	work     *work
	cluster  *cluster.Cluster
	binaries cluster.Binaries
	// ports are those of the election, in the order of the nodes.
	ports []string
}

func newInstallation(b *testing.B, binaries cluster.Binaries, count int) *installation {
	in := &installation{b: b, work: newWork(b, count), binaries: binaries}
	for range 3 {
		in.ports = append(in.ports, strconv.Itoa(freeport.For(b)))
	}
	var err error
	in.cluster, err = cluster.New(cluster.Options{Dir: b.TempDir(), Binaries: binaries, Adapter: in.work.adapter(1), Properties: map[string]string{
		"adapter.deploy": "true", "failover.fitness": "true", "failover.machine.timeout": "250ms",
		"failover.socket.mode": "tcp", "failover.tcp.peers": "127.0.0.1:" + strings.Join(in.ports, ";127.0.0.1:"), "failover.port": "", "cachesync.port": "",
		"management.listen": "127.0.0.1:0", "metrics.listen": "127.0.0.1:0",
	}}.Recommended())
	must(b, err)
	b.Cleanup(func() { must(b, in.cluster.Close()) })
	return in
}

func (in *installation) measure() {
	in.b.ReportMetric(0, "ns/op") // the duration of the whole run means nothing
	in.b.ReportMetric(float64(len(in.work.workflows)+1), "workflows")
	in.measureCheck()
	began := time.Now()
	for _, node := range in.cluster.Nodes {
		in.start(node)
	}
	master := in.master()
	in.report("start-ms", time.Since(began))

	in.work.feed()
	in.work.finishRound()
	in.measureIdleness(master)
	in.b.ReportMetric(float64(in.work.connections()), "connections")
	in.measureRequests()
	in.measureDeployments(master)
	in.measureTakeovers()
	must(in.b, in.cluster.Stop(within(in.b)))
}

func (in *installation) report(unit string, d time.Duration) {
	in.b.ReportMetric(float64(d)/float64(time.Millisecond), unit)
}

func (in *installation) start(node *cluster.Node) {
	must(in.b, node.Start("-agent:metrics", "-Dfailover.tcp.port="+in.ports[slices.Index(in.cluster.Nodes, node)]))
}

// master waits for a master that runs all workflows, and has both standbys in sync.
func (in *installation) master() *cluster.Node {
	ctx := within(in.b)
	master, err := in.cluster.Settled(ctx)
	must(in.b, err)
	must(in.b, cluster.Poll(ctx, func() error {
		status, err := master.Status(ctx)
		if slices.ContainsFunc(status.GetWorkflows(), func(w *controlv1.WorkflowStatus) bool { return w.GetState() != "started" }) {
			return errors.New("a workflow has not started")
		}
		return err
	}))
	return master
}

// measureCheck runs the program itself, because Node.Command tunes the garbage collector.
func (in *installation) measureCheck() {
	check := exec.CommandContext(within(in.b), in.binaries.Bootstrap, "-configcheck", "-Dfailover.tcp.port="+in.ports[0], "bootstrap.properties")
	check.Dir = in.cluster.Nodes[0].Dir
	began := time.Now()
	if out, err := check.CombinedOutput(); err != nil {
		in.b.Fatalf("-configcheck: %v: %s", err, out)
	}
	in.report("check-ms", time.Since(began))
}

// measureIdleness reports the processor time of the master and of a standby, each with its plugins.
func (in *installation) measureIdleness(master *cluster.Node) {
	standby := in.cluster.Nodes[(slices.Index(in.cluster.Nodes, master)+1)%len(in.cluster.Nodes)]
	ofMaster, ofStandby := in.processes(master), in.processes(standby)
	time.Sleep(5 * time.Second) // for the work that follows the first messages
	began, masterBefore, standbyBefore := time.Now(), in.processorTime(ofMaster), in.processorTime(ofStandby)
	time.Sleep(idleTime)
	percent := func(used time.Duration) float64 { return 100 * used.Seconds() / time.Since(began).Seconds() }
	in.b.ReportMetric(percent(in.processorTime(ofMaster)-masterBefore), "master-%")
	in.b.ReportMetric(percent(in.processorTime(ofStandby)-standbyBefore), "standby-%")
}

func (in *installation) processes(node *cluster.Node) []int {
	status, err := node.Status(within(in.b))
	must(in.b, err)
	pids := []int{node.PID()}
	for _, plugin := range status.GetPlugins() {
		pids = append(pids, int(plugin.GetPid()))
	}
	return pids
}

func (in *installation) processorTime(pids []int) (sum time.Duration) {
	const scheduler = 2 // CPUCLOCK_SCHED, as in clock_getcpuclockid
	for _, pid := range pids {
		var used unix.Timespec
		must(in.b, unix.ClockGettime(int32(^pid<<3|scheduler), &used))
		sum += time.Duration(used.Nano())
	}
	return sum
}

// echo returns the duration of one request.
func (in *installation) echo() time.Duration {
	began := time.Now()
	must(in.b, in.work.request("echo"))
	return time.Since(began)
}

// measureRequests sends a thousand, or as many as a slow machine answers in half a minute.
func (in *installation) measureRequests() {
	var times []time.Duration
	for began := time.Now(); len(times) < 1000 && time.Since(began) < 30*time.Second; {
		times = append(times, in.echo())
		time.Sleep(3 * time.Millisecond)
	}
	slices.Sort(times)
	in.report("p99-ms", times[len(times)*99/100])
}

// measureDeployments reports the median and the longest of five, and the longest request during any of them.
func (in *installation) measureDeployments(master *cluster.Node) {
	times, requests := make([]time.Duration, 5), make([]time.Duration, 5)
	for i := range times {
		times[i], requests[i] = in.deploy(master, i+2)
	}
	slices.Sort(times)
	in.report("deploy-ms", times[len(times)/2])
	in.report("longest-deploy-ms", slices.Max(times))
	in.report("request-in-deploy-ms", slices.Max(requests))
}

// deploy changes one workflow to a version, and sends requests meanwhile. longest is the time of the slowest request.
func (in *installation) deploy(master *cluster.Node, version int) (took, longest time.Duration) {
	must(in.b, os.WriteFile(master.ConfigFile("adapter.yaml"), []byte(in.work.adapter(version)), 0o644))
	ctx, deployed := within(in.b), make(chan error, 1)
	go func() {
		began := time.Now()
		_, err := master.Command(ctx, "deploy")
		took = time.Since(began)
		deployed <- err
	}()
	for {
		longest = max(longest, in.echo())
		select {
		case err := <-deployed:
			must(in.b, err)
			return took, longest
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// measureTakeovers reports the medians. The master is frozen while the inputs are placed, so that only its successor can take them.
func (in *installation) measureTakeovers() {
	var first, last []time.Duration
	for range *takeovers {
		time.Sleep(votesAfter)
		master := in.master()
		must(in.b, master.Signal(syscall.SIGSTOP))
		in.work.feed()
		killed := time.Now()
		must(in.b, master.Signal(syscall.SIGKILL))
		times := in.work.finishRound()
		first = append(first, slices.MinFunc(times, time.Time.Compare).Sub(killed))
		last = append(last, slices.MaxFunc(times, time.Time.Compare).Sub(killed))
		master.Kill() // waits for its exit
		in.start(master)
		in.master()
	}
	for unit, times := range map[string][]time.Duration{"first-output-ms": first, "last-output-ms": last} {
		slices.Sort(times)
		if len(times) > 0 {
			in.report(unit, times[len(times)/2])
		}
	}
}
