package failedstore

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/internal/osfile"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// Put implements ports.FailedStore. A new message is written without the lock, so that its flushes delay neither lists nor other messages.
func (s *Store) Put(ctx context.Context, f ports.Failed) error {
	content, size, err := s.updateOrAdmit(f)
	if err != nil || content == nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	temporary, err := s.writeTemporary(content)
	if err != nil {
		return fmt.Errorf("failed-message store: message %s: %w", f.MessageID, err)
	}
	name, err := s.publish(f, temporary, size)
	if name == "" {
		return errors.Join(err, os.RemoveAll(temporary))
	}
	if err := durable.SyncFolder(s.dir); err != nil { // it may not survive, so it must not count as kept
		s.mu.Lock()
		defer s.mu.Unlock()
		s.forgetLocked(name)
		return fmt.Errorf("failed-message store: message %s: %w", f.MessageID, errors.Join(err, os.RemoveAll(filepath.Join(s.dir, name))))
	}
	return nil
}

// updateOrAdmit changes a message that is stored already. For a new one it returns the files, if the store has room for them.
func (s *Store) updateOrAdmit(f ports.Failed) (content []file, size int64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, found, err := s.updateIfFoundLocked(f); found || err != nil {
		return nil, 0, err
	}
	if content, err = files(f); err != nil {
		return nil, 0, fmt.Errorf("failed-message store: message %s: %w", f.MessageID, err)
	}
	for _, c := range content {
		size += int64(len(c.content))
	}
	return content, size, s.checkRoomLocked(size)
}

// publish gives a temporary folder the name of its message, and returns that name. It returns "" if the folder was not used, because other
// calls have stored the message or filled the store meanwhile.
func (s *Store) publish(f ports.Failed, temporary string, size int64) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	name, found, err := s.updateIfFoundLocked(f)
	if found || err != nil {
		return "", err
	}
	if err := s.checkRoomLocked(size); err != nil {
		return "", err
	}
	if err := osfile.Rename(temporary, filepath.Join(s.dir, name)); err != nil {
		return "", fmt.Errorf("failed-message store: message %s: %w", f.MessageID, err)
	}
	s.noteLocked(name, size)
	return name, nil
}

// updateIfFoundLocked is findLocked, and changes the message if it is found.
func (s *Store) updateIfFoundLocked(f ports.Failed) (name string, found bool, err error) {
	if name, found, err = s.findLocked(f.MessageID); err == nil {
		err = s.notePutLocked(f.MessageID, !found)
	}
	switch {
	case err != nil || !found:
	case f.Replace:
		err = s.replaceLocked(name, f)
	default:
		err = s.updateLocked(name, f)
	}
	return name, found, err
}

// checkRoomLocked returns ports.ErrStoreFull if a new message of this size exceeds a limit.
func (s *Store) checkRoomLocked(size int64) error {
	if s.fullLocked(size) {
		_ = s.refreshLocked() // an operator may have removed some by hand; after an error the old numbers count
	}
	switch {
	case len(s.sizes) >= s.limits.MaxMessages:
		return fmt.Errorf("%w: it has %d messages, failed.max-messages is %d: retry or drop some, or raise the limit (%s)",
			ports.ErrStoreFull, len(s.sizes), s.limits.MaxMessages, s.dir)
	case s.total+size > s.limits.MaxBytes:
		return fmt.Errorf("%w: it has %d bytes, this message %d, failed.max-size is %d: retry or drop some, or raise the limit (%s)",
			ports.ErrStoreFull, s.total, size, s.limits.MaxBytes, s.dir)
	}
	return nil
}

// writeTemporary writes the files of a message durably into a folder with a temporary name.
func (s *Store) writeTemporary(content []file) (string, error) {
	temporary := filepath.Join(s.dir, temporaryPrefix+rand.Text())
	err := os.Mkdir(temporary, 0o700)
	for _, c := range content {
		if err != nil {
			break
		}
		err = s.write(filepath.Join(temporary, c.name), c)
	}
	if err == nil {
		err = durable.SyncFolder(temporary)
	}
	if err != nil {
		return "", errors.Join(err, os.RemoveAll(temporary))
	}
	return temporary, nil
}

// updateLocked notes that a message has failed again.
func (s *Store) updateLocked(name string, f ports.Failed) error {
	old, err := s.record(name)
	if err != nil {
		return fmt.Errorf("failed-message store: message %s: %w", f.MessageID, err)
	}
	r := newRecord(f)
	r.Step, r.Batches, r.Parts, r.Received, r.Source, r.Forms = old.Step, old.Batches, old.Parts, old.Received, old.Source, old.Forms
	r.Envelope = withPastOf(old.Envelope, f.Payload)
	r.Receipt = cmp.Or(r.Receipt, old.Receipt)
	r.PossibleDuplicate = r.PossibleDuplicate || old.PossibleDuplicate
	r.Checksums = old.Checksums
	if err := s.rewriteLocked(name, &r); err != nil {
		return fmt.Errorf("failed-message store: message %s: %w", f.MessageID, err)
	}
	return nil
}

// withPastOf adds the flow.Past in the payload of a later attempt to a stored envelope.
func withPastOf(stored string, payload []byte) string {
	var attempt mirrorv1.Payload
	e, err := flow.ParseEnvelope([]byte(stored))
	if stored == "" || err != nil || proto.Unmarshal(payload, &attempt) != nil {
		return stored
	}
	later, _ := flow.ParseEnvelope(attempt.GetEnvelope()) // a damaged one adds nothing
	e.Past = e.With(later.Past)
	return string(e.Encode())
}

// rewriteLocked replaces the record of a message, unless that would hide damage. The file keeps its time, see editedAt.
func (s *Store) rewriteLocked(name string, r *record) error {
	dir := filepath.Join(s.dir, name)
	old, err := r.readChecked(dir, recordFile)
	if err != nil {
		return err
	}
	status, err := r.status(old.modified)
	for _, c := range status {
		if err == nil {
			err = s.replace(dir, c)
		}
	}
	s.noteLocked(name, sizeOf(dir))
	return cmp.Or(err, durable.SyncFolder(dir))
}

// replace puts a file into the place of another one, whole.
func (s *Store) replace(dir string, c file) error {
	temporary := filepath.Join(dir, temporaryPrefix+rand.Text())
	err := s.write(temporary, c)
	if err == nil {
		err = osfile.Rename(temporary, filepath.Join(dir, c.name))
	}
	if err != nil {
		return errors.Join(err, removeFile(temporary))
	}
	return nil
}

func removeFile(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (s *Store) write(path string, c file) error {
	f, err := s.create(path)
	if err != nil {
		return err
	}
	_, err = f.Write(c.content)
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	_ = os.Chtimes(path, time.Time{}, c.modified) // if the file system refuses, protectEdits records the time that the file has
	return err
}
