package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// rehearsalText is the content of a test file, which the partner may see.
const rehearsalText = "This file tests the connection. Please ignore it.\n"

// TestConnection implements component.ConnectionTester. A partner may allow writing, but not listing.
func (p *Producer) TestConnection(ctx context.Context) error {
	return unless(p.site.TestConnection(ctx), fs.ErrPermission)
}

// TestWrite implements component.WriteTester. If the options do not work, it tries those for ever more restricted servers.
func (p *Producer) TestWrite(ctx context.Context) (notes []string, err error) {
	storage := p.at.Storage
	defer func() { err = errors.Join(err, storage.Close()) }()
	if err := unless(p.ensure(ctx), fs.ErrPermission); err != nil {
		return nil, err
	}
	r, features := &rehearsal{at: p.at}, storage.Features()
	failure := r.run(ctx, features, p.config.Temporary)
	if failure == nil || !p.at.isRemote() || !features.Rename {
		return r.notes, failure
	}
	if folder := parent(p.config.Temporary.of(p.at.Directory, "test")); strings.Contains(string(p.config.Temporary), "/") && errors.Is(failure, fs.ErrNotExist) {
		return r.notes, fmt.Errorf("the folder %s of temporary-name is missing; create it, or correct the option: %w", folder, failure)
	}
	for _, other := range []struct {
		options   string
		rename    bool
		temporary TemporaryName
	}{{"fence: false", true, ""}, {"temporary-name: '{name}.part'", true, "{name}.part"}, {"rename: false", false, ""}} {
		if features.Fence, features.Rename = false, other.rename; r.run(ctx, features, other.temporary) == nil {
			if p.config.Temporary != "" && other.temporary == "" {
				other.options += " in place of temporary-name"
			}
			return r.notes, fmt.Errorf("this server needs %s (with the present options: %w)", other.options, failure)
		}
	}
	return r.notes, failure
}

// rehearsal uploads test files. Its staging folders are apart from the real ones, so that it fences no running master.
type rehearsal struct {
	at    Location
	notes []string
}

// run uploads a file and, where the producer fences, another after a takeover. It then removes them.
func (r *rehearsal) run(ctx context.Context, features Features, temporary TemporaryName) error {
	root := join(r.at.Directory, StagingRoot+"-test-"+RandomName())
	old, next := newPublisher(r.at, features, temporary, root), newPublisher(r.at, features, temporary, root)
	if old.fence != nil {
		defer r.remove(ctx, Entry{Name: root, Dir: true})
	}
	if err := r.upload(ctx, old, 1); err != nil || old.fence == nil {
		return err
	}
	if err := r.upload(ctx, next, 2); err != nil {
		return fmt.Errorf("after a takeover: %w", err)
	}
	if err := r.upload(ctx, old, 1); !errors.Is(err, component.ErrFenced) {
		return cmp.Or(err, errors.New("after a takeover the old master can still write"))
	}
	return nil
}

func (r *rehearsal) upload(ctx context.Context, by *publisher, term uint64) error {
	name := join(r.at.Directory, "understudy-test-"+RandomName()+".txt")
	err := by.put(ctx, component.Term{Number: term, Node: "test"}, name, streamOf([]byte(rehearsalText)), false)
	upload, unsure := errors.AsType[*uploadError](err)
	if unsure {
		name = cmp.Or(upload.temporary, name)
	}
	if err == nil || unsure {
		r.remove(ctx, Entry{Name: name})
	}
	return err
}

func (r *rehearsal) remove(ctx context.Context, entry Entry) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	switch err := removeAll(ctx, r.at.Storage, entry); {
	case unless(err, fs.ErrNotExist) != nil:
		r.notes = append(r.notes, fmt.Sprintf("%s could not be removed: %v", entry.Name, err))
	case err != nil && !entry.Dir:
		r.notes = append(r.notes, fmt.Sprintf("the test file %s has been collected", entry.Name))
	}
}
