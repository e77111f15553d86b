package loader_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/understudy-ha/understudy/bootstrap/internal/closeorder"
	"github.com/understudy-ha/understudy/bootstrap/node/loader"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// handle is a process that cannot be mistaken for another that has its number later.
type handle int

func handleOf(t *testing.T, pid int) handle {
	t.Helper()
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		t.Fatalf("pid %d: %v", pid, err)
	}
	t.Cleanup(func() { _ = unix.Close(fd) })
	return handle(fd)
}

// mustDie waits for the end of the process.
func (h handle) mustDie(t *testing.T) {
	t.Helper()
	for {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(h), Events: unix.POLLIN}}, 30_000)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if n != 1 {
			t.Fatal("the process lives")
		}
		return
	}
}

// A host that is killed takes its plugins with it, and what they have started: also one that stands still, and one behind a
// script that waits for it.
func TestNoOrphans(t *testing.T) {
	for _, how := range []string{"plain", "frozen", "wrapped"} {
		t.Run(how, func(t *testing.T) {
			dir := lib(t, "actor")
			if how == "wrapped" {
				inner, script := filepath.Join(t.TempDir(), "actor"), filepath.Join(dir, "actor")
				if err := errors.Join(os.Rename(script, inner), os.WriteFile(script, []byte("#!/bin/sh\n"+inner+"\necho done\n"), 0o755)); err != nil {
					t.Fatal(err)
				}
			}
			host := exec.Command(os.Args[0])
			host.Env = append(os.Environ(), "LOADER_TEST_HOST_OF="+dir, "TMPDIR="+shortDir(t)) // it leaves its sockets
			host.Stderr = os.Stderr
			// As under a service manager. The kernel wakes a frozen group only if it is adopted from outside its session, and the test
			// may run below a process that adopts orphans.
			host.SysProcAttr = &unix.SysProcAttr{Setsid: true}
			stdout, err := host.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			stdin, err := host.StdinPipe()
			if err != nil {
				t.Fatal(err)
			}
			defer stdin.Close()
			if err := host.Start(); err != nil {
				t.Fatal(err)
			}
			var plugin, child int
			if _, err := fmt.Fscan(stdout, &plugin, &child); err != nil {
				t.Fatal(err)
			}
			orphans := []handle{handleOf(t, plugin), handleOf(t, child)}
			if how == "frozen" {
				group, err := unix.Getpgid(plugin)
				if err == nil {
					err = unix.Kill(-group, unix.SIGSTOP)
				}
				if err != nil {
					t.Fatal(err)
				}
				for !stopped(t, plugin) {
					runtime.Gosched()
				}
			}
			if err := host.Process.Kill(); err != nil {
				t.Fatal(err)
			}
			for _, orphan := range orphans {
				orphan.mustDie(t)
			}
			_ = host.Wait()
		})
	}
}

// A host that is killed while it starts a plugin leaves nothing either: the guard is there before the plugin can start anything.
func TestGuardIsFirst(t *testing.T) {
	dir := t.TempDir()
	const script = "#!/bin/sh\nread -r _ _ _ _ group _ </proc/$$/stat\ncat /proc/$group/cmdline >&2\n"
	if err := os.WriteFile(filepath.Join(dir, "early"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	if _, err := open(t, loader.Options{Dir: dir, Checksums: loader.Off}).Launch(t.Context(), "early"); err == nil || !strings.Contains(err.Error(), "guard of") {
		t.Errorf("the first of its group: %v", err)
	}
}

// The parent-death signal hangs on the thread that started the plugin, which must not be the caller's.
func TestPluginOutlivesTheThreadOfItsLaunch(t *testing.T) {
	library := open(t, loader.Options{Dir: lib(t, "actor"), Checksums: loader.Off})
	type launched struct {
		plugin *loader.Plugin
		thread int
	}
	done := make(chan launched)
	var launcher func()
	launcher = func() {
		runtime.LockOSThread() // and never unlocked: the thread ends with this goroutine
		if unix.Gettid() == os.Getpid() {
			go launcher() // Go never ends the first thread
			return
		}
		p, err := library.Launch(t.Context(), "actor")
		if err != nil {
			t.Error(err)
		}
		done <- launched{p, unix.Gettid()}
	}
	go launcher()
	got := <-done
	if t.Failed() {
		return
	}
	p := got.plugin
	for unix.Tgkill(os.Getpid(), got.thread, 0) == nil {
		runtime.Gosched()
	}
	if err := act(t.Context(), t, p, "nothing"); err != nil {
		t.Error(err)
	}
}

// What a plugin has started goes with it, whether it is stopped or dies.
func TestGroupIsEnded(t *testing.T) {
	library := open(t, loader.Options{Dir: lib(t, "actor"), Checksums: loader.Off})
	for _, end := range []string{"stop", "exit"} {
		p := launch(t, library, "actor")
		var child *contract.VetoError
		if err := act(t.Context(), t, p, "child"); !errors.As(err, &child) {
			t.Fatal(err)
		}
		pid, err := strconv.Atoi(child.Reason)
		if err != nil {
			t.Fatal(err)
		}
		grandchild := handleOf(t, pid)
		if end == "stop" {
			err = p.Stop(t.Context())
		} else if act(t.Context(), t, p, "exit") == nil {
			t.Error("it did not exit")
		}
		if err != nil {
			t.Error(err)
		}
		grandchild.mustDie(t)
	}
}

// A plugin that is frozen cannot hold the host up.
func TestStopOfAFrozenPlugin(t *testing.T) {
	p := launch(t, open(t, loader.Options{Dir: lib(t, "good"), Checksums: loader.Off}), "good")
	if err := unix.Kill(p.PID, unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	for !stopped(t, p.PID) { // the signal takes its time
		runtime.Gosched()
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := p.Stop(ctx); err == nil {
		t.Error("a frozen plugin answered")
	}
	<-p.Exited()
}

// stopped reports whether every thread of a process stands still.
func stopped(t *testing.T, pid int) bool {
	t.Helper()
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	if err != nil || len(threads) == 0 {
		t.Fatalf("the threads of %d: %v", pid, err)
	}
	for _, thread := range threads {
		stat, err := os.ReadFile(thread)
		if err != nil || !strings.Contains(string(stat), ") T ") {
			return false
		}
	}
	return true
}

// The end of standard input reports a crash of the host, so the kernel must close it before the files that are slow to close.
func TestStandardInputClosesEarly(t *testing.T) {
	p, err := open(t, loader.Options{Dir: lib(t, "actor"), Checksums: loader.Off}).Launch(t.Context(), "actor")
	if err != nil {
		t.Fatal(err)
	}
	stdin, err := os.Readlink(fmt.Sprintf("/proc/%d/fd/0", p.PID))
	if err != nil {
		t.Fatal(err)
	}
	hasDuplicate := func() bool {
		for fd := closeorder.Connection; fd < closeorder.Listener; fd++ {
			if file, _ := os.Readlink("/proc/self/fd/" + strconv.Itoa(fd)); file == stdin {
				return true
			}
		}
		return false
	}
	for deadline := time.Now().Add(startTimeout); !hasDuplicate(); { // the launch does not wait for it
		if time.Now().After(deadline) {
			t.Fatal("standard input has no high descriptor")
		}
	}
	p.Kill("the test")
	<-p.Exited()
	if hasDuplicate() {
		t.Error("the high descriptor outlives the plugin")
	}
}
