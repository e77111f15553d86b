package simulation_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/failedstore"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// disk is the real store of one node.
type disk struct {
	*failedstore.Store
	// edits is the result of the last search; nil after a change. The master searches once in each virtual second.
	edits map[string]time.Time
}

// memoryFolder is where Linux has a file system whose flushes cost nothing.
const memoryFolder = "/dev/shm"

type storedFile struct {
	path     string
	content  []byte
	modified time.Time
}

func newDisk(w *world, files []storedFile) *disk {
	dir, err := os.MkdirTemp(memoryFolder, "understudy-simulation-")
	if err != nil {
		dir = w.t.TempDir()
	}
	w.t.Cleanup(func() { w.must(os.RemoveAll(dir)) })
	for _, f := range files {
		path := filepath.Join(dir, f.path)
		w.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, f.content, 0o600), os.Chtimes(path, f.modified, f.modified)))
	}
	d := &disk{}
	d.Store, err = failedstore.Open(dir, failedstore.Limits{MaxMessages: 1000, MaxBytes: 1 << 30})
	w.must(err)
	return d
}

// all returns the stored messages with their payloads.
func (d *disk) all(w *world) []ports.Failed {
	list, err := d.List(w.t.Context())
	w.must(err)
	for i := range list {
		list[i], err = d.Get(w.t.Context(), list[i].MessageID)
		w.must(err)
	}
	return list
}

// store is a disk as one of its masters sees it. Reads take turns too, because Go runs other goroutines during a system call.
type store struct {
	*disk
	master *master
}

var errNodeGone = errors.New("the node has crashed")

func (s store) Put(ctx context.Context, f ports.Failed) error {
	w := s.master.world
	defer w.call(s.master, "store %s after %q: %s", f.MessageID, f.Step, f.Error)()
	if s.master.isDead() {
		return errNodeGone
	}
	checker{w}.checkFailure(&f)
	if _, known := s.Folder(f.MessageID); !known && w.isFull() {
		w.logf("the store is full")
		return ports.ErrStoreFull
	}
	w.note(stored, f.MessageID)
	s.edits = nil
	return s.disk.Put(ctx, f)
}

func (s store) Remove(ctx context.Context, id string) error {
	defer s.master.world.call(s.master, "unstore %s", id)()
	if s.master.isDead() {
		return errNodeGone
	}
	s.edits = nil
	return s.disk.Remove(ctx, id)
}

func (s store) Get(ctx context.Context, id string) (ports.Failed, error) {
	defer s.master.world.call(s.master, "read %s", id)()
	return s.disk.Get(ctx, id)
}

func (s store) List(ctx context.Context) ([]ports.Failed, error) {
	defer s.master.world.call(s.master, "list")()
	return s.disk.List(ctx)
}

func (s store) Index(ctx context.Context) (ports.FailedIndex, error) {
	defer s.master.world.call(s.master, "index")()
	return s.disk.Index(ctx)
}

func (s store) Edits(ctx context.Context) map[string]time.Time {
	w := s.master.world
	if w.Mutation == unseenEdits || s.master.isDead() {
		return nil
	}
	w.scheduler.await("edits", s.master.ctx.Done())
	defer w.lock()()
	if s.edits == nil {
		s.edits = s.disk.Edits(context.WithoutCancel(ctx))
	}
	return s.edits
}

// The next master has only the mirror's copy of a failed message.
func TestRetryAfterAHandoverBeginsWithTheOriginal(t *testing.T) {
	for service, again := range map[string]bool{"map": true, "call": false} {
		p := newGroupPlan(queue, service, 1)
		p.Seed, p.Events, p.Messages[0].Bad = 1, map[int]string{6: "handover"}, "producer"
		w := simulate(t, p)
		report(t, w)
		if trace := strings.Join(w.trace, "\n"); !strings.Contains(trace, "1:b store m00") || strings.Contains(trace, `2:a store m00 after ""`) != again {
			t.Errorf("after %s:\n%s", service, trace)
		}
	}
}
