package files

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/changes"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/schedule"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/internal/charset"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
)

const (
	// MetaName is the name of the file that a message came from; the producer uses it too.
	MetaName = "fs_name"
	// metaCharset is the encoding that the text was in, if it was looked at.
	metaCharset = "charset"
)

// Consumer reads the files of a folder on a Storage.
// It claims a file by a rename. If the storage cannot rename, or files are kept, it reads them in place.
type Consumer struct {
	site
	config ConsumerConfig
	// openLocal is nil unless the folder is on this machine, and its files are claimed.
	openLocal func(component.Host, *Memory) Folder
	// opened is nil when the consumer is not open.
	opened atomic.Pointer[opened]
}

// opened is a consumer between Open and Close.
type opened struct {
	inbox *inbox
	// At most one of records and lists is set. Without either, a file is one message.
	records *Records
	lists   *changes.Reader
	gauge   *Gauge
}

var (
	_ component.Consumer         = (*Consumer)(nil)
	_ component.Rescanner        = (*Consumer)(nil)
	_ component.Connector        = (*Consumer)(nil)
	_ component.ConnectionTester = (*Consumer)(nil)
	_ component.Backlogger       = (*Consumer)(nil)
	_ component.Source           = (*Consumer)(nil)
)

// NewConsumer touches nothing yet.
func NewConsumer(at Location, config ConsumerConfig) *Consumer {
	config.Logger, config.Neighbours = config.Logger.With("component", config.Path), cmp.Or(config.Neighbours, &Neighbours{})
	return &Consumer{site: site{at: at, create: config.Create}, config: config}
}

// NewLocalConsumer returns the consumer of a folder with its own way to claim files. The storage need list only names.
func NewLocalConsumer(at Location, config ConsumerConfig, open func(component.Host, *Memory) Folder) *Consumer {
	c := NewConsumer(at, config)
	c.openLocal = open
	return c
}

// SetQuiet replaces the option quiet. It is called before Open.
func (c *Consumer) SetQuiet(quiet time.Duration) { c.config.Quiet = quiet }

// Open lists a local folder, unless that would delay the start of other workflows. It does not connect to a server: Receive does.
func (c *Consumer) Open(ctx context.Context) (err error) {
	if c.opened.Load() != nil {
		return errors.New("already open")
	}
	config, storage := &c.config, c.at.Storage
	s := &source{
		site: &c.site, storage: storage, folder: plainFolder{c.at, config}, config: config, host: component.HostFrom(ctx),
		claims: storage.Features().Rename && !config.Keep, local: c.openLocal != nil,
	}
	if s.memory, err = OpenMemory(ctx, config); err != nil {
		return err
	}
	if s.downloads, err = openDownloads(ctx, c.at, config, s.memory); err != nil {
		s.memory.Close(ctx)
		return err
	}
	if s.local {
		s.folder = c.openLocal(s.host, s.memory)
	} else if config.Keep && storage.Features().TimeStep < time.Second {
		s.folder = mountedFolder{plainFolder{c.at, config}, s.memory}
	}
	s.files = newCandidates(s.folder)
	in := &inbox{
		rounds: newRounds(schedule.Resume(ctx, config.Path, config.Schedule), s.memory),
		source: s, rescanned: make(chan struct{}), left: leftovers{source: s, watched: map[string]*leftover{}},
		taker: taker{s, Markers{storage, config.Marker}, StartDisposal(ctx, storage, config.Archive, config.Path, config.Logger)},
	}
	config.Neighbours.open.Store(s, nil)
	now := &opened{inbox: in, gauge: NewGauge(ctx, config.Poll, s.waiting)}
	if config.Changes != nil {
		now.lists, err = config.Changes.Open(ctx, listSource{in})
	} else if config.Records != nil {
		now.records = startRecords(ctx, &config.Handling, s.memory, config.Logger, in.next, in.rescanned)
	}
	c.opened.Store(now)
	if err != nil {
		return errors.Join(err, c.Close(ctx))
	}
	if in.backlog = s.local && s.hasBacklog(ctx); s.local && !in.backlog {
		if err := in.refresh(ctx); err != nil {
			return errors.Join(err, c.Close(ctx))
		}
		in.noteRescan()
	}
	return nil
}

// Receive waits for the next file or records. A server that cannot be reached is logged and tried again; see Unconnected.
func (c *Consumer) Receive(ctx context.Context) (*component.Delivery, error) {
	switch now := c.opened.Load(); {
	case now == nil:
		return nil, ErrNotOpen
	case now.records != nil:
		return now.records.Receive(ctx)
	case now.lists != nil:
		return now.lists.Receive(ctx)
	default:
		delivery, _, err := now.inbox.next(ctx)
		return delivery, err
	}
}

// FillBuffer reads the next records of the current file, if there is one. It must not overlap with Receive.
func (c *Consumer) FillBuffer(ctx context.Context) {
	if now := c.opened.Load(); now != nil && now.records != nil {
		now.records.fillBuffer(ctx)
	}
}

// ReceiveBuffered is Receive without any call of the storage. It returns nil unless FillBuffer has read the next message.
func (c *Consumer) ReceiveBuffered(ctx context.Context) *component.Delivery {
	if now := c.opened.Load(); now != nil && now.records != nil {
		return now.records.receiveBuffered(ctx)
	}
	return nil
}

// Close leaves the files that are not finished for the next consumer of the folder.
func (c *Consumer) Close(ctx context.Context) error {
	now := c.opened.Swap(nil)
	if now == nil {
		return nil
	}
	now.records.Close(ctx)
	now.lists.Close(ctx)
	now.gauge.Close()
	now.inbox.taker.disposal.Close()
	now.inbox.downloads.close()
	now.inbox.memory.Close(ctx)
	c.report(nil)
	c.config.Neighbours.open.Delete(now.inbox.source)
	c.config.Problems.Clear(health.PassedOver)
	return errors.Join(now.inbox.folder.Close(), c.at.Storage.Close())
}

// Rescanned is closed when the files that an earlier master may have begun have been delivered.
func (c *Consumer) Rescanned() <-chan struct{} {
	switch now := c.opened.Load(); {
	case now == nil:
		return nil
	case now.records != nil:
		return now.records.Rescanned()
	default:
		return now.inbox.rescanned
	}
}

// Backlog implements component.Backlogger. It counts files, not records. With a schedule, files are meant to wait.
func (c *Consumer) Backlog() (component.Backlog, bool) {
	if now := c.opened.Load(); now != nil && c.config.Schedule == nil {
		backlog, measured := now.gauge.Backlog()
		return now.inbox.plan.Load().apply(backlog, time.Now()), measured
	}
	return component.Backlog{}, false
}

// Survey adds a filter that is probably a mistake to the findings of the storage.
func (c *Consumer) Survey() []component.Finding {
	found := c.site.Survey()
	if advice := c.config.Filter.Advice(); advice != "" {
		found = append(found, component.Finding{Option: "filter", Message: advice, Warning: true})
	}
	return found
}

// Sample implements component.Source.
func (c *Consumer) Sample() *component.Message { return c.config.Filter.Sample() }

// Reads implements component.Source.
func (c *Consumer) Reads(place, name string) bool {
	below, inside := strings.CutPrefix(place+"/", c.at.address(c.at.Directory)+"/")
	written := path.Clean(below + name)
	if !inside || !c.config.Recursive && (below != "" || strings.Contains(written, "/")) {
		return false
	}
	return name == "" || !c.config.Filter.Hides(written) && c.config.Filter.Matches(written)
}

// Metadata describes a file. name is its path, dir that of its folder, and relative its path below the consumer's folder, with slashes.
func Metadata(name, dir, relative string, size int64, modified time.Time) map[string]any {
	return map[string]any{
		MetaName: path.Base(relative), "fs_path": name, "fs_dir": dir, "fs_rel_path": relative, "fs_rel_dir": path.Dir(relative),
		"fs_size": strconv.FormatInt(size, 10), "fs_mod_time": modified.UTC().Format(time.RFC3339Nano),
	}
}

// decode turns the content of a part into UTF-8, if decoder is not nil. It returns the fault of a text that is not in the charset. A binary
// file has no charset, and stays as it is for the step that unpacks or decrypts it.
func decode(part *component.Message, decoder *charset.Decoder) error {
	if decoder == nil {
		return nil
	}
	text, was, err := decoder.Decode(part.Content)
	switch {
	case err == nil:
		part.Content, part.Metadata[metaCharset] = text, was
	case !isBinary(part.Content):
		return component.Content(fmt.Errorf("%s is not in the charset: %w; correct charset or charset-fallback, and supply the file again",
			part.Meta("fs_path"), err))
	}
	return nil
}

// isBinary reports whether content has control characters that no text has. Those that frame or separate records, as in EDI, do not count.
// Nor do zeros, which pad fields of a fixed width. A tar archive may have no others.
func isBinary(content []byte) bool {
	if _, mark := charset.Marked(content); mark > 0 || charset.UnmarkedUTF16(content[:len(content)&^1]) != "" {
		return false
	}
	const tarMagicOffset = 257
	isTar := bytes.HasPrefix(content[min(len(content), tarMagicOffset):], []byte("ustar"))
	return isTar || slices.ContainsFunc(content, func(b byte) bool { return b >= 0x05 && b <= 0x08 || b >= 0x10 && b <= 0x19 })
}

// Pause returns how long a file or a record waits after so many failures in a row: 100 ms, and then twice as long each time, up to 30 s.
func Pause(failures int) time.Duration {
	return wait.Doubled(100*time.Millisecond, 30*time.Second, failures-1)
}
