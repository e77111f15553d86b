package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files/published"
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
	// temporary applies without a fence; "" is hiddenName. If it is not unique, names lets one file at a time have a temporary name.
	temporary TemporaryName
	names     *nameLocks
	// remote is set if another party may collect any file; see uploadError.
	remote bool
	// announce, if not nil, is called before the step that completes a file under its name: the rename, or else the last bytes.
	announce func(temporary string) error
	// log is nil unless ProducerConfig.Logged is set.
	log *published.Log
}

// newPublisher returns that of a producer. root is the folder for its staging folders.
func newPublisher(at Location, features Features, temporary TemporaryName, root string) *publisher {
	p := &publisher{storage: at.Storage, features: features, dir: at.Directory, temporary: temporary, names: &nameLocks{}, remote: at.isRemote()}
	if fences(features) && temporary == "" {
		p.fence = &fence{storage: at.Storage, folder: at.Directory, root: root, local: !p.remote, lock: newLock()}
	}
	return p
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
		if p.announce != nil {
			content = beforeEnd(content, func() error { return p.announce("") })
		}
		err := p.below(ctx, name, func() error { return write(ctx, p.storage, name, content, replace) })
		if errors.Is(err, ErrUnconfirmed) && (p.inPlace() || p.announce != nil) {
			return &uploadError{name: name, err: err}
		}
		return err
	}
	if p.fence != nil {
		return p.fenced(ctx, term, func(staging string) error {
			return p.stage(ctx, term, join(staging, RandomName()+".tmp"), name, content, replace)
		})
	}
	pattern := cmp.Or(p.temporary, hiddenName)
	temporary := pattern.of(p.dir, name)
	if !pattern.isUnique() {
		lock := p.names.lockOf(temporary)
		if err := lock.acquire(ctx); err != nil {
			return err
		}
		defer lock.release()
		if err := component.HostFrom(ctx).Leads(); err != nil {
			return err
		}
		_ = remove(ctx, p.storage, temporary) // a crash may have left it; if it stays, the write fails
	}
	return p.below(ctx, name, func() error { return p.stage(ctx, term, temporary, name, content, replace) })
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
		p.fence.leave(ctx, staging)
		if attempt == 0 {
			continue
		}
		// The listing of the second attempt may have missed a higher term.
		if fenced := p.checkTerm(ctx, term); errors.Is(fenced, component.ErrFenced) {
			return fenced
		}
		return fmt.Errorf("%w: %w", errUnstaged, err)
	}
}

// stage writes a temporary file, and renames it.
func (p *publisher) stage(ctx context.Context, term component.Term, temporary, name string, content *component.Stream, replace bool) error {
	err := write(ctx, p.storage, temporary, content, false)
	switch {
	case errors.Is(err, ErrUnconfirmed):
		return &uploadError{temporary: temporary, name: name, err: err}
	case errors.Is(err, fs.ErrExist): // callers would take it for the file under its name
		return fmt.Errorf("the temporary name %s is taken; remove that file", temporary)
	case err == nil:
		err = ctx.Err() // the last look at the gate: what is not named by now is not named any more
	}
	if err == nil && (p.fence == nil || p.remote) { // a gateway may recreate a staging folder that has been taken away
		err = component.HostFrom(ctx).Leads()
	}
	if err == nil && p.announce != nil {
		if err = cmp.Or(p.announce(temporary), component.HostFrom(ctx).Leads()); err != nil && p.remote {
			return &uploadError{temporary: temporary, name: name, err: err} // the file stays, as proof that it was not renamed
		}
	}
	if err == nil {
		err = p.below(ctx, name, func() error { return rename(ctx, p.storage, temporary, name, replace) })
		if err != nil && p.remote && !errors.Is(err, fs.ErrExist) && !component.IsContent(err) {
			return p.renameFailed(ctx, term, &uploadError{temporary: temporary, name: name, err: err})
		}
	}
	if err != nil {
		p.discard(ctx, temporary)
		return err
	}
	p.log.Confirm(temporary)
	return nil
}

// renameFailed returns the plain failure if the temporary file is still there, and otherwise upload.
func (p *publisher) renameFailed(ctx context.Context, term component.Term, upload *uploadError) error {
	switch found, err := exists(ctx, p.storage, upload.temporary); {
	case found:
		p.discard(ctx, upload.temporary)
		return upload.err
	case err == nil && errors.Is(upload.err, fs.ErrNotExist):
		if err := p.checkTerm(ctx, term); errors.Is(err, component.ErrFenced) || errors.Is(err, component.ErrNotLeading) {
			return err
		}
		upload.vanished = true
	}
	return upload
}

// checkTerm returns an error if a newer master may have removed this one's temporary files.
func (p *publisher) checkTerm(ctx context.Context, term component.Term) error {
	if p.fence != nil && !term.IsZero() {
		if _, err := p.fence.check(ctx, term); unless(err, fs.ErrNotExist) != nil {
			return err
		}
	}
	return component.HostFrom(ctx).Leads()
}

// discard removes temporary files, unless the next master may be using their names. One that stays does no harm.
func (p *publisher) discard(ctx context.Context, temporaries ...string) {
	if p.log.Withdraw(temporaries...) == nil && (cmp.Or(p.temporary, hiddenName).isUnique() || component.HostFrom(ctx).Leads() == nil) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTime)
		defer cancel()
		for _, temporary := range temporaries {
			_ = remove(ctx, p.storage, temporary)
		}
	}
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
