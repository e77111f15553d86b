package fs

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/internal/osfile"
)

// copyPiece is how much is copied between two checks of the context.
const copyPiece = 16 << 20

// Copy implements files.Copier, for a move to another file system. The copy keeps the permissions, the time and the owner, as far as that
// file system and this user allow.
func (s *storage) Copy(ctx context.Context, from files.Entry, to string) error {
	source, err := osfile.Open(from.Name)
	if err != nil {
		return err
	}
	defer source.Close()
	original, err := source.Stat()
	if err != nil {
		return err
	}
	target, err := os.CreateTemp(filepath.Dir(to), ".*.part") // only this user can read it
	if err != nil {
		return err
	}
	for left := from.Size; left > 0 && err == nil; left -= copyPiece {
		if _, err = io.CopyN(target, source, min(left, copyPiece)); errors.Is(err, io.EOF) {
			err = files.ErrChanged
		}
		err = errors.Join(err, ctx.Err())
	}
	if err == nil {
		err = files.Recheck(from, func() (files.Entry, error) { return s.Stat(ctx, from.Name) })
	}
	if err == nil {
		copyOwner(target, original)
		_ = target.Chmod(original.Mode().Perm())
		err = target.Sync()
	}
	if err = errors.Join(err, target.Close()); err == nil {
		_ = os.Chtimes(target.Name(), time.Time{}, original.ModTime()) // after the close, which sets the time on a share
		err = renameNew(target.Name(), to)
	}
	if err != nil {
		_ = os.Remove(target.Name()) // it is hidden
	}
	return err
}
