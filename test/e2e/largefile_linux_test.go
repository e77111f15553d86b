package e2e_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// The large file has 20,000 lines of 250,000 bytes, which are zeros after the number of the line.
const largeLines, largeLine = 20_000, 250_000

// BenchmarkLargeFile reads a file of 5 GB, and kills the master in the middle. It reports the peak memory of the larger node, with its plugins.
func BenchmarkLargeFile(b *testing.B) {
	b.Run("moved", func(b *testing.B) {
		dir := largeFileOverATakeover(b, `
          on-error: source
          consumer: {fs: {directory: %[1]s/in, stream: true, archive: %[1]s/old, archive-folders: none}}
          producer: {fs: {directory: %[1]s/copy, create: true, name: large}}`,
			func(dir string) bool {
				staged, _ := filepath.Glob(filepath.Join(dir, "copy", ".*", "*", "*"))
				info, err := os.Stat(strings.Join(staged, ""))
				return err == nil && info.Size() > largeLines*largeLine/2
			})
		if !bytes.Equal(sumOfFile(b, filepath.Join(dir, "copy", "large")), sumOfFile(b, filepath.Join(dir, "old", "large"))) {
			b.Error("the copy differs")
		}
	})
	b.Run("records", func(b *testing.B) {
		lists := func(dir string) []string {
			found, _ := filepath.Glob(filepath.Join(dir, "lists", "[^.]*"))
			return found
		}
		dir := largeFileOverATakeover(b, `
          consumer: {fs: {directory: %[1]s/in, records: lines, archive: %[1]s/old, archive-folders: none}}
          services: [{mapping: 'root = content().slice(0, 5).string() + ":" + content().length().string()'}]
          producer: {fs: {directory: %[1]s/lists, create: true, collect: {count: 20, every: 1s}}}`,
			func(dir string) bool { return len(lists(dir)) > largeLines/20/2 })
		var got, want bytes.Buffer
		for _, list := range lists(dir) {
			content, err := os.ReadFile(list)
			if got.Write(content); err != nil {
				b.Fatal(err)
			}
		}
		for i := range largeLines {
			fmt.Fprintf(&want, "%05d:%d\n", i, largeLine-1)
		}
		if !bytes.Equal(got.Bytes(), want.Bytes()) {
			b.Errorf("the files have %d lines, and not each once and in order", bytes.Count(got.Bytes(), []byte("\n")))
		}
	})
}

func largeFileOverATakeover(b *testing.B, workflow string, halfway func(dir string) bool) (dir string) {
	b.Helper()
	dir, err := os.MkdirTemp("", "us") //nolint:usetesting // that of the benchmark is too long for the sockets
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = os.RemoveAll(dir) })
	c := newCluster(b, cluster.Options{Dir: dir, Nodes: 2, Adapter: fmt.Sprintf(`adapter:
  id: e2e
  channels:
    - workflows:
        - id: large`+workflow+"\n", dir)})
	up(b, c)
	master := settled(b, c)
	file, err := os.Create(filepath.Join(dir, "large"))
	for i := int64(0); i < largeLines && err == nil; i++ {
		if _, err = file.WriteAt(fmt.Appendf(nil, "%05d", i), i*largeLine); err == nil {
			_, err = file.WriteAt([]byte("\n"), (i+1)*largeLine-1)
		}
	}
	if err = errors.Join(err, file.Close(), os.Rename(file.Name(), filepath.Join(dir, "in", "large"))); err != nil {
		b.Fatal(err)
	}
	wait := func(done func(string) bool) {
		for began := time.Now(); !done(dir); time.Sleep(100 * time.Millisecond) {
			if time.Since(began) > 20*time.Minute {
				b.Fatal("the file makes no progress")
			}
		}
	}
	wait(halfway)
	peak := peakMemoryOfTree(master.PID())
	master.Kill()
	wait(func(dir string) bool {
		_, err := os.Stat(filepath.Join(dir, "old", "large"))
		return err == nil
	})
	b.ReportMetric(float64(max(peak, peakMemoryOfTree(atWork(b, c).PID())))/1e6, "peak-MB")
	stop(b, c)
	return dir
}

// peakMemoryOfTree adds up the peak resident sizes of a process and its descendants, in bytes.
func peakMemoryOfTree(pid int) (sum int64) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, line, _ := strings.Cut(string(status), "VmHWM:")
	_, _ = fmt.Sscan(line, &sum)
	sum *= 1024
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, thread := range threads {
		children, _ := os.ReadFile(thread)
		for child := range strings.FieldsSeq(string(children)) {
			if id, err := strconv.Atoi(child); err == nil {
				sum += peakMemoryOfTree(id)
			}
		}
	}
	return sum
}

func sumOfFile(b *testing.B, path string) []byte {
	b.Helper()
	file, err := os.Open(path)
	if err != nil {
		b.Fatal(err)
	}
	defer file.Close()
	hash := sha256.New()
	if _, err := io.Copy(hash, file); err != nil {
		b.Fatal(err)
	}
	return hash.Sum(nil)
}
