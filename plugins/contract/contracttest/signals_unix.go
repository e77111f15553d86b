//go:build unix

package contracttest

import (
	"strconv"
	"syscall"
	"testing"
)

// survivesSignals: a terminal and a service manager signal the whole group, and the host needs its plugins to stop in
// order.
func survivesSignals(t *testing.T, path string) {
	client := newClient(t, path)
	protocol, err := client.Client()
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(client.ID())
	if err != nil {
		t.Fatal(err)
	}
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		if err := syscall.Kill(pid, signal); err != nil {
			t.Fatal(err)
		}
		// A process that dies of the signal does so at once; the calls find a process that ends a moment later.
		for range 3 {
			if err := protocol.Ping(); err != nil {
				t.Fatalf("%s ended it: %v; only the host ends a plugin", signal, err)
			}
		}
	}
}
