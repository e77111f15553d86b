package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/bootstrap/management"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	"github.com/understudy-ha/understudy/test/freeport"
)

// estate is a node without an election, with many idle workflows of the usual kinds.
type estate struct {
	testing.TB
	dir       string
	workflows int
	port      int
	client    controlv1.ControlServiceClient
	work      *components.Work
	ownFile   *spec.Loader
}

func newEstate(tb testing.TB, workflows int) *estate {
	tb.Helper()
	dir, err := os.MkdirTemp("", "estate") //nolint:usetesting // the path of the control socket must be short
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	e := &estate{TB: tb, dir: dir, workflows: workflows, port: freeport.For(tb)}
	e.write("config/bootstrap.properties", "node.id=n1\ndata.dir=data\nadapter.config=adapter.yaml\nadapter.deploy=true\n")
	e.writeAdapter(1)
	return e
}

func (e *estate) write(name, text string) {
	e.Helper()
	e.mkdir(filepath.Dir(name))
	if err := os.WriteFile(filepath.Join(e.dir, name), []byte(text), 0o644); err != nil {
		e.Fatal(err)
	}
}

func (e *estate) mkdir(name string) {
	e.Helper()
	if err := os.MkdirAll(filepath.Join(e.dir, name), 0o755); err != nil {
		e.Fatal(err)
	}
}

// writeAdapter writes a version of the adapter file. Versions differ in the first workflow, whose length moves the lines of all others.
func (e *estate) writeAdapter(version int) {
	var text strings.Builder
	fmt.Fprintf(&text, "adapter:\n  id: estate\n  http: {address: '127.0.0.1:%d'}\n  channels:\n", e.port)
	for i := range e.workflows {
		id := fmt.Sprintf("w%04d", i)
		if i%10 == 0 {
			fmt.Fprintf(&text, "    - id: team%d\n      workflows:\n", i/10)
		}
		e.mkdir("in/" + id)
		e.mkdir("out/" + id)
		folder := fmt.Sprintf("fs: {directory: '%s', temporary: .part, poll: 1h}", filepath.Join(e.dir, "in", id))
		consumer := []string{folder, "http: {path: /" + id + "}", folder, folder, "cron: {schedule: '0 0 29 2 *'}"}[i%5]
		producer := []string{
			fmt.Sprintf("fs: {directory: '%s', name: '${! this.round }'}", filepath.Join(e.dir, "out", id)),
			fmt.Sprintf("http: {url: 'http://127.0.0.1:%d/absent/%s'}", e.port, id),
		}[i%2]
		own := 1
		if i == 0 {
			own = version
		}
		fmt.Fprintf(&text, `        - id: %s
          consumer: {%s}
          services:%s
            - {id: check, mapping: 'root = if this.price.or(0).number() < 0 { throw("the price is negative") } else { this }'}
            - {id: shape, mapping: 'root = {"workflow": "%[1]s", "round": this.round, "version": %[4]d}'}
          producer: {%s}
`, id, consumer, strings.Repeat("\n", own-1), own, producer)
	}
	e.write("config/adapter.yaml", text.String())
}

func (e *estate) options() Options {
	return Options{Config: config.Options{Dir: e.dir}, Env: os.LookupEnv, Stdout: io.Discard, Stderr: io.Discard}
}

// start runs the node until all workflows have started.
func (e *estate) start() (stop func()) {
	e.Helper()
	s, err := configure(e.Context(), e.options(), false)
	if err != nil {
		e.Fatal(err)
	}
	e.work, e.ownFile = &s.work, &s.ownFile
	ctx, cancel := context.WithCancel(e.Context())
	ended := make(chan error, 1)
	go func() { ended <- runChecked(ctx, s, e.options(), func(error) {}) }()
	var conn *grpc.ClientConn
	for conn == nil || !e.hasStarted() {
		select {
		case err := <-ended:
			e.Fatalf("the node has exited: %v", err)
		case <-time.After(100 * time.Millisecond):
		}
		if conn != nil {
			continue
		}
		if conn, err = management.Dial(ControlSocket(filepath.Join(e.dir, "data"))); err == nil {
			e.client = controlv1.NewControlServiceClient(conn)
		}
	}
	return func() {
		conn.Close()
		cancel()
		if err := <-ended; err != nil {
			e.Error(err)
		}
	}
}

func (e *estate) hasStarted() bool {
	status, _ := e.client.Status(e.Context(), &controlv1.StatusRequest{})
	started := 0
	for _, w := range status.GetWorkflows() {
		if w.State == "started" {
			started++
		}
	}
	return started == e.workflows
}

func (e *estate) deploy(version int) {
	e.Helper()
	e.writeAdapter(version)
	out, err := e.client.Deploy(e.Context(), &controlv1.DeployRequest{})
	if err != nil || out.Fault != "" || len(out.Nodes[0].Reload.Changed) != 1 {
		e.Fatalf("want a deployment that changes one workflow; got %v, %v", out, err)
	}
}

// cost returns how many components the node checks and builds during an action.
func (e *estate) cost(action func()) (checks, builds int64) {
	checks, builds = e.work.Checks.Load(), e.work.Builds.Load()
	action()
	return e.work.Checks.Load() - checks, e.work.Builds.Load() - builds
}

func TestDeploymentCostsOnlyWhatHasChanged(t *testing.T) {
	const steps = 4 // of a workflow
	var alone int64
	for _, workflows := range []int{1, 25} {
		e := newEstate(t, workflows)
		stop := e.start()
		if checks := e.work.Checks.Load(); checks != int64(steps*workflows) {
			t.Errorf("the start of %d workflows has made %d checks, want one for each step", workflows, checks)
		}
		for version := 2; version <= 3; version++ {
			checks, builds := e.cost(func() { e.deploy(version) })
			if alone = cmp.Or(alone, builds); checks != steps || builds != alone {
				t.Errorf("version %d among %d workflows: %d checks and %d builds, want %d and %d", version, workflows, checks, builds, steps, alone)
			}
		}
		checks, builds := e.cost(func() {
			if _, err := e.client.Reload(t.Context(), &controlv1.ReloadRequest{}); err != nil {
				t.Error(err)
			}
		})
		if checks+builds > 0 {
			t.Errorf("a reload of %d unchanged workflows has made %d checks and %d builds", workflows, checks, builds)
		}
		stop()
	}
}

func TestDeploymentParsesEachStepOnce(t *testing.T) {
	const workflows, steps = 25, 4
	e := newEstate(t, workflows)
	e.write("config/bootstrap.properties", "node.id=n1\ndata.dir=data\nadapter.config=adapter.yaml\nadapter.deploy=true\nconnection.test.interval=0\n")
	defer e.start()()
	for version := 2; version <= 3; version++ {
		trees, traits := e.work.Trees.Load(), e.work.Traits.Load()
		e.deploy(version)
		trees, traits = e.work.Trees.Load()-trees, e.work.Traits.Load()-traits
		// The engine may give the consumer of the changed workflow other fields.
		if trees > workflows*steps+1 || traits > steps+1 {
			t.Errorf("version %d has parsed %d steps and derived the traits of %d, want at most %d and %d", version, trees, traits, workflows*steps+1, steps+1)
		}
	}
}

func TestDeploymentParsesTheOwnFileOnlyAfterAnEdit(t *testing.T) {
	e := newEstate(t, 2)
	defer e.start()()
	atStart := e.ownFile.Parses()
	e.deploy(2)
	if parses := e.ownFile.Parses() - atStart; parses != 1 {
		t.Errorf("a deployment has parsed the edited file and its release %d times, want once", parses)
	}
	out, err := e.client.Deploy(t.Context(), &controlv1.DeployRequest{Previous: true})
	if parses := e.ownFile.Parses() - atStart - 1; err != nil || out.Fault != "" || parses != 2 {
		t.Errorf("the deployment of another release has made %d parses, want two of that release, to stage and to check it: %v, %v", parses, out, err)
	}
}

// costOfDeployment returns the least that one of three deployments adds to a counter. The node also works in the background.
func costOfDeployment(t *testing.T, workflows int, counter func(*estate) int64) int64 {
	t.Helper()
	e := newEstate(t, workflows)
	e.write("config/bootstrap.properties", "node.id=n1\ndata.dir=data\nadapter.config=adapter.yaml\nadapter.deploy=true\nconnection.test.interval=0\n")
	defer e.start()()
	var costs []int64
	for version := 2; version <= 4; version++ {
		before := counter(e)
		e.deploy(version)
		costs = append(costs, counter(e)-before)
	}
	return slices.Min(costs)
}

func TestDeploymentDerivesOnlyTheScheduleOfAnUnchangedWorkflow(t *testing.T) {
	const unchanged = 24
	declarations := func(e *estate) int64 { return e.work.Declarations.Load() }
	if more := costOfDeployment(t, 1+unchanged, declarations) - costOfDeployment(t, 1, declarations); more > unchanged {
		t.Errorf("a deployment derives %d declarations for %d unchanged workflows, want one for each consumer", more, unchanged)
	}
}

// Garbage causes collections of the whole heap, which are the largest part of a deployment among many workflows. The test must not
// run in parallel.
func TestDeploymentAllocatesLittleForAnUnchangedWorkflow(t *testing.T) {
	const few, many, most = 10, 60, 290 << 10
	if info, _ := debug.ReadBuildInfo(); slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("under the race detector, pools drop their items")
	}
	allocated := func(*estate) int64 {
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.TotalAlloc)
	}
	if each := (costOfDeployment(t, many, allocated) - costOfDeployment(t, few, allocated)) / (many - few); each > most {
		t.Errorf("a deployment allocates %d bytes for each unchanged workflow, want at most %d", each, most)
	}
}

func TestProbesRepeatNoAnalysis(t *testing.T) {
	s, err := configure(t.Context(), newEstate(t, 10).options(), false)
	if err != nil {
		t.Fatal(err)
	}
	trees, builds := s.work.Trees.Load(), s.work.Builds.Load()
	factory, err := s.probeFactory(s.adapter)
	if err != nil {
		t.Fatal(err)
	}
	defer factory.Close(t.Context())
	tested := 0
	for _, c := range connectionsOf(s.adapter, factory, "") {
		if c.local && c.run(t.Context()) == nil {
			tested++
		}
	}
	const folders = 11
	if trees, builds = s.work.Trees.Load()-trees, s.work.Builds.Load()-builds; trees+builds > 0 || tested != folders {
		t.Errorf("the tests of %d folders have parsed %d steps and compiled %d, want %d folders and neither", tested, trees, builds, folders)
	}
}

func TestProbesHideTheSecretsOfAdoptedSteps(t *testing.T) {
	const secret = "s3cr3t-of-the-shop"
	e := newEstate(t, 0)
	e.write("config/adapter.yaml", fmt.Sprintf(`adapter: {id: a, channels: [{workflows: [{consumer: {fs: {directory: '%s'}},
  producer: {http: {url: 'http://shop:%s@127.0.0.1:%d/'}}}]}]}`, filepath.Join(e.dir, secret), secret, e.port))
	e.mkdir(secret)
	s, err := configure(t.Context(), e.options(), false)
	if err := errors.Join(err, os.Remove(filepath.Join(e.dir, secret))); err != nil {
		t.Fatal(err)
	}
	factory, err := s.probeFactory(s.adapter)
	if err != nil {
		t.Fatal(err)
	}
	defer factory.Close(t.Context())
	err = connectionsOf(s.adapter, factory, "")[0].run(t.Context())
	if err == nil || strings.Contains(err.Error(), secret) || !strings.Contains(err.Error(), e.dir) {
		t.Errorf("want an error about the folder, with its name hidden; got %v", err)
	}
}

func TestCheckRepeatsNoWork(t *testing.T) {
	const workflows, steps = 20, 4
	s, err := configure(t.Context(), newEstate(t, workflows).options(), true)
	if err != nil {
		t.Fatal(err)
	}
	// The first mapping is the same in all workflows. Benthos checks the second, and the http of every second producer and fifth consumer.
	const lints = 1 + workflows + workflows/2 + workflows/5
	// The check builds each consumer fs or cron, and each producer fs. The build as at a start leaves out the latter.
	const builds = workflows*steps + workflows*4/5
	got := [3]int64{s.work.Trees.Load(), s.work.Lints.Load(), s.work.Builds.Load()}
	if want := [3]int64{workflows * steps, lints, builds}; got != want {
		t.Errorf("got %d trees, lints and builds, want %d", got, want)
	}
}

func BenchmarkEstateCheck(b *testing.B) {
	e := newEstate(b, 300)
	for b.Loop() {
		if err := Check(b.Context(), e.options()); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkEstateStart(b *testing.B) {
	e := newEstate(b, 300)
	for b.Loop() {
		e.start()()
	}
}

func BenchmarkEstateDeployment(b *testing.B) {
	e := newEstate(b, 300)
	defer e.start()()
	for version := 2; b.Loop(); version++ {
		e.deploy(version)
	}
}
