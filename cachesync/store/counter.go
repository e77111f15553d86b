package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// counterFile, in the folder of the store, has the number of commits followed by its complement.
const counterFile = "commits"

// counter detects that commits have been lost. Pebble takes a wrong checksum in its last log for the torn write of a crash, and silently
// drops the rest of the log. So the commits are counted twice: in each batch, and in a file that is written when the batch is durable. That
// file is not synced, so it may lag after a power cut, but it is never ahead of an intact database.
//
// Versions up to 0.3.0 change neither number.
type counter struct {
	file    vfs.File
	commits uint64
}

// openCounter fails if the database lacks commits.
func openCounter(db *pebble.DB, fs vfs.FS, dir string) (*counter, error) {
	c := &counter{}
	switch value, closer, err := db.Get([]byte{keyCommits}); {
	case err == nil:
		c.commits, _ = binary.Uvarint(value)
		closer.Close()
	case !errors.Is(err, pebble.ErrNotFound):
		return nil, damage(err)
	}
	path := fs.PathJoin(dir, counterFile)
	var err error
	if c.file, err = fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified); err != nil {
		return nil, err
	}
	var content [16]byte
	if _, err := c.file.ReadAt(content[:], 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, errors.Join(err, c.file.Close())
	}
	if written := binary.BigEndian.Uint64(content[:]); written == ^binary.BigEndian.Uint64(content[8:]) && written > c.commits {
		lost := damage(fmt.Errorf("its log lacks the last %d of %d commits", written-c.commits, written))
		return nil, errors.Join(lost, c.file.Close())
	}
	return c, nil
}

// count adds the next number to a batch.
func (c *counter) count(batch *pebble.Batch) error {
	c.commits++
	return batch.Set([]byte{keyCommits}, binary.AppendUvarint(nil, c.commits), nil)
}

// confirm records that the last counted batch is durable.
func (c *counter) confirm() error {
	_, err := c.file.WriteAt(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, c.commits), ^c.commits), 0)
	return err
}
