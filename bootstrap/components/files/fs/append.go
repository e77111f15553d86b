package fs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/plugins/component"
)

// appendTo appends to a file. A partial write is undone, unless the process crashes. Checking the staging folder just before the write
// fences an old master, except one that freezes between the check and the write.
func (p *Producer) appendTo(ctx context.Context, part *component.Message, name, staging string) error {
	p.appending.Lock()
	defer p.appending.Unlock()
	if _, err := os.Lstat(staging); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	path := filepath.FromSlash(name)
	if dir := filepath.Dir(path); dir != p.config.Directory {
		if err := p.storage.MakeDir(ctx, dir); err != nil {
			return fmt.Errorf("make sub-folder: %w", withoutNotExist(err))
		}
	}
	file, isNew, err := p.openAppend(path)
	if err != nil {
		return err
	}
	content := slices.Concat(part.Content, []byte(p.config.Separator))
	if path != p.whole && torn(file, path, p.config.Separator) {
		p.config.Logger.Warn("file ends within a message, whose writer has died: the next one begins after a separator", "path", path)
		content = append([]byte(p.config.Separator), content...)
	}
	p.whole = ""
	err = p.appendContent(file, content)
	if err = errors.Join(err, file.Close()); err != nil {
		return err
	}
	p.whole = path
	p.note(part, name)
	if !isNew {
		return nil
	}
	if err := p.storage.SyncFolder(filepath.Dir(path)); err != nil {
		return fmt.Errorf("%s was written, but may not survive a power cut: %w", path, err)
	}
	return nil
}

// torn reports whether a file that is open for appending lacks a final separator. It returns false if it cannot tell.
func torn(appending *os.File, path, separator string) bool {
	info, err := appending.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 || separator == "" {
		return false
	}
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	tail := make([]byte, min(int64(len(separator)), info.Size()))
	_, err = file.ReadAt(tail, info.Size()-int64(len(tail)))
	return err == nil && string(tail) != separator
}

func (p *Producer) openAppend(path string) (file *os.File, isNew bool, err error) {
	const flags = os.O_WRONLY | os.O_APPEND
	file, err = os.OpenFile(path, flags, 0)
	if !errors.Is(err, fs.ErrNotExist) {
		return file, false, err
	}
	if file, err = os.OpenFile(path, flags|os.O_CREATE, p.storage.creationMode()); err != nil {
		return nil, false, fmt.Errorf("make file: %w", withoutNotExist(err))
	}
	if p.config.Permissions != 0 {
		if err := file.Chmod(p.config.Permissions); err != nil {
			return nil, false, errors.Join(err, file.Close())
		}
	}
	return file, true, nil
}

// withoutNotExist keeps a missing folder from being taken for a missing staging folder.
func withoutNotExist(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return errors.New(err.Error())
	}
	return err
}

// appendContent writes in a single call, so that lines of several processes do not mix.
func (p *Producer) appendContent(file *os.File, content []byte) error {
	written, err := file.Write(content)
	if err == nil && p.config.Sync {
		err = file.Sync()
	}
	if err != nil {
		err = errors.Join(err, durable.TakeBack(file, int64(written)))
	}
	return err
}
