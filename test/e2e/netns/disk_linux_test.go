package netns_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// disk is a small file system of its own in memory, which can be full and have room again.
type disk struct {
	t    *testing.T
	dir  string
	size int64
}

// newDisk mounts one of so many bytes on a folder, which is made, until the test ends.
func newDisk(t *testing.T, dir string, size int64) *disk {
	t.Helper()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	d := &disk{t: t, dir: dir, size: size}
	if err := unix.Mount("understudy-test", dir, "tmpfs", 0, d.options(size)); err != nil {
		t.Skipf("no file system can be mounted here: %v", err)
	}
	t.Cleanup(func() {
		// Detached: whoever still has a file open there keeps it until its end.
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Errorf("unmount %s: %v", dir, err)
		}
	})
	return d
}

func (d *disk) options(size int64) string { return fmt.Sprintf("size=%d,mode=0755", size) }

// fill makes the disk as small as what is on it.
func (d *disk) fill() {
	d.t.Helper()
	err := error(unix.EINVAL)
	// EINVAL: somebody has written since its size was asked for.
	for try := 0; errors.Is(err, unix.EINVAL) && try < 1000; try++ {
		var s unix.Statfs_t
		if err = unix.Statfs(d.dir, &s); err == nil {
			err = d.resize(int64(s.Blocks-s.Bfree) * s.Bsize)
		}
	}
	if err != nil {
		d.t.Fatalf("fill %s: %v", d.dir, err)
	}
}

// widen gives it its size back.
func (d *disk) widen() {
	d.t.Helper()
	if err := d.resize(d.size); err != nil {
		d.t.Fatalf("widen %s: %v", d.dir, err)
	}
}

func (d *disk) resize(size int64) error {
	return unix.Mount("", d.dir, "", unix.MS_REMOUNT, d.options(size))
}

// roomless returns nil when a node says that its mirror has no room on the disk. What the mirror itself frees meanwhile,
// say a log that it needs no more, is taken away, too.
func (f *field) roomless(node *cluster.Node, d volume) error {
	mirror := f.gates.status(node.ID).GetMirror()
	if strings.Contains(mirror.GetFault(), "no space left for the mirror in "+filepath.Join(node.Dir, "data")) {
		return nil
	}
	d.fill()
	return fmt.Errorf("it says %q of %q", mirror.GetFault(), mirror.GetStore())
}

// fullField is a field whose mirrors are on small disks.
type fullField struct {
	*field
	data map[string]*disk
	out  *disk
}

func newFullField(t *testing.T) *fullField {
	t.Helper()
	dir := folder(t)
	properties := steady(3)
	properties["cachesync.store"] = "disk"
	adapter := strings.Replace(cluster.Adapter(dir, cluster.AdapterOptions{}), "data/journal.log", "journal.log", 1)
	// What has an on-error has another output when the first one is full.
	adapter, _, _ = strings.Cut(adapter, "          on-error:")
	s := layOutWith(t, cluster.Options{Dir: dir, Nodes: 3, Properties: properties, Adapter: adapter, Journal: "journal.log"})
	f := &fullField{data: map[string]*disk{}, out: newDisk(t, s.Out, outSize)}
	for _, node := range s.Nodes {
		f.data[node.ID] = newDisk(t, filepath.Join(node.Dir, "data"), dataSize)
	}
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	f.field = observe(t, s)
	return f
}

// complaints are the lines, from number from on, in which a node says that a disk is full, and which.
func complaints(node *cluster.Node, from int, dir string) int {
	return len(slices.DeleteFunc(node.Log.Lines(from), func(line cluster.Line) bool {
		return line.Level == "INFO" || !strings.Contains(line.Raw, "no space left") || !strings.Contains(line.Raw, dir)
	}))
}

// TestDiskFull: the disks of the nodes are full, one after the other, and the one of the outputs. What needs room stops
// with an error that names the disk, what waits is not lost, and all goes on when there is room; nobody ends, and nobody
// else is promoted.
func TestDiskFull(t *testing.T) {
	needNetwork(t)
	f := newFullField(t)
	master := f.settled()
	pids, promotions := f.pids(), f.promoted()

	ofMaster := func(t *testing.T) {
		defer f.as(t)()
		d, from := f.data[master.ID], master.Log.Len()
		d.fill()
		f.eventually("the mirror has no room", func() error { return f.roomless(master, d) })
		f.eventually("it says so in its log, too", func() error {
			if complaints(master, from, d.dir) == 0 {
				return errors.New("it does not, or names no folder")
			}
			return nil
		})
		f.stands(master, d)
		d.widen()
		f.settled()
	}

	ofStandby := func(t *testing.T) {
		defer f.as(t)()
		standby := f.others(master)[0]
		d := f.data[standby.ID]
		d.fill()
		f.eventually("the mirror has no room", func() error { return f.roomless(standby, d) })
		f.eventually("the master goes on without it", func() error {
			if err := f.roomless(standby, d); err != nil {
				return err
			}
			if n := f.gates.status(master.ID).GetMirror().GetState().GetInSyncStandbys(); n != 1 {
				return fmt.Errorf("%d standbys in sync", n)
			}
			return nil
		})
		f.works()
		d.widen()
		f.settled()
	}

	ofOutputs := func(t *testing.T) {
		defer f.as(t)()
		from := master.Log.Len()
		f.out.fill()
		f.eventually("the master says which disk is full", func() error {
			f.out.fill()
			if n := complaints(master, from, f.Out); n < 2*pool {
				return fmt.Errorf("it has said so %d times", n)
			}
			return nil
		})
		f.out.widen()
		f.settled()
	}

	if !t.Run("master", ofMaster) || !t.Run("standby", ofStandby) || !t.Run("outputs", ofOutputs) {
		t.FailNow() // what comes after a disk that is still full says nothing
	}

	if now := f.promoted(); now != promotions {
		t.Errorf("%d promotions while disks were full", now-promotions)
	}
	for _, node := range f.Nodes {
		if node.PID() != pids[node.ID] || !node.Running() {
			t.Errorf("%s has not stayed in its process", node.ID)
		}
	}
	f.finish()
}

// as lets a subtest fail in place of the test, until the function that it returns is called.
func (f *field) as(t *testing.T) func() {
	parent := f.t
	f.t = t
	return func() { f.t = parent }
}

// stands sees that no message comes out any more, though more and more wait: those that were under way when the disk got
// full wait, too.
func (f *fullField) stands(master *cluster.Node, d *disk) {
	f.t.Helper()
	still := false
	var out, waiting int
	f.eventually("100 more files wait", func() error {
		if err := f.roomless(master, d); err != nil {
			still = false // The mirror has freed something, and goes on until that is full, too.
			return err
		}
		before := len(f.writes)
		f.read()
		now, err := f.Waiting()
		if err != nil {
			return err
		}
		if !still {
			still, out, waiting = len(f.writes) == before, len(f.writes), now
			return errors.New("what was under way comes out, or waits")
		}
		if now < waiting+100 {
			return fmt.Errorf("%d wait, %d did", now, waiting)
		}
		return nil
	})
	// One that was on its way to its name all the time needs nothing of the mirror before it has it.
	if f.read(); len(f.writes) > out+pool {
		f.t.Errorf("%d files came out while the disk was full", len(f.writes)-out)
	}
}

// works waits until 100 more files have come out.
func (f *field) works() {
	f.t.Helper()
	f.read()
	from := len(f.writes)
	f.eventually("100 more files come out", func() error {
		if f.read(); len(f.writes) < from+100 {
			return fmt.Errorf("%d have", len(f.writes)-from)
		}
		return nil
	})
}
