package host_test

import (
	"bytes"
	"os"
	"os/exec"
	"strconv"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/role/host"
)

// tableSize is for how many descriptors the kernel has made room in this process.
func tableSize(t *testing.T) int {
	t.Helper()
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := bytes.Cut(status, []byte("\nFDSize:"))
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	size, err := strconv.Atoi(string(bytes.TrimSpace(line)))
	if err != nil {
		t.Fatal(err)
	}
	return size
}

// TestGrowDescriptors runs in a process of its own: a table never shrinks.
func TestGrowDescriptors(t *testing.T) {
	const own, listener = "UNDERSTUDY_TEST_GROW", 1023
	if os.Getenv(own) == "" {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestGrowDescriptors$")
		cmd.Env = append(os.Environ(), own+"=1")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	before := tableSize(t)
	if before > listener {
		t.Skip("another test had a high descriptor open when this process began: there was room from the start")
	}
	host.GrowDescriptors()
	if after := tableSize(t); after <= listener {
		t.Errorf("room for %d descriptors, and then for %d", before, after)
	}
	if _, err := os.Lstat("/proc/self/fd/" + strconv.Itoa(listener)); err == nil {
		t.Error("a descriptor was left open")
	}
}
