package netns_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// volume is a disk that can be full.
type volume interface {
	fill()
	widen()
}

// ext4Disk is a real file system on a loop device. Unlike a disk in memory, it can lose what was not synced.
type ext4Disk struct {
	t          *testing.T
	dir, image string
}

// newExt4Disk mounts one on a folder, which is made, until the test ends.
func newExt4Disk(t *testing.T, dir string, size int64) *ext4Disk {
	t.Helper()
	if _, err := exec.LookPath("mkfs.ext4"); err != nil {
		t.Skip("no mkfs.ext4 command: apt-get install e2fsprogs")
	}
	d := &ext4Disk{t: t, dir: dir, image: dir + ".img"}
	d.must(os.MkdirAll(dir, 0o755))
	d.must(command("mkfs.ext4", "-q", "-m", "0", "-b", "4096", d.image, fmt.Sprint(size>>10, "k")))
	if err := d.mount(); err != nil {
		t.Skipf("no loop device can be mounted here: %v", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Errorf("unmount %s: %v", dir, err)
		}
	})
	return d
}

func command(name string, args ...string) error {
	if out, err := exec.CommandContext(context.Background(), name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %q: %w: %s", name, args, err, out)
	}
	return nil
}

func (d *ext4Disk) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatalf("disk %s: %v", d.dir, err)
	}
}

func (d *ext4Disk) mount() error { return command("mount", "-o", "loop", d.image, d.dir) }

func (d *ext4Disk) path(name string) string { return filepath.Join(d.dir, name) }

// fill takes all free blocks.
func (d *ext4Disk) fill() {
	d.t.Helper()
	filler, err := os.OpenFile(d.path("filler"), os.O_CREATE|os.O_WRONLY, 0o600)
	d.must(err)
	defer filler.Close()
	info, err := filler.Stat()
	d.must(err)
	// A call that fails keeps the blocks that it has got.
	if err := unix.Fallocate(int(filler.Fd()), 0, info.Size(), 2*dataSize); !errors.Is(err, unix.ENOSPC) {
		d.t.Fatalf("fill %s: %v", d.dir, err)
	}
}

func (d *ext4Disk) widen() { d.must(os.Remove(d.path("filler"))) }

// shutdownIoctl is EXT4_IOC_SHUTDOWN. With noLogFlush it stops the file system without writing its journal or any data.
const (
	shutdownIoctl = 0x8004587d
	noLogFlush    = 2
)

// cut stops the disk as a power cut does. It first writes a file without syncing it, by which restore checks the loss.
func (d *ext4Disk) cut() {
	d.t.Helper()
	d.must(os.WriteFile(d.path("unsynced"), []byte("lost"), 0o600))
	dir, err := os.Open(d.dir)
	d.must(err)
	defer dir.Close()
	d.must(unix.IoctlSetPointerInt(int(dir.Fd()), shutdownIoctl, noLogFlush))
}

// restore mounts what had reached the disk, and reports whether the unsynced file was lost. It mounts a copy of the image, because
// another mount namespace may keep the stopped file system alive.
func (d *ext4Disk) restore() (lost bool) {
	d.t.Helper()
	d.must(command("cp", "--sparse=always", d.image, d.image+".new"))
	d.must(unix.Unmount(d.dir, unix.MNT_DETACH))
	d.must(os.Rename(d.image+".new", d.image))
	d.must(d.mount())
	content, _ := os.ReadFile(d.path("unsynced"))
	d.must(os.RemoveAll(d.path("unsynced")))
	return string(content) != "lost"
}

const powerLoss = "power loss of all nodes"

// cutsPower stops all nodes and their disks at once. The input and output folders stand for other machines, and keep their power.
func (c *chaos) cutsPower(master, _ *cluster.Node) func() {
	// While their output disk is full, acknowledged requests stay in flight, where only the mirror has them.
	posted := c.outs[slices.IndexFunc(c.outs, func(d *disk) bool { return d.dir == c.posted })]
	posted.fill()
	defer posted.widen()
	filled := time.Now()
	c.eventually("acknowledged requests are in flight", func() error {
		for _, w := range c.gates.statusSince(master.ID, filled).GetWorkflows() {
			if w.GetId() == "requests" && w.GetInFlight() >= pool {
				return nil
			}
		}
		if status := c.gates.status(master.ID); status != nil && !cluster.Leads(status) {
			master = c.leads(c.Nodes)
		}
		return errors.New("too few are")
	})
	if err := c.PowerOff(func() {
		for _, d := range c.powered {
			d.cut()
		}
	}); err != nil {
		c.t.Fatal(err)
	}
	lost := false
	for _, d := range c.powered {
		lost = d.restore() || lost // Writeback may save one of the files by chance.
	}
	if !lost {
		c.t.Fatal("unsynced data has survived the power loss on every disk, so the fault proves nothing")
	}
	return func() {
		for _, node := range c.Nodes {
			c.replaced[node.ID] = true
			c.start(node)
		}
	}
}
