package e2e_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
	"github.com/understudy-ha/understudy/test/e2e/engines"
)

// benchFiles go through a cluster at once.
const benchFiles = 1000

// BenchmarkFiles is what the mirror costs a whole workflow: folder to folder, 8 in flight, files of 1 KiB, real nodes, one standby. The
// same files go through a cluster with a mirror and one without, in turns. It wants the machine for itself.
func BenchmarkFiles(b *testing.B) {
	b.Run("names=id", func(b *testing.B) { benchmarkFiles(b, "pool: 8", "") })
	// The producer cannot tell a repeat by such a name, so the mirror has to know of each produce before.
	b.Run("names=own", func(b *testing.B) { benchmarkFiles(b, "pool: 8", `name: '${! meta("fs_name") }', `) })
}

// BenchmarkFilesOnNATS sends the same files through a cluster whose mirror is a stream on three NATS servers, and through one with the
// cachesync plugin, in turns.
func BenchmarkFilesOnNATS(b *testing.B) {
	dist := b.TempDir()
	options := cluster.Options{Binaries: binaries(b), Properties: map[string]string{"nats.mirror": "true"}}
	onNATS := fileCluster(b, "pool: 8", "", engines.Start(b, "nats", dist, engines.Loopback).Cluster(b, dist, options))
	onStandby := fileCluster(b, "pool: 8", "", cluster.Options{})
	if err := onNATS.Start(); err != nil {
		b.Fatal(err)
	}
	atWork(b, onNATS)
	up(b, onStandby)
	passFiles(b, onNATS, "warm")
	passFiles(b, onStandby, "warm")
	var nats, standby time.Duration
	rounds := 0
	for b.Loop() {
		round := fmt.Sprint(rounds)
		nats += passFiles(b, onNATS, round)
		standby += passFiles(b, onStandby, round)
		rounds++
	}
	b.ReportMetric(0, "ns/op") // That of the loop, which means nothing here.
	b.ReportMetric(float64(rounds*benchFiles)/nats.Seconds(), "nats-files/s")
	b.ReportMetric(float64(rounds*benchFiles)/standby.Seconds(), "cachesync-files/s")
	stop(b, onNATS)
	stop(b, onStandby)
}

func benchmarkFiles(b *testing.B, setting, naming string) {
	mirrored := fileCluster(b, setting, naming, cluster.Options{Properties: map[string]string{"cachesync.enabled": "true"}})
	bare := fileCluster(b, setting, naming, cluster.Options{Properties: map[string]string{"cachesync.enabled": "false"}})
	up(b, mirrored)
	if err := bare.Start(); err != nil {
		b.Fatal(err)
	}
	if _, err := bare.Master(within(b)); err != nil {
		b.Fatal(err)
	}
	passFiles(b, mirrored, "warm") // The first files wait for what is made at the first use.
	passFiles(b, bare, "warm")
	var with, without time.Duration
	rounds := 0
	for b.Loop() {
		round := fmt.Sprint(rounds)
		with += passFiles(b, mirrored, round)
		without += passFiles(b, bare, round)
		rounds++
	}
	perSecond := func(d time.Duration) float64 { return float64(rounds*benchFiles) / d.Seconds() }
	b.ReportMetric(0, "ns/op") // That of the loop, which means nothing here.
	b.ReportMetric(perSecond(with), "mirrored-files/s")
	b.ReportMetric(perSecond(without), "bare-files/s")
	b.ReportMetric(perSecond(with)/perSecond(without), "mirrored/bare")
	stop(b, mirrored)
	stop(b, bare)
}

func fileCluster(b *testing.B, setting, naming string, options cluster.Options) *cluster.Cluster {
	b.Helper()
	dir := b.TempDir()
	options.Dir, options.Nodes = dir, 2
	options.Adapter = fmt.Sprintf(`adapter:
  id: bench
  channels:
    - id: files
      workflows:
        - id: in-to-out
          %[3]s
          consumer: {fs: {directory: %[1]s/in, poll: 20ms, quiet: 0}}
          producer: {fs: {directory: %[1]s/out, %[2]sjournal: data/journal.log}}
`, filepath.ToSlash(dir), naming, setting)
	return newCluster(b, options)
}

// passFiles has files go from in to out, and returns how long that took.
func passFiles(b *testing.B, c *cluster.Cluster, round string) time.Duration {
	b.Helper()
	stage := filepath.Join(c.Dir, "stage-"+round)
	if err := os.Mkdir(stage, 0o755); err != nil {
		b.Fatal(err)
	}
	content := bytes.Repeat([]byte("understudy "), 1024/11+1)[:1024]
	name := func(i int) string { return fmt.Sprintf("%s-%04d.txt", round, i) }
	for i := range benchFiles {
		if err := os.WriteFile(filepath.Join(stage, name(i)), content, 0o644); err != nil {
			b.Fatal(err)
		}
	}
	began := time.Now()
	for i := range benchFiles {
		// The source keeps its other name: ext4 without a journal looks at each file that was deleted in the last minutes whenever it
		// makes one, which took most of the time after a few rounds.
		if err := os.Link(filepath.Join(stage, name(i)), filepath.Join(c.In, name(i))); err != nil {
			b.Fatal(err)
		}
	}
	eventually(b, "all files came out", func() error {
		if got := len(visible(b, c.Out)); got != benchFiles {
			return fmt.Errorf("%d of %d", got, benchFiles)
		}
		return nil
	})
	took := time.Since(began)
	// Out of the way, so that looking for the next ones costs no more.
	for _, out := range visible(b, c.Out) {
		if err := os.Rename(filepath.Join(c.Out, out), filepath.Join(c.Dir, "collected-"+out)); err != nil {
			b.Fatal(err)
		}
	}
	return took
}

// visible are the files of a folder that are no bookkeeping.
func visible(b *testing.B, dir string) []string {
	b.Helper()
	folder, err := os.Open(dir)
	if err != nil {
		b.Fatal(err)
	}
	defer folder.Close()
	names, err := folder.Readdirnames(-1)
	if err != nil {
		b.Fatal(err)
	}
	return slices.DeleteFunc(names, func(name string) bool { return name[0] == '.' })
}
