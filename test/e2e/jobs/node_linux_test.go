package jobs_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// patience bounds each job.
const patience = 5 * time.Minute

// programs are the product, whose lib also has the agent look, and Benthos.
type programs struct {
	cluster.Binaries
	benthos string
}

func buildPrograms(b *testing.B) programs {
	product, err := cluster.InDist(os.Getenv("UNDERSTUDY_DIST"))
	if err != nil {
		b.Skip("the benchmark needs binaries: run make figures-jobs, or set UNDERSTUDY_DIST")
	}
	dir := b.TempDir()
	p := programs{Bootstrap: product.Bootstrap, Lib: filepath.Join(dir, "lib"), benthos: filepath.Join(dir, "benthos")}
	must(b, os.CopyFS(p.Lib, os.DirFS(product.Lib)))
	must(b, cluster.BuildCommand(b.Context(), filepath.Join(p.Lib, "look"), "test/e2e/jobs/testdata/look"))
	must(b, cluster.WriteChecksums(p.Lib))
	must(b, cluster.BuildServer(b.Context(), p.benthos, "github.com/redpanda-data/benthos/v4/cmd/benthos"))
	return p
}

// node runs one job, with the history and the mirror on disk.
type node struct {
	*cluster.Node
	b       *testing.B
	cluster *cluster.Cluster
}

func startNode(b *testing.B, programs programs, j job, settings string) node {
	dir, err := os.MkdirTemp("", "jobs") //nolint:usetesting // that of the test is too long for the sockets
	must(b, err)
	b.Cleanup(func() { must(b, os.RemoveAll(dir)) })
	c, err := cluster.New(cluster.Options{
		Dir: dir, Binaries: programs.Binaries, Nodes: 1, Keyed: true, Properties: map[string]string{"cachesync.store": "disk"},
		Adapter: "adapter: {id: jobs, channels: [{workflows: [" + j.workflow(filepath.Join(dir, "in"), filepath.Join(dir, "out"), settings) + "]}]}",
	})
	must(b, err)
	b.Cleanup(func() { must(b, c.Close()) })
	n := node{Node: c.Nodes[0], b: b, cluster: c}
	for name, content := range supportFiles(b) {
		writeFile(b, n.ConfigFile(name), []byte(content))
	}
	var flags []string
	if j.agent {
		flags = []string{"-agent:look"}
	}
	must(b, n.Start(flags...))
	ctx, cancel := context.WithTimeout(b.Context(), patience)
	defer cancel()
	_, err = c.Settled(ctx)
	must(b, err)
	return n
}

// deliver feeds a file, and waits until the consumer has removed it.
func (n node) deliver(content []byte) {
	must(n.b, n.cluster.Feed(strconv.Itoa(n.cluster.Fed()), content))
	ctx, cancel := context.WithTimeout(n.b.Context(), patience)
	defer cancel()
	must(n.b, cluster.Poll(ctx, func() error {
		waiting, err := n.cluster.Waiting()
		if waiting > 0 {
			return errors.New("the file is still in its folder")
		}
		return err
	}))
}

func (n node) outputs() (contents [][]byte) {
	files, err := filepath.Glob(filepath.Join(n.cluster.Out, "[^.]*"))
	must(n.b, err)
	for _, file := range files {
		content, err := os.ReadFile(file)
		must(n.b, err)
		contents = append(contents, content)
	}
	return contents
}

// checkOutputs requires as many markers as the job writes for so many records.
func (j job) checkOutputs(b *testing.B, records int, outputs ...[]byte) {
	found := 0
	for _, output := range outputs {
		if j.decode != nil {
			decoded, err := j.decode(bytes.NewReader(output))
			must(b, err)
			output, err = io.ReadAll(decoded)
			must(b, err)
		}
		found += bytes.Count(output, []byte(marker))
	}
	if want := records * cmp.Or(j.copies, 1); found != want {
		b.Fatalf("the outputs have %d records, want %d", found, want)
	}
}

// measure returns the processor time of the node for an action, and for the work that follows it, such as writing the history.
func (n node) measure(action func()) time.Duration {
	const afterwork = 200 * time.Millisecond
	time.Sleep(afterwork)
	before := processorTime(n.PID())
	action()
	time.Sleep(afterwork)
	return processorTime(n.PID()) - before
}

// processorTime is that of a process and its descendants, including those that have exited.
func processorTime(pid int) time.Duration {
	const (
		scheduler = 2 // CPUCLOCK_SCHED, as in clock_getcpuclockid
		tick      = 10 * time.Millisecond
		// cutime and cstime have these indexes among the fields of /proc/PID/stat that follow the name.
		childUser, childSystem = 13, 14
	)
	var own unix.Timespec
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil || unix.ClockGettime(int32(^pid<<3|scheduler), &own) != nil {
		return 0 // it has just exited
	}
	used := time.Duration(own.Nano())
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	for _, field := range fields[childUser : childSystem+1] {
		ticks, _ := strconv.Atoi(field)
		used += time.Duration(ticks) * tick
	}
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, thread := range threads {
		children, _ := os.ReadFile(thread)
		for child := range strings.FieldsSeq(string(children)) {
			id, _ := strconv.Atoi(child)
			used += processorTime(id)
		}
	}
	return used
}
