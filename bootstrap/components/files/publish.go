package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// publisher puts files under their names, as atomically as the storage can. It is safe for concurrent use.
type publisher struct {
	storage  Storage
	features Features
	// dir exists. Folders below it are created if subfolders is set.
	dir        string
	subfolders bool
	// fence is nil if files are not staged in a folder of their term.
	fence *fence
}

// errUnstaged is the error for a staging folder that has gone.
var errUnstaged = errors.New("the staging folder has gone")

// cleanupTime bounds the removal of a temporary file after its write was cancelled.
const cleanupTime = time.Second

// inPlace reports whether a file can be seen while it is being written, and may be incomplete after a crash.
func (p *publisher) inPlace() bool { return !p.features.AtomicWrite && !p.features.Rename }

// put writes a file. Without replace, a name that is taken is fs.ErrExist. The name is durable after sync.
func (p *publisher) put(ctx context.Context, term component.Term, name string, content *component.Stream, replace bool) error {
	if p.features.AtomicWrite || !p.features.Rename {
		if err := component.HostFrom(ctx).Leads(); err != nil {
			return err
		}
		return p.below(ctx, name, func() error { return write(ctx, p.storage, name, content, replace) })
	}
	if p.fence == nil {
		temporary := join(parent(name), "."+RandomName()+".part")
		return p.below(ctx, name, func() error { return p.stage(ctx, temporary, name, content, replace) })
	}
	return p.fenced(ctx, term, func(staging string) error {
		return p.stage(ctx, join(staging, RandomName()+".tmp"), name, content, replace)
	})
}

// fenced calls use with the staging folder of a term. If the folder is missing, a second attempt either detects that a higher term has
// removed it, or recreates it after an operator has.
func (p *publisher) fenced(ctx context.Context, term component.Term, use func(staging string) error) error {
	for attempt := 0; ; attempt++ {
		staging, err := p.fence.enter(ctx, term)
		if err != nil {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if err = use(staging); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if p.fence.leave(ctx, staging); attempt > 0 {
			return fmt.Errorf("%w: %w", errUnstaged, err)
		}
	}
}

// stage writes a temporary file, and renames it.
func (p *publisher) stage(ctx context.Context, temporary, name string, content *component.Stream, replace bool) error {
	err := write(ctx, p.storage, temporary, content, false)
	if err == nil {
		err = ctx.Err() // the last look at the gate: what is not named by now is not named any more
	}
	if err == nil && p.fence == nil {
		err = component.HostFrom(ctx).Leads()
	}
	if err == nil {
		err = p.below(ctx, name, func() error { return rename(ctx, p.storage, temporary, name, replace) })
	}
	if err != nil {
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTime)
		defer cancel()
		_ = remove(cleanup, p.storage, temporary) // it is hidden
	}
	return err
}

// below calls create, and creates the subfolder of a name if that is missing and allowed.
func (p *publisher) below(ctx context.Context, name string, create func() error) error {
	if !p.subfolders || parent(name) == p.dir {
		return create()
	}
	return inFolder(ctx, p.storage, parent(name), create)
}

// move gives a file another name, by a copy if the storage cannot rename it. Without replace, a name that is taken is fs.ErrExist.
//
// A crash can leave the file under both names. If the name is known to be this file's own, a target with the same content is that copy.
func (p *publisher) move(ctx context.Context, file Entry, name string, replace, own bool) error {
	err := errors.ErrUnsupported
	if p.features.Rename {
		if err = p.below(ctx, name, func() error { return rename(ctx, p.storage, file.Name, name, replace) }); err == nil {
			return nil
		}
	}
	content := streamOfFile(p.storage, file)
	if errors.Is(err, errors.ErrUnsupported) {
		if copier, is := p.storage.(Copier); is && !replace {
			err = p.below(ctx, name, func() error { return copier.Copy(ctx, file, name) })
		} else {
			err = (&publisher{storage: p.storage, features: p.features, subfolders: p.subfolders}).put(ctx, component.Term{}, name, content, replace)
		}
	}
	if own && errors.Is(err, fs.ErrExist) {
		if same, failed := holds(ctx, p.storage, name, content, false); same || failed != nil {
			err = failed
		}
	}
	if err == nil {
		err = p.sync(name)
	}
	if err == nil {
		err = verify(ctx, p.storage, file)
	}
	if err != nil {
		return err
	}
	return p.storage.Remove(ctx, file)
}

// sync makes the name of a file durable.
func (p *publisher) sync(name string) error {
	if err := syncFolder(p.storage, parent(name)); err != nil {
		return fmt.Errorf("%s was written, but may not survive a power cut: %w", name, err)
	}
	return nil
}
