//go:build unix

package shimlock_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/understudy-ha/understudy/internal/shimlock"
)

func TestReleased(t *testing.T) {
	dir := t.TempDir()
	expect := func(when string, want bool) {
		t.Helper()
		if got, err := shimlock.Released(dir); got != want || err != nil {
			t.Errorf("%s: Released = %v, %v; want %v", when, got, err, want)
		}
	}
	expect("without files", true)
	for _, name := range []string{shimlock.Program, shimlock.Jobs, shimlock.Role} {
		f, err := os.Create(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
			t.Fatal(err)
		}
		expect(name+" is locked", false)
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		expect(name+" is closed", true)
	}
}
