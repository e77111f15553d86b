package store

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/loggroup"
	"github.com/understudy-ha/understudy/internal/logid"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

const (
	// defaultFileBytes is where Pebble begins to write a batch to its log and to a table, and stalls later writes until both are done.
	defaultFileBytes = 2 << 20
	// filesFormat is the format version that has added the files.
	filesFormat = 9
	fileSuffix  = ".payload"
	// copyBytes is the size of one write to a file.
	copyBytes = 256 << 10
)

// UseFormat sets the newest format version that all nodes support. Until it is 9, the store writes nothing that release 0.8.0 cannot read.
// It is safe for concurrent use.
func (s *Store) UseFormat(version uint32) { s.files.allowed.Store(version >= filesFormat) }

// fileRefs has the files of one generation, by the ids of their messages.
type fileRefs map[string]*filedPayload

// filedPayload is a payload in files. content is shared with the table.
type filedPayload struct {
	record  *mirrorv1.StoredPayload
	content []byte
}

// files returns none for nil.
func (p *filedPayload) files() []*mirrorv1.StoredFile {
	switch {
	case p == nil:
		return nil
	case p.record.GetOriginal() == nil:
		return []*mirrorv1.StoredFile{p.record.GetFile()}
	}
	return []*mirrorv1.StoredFile{p.record.GetFile(), p.record.GetOriginal()}
}

// originalIn returns the file of p that has the original of the next payload, and the place of that in next. p and the file may be nil.
func (p *filedPayload) originalIn(next []byte) (file *mirrorv1.StoredFile, at uint64) {
	if p == nil {
		return nil, 0
	}
	excerpt, file := loggroup.FindOriginal(next, p.content), cmp.Or(p.record.GetOriginal(), p.record.GetFile())
	if uint64(excerpt.From) != p.record.GetOriginalAt() || uint64(excerpt.Length) != file.GetSize() || excerpt.Length == 0 {
		return nil, 0
	}
	return file, uint64(excerpt.At)
}

// payloadFiles keeps each large payload in a file, where it is written once and not compressed. A file is durable before the record that
// names it, and is removed only when the deletion of that record is durable. So a crash can leave a file without a record, which the next
// Load removes, but no record without its file. Store.Preload writes such a file ahead of its change.
type payloadFiles struct {
	disk *disk
	// least is Options.FileBytes.
	least   int
	allowed atomic.Bool
	// preloads are the files that no record names yet.
	preloads preloads

	// The fields below are guarded by Store.writing.

	// obsolete are the files whose records the next durable commit deletes.
	obsolete []*mirrorv1.StoredFile
	// marked is set while filesMarker exists, and unsynced while the folder has new files that are not durable.
	marked, unsynced bool
}

// takes reports whether a payload belongs into a file.
func (f *payloadFiles) takes(payload []byte) bool {
	return len(payload) >= cmp.Or(f.least, defaultFileBytes) && f.allowed.Load()
}

// takesAny reports whether changes have such a payload.
func (f *payloadFiles) takesAny(changes []ledger.Change) bool {
	return slices.ContainsFunc(changes, func(c ledger.Change) bool { return c.Payload && c.Entry != nil && f.takes(c.Entry.Payload) })
}

func fileName(ref *mirrorv1.StoredFile) string {
	return fmt.Sprintf("%016x%s", ref.GetName(), fileSuffix)
}

// extendChecksum returns the CRC-32C of data, after bytes that have the checksum before.
func extendChecksum(before uint32, data []byte) uint32 {
	return crc32.Update(before, crc32.MakeTable(crc32.Castagnoli), data)
}

// put returns the files of a payload that replaces old, which may be nil. It writes a file unless one was preloaded. That file is durable
// after sync.
func (f *payloadFiles) put(id string, payload []byte, old *filedPayload) (*filedPayload, error) {
	if !f.marked {
		if err := f.disk.addMarker(filesMarker); err != nil {
			return nil, err
		}
		f.marked = true
	}
	f.unsynced = true
	if preloaded := f.preloads.take(id, payload, old); preloaded != nil {
		return preloaded, nil
	}
	filed := newFiledPayload(payload, old)
	file, err := f.disk.Create(f.path(filed.record.GetFile()), vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	return filed, filed.writeTo(file)
}

func (f *payloadFiles) path(ref *mirrorv1.StoredFile) string {
	return f.disk.PathJoin(f.disk.path, fileName(ref))
}

// newFiledPayload names a new file for a payload that replaces old, which may be nil. The file leaves out an original that old has.
func newFiledPayload(payload []byte, old *filedPayload) *filedPayload {
	original, at := old.originalIn(payload)
	file := &mirrorv1.StoredFile{Name: rand.Uint64(), Size: uint64(len(payload)) - original.GetSize()}
	return &filedPayload{record: &mirrorv1.StoredPayload{File: file, Original: original, OriginalAt: at}, content: payload}
}

// writeTo fills, syncs and closes the new file, and sets its checksum.
func (p *filedPayload) writeTo(file vfs.File) error {
	ref, at := p.record.GetFile(), p.record.GetOriginalAt()
	buffer := make([]byte, min(ref.Size, copyBytes)) // a vfs.File may change what it is given
	for _, part := range [...][]byte{p.content[:at], p.content[at+p.record.GetOriginal().GetSize():]} {
		for piece := range slices.Chunk(part, copyBytes) {
			copied := buffer[:copy(buffer, piece)]
			ref.Checksum = extendChecksum(ref.Checksum, copied)
			if _, err := file.Write(copied); err != nil {
				return errors.Join(err, file.Close())
			}
		}
	}
	return errors.Join(file.Sync(), file.Close())
}

// sync makes the names of the new files durable.
func (f *payloadFiles) sync() error {
	if !f.unsynced {
		return nil
	}
	f.unsynced = false
	return f.disk.syncFolder()
}

// load sets the content of a payload.
func (f *payloadFiles) load(p *filedPayload) (err error) {
	if p.content, err = f.read(p.record.GetFile()); err != nil || p.record.GetOriginal() == nil {
		return err
	}
	original, err := f.read(p.record.GetOriginal())
	if err != nil {
		return err
	}
	at := p.record.GetOriginalAt()
	if at > uint64(len(p.content)) {
		return errors.New("its original is outside the payload")
	}
	p.content = slices.Concat(p.content[:at], original, p.content[at:])
	return nil
}

// read returns the content of a file, or an error if it is not what was written.
func (f *payloadFiles) read(ref *mirrorv1.StoredFile) ([]byte, error) {
	name := fileName(ref)
	file, err := f.disk.Open(f.path(ref))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("the file %s is missing", name)
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	payload := make([]byte, ref.GetSize())
	if _, err := io.ReadFull(file, payload); err != nil {
		return nil, fmt.Errorf("the file %s: %w", name, err)
	}
	if extendChecksum(0, payload) != ref.GetChecksum() {
		return nil, fmt.Errorf("the file %s has a wrong checksum", name)
	}
	return payload, nil
}

// discard makes the files of a generation obsolete.
func (f *payloadFiles) discard(refs fileRefs) {
	for _, p := range refs {
		f.replace(p, nil)
	}
}

// replace makes the files of old obsolete, except those that next has too. Either may be nil.
func (f *payloadFiles) replace(old, next *filedPayload) {
	for _, file := range old.files() {
		if !slices.Contains(next.files(), file) {
			f.obsolete = append(f.obsolete, file)
		}
	}
}

// removeObsolete is called after each durable commit.
func (f *payloadFiles) removeObsolete() {
	for _, ref := range f.obsolete {
		f.remove(fileName(ref))
	}
	f.obsolete = nil
}

// removeOthers removes all files but these, and the marker if there are none.
func (f *payloadFiles) removeOthers(refs fileRefs) error {
	names, err := f.disk.FS.List(f.disk.path)
	if err != nil {
		return err
	}
	kept := map[string]bool{filesMarker: len(refs) > 0}
	for _, p := range refs {
		for _, file := range p.files() {
			kept[fileName(file)] = true
		}
	}
	for _, name := range names {
		if !kept[name] && (name == filesMarker || strings.HasSuffix(name, fileSuffix)) {
			f.remove(name)
		}
	}
	f.marked = len(refs) > 0
	return nil
}

// remove only logs a failure, because the next Load tries again.
func (f *payloadFiles) remove(name string) {
	path := f.disk.PathJoin(f.disk.path, name)
	if err := f.disk.timed(func() error { return f.disk.Remove(path) }); err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.disk.log.Warn("mirror: could not remove a file that is no longer needed", "path", path, "error", err)
	}
}

// loadFileRefs returns the files of the current generation, without their content.
func (s *Store) loadFileRefs() (fileRefs, error) {
	records, err := s.walk(keyFile)
	if err != nil {
		return nil, err
	}
	defer records.Close()
	refs := fileRefs{}
	for records.First(); records.Valid(); records.Next() {
		id, ref := string(records.Key()[9:]), &mirrorv1.StoredPayload{}
		if err := ref.UnmarshalVT(records.Value()); err != nil {
			return nil, fmt.Errorf("the file of message %q: %w", logid.Of(id), err)
		}
		refs[id] = &filedPayload{record: ref}
	}
	return refs, records.Error()
}
