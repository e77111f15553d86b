package files

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/components/files/appending"
	"github.com/understudy-ha/understudy/bootstrap/components/files/published"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/fencing"
	"github.com/understudy-ha/understudy/plugins/component"
)

// BulkWriter is a Storage that makes several new files durable faster than one after the other.
type BulkWriter interface {
	// WriteAll creates the files in their order. After an error, any of them may exist.
	WriteAll(ctx context.Context, names []string, contents [][]byte) error
}

// namedPart is a part with the path of its file, and the context of its message.
type namedPart struct {
	*component.Message
	ctx  context.Context
	name string
}

// namer returns the prepare of component.InRuns.
func (o *output) namer(group []component.Write) func(context.Context, *component.Message) (namedPart, error) {
	collides := map[*component.Message]bool{}
	for _, write := range group {
		o.config.collisions(write.Parts, collides)
	}
	return func(ctx context.Context, part *component.Message) (namedPart, error) {
		name, err := o.claimName(ctx, part, collides[part])
		return namedPart{part, ctx, name}, err
	}
}

// bulkFiles is the most files that are written together. They are all open at once.
const bulkFiles = 128

// writeRun is the send of component.InRuns. Where it can, it stages several files, names them in their order, and syncs each folder once.
func (o *output) writeRun(ctx context.Context, run []namedPart) (results []error) {
	if o.config.IfExists == ExistsAppend {
		return o.appendRun(ctx, run)
	}
	if o.log != nil {
		owner := string(fencing.ClusterOf(ctx)) + "/" + o.config.Path
		if err := o.fenced(ctx, run[0].Term, func(staging string) error { return o.log.Enter(staging, owner) }); err != nil {
			return []error{err}
		}
	}
	n := 0
	for n < min(len(run), int(min(o.streak.Load(), bulkFiles))) && run[n].Stream == nil && len(run[n].Content) < largeFile {
		n++
	}
	bulk, can := o.storage.(BulkWriter)
	if !can || n < 2 || o.fence == nil || o.config.IfExists.notesOwners() {
		return []error{o.produceOnce(run[0].ctx, run[0].Message, run[0].name)} //nolint:contextcheck // each message has its own
	}
	together := *o
	together.staged = o.stageAll(ctx, bulk, run[:n])
	defer func() { o.discard(ctx, slices.Collect(maps.Values(together.staged))...) }()
	for _, part := range run[:n] {
		err := together.produceOnce(part.ctx, part.Message, part.name) //nolint:contextcheck // as above
		if results = append(results, err); err != nil {
			break
		}
	}
	synced := map[string]error{}
	for i, err := range results {
		if folder := parent(run[i].name); err == nil {
			if _, done := synced[folder]; !done {
				synced[folder] = o.sync(run[i].name)
			}
			results[i] = synced[folder]
		}
	}
	return results
}

// stageAll returns the temporary file of each part. After a failure it returns none, and each part gets its own attempt and error.
func (o *output) stageAll(ctx context.Context, bulk BulkWriter, run []namedPart) map[*component.Message]string {
	staging, err := o.fence.enter(ctx, run[0].Term)
	if err != nil {
		return nil
	}
	staged, names, contents := make(map[*component.Message]string, len(run)), make([]string, len(run)), make([][]byte, len(run))
	entries := make([]published.File, len(run))
	for i, part := range run {
		names[i], contents[i] = join(staging, RandomName()+".tmp"), part.Content
		staged[part.Message], entries[i] = names[i], o.logged(part.Message, names[i], part.name)
	}
	if bulk.WriteAll(ctx, names, contents) == nil && (o.log == nil || o.log.Announce(entries...) == nil) {
		return staged
	}
	o.discard(ctx, names...)
	return nil
}

// putStaged is put for a part that may have been staged. If the staging folder has gone, put determines why.
func (o *output) putStaged(ctx context.Context, part *component.Message, name string, replace bool) error {
	if temporary, has := o.staged[part]; has && ctx.Err() == nil {
		err := o.below(ctx, name, func() error { return rename(ctx, o.storage, temporary, name, replace) })
		if err == nil {
			o.log.Confirm(temporary)
			delete(o.staged, part)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	by := *o.publisher
	if o.log != nil {
		by.announce = func(temporary string) error { return o.log.Announce(o.logged(part, temporary, name)) }
	}
	return by.put(ctx, part.Term, name, contentOf(part), replace)
}

// appendRun appends the first parts that go to one file.
func (o *output) appendRun(ctx context.Context, run []namedPart) []error {
	var parts []appending.Part
	for _, part := range run {
		if part.name != run[0].name {
			break
		}
		parts = append(parts, appending.NewPart(part.ctx, part.Message, part.name)) //nolint:contextcheck // each message has its own
	}
	return appending.Results(parts, o.fenced(ctx, run[0].Term, func(staging string) error { return o.config.Append(ctx, parts, staging) }))
}
