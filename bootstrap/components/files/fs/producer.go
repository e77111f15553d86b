package fs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/bootstrap/components/files/appending"
	"github.com/understudy-ha/understudy/bootstrap/internal/diskspace"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Producer is a files.Producer for a local folder. It can also append to files, which is neither atomic nor fenced at every instant, and
// keep a journal.
type Producer struct {
	config  ProducerConfig
	storage *storage
	shared  *files.Producer
	// begunKey is the key of a begunWrite.
	begunKey string

	// mu is locked for reading by each produce, for writing by Open and Close.
	mu      sync.RWMutex
	open    bool     // guarded by mu
	journal *journal // guarded by mu; nil if there is none

	// appending is held from the check of the fence until a new file is durable.
	appending sync.Mutex
	appender  *appending.Appender
}

var (
	_ component.GroupProducer    = (*Producer)(nil)
	_ component.ConnectionTester = (*Producer)(nil)
)

// NewProducer touches nothing yet.
func NewProducer(config ProducerConfig) *Producer {
	config.hung = cmp.Or(config.hung, newHungWrites())
	p := &Producer{
		config:  config,
		storage: &storage{root: config.Directory, sync: config.Sync, permissions: config.Permissions, folderPermissions: config.FolderPermissions},
	}
	p.begunKey = "folder/" + config.Path
	p.storage.mount = NewMount(config.Directory, config.StateDir)
	config.Append, config.Written = p.appendTo, p.note
	p.shared = files.NewProducer(p.storage.at(), config.ProducerConfig)
	p.config.Logger = config.Logger.With("component", config.Path)
	p.appender = appending.New(appending.Config{
		Template: filepath.Join(config.Directory, config.NameTemplate), Separator: config.Separator,
		Track: config.TrackOffsets, Separate: true, Sync: config.Sync, Identify: Identify, Logger: p.config.Logger, Roll: config.roll,
	})
	return p
}

// DerivedTemplates implements bridge.Deriver.
func (p *Producer) DerivedTemplates() map[string]string { return p.shared.DerivedTemplates() }

// Open checks the folder and opens the journal. It returns soon after ctx has ended, even if the folder hangs.
func (p *Producer) Open(ctx context.Context) error {
	return openDetached(ctx, p.prepare, func(c *call) { p.config.hung.add(p.config.Directory, c) })
}

func (p *Producer) prepare(ctx context.Context) error {
	if err := p.config.hung.check(p.config.Directory); err != nil {
		return wrap(p.config.Path, err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open {
		return wrap(p.config.Path, errors.New("already open"))
	}
	if err := p.storage.mount.Open(); err != nil {
		return wrap(p.config.Path, err)
	}
	if err := ensure(p.config.Directory, p.config.Create); err != nil {
		return wrap(p.config.Path, err)
	}
	if p.config.Journal != "" {
		journal, err := openJournal(p.config.Journal)
		if err != nil {
			return wrap(p.config.Path, err)
		}
		p.journal = journal
	}
	p.open = true
	p.appender.Reset()
	return wrap(p.config.Path, p.shared.Open(ctx))
}

// Produce implements component.Producer.
func (p *Producer) Produce(ctx context.Context, parts []*component.Message) error {
	return component.ProduceAlone(ctx, p, parts)
}

// Grouping implements component.GroupProducer.
func (p *Producer) Grouping() component.Grouping {
	if p.config.IfExists == files.ExistsAppend {
		return p.appender.Grouping()
	}
	if !p.config.Groups || !p.config.roll.Shared() {
		return component.NoGroups
	}
	return p.shared.Grouping()
}

// GroupObstacle returns why a producer that otherwise takes groups takes none at the moment, or "".
func (p *Producer) GroupObstacle() string {
	if p.config.Groups && p.Grouping() == component.NoGroups && p.shared.Grouping() != component.NoGroups {
		return "takes groups only when every standby has shown that it sees the folder"
	}
	return ""
}

// ProduceGroup implements component.GroupProducer. A write that hangs is left behind only if it is fenced.
func (p *Producer) ProduceGroup(ctx context.Context, group []component.Write) []error {
	if err := p.config.hung.await(ctx, p.config.Directory); err != nil {
		return append([]error{err}, component.NotAttempted(len(group)-1)...)
	}
	if p.Restrict(component.Capabilities{}).Fences {
		return p.config.hung.produce(ctx, p.config.Directory, group, p.write)
	}
	return p.write(ctx, group)
}

func (p *Producer) write(ctx context.Context, group []component.Write) []error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	defer p.config.roll.Written()
	if p.config.roll == nil || p.config.Collect != nil { // a message may wait long for its collected file, unwritten
		return p.shared.ProduceGroup(ctx, group)
	}
	return p.writeWhereBegun(ctx, group)
}

// note writes a file's line to the journal. An error does not fail the message, because the file has already been written.
func (p *Producer) note(part *component.Message, name string) {
	path := filepath.FromSlash(name)
	if err := p.journal.record(part, path); err != nil {
		p.config.Logger.Error("file was written, but not noted in the journal",
			"message-id", part.ID, "journal", p.config.Journal, "error", err)
	}
}

// Close waits for the produces under way, unless one has been left behind.
func (p *Producer) Close(ctx context.Context) error {
	return p.config.hung.close(p.config.Directory, func() error { return p.close(ctx) })
}

func (p *Producer) close(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	journal := p.journal
	p.open, p.journal = false, nil
	return wrap(p.config.Path, errors.Join(p.shared.Close(ctx), journal.close()))
}

// Restrict implements component.Restricter.
func (p *Producer) Restrict(declared component.Capabilities) component.Capabilities {
	return p.shared.Restrict(declared)
}

// minRoom is the free space below which a folder counts as full.
const minRoom = 64 << 10

// TestConnection implements component.ConnectionTester.
func (p *Producer) TestConnection(context.Context) error {
	if err := p.config.hung.check(p.config.Directory); err != nil {
		return err
	}
	if space, err := diskspace.Of(p.config.Directory); err == nil && space.Total > 0 && space.Free < minRoom {
		return fmt.Errorf("the disk of the folder %s is full: no space left on device", p.config.Directory)
	}
	return cmp.Or(p.storage.mount.Test(), Usable(p.config.Directory, p.config.Create))
}

// TestWrite implements component.WriteTester.
func (p *Producer) TestWrite(ctx context.Context) ([]string, error) {
	if err := ensure(p.config.Directory, p.config.Create); err != nil {
		return nil, err
	}
	notes, err := p.shared.TestWrite(ctx)
	if err == nil && !createsExclusively(p.config.Directory) {
		notes = append(notes, "this file system has neither an exclusive rename nor hard links, so two writers of one name can overwrite "+
			"each other; use names that no other writer uses")
	}
	return notes, err
}

// TestServer is TestConnection, and also returns the caveats of a network share.
func (p *Producer) TestServer(ctx context.Context) ([]string, error) {
	if err := p.TestConnection(ctx); err != nil {
		return nil, err
	}
	return p.config.caveats(isShare), nil
}

// Target returns the folder, and the name that a part gets there.
func (p *Producer) Target(part *component.Message) (place, name string) {
	_, name = p.shared.Target(part)
	return p.config.Directory, name
}

// journal has a line for each file that was really written, so that writes can be counted when the files
// themselves have gone. Several producers and processes may append to the same one. A nil journal notes nothing.
type journal struct{ file *os.File }

// journalLine is one line, as JSON.
type journalLine struct {
	TimeUnixNano int64  `json:"time_unix_nano"`
	MessageID    string `json:"message_id"`
	File         string `json:"file"`
	Term         string `json:"term"`
}

func openJournal(path string) (*journal, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o666)
	if err != nil {
		return nil, fmt.Errorf("journal: %w", err)
	}
	return &journal{file: file}, nil
}

// record appends a line, in a single write, so that lines never mix.
func (j *journal) record(part *component.Message, path string) error {
	if j == nil {
		return nil
	}
	line, err := json.Marshal(journalLine{
		TimeUnixNano: time.Now().UnixNano(), MessageID: part.ID, File: path, Term: part.Term.String(),
	})
	if err != nil {
		return err
	}
	_, err = j.file.Write(append(line, '\n'))
	return err
}

func (j *journal) close() error {
	if j == nil {
		return nil
	}
	return j.file.Close()
}
