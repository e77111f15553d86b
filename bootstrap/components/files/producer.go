package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"

	"github.com/understudy-ha/understudy/bootstrap/components/files/filename"
	"github.com/understudy-ha/understudy/bootstrap/components/files/published"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/confirmed"
	"github.com/understudy-ha/understudy/plugins/component"
)

// ErrNotOpen is returned by what is used before Open or after Close.
var ErrNotOpen = errors.New("not open")

// Producer writes each part of a message to a file, or collects the parts of many messages in one. A file appears complete or not at all,
// if the storage can do that, and a name that is taken is not overwritten unless that is asked for. See fence for what keeps the files of
// an old master out.
type Producer struct {
	site
	config ProducerConfig

	// mu is locked for reading by each produce, for writing by Open and Close.
	mu     sync.RWMutex
	output *output // guarded by mu; nil when not open
}

// output is a producer between Open and Close.
type output struct {
	*publisher
	config *ProducerConfig
	owners *owners
	// address adds the server to a path.
	address func(string) string
	// waiting has the keys of the parts that have found another message's file under their name, and wait for it.
	waiting *sync.Map
	// uploads has the upload of each part whose last attempt has an unknown result; see track.
	uploads *sync.Map
	// collector is nil if each part gets a file.
	collector *collector
	// ready is set when the folder is known to exist.
	ready *atomic.Bool
	// streak counts the parts since the last failure. No more are staged together, because a refusal discards those behind it.
	streak *atomic.Int64
	// staged is set in the copy that writes a run of parts, and has their temporary files. writeRun syncs the folders at the end.
	staged map[*component.Message]string
}

var (
	_ component.GroupProducer    = (*Producer)(nil)
	_ component.Connector        = (*Producer)(nil)
	_ component.ConnectionTester = (*Producer)(nil)
	_ component.WriteTester      = (*Producer)(nil)
	_ component.Restricter       = (*Producer)(nil)
	_ component.Destination      = (*Producer)(nil)
)

// NewProducer touches nothing yet.
func NewProducer(at Location, config ProducerConfig) *Producer {
	config.Logger = config.Logger.With("component", config.Path)
	return &Producer{site: site{at: at, create: config.Create}, config: config}
}

// Open does not connect: the first Produce does.
func (p *Producer) Open(context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.output != nil {
		return errors.New("already open")
	}
	storage := p.at.Storage
	out := &output{
		publisher: newPublisher(p.at, storage.Features(), p.config.Temporary, join(p.at.Directory, StagingRoot)),
		config:    &p.config, owners: newOwners(storage, p.at.Directory), waiting: &sync.Map{}, uploads: &sync.Map{}, ready: &atomic.Bool{},
		streak: &atomic.Int64{},
	}
	out.streak.Store(bulkFiles)
	out.subfolders, out.address = p.config.Subfolders, p.at.address
	if p.config.Collect != nil {
		out.collector = newCollector(out)
	} else if p.config.Logged {
		out.log = published.New(out.fence.root, p.config.SyncLog)
	}
	p.output = out
	return nil
}

func fences(features Features) bool {
	return features.Fence && features.Rename && !features.AtomicWrite
}

// Produce writes the parts in turn, and reports which are missing: an existing name does not always show whether the same part wrote it.
func (p *Producer) Produce(ctx context.Context, parts []*component.Message) error {
	return component.ProduceAlone(ctx, p, parts)
}

// Grouping implements component.GroupProducer. A recipient may collect each file at once, which only a local folder has a log for.
func (p *Producer) Grouping() component.Grouping {
	if p.at.isRemote() || p.config.Collect != nil || p.config.IfExists.notesOwners() {
		return component.NoGroups
	}
	return component.TakesGroups
}

// ProduceGroup implements component.GroupProducer.
func (p *Producer) ProduceGroup(ctx context.Context, group []component.Write) []error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	onlyFirst := func(err error) []error { return append([]error{err}, component.NotAttempted(len(group)-1)...) }
	out := p.output
	if out == nil {
		return onlyFirst(ErrNotOpen)
	}
	if !out.ready.Load() {
		if err := p.observe(ctx, unless(p.ensure(ctx), fs.ErrPermission)); err != nil { // a partner may allow writing, but not listing
			return onlyFirst(err)
		}
		out.ready.Store(true)
	}
	if out.collector != nil {
		return onlyFirst(p.observe(ctx, out.collector.produce(ctx, group[0].Parts)))
	}
	inRuns := confirmed.InRuns[namedPart]
	if p.config.IfExists == ExistsAppend { // the appender finds the parts of an interrupted write itself
		inRuns = component.InRuns[namedPart]
	}
	return inRuns(group, out.namer(group), func(run []namedPart) []error {
		results := out.writeRun(ctx, run)
		out.recordWritten(run, results)
		if out.streak.Add(int64(len(results))); p.observe(ctx, results[len(results)-1]) != nil {
			out.streak.Store(0)
		}
		return results
	})
}

// observe records a failure for Unconnected, unless the server has answered.
func (p *Producer) observe(ctx context.Context, err error) error {
	_, inSource := errors.AsType[*sourceError](err)
	_, inParts := errors.AsType[*component.PartErrors](err)
	switch {
	case err == nil, errors.Is(err, errOccupied), inParts, component.ClassOf(err) != component.ClassTemporary:
		p.report(nil)
	case ctx.Err() == nil && !inSource:
		p.report(err)
	}
	return err
}

// errOccupied is the failure with if-exists: wait.
var errOccupied = errors.New("waiting until it is collected")

// largeFile is the size from which a name is checked before the content is sent.
const largeFile = 1 << 20

func (o *output) produce(ctx context.Context, part *component.Message, name string) (err error) {
	part.Answer = ""
	defer func() {
		if err == nil {
			part.Answer = "file " + name + part.Answer
		}
	}()
	if o.config.IfExists.notesOwners() || o.reusesMarkers() {
		lock := o.owners.lockOf(name)
		if err := lock.acquire(ctx); err != nil {
			return err
		}
		defer lock.release()
	}
	switch o.config.IfExists {
	case ExistsReplace:
		err = o.replace(ctx, part, name)
	case ExistsKeepBoth:
		name, err = o.keepBoth(ctx, part, name)
	case ExistsFailIfOther:
		err = o.failIfOther(ctx, part, name)
	default:
		err = o.create(ctx, part, name)
	}
	if err != nil {
		return err
	}
	return o.complete(ctx, part, name)
}

// complete makes the name of a file durable, and writes its marker.
func (o *output) complete(ctx context.Context, part *component.Message, name string) error {
	if o.staged != nil && o.config.Marker == "" {
		return nil
	}
	if err := o.sync(name); err != nil || o.config.Marker == "" {
		return err
	}
	if err := unless(o.put(ctx, part.Term, name+o.config.Marker, streamOf(), false), fs.ErrExist); err != nil {
		if err = fmt.Errorf("write the marker: %w", err); o.remote && component.ClassOf(err) == component.ClassTemporary {
			return &uploadError{name: name, err: err}
		}
		return err
	}
	return o.sync(name)
}

// write writes the file of a part.
func (o *output) write(ctx context.Context, part *component.Message, name string, replace bool) error {
	// The next master must not find a tracked upload's name on an earlier file with the same content.
	if !replace && (contentOf(part).Size >= largeFile || o.config.Track && !o.config.Idempotent) {
		if o.fence != nil { // an old master must not conclude anything from the folder
			if _, err := o.fence.enter(ctx, part.Term); err != nil {
				return err
			}
		}
		if taken, _ := exists(ctx, o.storage, name); taken { // put reports any failure
			return fs.ErrExist
		}
	}
	err := o.putPart(ctx, part, name, replace)
	if err == nil && o.config.Written != nil {
		o.config.Written(part, name)
	}
	return err
}

func (o *output) replace(ctx context.Context, part *component.Message, name string) error {
	if o.isContested(ctx, part, name) {
		return o.createContested(ctx, part, name)
	}
	if o.config.SharedName && filename.IsFailedPart(part.ID) {
		err := o.write(ctx, part, name, false)
		if errors.Is(err, fs.ErrExist) {
			return component.Content(fmt.Errorf("%s may have the other parts of this message, which this retried part would replace: "+
				"move it away and retry, or drop the part and send the whole message again", name))
		}
		return err
	}
	if o.config.Marker != "" && o.inPlace() {
		if err := remove(ctx, o.storage, name+o.config.Marker); err != nil {
			return fmt.Errorf("remove the marker: %w", err)
		}
	}
	return o.write(ctx, part, name, true)
}

// reusesMarkers reports whether the name of a marker may be that of another message's.
func (o *output) reusesMarkers() bool {
	return o.config.Marker != "" && !o.config.Idempotent && o.config.IfExists != ExistsReplace
}

// hasMarker reports whether a marker keeps a name taken. The recipient deletes it after the previous file, so a new file would look
// complete too early, and then lose its marker.
func (o *output) hasMarker(ctx context.Context, name string) (bool, error) {
	if o.config.Marker == "" {
		return false, nil
	}
	return exists(ctx, o.storage, name+o.config.Marker)
}

// create writes a file whose name must be free.
func (o *output) create(ctx context.Context, part *component.Message, name string) error {
	if o.reusesMarkers() {
		switch marked, err := o.hasMarker(ctx, name); {
		case unless(err, fs.ErrPermission) != nil: // a partner may allow only writing
			return err
		case marked:
			return o.occupied(part, name+o.config.Marker)
		}
	}
	err := o.write(ctx, part, name, false)
	if !errors.Is(err, fs.ErrExist) {
		o.waiting.Delete(part.Key) // even after a failure, the file may be this part's now
		return err
	}
	if o.config.Idempotent {
		if err := o.verify(ctx, part, name); err != nil {
			return err
		}
		return o.repeat(ctx, part, name)
	}
	switch unmarked, err := o.lacksMarker(ctx, part, name); {
	case err != nil:
		return err
	case unmarked:
		return o.repeat(ctx, part, name)
	}
	return o.occupied(part, name)
}

// verify fails if the file that is named after the id of a part belongs to another write.
func (o *output) verify(ctx context.Context, part *component.Message, name string) error {
	if o.isContested(ctx, part, name) {
		return contestedError(name)
	}
	owner := o.takeName(ctx, name)
	if host, can := component.HostFrom(ctx).(component.Verifier); owner == o.config.Path && (!can || !host.Exact()) {
		return o.verifyUnclaimed(ctx, part, name)
	}
	if same, err := holds(ctx, o.storage, name, contentOf(part), o.inPlace()); same || err != nil {
		return unless(err, fs.ErrPermission) // a partner may allow only writing
	}
	if owner != o.config.Path {
		return component.Content(fmt.Errorf("%s already exists with other content, and %s uses that name too: give one of the two another "+
			"name or folder, and retry", name, owner))
	}
	return component.Content(fmt.Errorf("%s already exists with other content, because its message id was used before, here or by another "+
		"cluster, or the message was changed: move the file away and retry", name))
}

// occupied returns the failure of a part whose name another message has.
func (o *output) occupied(part *component.Message, name string) error {
	if o.config.IfExists == ExistsWait {
		o.waiting.Store(part.Key, nil)
		return fmt.Errorf("%s already exists; %w", name, errOccupied)
	}
	return component.Content(fmt.Errorf("%s already exists, and its name does not show whether it is "+
		"the same message: move it away and retry, put ${! meta(\"message-id\") } into name, or set if-exists", name))
}

// lacksMarker reports whether an earlier attempt has created the file of a part, but not its marker. A file also lacks its marker while
// a recipient takes it, and two messages may have the same content, so this guess is not made where files are recorded.
func (o *output) lacksMarker(ctx context.Context, part *component.Message, name string) (bool, error) {
	if _, waits := o.waiting.Load(part.Key); waits || o.config.Marker == "" || !part.PossibleDuplicate || o.log != nil || o.config.Track {
		return false, nil
	}
	if marker, err := (Markers{o.storage, o.config.Marker}).Find(ctx, name); marker.Name != "" || err != nil {
		return false, err
	}
	return holds(ctx, o.storage, name, contentOf(part), o.inPlace())
}

// repeat handles a file that an earlier attempt for the same part has created.
func (o *output) repeat(ctx context.Context, part *component.Message, name string) error {
	if o.inPlace() {
		file, err := o.storage.Stat(ctx, name)
		if err != nil {
			return err
		}
		if file.Size < contentOf(part).Size {
			return o.write(ctx, part, name, true)
		}
	}
	part.Answer = ", written before"
	o.config.Logger.Info("message was produced before, nothing is written", "message-id", part.ID)
	return nil
}

// Close waits for the produces under way.
func (p *Producer) Close(context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.output = nil
	p.report(nil)
	return p.at.Storage.Close()
}

// Restrict implements component.Restricter. An append is not fenced at every instant.
func (p *Producer) Restrict(declared component.Capabilities) component.Capabilities {
	features := p.at.Storage.Features()
	declared.RemovesDuplicates = p.config.removesDuplicates()
	declared.Fences = fences(features) && p.config.Temporary == "" && p.config.IfExists != ExistsAppend
	return declared
}

// Target returns the folder, and the name that a part gets there.
func (p *Producer) Target(part *component.Message) (place, name string) {
	if part != nil {
		name, _ = p.config.name(part, component.FormatNewest, false) // it may need metadata that services set
	}
	return p.at.address(p.at.Directory), name
}
