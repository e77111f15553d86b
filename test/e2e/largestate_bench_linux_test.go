package e2e_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// largeState is a job that keeps much state in the mirror.
type largeState struct {
	name string
	// workflows has LINES as its consumer, and API or FILE as its producer.
	workflows  string
	properties map[string]string
	// build returns when the cluster has the state.
	build func(*testing.B, *stateJob)
	// probe is a file that causes one more output.
	probe []byte
}

// stateJob is a cluster with a largeState beside a workflow that copies files.
type stateJob struct {
	*cluster.Cluster
	calls atomic.Int64
	files int
}

// BenchmarkLargeState measures memory and one takeover on the recommended set-up. Run it with -benchtime=1x.
func BenchmarkLargeState(b *testing.B) {
	for _, state := range []largeState{queuedState(100_000), blockedState(50_000), rememberedState(500_000), changesState(200_000)} {
		b.Run(state.name, state.measure)
	}
}

// queuedState keeps each line as an open group.
func queuedState(messages int) largeState {
	return largeState{
		name: "queue",
		workflows: "{id: write, consumer: LINES, producer: {queue: {name: waiting, group: '${! this.number }'}}}, " +
			"{id: read, consumer: {queue: {name: waiting, until: this.length() == 2, timeout: 48h, capacity: 256MiB}}, producer: API}",
		build: func(b *testing.B, j *stateJob) {
			const perFile = 5000
			for end := perFile; end <= messages; end += perFile {
				j.feed(b, jsonLines(end-perFile, end, 1000))
				awaitQueue(b, j.Cluster, "the queue fills", func(q *controlv1.QueueStatus) bool { return q.GetOpenGroups() == uint64(end) })
			}
		},
		probe: jsonLines(0, 1, 1000),
	}
}

// blockedState has all messages wait behind the first one, which fails.
func blockedState(messages int) largeState {
	const unblocked = `{"number":"free","value":"free"}` + "\n"
	return largeState{
		name: "blocked",
		workflows: `{id: blocked, order-by: 'this.value.or("blocked")', consumer: LINES, producer: API, ` +
			`services: [{mapping: 'root = if this.number == "000000000" { throw("it blocks") } else { this }'}]}`,
		properties: map[string]string{"memory.max.waiting": "60000"},
		build: func(b *testing.B, j *stateJob) {
			const perFile = 5000
			for end := perFile; end <= messages; end += perFile {
				j.feed(b, append(jsonLines(end-perFile, end, 1000), unblocked...))
				awaitCount(b, j.outputs, end/perFile)
			}
		},
		probe: []byte(unblocked),
	}
}

func rememberedState(ids int) largeState {
	return largeState{
		name:       "ids",
		workflows:  "{id: ids, message-id: this.number, remember: 24h, consumer: LINES, producer: FILE}",
		properties: map[string]string{"cachesync.dedupe.count": "700000"},
		build:      deliverLines(ids),
		probe:      jsonLines(ids, ids+1, *lineBytes),
	}
}

// changesState gets the whole list again after the crash, with one more key.
func changesState(keys int) largeState {
	return largeState{
		name:      "changes",
		workflows: "{id: changes, changes: {key: this.number}, pool: 128, consumer: LINES, producer: API}",
		build:     deliverLines(keys),
		probe:     jsonLines(0, keys+1, *lineBytes),
	}
}

func deliverLines(count int) func(*testing.B, *stateJob) {
	return func(b *testing.B, j *stateJob) {
		j.feed(b, jsonLines(0, count, *lineBytes))
		awaitCount(b, j.outputs, count)
	}
}

// jsonLines returns JSON lines of one size, which includes the line break.
func jsonLines(first, end, size int) (lines []byte) {
	const format = `{"number":"%09d","text":"%s"}` + "\n"
	text := strings.Repeat("x", size-len(fmt.Sprintf(format, 0, "")))
	for i := first; i < end; i++ {
		lines = fmt.Appendf(lines, format, i, text)
	}
	return lines
}

func (s largeState) start(b *testing.B) *stateJob {
	j, dir := &stateJob{}, b.TempDir()
	api := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { j.calls.Add(1) }))
	b.Cleanup(api.Close)
	check(b, os.Mkdir(filepath.Join(dir, "lines"), 0o755))
	workflows := strings.NewReplacer(
		"LINES", "{fs: {directory: DIR/lines, records: lines, order: name, quiet: 0}}",
		"API", fmt.Sprintf("{http: {url: %q}}", api.URL),
		"FILE", "{file: {path: DIR/out.txt, codec: lines}}",
	).Replace(s.workflows + ", {id: other, consumer: {fs: {directory: DIR/in, quiet: 0}}, producer: {fs: {directory: DIR/out}}}")
	adapter := "adapter: {id: e2e, channels: [{workflows: [" + strings.ReplaceAll(workflows, "DIR", dir) + "]}]}"
	j.Cluster = newCluster(b, cluster.Options{Dir: dir, Adapter: adapter, Properties: s.properties}.Recommended())
	up(b, j.Cluster)
	return j
}

func (s largeState) measure(b *testing.B) {
	j := s.start(b)
	check(b, j.Feed("before", []byte("before")))
	began := time.Now()
	s.build(b, j)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ms(time.Since(began)), "build-ms")

	master := settled(b, j.Cluster)
	steady(b, j.Cluster, master)
	b.ReportMetric(peakMB(master), "master-MB")
	b.ReportMetric(j.highestPeakMB(master), "standby-MB")
	highest := j.highestPeakMB(nil)

	own, other := j.crash(b, master, s.probe)
	b.ReportMetric(ms(own), "own-ms")
	b.ReportMetric(ms(other), "other-ms")
	check(b, master.Start())
	settled(b, j.Cluster)
	b.ReportMetric(max(highest, j.highestPeakMB(nil)), "highest-MB")
}

// crash kills the master, and gives both workflows an input. It returns the time until the output of each.
func (j *stateJob) crash(b *testing.B, master *cluster.Node, probe []byte) (own, other time.Duration) {
	eventually(b, "the job has finished its files", func() error {
		if waiting := visible(b, filepath.Join(j.Dir, "lines")); len(waiting) > 0 {
			return fmt.Errorf("%q wait", waiting)
		}
		return nil
	})
	outputs, killed := j.outputs(), time.Now()
	check(b, master.Signal(syscall.SIGKILL))
	j.feed(b, probe)
	check(b, j.Feed("after", []byte("after")))
	for ctx := within(b); own == 0 || other == 0; time.Sleep(2 * time.Millisecond) {
		check(b, ctx.Err())
		if own == 0 && j.outputs() > outputs {
			own = time.Since(killed)
		}
		if other == 0 && len(visible(b, j.Out)) == 2 {
			other = time.Since(killed)
		}
	}
	master.Kill()
	return own, other
}

func (j *stateJob) feed(b *testing.B, content []byte) {
	j.files++
	check(b, j.FeedTo(filepath.Join(j.Dir, "lines"), fmt.Sprintf("%04d", j.files), content))
}

func (j *stateJob) outputs() int {
	return int(j.calls.Load()) + linesIn(filepath.Join(j.Dir, "out.txt"))()
}

// highestPeakMB leaves out the node except, which may be nil.
func (j *stateJob) highestPeakMB(except *cluster.Node) (highest float64) {
	for _, node := range j.Nodes {
		if node != except {
			highest = max(highest, peakMB(node))
		}
	}
	return highest
}

func peakMB(node *cluster.Node) float64 { return float64(peakMemoryOfTree(node.PID())) / 1e6 }
