package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// With if-exists: keep-both, a part gets its name if that is free, and else a second name that follows from its key. A repeat recognises the
// second name by itself. The first name says nothing about the message, and neither does the content, which two messages may share. So the
// key is noted before the file is written. fail-if-other uses the same notes, and has no second name.

const (
	// ownersFolder has a note for each name, with the key of the part that was last given that name.
	ownersFolder = ".understudy-names"
	// ownersKept is how long a repeat is recognised by such a note.
	ownersKept = 7 * 24 * time.Hour
	sweepEvery = time.Hour
)

type owners struct {
	storage Storage
	dir     string
	// nameLocks let one part at a time decide about a name.
	*nameLocks
	// swept is when old notes were last removed, in Unix seconds.
	swept atomic.Int64
}

func newOwners(storage Storage, dir string) *owners {
	return &owners{storage: storage, dir: join(dir, ownersFolder), nameLocks: &nameLocks{}}
}

// note is named after the path below the output folder, which nodes may have mounted in different places.
func (o *owners) note(name string) string {
	return join(o.dir, digest(path.Clean("/"+name[min(len(name), len(o.dir)-len(ownersFolder)):])))
}

func (o *owners) record(ctx context.Context, name, key string) error {
	last, now := o.swept.Load(), time.Now()
	if now.Sub(time.Unix(last, 0)) > sweepEvery && o.swept.CompareAndSwap(last, now.Unix()) {
		removeOlder(ctx, o.storage, o.dir, ownersKept)
	}
	if err := writeNote(ctx, o.storage, o.note(name), []byte(digest(key))); err != nil {
		return fmt.Errorf("note which message gets the name: %w", err)
	}
	return syncFolder(o.storage, o.dir)
}

// owns reports whether the existing file with this name was written for the part with this key.
func (o *owners) owns(ctx context.Context, name, key string) (bool, error) {
	noted, err := readNote(ctx, o.storage, o.note(name))
	return string(noted) == digest(key), unless(err, fs.ErrNotExist)
}

// prepareToOwn checks that a part can be noted as an owner, and keeps an old master from taking a name from now on.
func (o *output) prepareToOwn(ctx context.Context, part *component.Message) error {
	if part.Key == "" {
		return component.Content(fmt.Errorf("the message has no id, which %s needs", o.config.IfExists))
	}
	if o.fence == nil {
		return nil
	}
	_, err := o.fence.enter(ctx, part.Term)
	return err
}

// failIfOther writes a part under its name, unless another file has it. The lock of the name is held.
func (o *output) failIfOther(ctx context.Context, part *component.Message, name string) error {
	err := o.prepareToOwn(ctx, part)
	if err == nil {
		err = o.takeFirstName(ctx, part, name)
	}
	if errors.Is(err, fs.ErrExist) {
		return component.Content(fmt.Errorf("%s already exists, and is not this message's file: move it away and retry", name))
	}
	return err
}

// keepBoth writes a part under its name or its second name, and returns which. The lock of the name is held.
func (o *output) keepBoth(ctx context.Context, part *component.Message, name string) (string, error) {
	if err := o.prepareToOwn(ctx, part); err != nil {
		return "", err
	}
	second := secondName(name, part.Key)
	switch found, err := exists(ctx, o.storage, second); {
	case err != nil:
		return "", err
	case found:
		return second, o.repeat(ctx, part, second)
	}
	if err := o.takeFirstName(ctx, part, name); !errors.Is(err, fs.ErrExist) {
		return name, err
	}
	err := o.write(ctx, part, second, false)
	if errors.Is(err, fs.ErrExist) {
		err = o.repeat(ctx, part, second)
	}
	return second, err
}

// takeFirstName returns fs.ErrExist if another file has the name.
func (o *output) takeFirstName(ctx context.Context, part *component.Message, name string) error {
	taken, err := exists(ctx, o.storage, name)
	if err != nil {
		return err
	}
	if !taken {
		if marked, err := o.hasMarker(ctx, name); marked || err != nil {
			return cmp.Or(err, fs.ErrExist)
		}
		if err := o.owners.record(ctx, name, part.Key); err != nil {
			return err
		}
		if err := o.write(ctx, part, name, false); !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	// Another program may have taken the name after the note was written, so the content has to match too.
	ours, err := o.owners.owns(ctx, name, part.Key)
	if ours && err == nil {
		ours, err = holds(ctx, o.storage, name, contentOf(part), o.inPlace())
	}
	switch {
	case err != nil:
		return err
	case !ours:
		return fs.ErrExist
	}
	return o.repeat(ctx, part, name)
}
