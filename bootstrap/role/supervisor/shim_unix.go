//go:build unix

package supervisor

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// The descriptors that every shim inherits, in addition to those that setup lists.
const (
	controlFile = 3
	outputFile  = 4
)

// ShimMain runs a shim and returns its exit code. The binary calls it when its first argument is ShimArgument. It returns when the host
// has exited or has ordered the end, and all processes that the shim started are gone.
func ShimMain() int {
	if err := serve(); err != nil {
		fmt.Fprintln(os.Stderr, "shim:", err)
		return 1
	}
	return 0
}

var errNotOurs = errors.New("this is a part of bootstrap, which starts it automatically for a workload.command")

func serve() error {
	s, err := newShim()
	if err != nil {
		return err
	}
	first, ok := <-s.orders
	if !ok {
		return nil // the host has exited already
	}
	if first.Op != opSetup || first.Setup == nil {
		return errors.New("the first order is not the setup")
	}
	s.setup = *first.Setup
	for _, fd := range s.setup.KeptOpen {
		syscall.CloseOnExec(fd) // a program gets a duplicate
	}
	s.report(event{Ev: evReady, PID: os.Getpid()})
	switch s.setup.Kind {
	case jobsShim:
		return serveJobs(s)
	case roleShim:
		return serveRole(s)
	default:
		return serveProgram(s)
	}
}

// shim is what all kinds of shim have in common: the connection to the host, and the alarm.
type shim struct {
	setup setup
	// mark is the value of markName in the environment of the shim's programs.
	mark    string
	control *net.UnixConn
	// orders is closed when the host has exited.
	orders chan order
	alarm  *alarm

	mu sync.Mutex
	// unsent are the events that wait for the host; guarded by mu. An order causes only a few events, so a frozen host cannot make it grow.
	unsent []event
	wake   chan struct{}
}

func newShim() (*shim, error) {
	mark := os.Getenv(shimName)
	if mark == "" {
		return nil, errNotOurs
	}
	syscall.CloseOnExec(outputFile)
	file := os.NewFile(controlFile, "control")
	defer file.Close()
	conn, err := net.FileConn(file)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNotOurs, err)
	}
	control, ok := conn.(*net.UnixConn)
	if !ok {
		return nil, errNotOurs
	}
	// The shim exits last. The signals are caught instead of ignored, because programs would inherit an ignored signal.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2)
	// Programs must not be mistaken for shims.
	if err := os.Unsetenv(shimName); err != nil {
		return nil, err
	}
	if err := adopt(); err != nil {
		return nil, err
	}
	alarm, err := newAlarm()
	if err != nil {
		return nil, err
	}
	s := &shim{mark: mark, control: control, orders: make(chan order), alarm: alarm, wake: make(chan struct{}, 1)}
	go s.readOrders()
	go s.writeEvents()
	return s, nil
}

func (s *shim) readOrders() {
	defer close(s.orders)
	in := &rightsReader{conn: s.control}
	_ = receive(in, func(o order) {
		if o.Op == opSpawn {
			o.files = in.take(standardStreams)
		}
		s.orders <- o
	})
}

// report queues an event. It never blocks, because the host may be frozen.
func (s *shim) report(e event) {
	s.mu.Lock()
	s.unsent = append(s.unsent, e)
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (s *shim) writeEvents() {
	for range s.wake {
		s.mu.Lock()
		events := s.unsent
		s.unsent = nil
		s.mu.Unlock()
		for _, e := range events {
			if data, err := encode(e); err == nil {
				_, _ = s.control.Write(data) // a host that has exited needs no event
			}
		}
	}
}

// release closes the lock and the liveness socket, which shows other processes that nothing of this shim is working any more.
func (s *shim) release() {
	closeDescriptors(s.setup.KeptOpen)
	s.setup.KeptOpen = nil
}

func closeDescriptors(fds []int) {
	for _, fd := range fds {
		_ = unix.Close(fd)
	}
}

const standardStreams = 3

// rightsReader reads from a socket, and queues the descriptors that arrive with the data.
type rightsReader struct {
	conn    *net.UnixConn
	control [256]byte
	fds     []int
}

func (r *rightsReader) Read(data []byte) (int, error) {
	n, size, flags, _, err := r.conn.ReadMsgUnix(data, r.control[:])
	if err != nil {
		return 0, err
	}
	messages, _ := unix.ParseSocketControlMessage(r.control[:size])
	var received []int
	for _, message := range messages {
		fds, _ := unix.ParseUnixRights(&message)
		received = append(received, fds...)
	}
	// Out of descriptors: keep the queue aligned with the orders. The start of that job fails.
	for flags&unix.MSG_CTRUNC != 0 && len(received) < standardStreams {
		received = append(received, -1)
	}
	r.fds = append(r.fds, received...)
	return n, nil
}

// take removes up to n descriptors from the queue.
func (r *rightsReader) take(n int) []int {
	n = min(n, len(r.fds))
	taken := r.fds[:n:n]
	r.fds = r.fds[n:]
	return taken
}
