package failedstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/internal/osfile"
)

// replacedPrefix is on the name of a message's folder while a new one is written in its place. Readers skip it like any temporary folder.
const replacedPrefix = temporaryPrefix + "old-"

// replaceLocked replaces a message with its payload. The limits do not apply: the message has its place already. After a crash, Open finds
// the old folder or the new one.
func (s *Store) replaceLocked(name string, f ports.Failed) error {
	content, err := files(f)
	if err == nil {
		err = osfile.Rename(filepath.Join(s.dir, name), filepath.Join(s.dir, replacedPrefix+name))
	}
	if err == nil {
		err = errors.Join(s.writeNew(name, content), restore(s.dir, name))
	}
	s.noteLocked(name, sizeOf(filepath.Join(s.dir, name)))
	if err != nil {
		return fmt.Errorf("failed-message store: message %s: %w", f.MessageID, err)
	}
	return nil
}

// restore ends a replacement: the old folder is removed if the new one is there, and else gets its name back.
func restore(dir, name string) error {
	old, current := filepath.Join(dir, replacedPrefix+name), filepath.Join(dir, name)
	if _, err := os.Stat(current); err == nil {
		return os.RemoveAll(old)
	}
	return osfile.Rename(old, current)
}

// writeNew writes the files of a message under a name that is free.
func (s *Store) writeNew(name string, content []file) error {
	temporary, err := s.writeTemporary(content)
	if err != nil {
		return err
	}
	path := filepath.Join(s.dir, name)
	if err := osfile.Rename(temporary, path); err != nil {
		return errors.Join(err, os.RemoveAll(temporary))
	}
	if err := durable.SyncFolder(s.dir); err != nil {
		// It may not survive, so it must not count as kept.
		return errors.Join(err, os.RemoveAll(path))
	}
	return nil
}
