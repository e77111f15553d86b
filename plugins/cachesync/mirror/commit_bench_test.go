package mirror

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/contract/contracttest"
	"github.com/understudy-ha/understudy/plugins/contract/keyring"
)

// BenchmarkMessageCommit is what a message of 256 B waits before its first service runs: from the host over gRPC to its plugin, over
// mutual TLS to the plugin of a standby, and back, with the binary that users run. Beside it, by turns in the same run, are the
// two ways that this takes at least: a call to a plugin's process, which does nothing, and a message of that size over TLS
// to another process, which answers with a byte. of-bare is what it takes for one of each.
func BenchmarkMessageCommit(b *testing.B) {
	plugin := filepath.Join(b.TempDir(), "cachesync")
	build(b, plugin)
	for _, writers := range []int{1, 8} {
		b.Run(fmt.Sprint("w", writers), func(b *testing.B) {
			commit, call, line := trips{begin: commits(b, plugin)}, trips{begin: calls(b, plugin)}, trips{begin: lines(b)}
			const turns = 8
			b.ResetTimer()
			for turn := range turns {
				n := b.N*(turn+1)/turns - b.N*turn/turns
				commit.run(writers, n)
				call.run(writers, n)
				line.run(writers, n)
			}
			b.StopTimer()
			b.ReportMetric(0, "ns/op") // of all three together, which says nothing
			b.ReportMetric(commit.median(), "p50-us")
			b.ReportMetric(call.median(), "call-p50-us")
			b.ReportMetric(line.median(), "tls-p50-us")
			b.ReportMetric(commit.median()/(call.median()+line.median()), "of-bare")
		})
	}
}

// build makes the plugin's binary as make does.
func build(b *testing.B, path string) {
	b.Helper()
	command := exec.CommandContext(b.Context(), "go", "build", "-trimpath", "-ldflags=-s -w", "-o", path, "..")
	command.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := command.CombinedOutput(); err != nil {
		b.Fatalf("%v: %s", err, out)
	}
}

// pair starts the binaries of a master and of a standby, and returns them when that is in sync.
func pair(b *testing.B, one, two string, properties map[string]string) (master, standby contract.CacheSync) {
	b.Helper()
	start := func(id, binary string) contract.CacheSync {
		mirror := contracttest.Launch(b, binary).CacheSync
		if _, err := mirror.Configure(b.Context(), contract.MirrorConfig{NodeID: id, Cluster: "bench", Properties: properties}); err != nil {
			b.Fatal(err)
		}
		return mirror
	}
	master, standby = start("master", one), start("standby", two)
	if _, err := master.Lead(b.Context(), contract.Term{Number: 1, Node: "master"}); err != nil {
		b.Fatal(err)
	}
	for s := (contract.MirrorState{}); !s.InSync; {
		status, err := standby.Status(b.Context())
		if err != nil {
			b.Fatal(err)
		}
		s = status.State
		runtime.Gosched()
	}
	return master, standby
}

// trips are made by some writers at once, each of which waits for its own.
type trips struct {
	// begin returns how a writer makes a trip. It returns what that took.
	begin   func(writer int) func() time.Duration
	writers []func() time.Duration
	took    []time.Duration
}

func (t *trips) run(writers, n int) {
	for len(t.writers) < writers {
		t.writers = append(t.writers, t.begin(len(t.writers)))
	}
	took := make([][]time.Duration, writers)
	var writing sync.WaitGroup
	for w, trip := range t.writers {
		writing.Go(func() {
			for range (n + w) / writers {
				took[w] = append(took[w], trip())
			}
		})
	}
	writing.Wait()
	t.took = append(t.took, slices.Concat(took...)...)
}

// median is in microseconds.
func (t *trips) median() float64 {
	if len(t.took) == 0 {
		return 0
	}
	slices.Sort(t.took)
	return float64(t.took[len(t.took)/2].Nanoseconds()) / 1000
}

const payloadBytes = 256

// commits starts a master and a standby. Each message is taken out again, so that the table does not grow.
func commits(b *testing.B, plugin string) func(writer int) func() time.Duration {
	keys := filepath.Join(b.TempDir(), "cluster.key")
	if err := keyring.Generate().Create(keys); err != nil {
		b.Fatal(err)
	}
	properties := loopback(b)
	properties["failover.key.file"] = keys
	master, _ := pair(b, plugin, plugin, properties)
	term := contract.Term{Number: 1, Node: "master"}
	return func(writer int) func() time.Duration {
		id, payload, settled := fmt.Sprint("message-", writer), make([]byte, payloadBytes), make(chan contract.CommitResult, 1)
		settle := func(r contract.CommitResult, err error) {
			if err != nil {
				b.Error(err)
			}
			settled <- r
		}
		return func() time.Duration {
			begun := time.Now()
			master.Commit(b.Context(), term, contract.Op{Kind: contract.OpReceived, MessageID: id, WorkflowID: "w", Payload: payload, Time: begun}, false, settle)
			result := <-settled
			took := time.Since(begun)
			master.Commit(b.Context(), term, contract.Op{Kind: contract.OpReleased, MessageID: id, Time: begun}, false, settle)
			if released := <-settled; result != contract.Committed || released != contract.Committed {
				b.Errorf("committed: %v, taken out: %v", result, released)
			}
			return took
		}
	}
}

// calls starts a plugin that is not configured: it has nothing to shut down, and says so.
func calls(b *testing.B, plugin string) func(writer int) func() time.Duration {
	idle := contracttest.Launch(b, plugin).CacheSync
	return func(int) func() time.Duration {
		return func() time.Duration {
			begun := time.Now()
			if err := idle.Shutdown(b.Context()); err != nil {
				b.Error(err)
			}
			return time.Since(begun)
		}
	}
}

// lines starts a process to which each writer has a connection.
func lines(b *testing.B) func(writer int) func() time.Duration {
	command := exec.Command(os.Args[0], "-test.run=^TestEchoProcess$")
	command.Env = append(os.Environ(), envEcho+"=1")
	stdin, err := command.StdinPipe() // it ends when this is closed
	if err != nil {
		b.Fatal(err)
	}
	stdout, err := command.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	if err := command.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		_ = stdin.Close()
		_, _ = io.Copy(io.Discard, stdout)
		if err := command.Wait(); err != nil {
			b.Error(err)
		}
	})
	address, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		b.Fatal(err)
	}
	return func(int) func() time.Duration {
		conn, err := tls.Dial("tcp", strings.TrimSpace(address), &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13})
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = conn.Close() })
		frame, answer := append(binary.BigEndian.AppendUint32(nil, payloadBytes), make([]byte, payloadBytes)...), make([]byte, 1)
		return func() time.Duration {
			begun := time.Now()
			if _, err := conn.Write(frame); err != nil {
				b.Error(err)
			}
			if _, err := conn.Read(answer); err != nil {
				b.Error(err)
			}
			return time.Since(begun)
		}
	}
}

const envEcho = "MIRROR_ECHO"

// TestEchoProcess is the main function of the process that answers each message with a byte.
func TestEchoProcess(t *testing.T) {
	if os.Getenv(envEcho) == "" {
		t.Skip("this is the other process of a benchmark")
	}
	certified := httptest.NewUnstartedServer(nil)
	certified.StartTLS() // for the certificate that it brings
	defer certified.Close()
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: certified.TLS.Certificates, MinVersion: tls.VersionTLS13})
	if err != nil {
		t.Fatal(err)
	}
	fmt.Println(listener.Addr())
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			serving.Go(func() { echo(conn) })
		}
	})
	_, _ = io.Copy(io.Discard, os.Stdin)
	_ = listener.Close()
	serving.Wait()
}

// echo answers until the other end closes the connection.
func echo(conn net.Conn) {
	defer conn.Close()
	reader, head := bufio.NewReader(conn), make([]byte, 4)
	for {
		if _, err := io.ReadFull(reader, head); err != nil {
			return
		}
		if _, err := reader.Discard(int(binary.BigEndian.Uint32(head))); err != nil {
			return
		}
		if _, err := conn.Write(head[:1]); err != nil {
			return
		}
	}
}
