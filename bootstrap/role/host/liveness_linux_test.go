package host_test

import (
	"log/slog"
	"maps"
	"net"
	"os"
	"runtime"
	"slices"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// descriptors returns the highest open descriptor of each socket of this process that is bound to a port, by the socket.
func descriptors(t *testing.T, port int) map[string]int {
	t.Helper()
	entries, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	highest := map[string]int{}
	for _, entry := range entries {
		fd, err := strconv.Atoi(entry.Name())
		if err != nil {
			t.Fatal(err)
		}
		own, err := unix.Getsockname(fd)
		if inet, ok := own.(*unix.SockaddrInet4); err != nil || !ok || inet.Port != port {
			continue
		}
		if socket, err := os.Readlink("/proc/self/fd/" + entry.Name()); err == nil {
			highest[socket] = max(highest[socket], fd)
		}
	}
	return highest
}

// TestLivenessGoesFirst: the kernel closes a dead process's files from the highest descriptor down, and some take their time.
// So the listener has to have the highest, and then all who watch, whenever they have come.
func TestLivenessGoesFirst(t *testing.T) {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	at := listener.Addr().(*net.TCPAddr)
	socket := host.ServeLiveness(listener, contract.Liveness{Address: at.String(), Process: 1}, slog.New(slog.DiscardHandler))
	connect(t, at.String())
	slow, err := unix.InotifyInit1(unix.IN_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(slow)
	connect(t, at.String())

	sockets := descriptors(t, at.Port)
	order := slices.Sorted(maps.Values(sockets))
	if len(order) != 3 || order[0] <= slow {
		t.Fatalf("the descriptors of the listener and of two connections are %v, that of a file which is slow to close %d", sockets, slow)
	}
	for name, fd := range sockets {
		accepts, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ACCEPTCONN)
		if err != nil || (accepts == 1) != (fd == order[2]) {
			t.Errorf("descriptor %d, %s, of %v: accepts %d, %v", fd, name, order, accepts, err)
		}
	}

	// No second descriptor outlives the first.
	if err := socket.Close(); err != nil {
		t.Error(err)
	}
	if left := descriptors(t, at.Port); len(left) > 0 {
		t.Errorf("still open: %v", left)
	}
}

// TestLivenessKeepsNoDescriptors: a connection that has ended leaves none, and the second end of it is none.
func TestLivenessKeepsNoDescriptors(t *testing.T) {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	at := listener.Addr().(*net.TCPAddr)
	socket := host.ServeLiveness(listener, contract.Liveness{Address: at.String(), Process: 1}, slog.New(slog.DiscardHandler))
	for range 3 {
		conn, _ := connect(t, at.String())
		if err := conn.Close(); err != nil {
			t.Fatal(err)
		}
		for socket.Connections() > 0 {
			runtime.Gosched()
		}
	}
	if left := descriptors(t, at.Port); len(left) != 1 {
		t.Errorf("beside the listener: %v", left)
	}
	if err := socket.Close(); err != nil {
		t.Error(err)
	}
}
