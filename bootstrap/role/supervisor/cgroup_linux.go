package supervisor

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// cgroup is a control group (version 2) that contains a program and all its descendants. The zero value means no control group.
type cgroup struct{ dir string }

func (c cgroup) usable() bool { return c.dir != "" }

// forRun creates a child group of c for one run. A killed group cannot be reused: since Linux 6.14, a process started in it is killed too.
func (c cgroup) forRun() (*os.File, error) {
	dir, err := os.MkdirTemp(c.dir, "run-")
	if err != nil {
		return nil, err
	}
	return os.OpenFile(dir, unix.O_DIRECTORY|os.O_RDONLY, 0)
}

// attributes makes a process start in a control group (nil for its parent's) and in a new session, and be killed when the thread that
// started it exits.
func attributes(group *os.File) *syscall.SysProcAttr {
	attr := &syscall.SysProcAttr{Setsid: true, Pdeathsig: unix.SIGKILL}
	if group != nil {
		attr.UseCgroupFD, attr.CgroupFD = true, int(group.Fd())
	}
	return attr
}

// kill kills everything in the group at once.
func (c cgroup) kill() {
	if c.usable() {
		// Kernels before 5.14 lack this file; the caller also kills the processes individually.
		_ = os.WriteFile(filepath.Join(c.dir, "cgroup.kill"), []byte("1"), 0)
	}
}

// populated reports whether a process is in the group.
func (c cgroup) populated() bool {
	if !c.usable() {
		return false
	}
	events, err := os.ReadFile(filepath.Join(c.dir, "cgroup.events"))
	return err == nil && bytes.Contains(events, []byte("populated 1"))
}

// sweep kills the remaining processes in the group, such as those moved there from outside, and waits a limited time for them to exit.
func (c cgroup) sweep() {
	for patience := 100; patience > 0 && c.populated(); patience-- {
		c.kill()
		time.Sleep(killEvery)
	}
}

// makeCgroup creates a child of this process's control group.
func makeCgroup(name string) (cgroup, error) {
	parent, err := ownCgroup()
	if err != nil {
		return cgroup{}, err
	}
	dir := filepath.Join(parent, name)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return cgroup{}, err
	}
	return cgroup{dir: dir}, nil
}

// remove deletes the group and the groups of its runs, which must be empty.
func (c cgroup) remove() {
	if !c.usable() {
		return
	}
	c.removeRuns()
	removeGroup(c.dir)
}

func (c cgroup) removeRuns() {
	runs, _ := filepath.Glob(filepath.Join(c.dir, "run-*"))
	for _, dir := range runs {
		removeGroup(dir)
	}
}

func removeGroup(dir string) {
	// The group stays busy for a moment after its last process has exited.
	for patience := 50; patience > 0; patience-- {
		if err := os.Remove(dir); err == nil || !errors.Is(err, unix.EBUSY) {
			return
		}
		time.Sleep(killEvery)
	}
}

// removeOldCgroups empties and deletes the groups left by a node that was killed together with its shim.
func removeOldCgroups(prefix string) {
	parent, err := ownCgroup()
	if err != nil {
		return
	}
	old, _ := filepath.Glob(filepath.Join(parent, prefix+"*"))
	for _, dir := range old {
		c := cgroup{dir: dir}
		c.sweep()
		c.remove()
	}
}

// ownCgroup returns the directory of this process's control group.
func ownCgroup() (string, error) {
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return "", err
	}
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	for entry := range strings.Lines(string(own)) {
		if path, ok := strings.CutPrefix(strings.TrimSuffix(entry, "\n"), "0::"); ok {
			return findCgroup(mounts, path)
		}
	}
	return "", errors.New("this process is in no control group of version 2")
}

// findCgroup maps a group's path to a directory. Fields 4 and 5 of a mountinfo line are the root of the mount and the mount point.
func findCgroup(mountinfo []byte, path string) (string, error) {
	lines := bufio.NewScanner(bytes.NewReader(mountinfo))
	for lines.Scan() {
		before, after, found := strings.Cut(lines.Text(), " - ")
		fields := strings.Fields(before)
		if !found || len(fields) < 5 || !strings.HasPrefix(after, "cgroup2 ") {
			continue
		}
		if below, err := filepath.Rel(fields[3], path); err == nil && filepath.IsLocal(below) {
			return filepath.Join(fields[4], below), nil
		}
	}
	return "", fmt.Errorf("control group %s is not mounted", path)
}
