package e2e_test

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
	"github.com/understudy-ha/understudy/test/freeport"
)

var (
	groupRows = flag.Int("rows", 10_000, "how many rows and lines TestGroupsThroughTakeovers moves")
	lineBytes = flag.Int("line-bytes", 100, "the size of the lines in TestGroupsThroughTakeovers, BenchmarkEveryday and BenchmarkGigabyteOfLines")
)

const uppercase = "[{mapping: root = content().uppercase()}]"

// untuned starts the recommended set-up with one workflow, in which DIR is the folder of the cluster.
func untuned(tb testing.TB, workflow string) *cluster.Cluster {
	tb.Helper()
	return untunedWith(tb, binaries(tb), workflow)
}

func untunedWith(tb testing.TB, programs cluster.Binaries, workflow string) *cluster.Cluster {
	tb.Helper()
	dir, err := os.MkdirTemp("", "us") //nolint:usetesting // that of the test is too long for the sockets
	check(tb, err)
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	adapter := "adapter: {id: e2e, channels: [{workflows: [{" +
		strings.ReplaceAll(workflow, "DIR", dir) + "}]}]}"
	c := newCluster(tb, cluster.Options{Binaries: programs, Dir: dir, Adapter: adapter}.Recommended())
	up(tb, c)
	return c
}

// job is a workflow that moves the numbered records of a file. arrived returns how many the receiver has.
type job struct {
	*cluster.Cluster
	header  string
	record  func(number int) string
	arrived func() int
}

// write makes the input file, and returns its path.
func (j job) write(tb testing.TB, records int) string {
	tb.Helper()
	file, err := os.Create(filepath.Join(j.Dir, "export"))
	check(tb, err)
	out := bufio.NewWriter(file)
	_, _ = out.WriteString(j.header) // Flush returns the error
	for i := range records {
		_, _ = out.WriteString(j.record(i + 1))
	}
	check(tb, errors.Join(out.Flush(), file.Close()))
	return file.Name()
}

func (j job) feed(tb testing.TB, records int) {
	tb.Helper()
	check(tb, os.Rename(j.write(tb, records), filepath.Join(j.In, "export")))
}

// rate feeds records, and measures until they have arrived, or for ten seconds. That includes the work of a split before the first record.
func (j job) rate(tb testing.TB, records int) (perSecond float64) {
	tb.Helper()
	j.feed(tb, records)
	began, arrived := time.Now(), 0
	for awaitCount(tb, j.arrived, 1); arrived == 0 || arrived < records && time.Since(began) < 10*time.Second; arrived = j.arrived() {
		time.Sleep(100 * time.Millisecond)
	}
	return float64(arrived) / time.Since(began).Seconds()
}

// awaitCount waits as long as a count rises, until it has reached want. It returns the rate since the first message.
func awaitCount(tb testing.TB, count func() int, want int) (perSecond float64) {
	tb.Helper()
	var first, seen int
	var began time.Time
	for seen < want {
		eventually(tb, "more messages arrive", func() error {
			before := seen
			if seen = count(); seen == before {
				return fmt.Errorf("%d of %d have", seen, want)
			}
			return nil
		})
		if first == 0 {
			first, began = seen, time.Now()
		}
		if seen < want {
			time.Sleep(50 * time.Millisecond)
		}
	}
	return float64(seen-first) / time.Since(began).Seconds()
}

func linesIn(file string) func() int {
	return func() int {
		info, err := os.Stat(file)
		if err != nil {
			return 0
		}
		return int(info.Size() / int64(*lineBytes))
	}
}

const linesWorkflow = "consumer: {fs: {directory: DIR/in, records: lines}}, services: " + uppercase + ", producer: {file: {path: DIR/out.txt, codec: lines}}"

func linesJob(tb testing.TB) job {
	tb.Helper()
	return linesJobOn(untuned(tb, linesWorkflow))
}

func linesJobOn(c *cluster.Cluster) job {
	rest := strings.Repeat("x", *lineBytes-10)
	return job{Cluster: c, record: func(n int) string { return fmt.Sprintf("%09d%s\n", n, rest) }, arrived: linesIn(filepath.Join(c.Dir, "out.txt"))}
}

// checkLines requires each line once, and in order.
func checkLines(tb testing.TB, j job, want int) {
	tb.Helper()
	file, err := os.Open(filepath.Join(j.Dir, "out.txt"))
	check(tb, err)
	defer file.Close()
	for in, n := bufio.NewReader(file), 1; n <= want+1; n++ {
		if line, err := in.ReadString('\n'); n <= want && line != strings.ToUpper(j.record(n)) || n > want && (line != "" || !errors.Is(err, io.EOF)) {
			tb.Fatalf("line %d of %d is %.20q: %v", n, want, line, err)
		}
	}
}

// The workflows of rowsJob.
const (
	csvRecords   = "consumer: {fs: {directory: DIR/in, records: csv}}, "
	plainRows    = csvRecords + "producer: INSERT"
	routedRows   = csvRecords + `producer: {switch: {cases: [{check: 'this.item == ""', output: {fs: {directory: DIR/out}}}, {output: INSERT}]}}`
	enrichedRows = plainRows + ", services: [{sql: {url: URL, statement: 'select item from articles where id = 1', result: row, field: article}}]"
	splitRows    = "consumer: {fs: {directory: DIR/in}}, services: [{unarchive: {format: csv}}, {split: {}}], producer: INSERT"
)

// rowsJob inserts into a table that would take a row twice, and that numbers the rows as they come. In its workflow, INSERT is the
// producer and URL the database.
func rowsJob(tb testing.TB, workflow string) (job, database) {
	tb.Helper()
	d := newDatabase(tb)
	server := exec.Command(d.Command()[0], d.Command()[1:]...)
	check(tb, server.Start())
	tb.Cleanup(func() { _ = errors.Join(server.Process.Signal(os.Interrupt), server.Wait()) })
	eventually(tb, "the table is there", func() error {
		_, err := d.SQL(tb.Context(), "create table items (id int, item text, arrival bigserial primary key); create table articles as select 1 id, 'one' item")
		return err
	})
	workflow = strings.ReplaceAll(workflow, "INSERT", "{sql: {url: URL, statement: 'insert into items values ($1, $2)', values: [this.id, this.item]}}")
	c := untuned(tb, strings.ReplaceAll(workflow, "URL", strconv.Quote(d.URL())))
	return job{
		Cluster: c, header: "id,item\n", record: func(n int) string { return fmt.Sprintf("%d,item %[1]d\n", n) },
		arrived: func() int {
			return d.number(tb, "select coalesce((select id from items order by arrival desc limit 1), 0)")
		},
	}, d
}

func (d database) number(tb testing.TB, query string) int {
	tb.Helper()
	text, err := d.SQL(tb.Context(), query)
	check(tb, err)
	n, err := strconv.Atoi(strings.TrimSpace(text))
	check(tb, err)
	return n
}

// TestGroupsThroughTakeovers kills the master three times while an untuned workflow moves one file. Each record arrives once, and in order.
// A fast machine finishes the file while the killed node restarts, and then gets another one.
func TestGroupsThroughTakeovers(t *testing.T) {
	t.Parallel()
	run := func(t *testing.T, j job) (fed int) {
		for kill := range 3 {
			master := settled(t, j.Cluster)
			eighths := 2*kill + 1
			if j.arrived() >= fed {
				drained(t, j.Cluster)
				next := j
				next.record = func(n int) string { return j.record(fed + n) }
				next.feed(t, *groupRows)
				fed, eighths = fed+*groupRows, 1
			}
			awaitCount(t, j.arrived, fed-*groupRows+1+*groupRows*eighths/8)
			master.Kill()
			t.Logf("killed %s at %d of %d", master.ID, j.arrived(), fed)
			check(t, master.Start())
		}
		awaitCount(t, j.arrived, fed)
		drained(t, j.Cluster)
		settled(t, j.Cluster)
		stop(t, j.Cluster)
		return fed
	}
	t.Run("rows", func(t *testing.T) {
		j, d := rowsJob(t, plainRows)
		fed := run(t, j)
		rows := d.number(t, "select count(*) from items")
		misplaced := d.number(t, "select count(*) from (select id, row_number() over (order by arrival) n from items) r where id <> n")
		if rows != fed || misplaced > 0 {
			t.Errorf("the table has %d of %d rows, and %d are not in their place", rows, fed, misplaced)
		}
	})
	t.Run("lines", func(t *testing.T) {
		j := linesJob(t)
		checkLines(t, j, run(t, j))
	})
}

// BenchmarkGigabyteOfLines reports the peak memory of the master with its plugins.
func BenchmarkGigabyteOfLines(b *testing.B) {
	j, lines := linesJob(b), 1e9 / *lineBytes
	j.feed(b, lines)
	b.ReportMetric(awaitCount(b, j.arrived, lines), "msgs/s")
	b.ReportMetric(float64(peakMemoryOfTree(settled(b, j.Cluster).PID()))/1e6, "peak-MB")
	checkLines(b, j, lines)
}

// BenchmarkEveryday runs untuned workflows on the recommended set-up, each beside a baseline. Run it with -benchtime=1x.
func BenchmarkEveryday(b *testing.B) {
	for _, everyday := range []struct {
		name  string
		rates func(*testing.B) (ours, baseline float64)
	}{
		{"lines", lineRates}, {"rows", rowRates(plainRows, 40_000)}, {"routed", rowRates(routedRows, 20_000)}, {"enriched", rowRates(enrichedRows, 10_000)},
		{"split", rowRates(splitRows, 5000)}, {"files", fileRates}, {"posts", postRates},
		{"replicated", replicatedRates(linesWorkflow)},
		{"batch", replicatedRates(strings.Replace(linesWorkflow, "records: lines", "records: lines, batch: 512", 1))},
		{"receiver", func(b *testing.B) (ours, benthos float64) { return receiverRates(b, 3000, 0) }},
		{"calls", replicatedCallRates},
		{"slow-receiver", func(b *testing.B) (ours, benthos float64) { return receiverRates(b, 400, 20*time.Millisecond) }},
	} {
		b.Run(everyday.name, func(b *testing.B) {
			ours, baseline := everyday.rates(b)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(ours, "msgs/s")
			b.ReportMetric(ours/baseline, "of-baseline")
		})
	}
}

// benthosToFile runs a stream of Benthos until end is called.
func benthosToFile(b *testing.B, input string) (file string, end func()) {
	output, file := appending(b)
	return file, nativeStream(b, fmt.Sprintf("input: %s\npipeline: {threads: 1, processors: %s}\noutput: %s\nlogger: {level: NONE}", input, uppercase, output))
}

func lineRates(b *testing.B) (ours, benthos float64) {
	const lines = 100_000
	j := linesJob(b)
	file, end := benthosToFile(b, fmt.Sprintf("{file: {paths: [%q]}}", j.write(b, lines)))
	benthos = awaitCount(b, linesIn(file), lines)
	end()
	j.feed(b, lines)
	ours = awaitCount(b, j.arrived, lines)
	b.ReportMetric(float64(peakMemoryOfTree(settled(b, j.Cluster).PID()))/1e6, "peak-MB")
	return ours, benthos
}

// rowRates has psql commit each row as its baseline.
func rowRates(workflow string, rows int) func(*testing.B) (ours, psql float64) {
	const baseRows = 5000
	return func(b *testing.B) (ours, psql float64) {
		j, d := rowsJob(b, workflow)
		client := exec.CommandContext(b.Context(), d.Client()[0], d.Client()[1:]...)
		client.Stdin = strings.NewReader(strings.Repeat("insert into items values (0, 'item 0');\n", baseRows))
		began := time.Now()
		check(b, client.Run())
		psql = baseRows / time.Since(began).Seconds()
		return j.rate(b, rows), psql
	}
}

// receiverJob posts each line of a file, one at a time, to a receiver that responds after a delay. output does the same in Benthos, and
// reset makes the receiver count from zero.
func receiverJob(b *testing.B, delay time.Duration) (j job, output string, reset func()) {
	var received atomic.Int64
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		time.Sleep(delay)
		received.Add(1)
	}))
	b.Cleanup(receiver.Close)
	j = job{
		Cluster: untuned(b, fmt.Sprintf("consumer: {fs: {directory: DIR/in, records: lines}}, producer: {http: {url: %q}}", receiver.URL)),
		record:  func(n int) string { return fmt.Sprintln(n) }, arrived: func() int { return int(received.Load()) },
	}
	return j, fmt.Sprintf("{http_client: {url: %q, max_in_flight: 1}}", receiver.URL), func() { received.Store(0) }
}

func receiverRates(b *testing.B, lines int, delay time.Duration) (ours, benthos float64) {
	j, output, reset := receiverJob(b, delay)
	end := nativeStream(b, fmt.Sprintf("input: {file: {paths: [%q]}}\noutput: %s\nlogger: {level: NONE}", j.write(b, 3*lines), output))
	benthos = awaitCount(b, j.arrived, 3*lines)
	end()
	reset()
	return j.rate(b, lines), benthos
}

// fileRates has a loop that copies, syncs, renames and deletes as its baseline.
func fileRates(b *testing.B) (ours, loop float64) {
	const files = 4000
	c, staged, from, to := untuned(b, "consumer: {fs: {directory: DIR/in}}, producer: {fs: {directory: DIR/out}}"), b.TempDir(), b.TempDir(), b.TempDir()
	name := func(dir string, i int) string { return filepath.Join(dir, fmt.Sprintf("%06d", i)) }
	for i := range files {
		check(b, errors.Join(os.WriteFile(name(staged, i), make([]byte, 1024), 0o600), os.WriteFile(name(from, i), make([]byte, 1024), 0o600)))
	}
	folder, err := os.Open(to)
	check(b, err)
	defer folder.Close()
	began := time.Now()
	for i := range files {
		content, unread := os.ReadFile(name(from, i))
		file, err := os.Create(filepath.Join(to, ".new"))
		check(b, errors.Join(unread, err))
		_, err = file.Write(content)
		check(b, errors.Join(err, file.Sync(), file.Close(), os.Rename(file.Name(), name(to, i)), folder.Sync(), os.Remove(name(from, i))))
	}
	loop = files / time.Since(began).Seconds()
	for i := range files {
		check(b, os.Rename(name(staged, i), name(c.In, i)))
	}
	return awaitCount(b, func() int { return len(visible(b, c.Out)) }, files), loop
}

func postRates(b *testing.B) (ours, benthos float64) {
	rate := func(address string) float64 {
		post := posting(b, address, 16)
		return 3 * benchPosts / (post() + post() + post()).Seconds()
	}
	address := fmt.Sprint("127.0.0.1:", freeport.For(b))
	_, end := benthosToFile(b, fmt.Sprintf("{http_server: {address: %q, path: /}}", address))
	defer end()
	benthos = rate(address)
	return rate(postsToFile(b, "")), benthos
}

func postsToFile(b *testing.B, settings string) (address string) {
	address = fmt.Sprint("127.0.0.1:", freeport.For(b))
	untuned(b, fmt.Sprintf("%s consumer: {http: {address: %q, path: /}}, services: %s, producer: {file: {path: DIR/out.txt, codec: lines}}", settings, address, uppercase))
	return address
}

// BenchmarkIdleLatency posts single messages to two idle clusters in turns, one with groups and one without, and waits for their ends.
func BenchmarkIdleLatency(b *testing.B) {
	addresses := []string{postsToFile(b, "acknowledge: late,"), postsToFile(b, "acknowledge: late, window: 1,")}
	client, took := &http.Client{Transport: &http.Transport{}}, [2][]time.Duration{}
	defer client.CloseIdleConnections()
	for b.Loop() {
		for i, address := range addresses {
			time.Sleep(5 * time.Millisecond)
			began := time.Now()
			check(b, postOnce(client, address))
			took[i] = append(took[i], time.Since(began))
		}
	}
	b.ReportMetric(0, "ns/op")
	for i, unit := range []string{"groups-median-ms", "alone-median-ms"} {
		slices.Sort(took[i])
		b.ReportMetric(took[i][len(took[i])/2].Seconds()*1000, unit)
	}
}
