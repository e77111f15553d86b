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
	if failure == nil {
		err := r.runOptions(ctx, features, p.config)
		return r.notes, err
	}
	if !p.at.isRemote() || !features.Rename {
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
			config := p.config
			config.Temporary = other.temporary
			err := fmt.Errorf("this server needs %s (with the present options: %w)", other.options, failure)
			if further := r.runOptions(ctx, features, config); further != nil {
				err = fmt.Errorf("%w; in addition, %w", err, further)
			}
			return r.notes, err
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
	root := r.folderLike(StagingRoot)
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

// runOptions rehearses what marker, collect and if-exists need beyond an upload.
func (r *rehearsal) runOptions(ctx context.Context, features Features, config ProducerConfig) error {
	root := r.folderLike(StagingRoot)
	by := newPublisher(r.at, features, config.Temporary, root)
	if by.fence != nil && (config.Marker != "" || config.Collect != nil) {
		defer r.remove(ctx, Entry{Name: root, Dir: true})
	}
	if config.Marker != "" { // it marks no file, so that the partner processes none
		if err := r.put(ctx, by, 1, join(r.at.Directory, testName()+config.Marker), ""); err != nil {
			return fmt.Errorf("marker needs an empty file with the suffix %s; ask the partner which suffix is allowed: %w", config.Marker, err)
		}
	}
	switch {
	case config.Collect != nil && (by.inPlace() || config.Temporary != ""):
		return errors.New("collect cannot be combined with that; remove it")
	case config.Collect != nil:
		if err := r.collect(ctx, by); err != nil {
			return fmt.Errorf("collect needs a hidden folder whose files can be listed, read and moved; ask the partner for that, or remove collect: %w", err)
		}
	case config.IfExists.notesOwners():
		if err := r.noteOwner(ctx); err != nil {
			return fmt.Errorf("if-exists: %s needs a hidden folder whose files can be read and replaced; ask the partner for that, or choose fail or wait: %w", config.IfExists, err)
		}
	}
	return nil
}

// noteOwner gives a name to two messages in turn.
func (r *rehearsal) noteOwner(ctx context.Context) error {
	notes, name := &owners{storage: r.at.Storage, dir: r.folderLike(ownersFolder)}, join(r.at.Directory, testName())
	defer r.remove(ctx, Entry{Name: notes.dir, Dir: true})
	for _, key := range []string{"first", "second"} {
		if err := notes.record(ctx, name, key); err != nil {
			return err
		}
		if owns, err := notes.owns(ctx, name, key); !owns {
			return cmp.Or(err, errors.New("the server does not keep the file"))
		}
	}
	_, err := exists(ctx, r.at.Storage, name)
	return err
}

// collect commits a file to a ledger, which the next master then reads.
func (r *rehearsal) collect(ctx context.Context, by *publisher) error {
	root, out := r.folderLike(collectRoot), &output{publisher: by, config: &ProducerConfig{}}
	defer r.remove(ctx, Entry{Name: root, Dir: true})
	old, next := newLedger(out, root), newLedger(out, root)
	if err := old.update(ctx, testTerm(1)); err != nil {
		return err
	}
	entry := &ledgerEntry{Name: testName()}
	if err := old.commit(ctx, entry, &component.Message{Term: testTerm(1)}, streamOf([]byte(rehearsalText))); err != nil {
		_ = remove(ctx, r.at.Storage, join(r.at.Directory, entry.Name)) // it exists only if the last step has failed
		return err
	}
	r.remove(ctx, Entry{Name: join(r.at.Directory, entry.Name)})
	if err := next.update(ctx, testTerm(2)); err != nil || next.last() != entry.number {
		return cmp.Or(err, errors.New("the server does not list the files"))
	}
	return nil
}

func (r *rehearsal) folderLike(usual string) string {
	return join(r.at.Directory, usual+"-test-"+RandomName())
}

func testName() string { return "understudy-test-" + RandomName() + ".txt" }

func testTerm(number uint64) component.Term { return component.Term{Number: number, Node: "test"} }

func (r *rehearsal) upload(ctx context.Context, by *publisher, term uint64) error {
	return r.put(ctx, by, term, join(r.at.Directory, testName()), rehearsalText)
}

func (r *rehearsal) put(ctx context.Context, by *publisher, term uint64, name, content string) error {
	err := by.put(ctx, testTerm(term), name, streamOf([]byte(content)), false)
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
