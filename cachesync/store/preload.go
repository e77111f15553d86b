package store

import (
	"bytes"
	"fmt"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/understudy-ha/understudy/cachesync"
)

// preloadSyncBytes is how much of a preload is written between two syncs. The sync of a commit may queue behind that much.
const preloadSyncBytes = 4 << 20

var _ cachesync.PreloadStore = (*Store)(nil)

// Preload implements cachesync.PreloadStore. It writes the file that the change would write, and that change then only names it. If the
// process crashes before, the next Load removes the file. A payload that would get no file is ignored.
func (s *Store) Preload(messageID string, payload []byte) (discard func(), err error) {
	if !s.files.takes(payload) {
		return func() {}, nil
	}
	s.writing.Lock()
	old := s.fileRefs[messageID]
	s.writing.Unlock()

	filed := newFiledPayload(payload, old)
	name := fileName(filed.record.GetFile())
	file := &preloadFile{disk: s.disk}
	err = s.disk.timed(func() (err error) {
		file.File, err = s.disk.FS.Create(s.files.path(filed.record.GetFile()), vfs.WriteCategoryUnspecified)
		return err
	})
	if err == nil {
		err = filed.writeTo(file)
	}
	if err != nil {
		s.files.remove(name)
		return nil, fmt.Errorf("write the mirror's store %s: %w", s.path, err)
	}
	s.files.preloads.add(messageID, filed)
	return func() {
		if s.files.preloads.remove(filed) {
			s.files.remove(name)
		}
	}, nil
}

// preloadFile is a file that nothing depends on yet. Unlike a diskFile, it returns every error, and does not wait for space.
type preloadFile struct {
	vfs.File
	disk     *disk
	unsynced int
}

// Write implements vfs.File.
func (f *preloadFile) Write(data []byte) (n int, err error) {
	err = f.disk.timed(func() error {
		written, err := f.File.Write(data[n:])
		n += written
		return err
	})
	f.unsynced += n
	if err != nil || f.unsynced < preloadSyncBytes {
		return n, err
	}
	return n, f.Sync()
}

// Sync implements vfs.File.
func (f *preloadFile) Sync() error {
	f.unsynced = 0
	return f.disk.timed(f.File.Sync)
}

// preloads has the synced files that no record names yet, each with the id of its message. It is safe for concurrent use.
type preloads struct {
	mu    sync.Mutex
	files map[*filedPayload]string
}

func (p *preloads) add(id string, filed *filedPayload) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.files == nil {
		p.files = map[*filedPayload]string{}
	}
	p.files[filed] = id
}

// remove reports whether a file was still there.
func (p *preloads) remove(filed *filedPayload) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, found := p.files[filed]
	delete(p.files, filed)
	return found
}

// take removes and returns the files of a payload that replaces old, or nil. A preload whose original is no longer among the files of
// old is useless, because that file may have been removed.
func (p *preloads) take(id string, payload []byte, old *filedPayload) *filedPayload {
	p.mu.Lock()
	defer p.mu.Unlock()
	for filed, owner := range p.files {
		original := filed.record.GetOriginal()
		isWhole := original == nil || slices.Contains(old.files(), original)
		if owner == id && isWhole && bytes.Equal(filed.content, payload) {
			delete(p.files, filed)
			return filed
		}
	}
	return nil
}
