package peer_test

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/peer"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// Benchmarks run each standby as a process of its own, as a cluster does: in one process a standby's collections of garbage,
// and its turns on the processor, are the master's too, and waking it costs less than it does in truth.

// What a process of the benchmarks is told by its environment.
const (
	envControl = "MIRROR_STANDBY_CONTROL" // where it calls, and whose end of that connection is its own end
	envKind    = "MIRROR_STANDBY_KIND"    // one of the kinds
	envNode    = "MIRROR_STANDBY_NODE"
	envRadio   = "MIRROR_STANDBY_RADIO"
	envDir     = "MIRROR_STANDBY_DIR" // of its store; empty in memory
)

const (
	kindMirror = "mirror"
	kindBare   = "bare"
	kindEcho   = "echo"
	kindSleep  = "sleep"
)

// TestStandbyProcess is the main function of such a process.
func TestStandbyProcess(t *testing.T) {
	if os.Getenv(envControl) == "" {
		t.Skip("this is the other process of a benchmark")
	}
	control, err := net.Dial("tcp", os.Getenv(envControl))
	if err != nil {
		t.Fatal(err)
	}
	defer control.Close()
	switch os.Getenv(envKind) {
	case kindBare:
		fmt.Fprintln(control, serveBare(t, os.Getenv(envDir)))
		_, _ = io.Copy(io.Discard, control)
		return
	case kindEcho:
		fmt.Fprintln(control, serveEcho(t))
		_, _ = io.Copy(io.Discard, control)
		return
	}
	fmt.Fprintln(control, "ready")
	orders := bufio.NewReader(control)
	if _, err := orders.ReadString('\n'); err != nil {
		return // it is not wanted any more
	}
	if os.Getenv(envKind) == kindSleep {
		fmt.Fprintln(control, oversleep(orders).Microseconds())
		return
	}
	var kept cachesync.Store
	if dir := os.Getenv(envDir); dir != "" {
		kept = openStore(t, dir)
	}
	boundGarbage(t, startStored(t, radio(os.Getenv(envRadio)), os.Getenv(envNode), kept, with("a")))
	_, _ = io.Copy(io.Discard, orders)
}

// boundGarbage does for the rest of a benchmark what the plugin does.
func boundGarbage(t testing.TB, n *node) {
	var bounding sync.WaitGroup
	bounding.Go(func() { n.BoundGarbage(t.Context()) })
	t.Cleanup(bounding.Wait)
}

// oversleep sleeps for a millisecond again and again until it is told something, and returns how much too late it woke at worst.
func oversleep(orders *bufio.Reader) (worst time.Duration) {
	ordered := make(chan struct{})
	go func() {
		defer close(ordered)
		_, _ = orders.ReadString('\n')
	}()
	for {
		begun := time.Now()
		select {
		case <-ordered:
			return worst
		case <-time.After(time.Millisecond):
			worst = max(worst, time.Since(begun)-time.Millisecond)
		}
	}
}

// process is one that a benchmark has started.
type process struct {
	// said is the first line from it.
	said    string
	pid     int
	control net.Conn
	stop    func()
}

// begin lets a mirror's process start its node.
func (p *process) begin(t testing.TB) {
	t.Helper()
	if _, err := fmt.Fprintln(p.control, "go"); err != nil {
		t.Fatal(err)
	}
}

// yield leaves a process only what the processors have no other work for.
func (p *process) yield() error {
	said, err := exec.Command("chrt", "--all-tasks", "--idle", "--pid", "0", strconv.Itoa(p.pid)).CombinedOutput()
	if err != nil {
		return fmt.Errorf("chrt: %w: %s", err, said)
	}
	return nil
}

// startProcess starts a process, which ends with the benchmark at the latest.
func startProcess(t testing.TB, kind, node, dir string, waves radio) *process {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	command := exec.Command(os.Args[0], "-test.run=^TestStandbyProcess$")
	command.Env = append(os.Environ(), envControl+"="+listener.Addr().String(), envKind+"="+kind, envNode+"="+node,
		envRadio+"="+string(waves), envDir+"="+dir)
	command.Stderr = os.Stderr
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	p := &process{pid: command.Process.Pid}
	p.stop = sync.OnceFunc(func() {
		if p.control != nil {
			_ = p.control.Close()
		} else {
			_ = command.Process.Kill()
		}
		if err := command.Wait(); err != nil {
			t.Errorf("the process of %s: %v", node, err)
		}
	})
	t.Cleanup(p.stop)
	_ = listener.(*net.TCPListener).SetDeadline(time.Now().Add(20 * time.Second))
	if p.control, err = listener.Accept(); err != nil {
		t.Fatal(err)
	}
	if p.said, err = bufio.NewReader(p.control).ReadString('\n'); err != nil {
		t.Fatalf("the process of %s has ended: %v", node, err)
	}
	p.said = strings.TrimSpace(p.said)
	return p
}

// ether is what datagrams go through.
type ether interface{ join() peer.Datagrams }

// radio is an air that reaches other processes: the address on loopback of who passes on every datagram to everybody.
type radio string

// newRadio passes datagrams on until the benchmark ends.
func newRadio(t testing.TB) radio {
	t.Helper()
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.MustParseAddrPort("127.0.0.1:0")))
	if err != nil {
		t.Fatal(err)
	}
	var passing sync.WaitGroup
	passing.Go(func() {
		heard := make(map[netip.AddrPort]bool)
		buffer := make([]byte, 64<<10)
		for {
			n, from, err := conn.ReadFromUDPAddrPort(buffer)
			if err != nil {
				return
			}
			heard[from] = true
			for to := range heard {
				// Who is not there any more does not hear it.
				_, _ = conn.WriteToUDPAddrPort(buffer[:n], to)
			}
		}
	})
	t.Cleanup(func() {
		_ = conn.Close()
		passing.Wait()
	})
	return radio(conn.LocalAddr().String())
}

// receiver is a member of a radio.
type receiver struct {
	net.Conn
	packets chan []byte
	hearing sync.WaitGroup
}

func (r radio) join() peer.Datagrams {
	conn, err := net.Dial("udp", string(r))
	if err != nil {
		panic(err)
	}
	m := &receiver{Conn: conn, packets: make(chan []byte, 256)}
	m.hearing.Go(m.hear)
	return m
}

func (m *receiver) hear() {
	defer close(m.packets)
	buffer := make([]byte, 64<<10)
	for {
		n, err := m.Read(buffer)
		if err != nil {
			return
		}
		select {
		case m.packets <- append([]byte(nil), buffer[:n]...):
		default:
		}
	}
}

// Send implements peer.Datagrams.
func (m *receiver) Send(data []byte) error {
	_, err := m.Write(data)
	return err
}

// Packets implements peer.Datagrams.
func (m *receiver) Packets() <-chan []byte { return m.packets }

// Close implements peer.Datagrams.
func (m *receiver) Close() error {
	_ = m.Conn.Close()
	m.hearing.Wait()
	return nil
}

// serveBare serves a bare standby until the test ends, and returns its address.
func serveBare(t *testing.T, dir string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(bareTLS(t))), grpc.InitialWindowSize(4<<20), grpc.InitialConnWindowSize(4<<20),
		grpc.WaitForHandlers(true)) // before the database is closed
	standby := bareStandby{}
	if dir != "" {
		standby.db = openBare(t, dir)
	}
	mirrorv1.RegisterPeerServiceServer(server, standby)
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	t.Cleanup(func() {
		server.Stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return listener.Addr().String()
}

// serveEcho answers each message of one connection with a byte until that ends, and returns its address.
func serveEcho(t *testing.T) string {
	listener, err := tls.Listen("tcp", "127.0.0.1:0", bareTLS(t))
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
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
	})
	t.Cleanup(func() {
		_ = listener.Close()
		serving.Wait()
	})
	return listener.Addr().String()
}
