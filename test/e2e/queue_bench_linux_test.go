package e2e_test

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

var queuedMessages = flag.Int("queue.messages", 100_000, "how many messages of 1 KB wait in BenchmarkTakeoverWithQueue")

// queuedWorkflows keep each line as an open group.
const queuedWorkflows = `        - id: write
          consumer: {fs: {directory: %s, records: lines, poll: 20ms}}
          producer: {queue: {name: waiting, group: '${! this.number }'}}
        - id: read
          consumer: {queue: {name: waiting, until: this.length() == 2, timeout: 48h, capacity: 256MiB}}
          producer: {fs: {directory: %s, name: '${! @queue_group }'}}
`

// BenchmarkTakeoverWithQueue is BenchmarkTakeoverToOutput/crash with an empty queue and with a long one. It also reports the resident
// memory of the master and of a standby, each with its mirror, before the first takeover. The times that end in "-queue" are those until the
// consumer of the queue delivers again, for which the successor has to load all members and to form their groups.
func BenchmarkTakeoverWithQueue(b *testing.B) {
	for _, n := range []int{0, *queuedMessages} {
		b.Run(strconv.Itoa(n), func(b *testing.B) {
			dir, lines, pairs := b.TempDir(), b.TempDir(), b.TempDir()
			adapter := cluster.Adapter(dir, cluster.AdapterOptions{}) + fmt.Sprintf(queuedWorkflows, lines, pairs)
			c := newCluster(b, cluster.Options{Nodes: 3, Dir: dir, Adapter: adapter})
			master := up(b, c)
			fillQueue(b, c, lines, n)
			memory := map[string]float64{}
			for _, node := range c.Nodes {
				role := map[bool]string{true: "master", false: "standby"}[node == master]
				plugin, err := node.PluginProcess(within(b), "cachesync")
				if err != nil {
					b.Fatal(err)
				}
				memory[role+"-MB"] = residentMB(b, node.PID()) + residentMB(b, plugin.Pid)
			}
			resumed := make([]time.Duration, *rounds)
			for i := range resumed {
				resumed[i] = crashUntilPair(b, c, lines, filepath.Join(pairs, fmt.Sprint("pair-", i)))
			}
			outputsOf(b, c, crash, backlog)
			reportAs(b, resumed, "-queue")
			for unit, value := range memory {
				b.ReportMetric(value, unit)
			}
		})
	}
}

// crashUntilPair returns the time from a crash of the master to the file of a pair that arrives right after it.
func crashUntilPair(b *testing.B, c *cluster.Cluster, lines, file string) (took time.Duration) {
	master, name := up(b, c), filepath.Base(file)
	steady(b, c, master)
	signalled := time.Now()
	if err := errors.Join(crash(master), c.FeedTo(lines, name, fmt.Appendf(nil, "{\"number\":%q}\n{\"number\":%[1]q}\n", name))); err != nil {
		b.Fatal(err)
	}
	eventually(b, name+" comes out", func() error {
		written, err := os.Stat(file)
		if err == nil {
			took = written.ModTime().Sub(signalled)
		}
		return err
	})
	if _, err := master.Wait(within(b)); err != nil {
		b.Fatal(err)
	}
	return took
}

// fillQueue returns when the queue has n messages of 1 KB.
func fillQueue(b *testing.B, c *cluster.Cluster, folder string, n int) {
	const perFile = 5000
	for first := 0; first < n; first += perFile {
		var content []byte
		end := min(first+perFile, n)
		for i := first; i < end; i++ {
			content = fmt.Appendf(content, `{"number":"%09d","text":"%s"}`+"\n", i, strings.Repeat("x", 968))
		}
		if err := c.FeedTo(folder, fmt.Sprint("lines-", first), content); err != nil {
			b.Fatal(err)
		}
		awaitQueue(b, c, "the queue fills", func(q *controlv1.QueueStatus) bool { return q.OpenGroups == uint64(end) })
	}
}

func residentMB(b *testing.B, pid int) float64 {
	var size, pages int
	text, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "statm"))
	if _, unread := fmt.Sscan(string(text), &size, &pages); err != nil || unread != nil {
		b.Fatal(errors.Join(err, unread))
	}
	return float64(pages*os.Getpagesize()) / 1e6
}
