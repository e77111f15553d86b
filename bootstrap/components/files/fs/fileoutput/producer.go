// Package fileoutput has the producer file. It replaces Benthos's output of that name, which keeps writing to a file that was rotated or
// deleted, so that the data is lost (output_file.go, v4.60.0).
package fileoutput

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/bootstrap/components/files/appending"
	"github.com/understudy-ha/understudy/bootstrap/components/files/confine"
	localfs "github.com/understudy-ha/understudy/bootstrap/components/files/fs"
	"github.com/understudy-ha/understudy/bootstrap/components/files/rollcall"
	"github.com/understudy-ha/understudy/bootstrap/internal/diskspace"
	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/internal/oserr"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Definition returns the producer. It declares no capability: the next master may not see the same file.
func Definition() component.Definition {
	return component.DefineProducer(component.Spec{
		Name: "file", Summary: "Appends each part to a file, or replaces the file with it.", RendersTemplates: true,
		Options: []component.Option{
			{
				Name: "path", Type: component.TypeTemplate, Address: true, Required: true, Example: "out.txt", Doc: "The file. It is created with its folders if it is missing.",
				MayBeEmpty: true, // in a branch that is not used
			},
			confine.TrustOption(),
			{
				Name: "codec", Type: component.TypeString, Default: "lines",
				Doc: "`lines` ends each part with a line break, and `delim:x` with x. `append` adds nothing. `all-bytes` replaces the file.",
			},
			{
				Name: "track_offsets", Type: component.TypeBool, Default: "true",
				Doc: "Record the offsets of appended messages in a hidden file, so that the next master does not append these messages again after a takeover.",
			},
			{Name: "fsync", Type: component.TypeBool, Default: "true", Doc: "Make each write durable before the message counts as produced."},
		},
	}, newProducer).Declaring(func(options *component.Config, _ component.Env) component.Declaration {
		return component.Declaration{AvoidsDatabases: true, Receiver: files.LocalReceiver(options.String("path"))}
	})
}

// file is what the producer needs of an os.File.
type file interface {
	appending.File
	io.Closer
	SetWriteDeadline(at time.Time) error
}

// producer writes each part into a file. Of several files one is open at a time.
type producer struct {
	path *confine.Path
	// fixed is the file if path has no expressions.
	fixed string
	// folder is the last one in path before any expression.
	folder string
	mount  *localfs.Mount
	// dir is where a relative path begins.
	dir string
	// whole: each part is a file of its own; else it is appended.
	whole bool
	sync  bool
	// fenced is set if appends are checked against the terms in their folder.
	fenced   bool
	appender *appending.Appender
	openFile func(name string, flags int) (file, error)

	mu sync.Mutex
	// open is the file at name; nil if there is none. which distinguishes it from other files. All are guarded by mu.
	open  file
	name  string
	which fs.FileInfo
}

func newProducer(config *component.Config, env component.Env) (*producer, error) {
	p := &producer{
		path: confine.NewPath(config.String("path"), config.Bool(confine.TrustOption().Name)), dir: env.Dir, sync: config.Bool("fsync"),
		openFile: func(name string, flags int) (file, error) { return os.OpenFile(name, flags, 0o666) },
	}
	prefix, _, varies := strings.Cut(config.String("path"), "${")
	if p.folder = p.at(filepath.Dir(prefix)); !varies {
		p.fixed = p.at(prefix)
	}
	p.mount = localfs.NewMount(p.folder, env.StateDir)
	codec := config.String("codec")
	separator, custom := strings.CutPrefix(codec, "delim:")
	switch {
	case codec == "all-bytes", codec == "append":
		p.whole, separator = codec == "all-bytes", ""
	case codec == "lines":
		separator = "\n"
	case custom && separator != "":
	default:
		return nil, fmt.Errorf("codec was not recognised: %q; want all-bytes, append, lines or delim: with a separator behind it", codec)
	}
	// Inside an output of Benthos the producer is no step, and processors may have made several parts with one key.
	track := config.Bool("track_offsets") && !p.whole && env.Step != "" && !env.AllNodes
	var roll *rollcall.Roll
	if track {
		roll = rollcall.For(env, filepath.Join(p.folder, ".understudy-offsets-nodes"))
	}
	p.fenced = roll != nil
	p.appender = appending.New(appending.Config{
		Template: p.at(config.String("path")), Separator: separator, Terminator: true, Track: track, Separate: track, Logger: env.Logger,
		Sync: p.sync, Identify: localfs.Identify, Roll: roll,
	})
	return p, nil
}

// Open opens no file: each part names its own.
func (p *producer) Open(context.Context) error {
	p.appender.Reset()
	return nil
}

// TestConnection implements component.ConnectionTester. It times out on a share that hangs, so that the role can move. An answer proves
// nothing, because the first write creates the folder and the file.
func (p *producer) TestConnection(context.Context) error {
	if err := p.mount.Test(); err != nil {
		return err
	}
	_, _ = diskspace.Of(p.folder) // unlike a stat, this is not answered from a cache
	return fmt.Errorf("%w: only a write shows whether %s can be used", component.ErrNoConnectionTest, p.folder)
}

// Produce returns when the files have all parts.
func (p *producer) Produce(ctx context.Context, parts []*component.Message) error {
	return component.ProduceAlone(ctx, p, parts)
}

// Grouping implements component.GroupProducer.
func (p *producer) Grouping() component.Grouping { return p.appender.Grouping() }

// TakesRuns returns ports.Ledger.TakesRuns.
func (*producer) TakesRuns() bool { return true }

// IgnoresMetadata reports whether the path has no expressions.
func (p *producer) IgnoresMetadata() bool { return p.fixed != "" }

// ProduceGroup implements component.GroupProducer.
func (p *producer) ProduceGroup(ctx context.Context, group []component.Write) []error {
	return component.InRuns(group, p.place, func(run []appending.Part) []error {
		n, err := p.write(ctx, run)
		return appending.Results(run[:n], err)
	})
}

func (p *producer) place(ctx context.Context, part *component.Message) (appending.Part, error) {
	if p.fixed != "" {
		return appending.NewPart(ctx, part, p.fixed), nil
	}
	name, err := p.render(ctx, part)
	return appending.NewPart(ctx, part, p.at(name)), err
}

func (p *producer) render(ctx context.Context, part *component.Message) (string, error) {
	return p.path.Render(func(template string) (string, error) {
		return component.Render(ctx, template, []*component.Message{part})
	})
}

// Preview implements components.Previewer.
func (p *producer) Preview(ctx context.Context, part *component.Message) (map[string]string, error) {
	name, err := p.render(ctx, part)
	return map[string]string{"path": name}, err
}

// write writes the first n parts, which go to one file.
func (p *producer) write(ctx context.Context, parts []appending.Part) (n int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return 1, err
	}
	writer, err := p.fileLocked(parts[0].File)
	if !p.path.Static() && oserr.BadFileName(err) {
		return 1, component.Content(err) // the message names a file that cannot exist
	}
	if err != nil {
		return 1, err
	}
	if n = 1; p.which.Mode().IsRegular() {
		for !p.whole && n < len(parts) && parts[n].File == parts[0].File {
			n++
		}
		err = p.appendFenced(ctx, writer, parts[:n])
	} else {
		p.appender.Bypass()
		// A named pipe without a reader blocks when it is full.
		defer context.AfterFunc(ctx, func() { _ = writer.SetWriteDeadline(time.Now()) })()
		_, err = writer.Write(p.appender.Encode(nil, parts[0]))
	}
	if err != nil || p.whole {
		err = errors.Join(err, p.closeLocked())
	}
	return n, err
}

// fileLocked returns the file that stands at name now.
func (p *producer) fileLocked(name string) (file, error) {
	if p.open != nil && (p.name != name || p.movedLocked()) {
		if err := p.closeLocked(); err != nil {
			return nil, err
		}
	}
	if p.open == nil {
		if err := p.mount.Open(); err != nil {
			return nil, err
		}
		if err := os.MkdirAll(filepath.Dir(name), 0o777); err != nil {
			return nil, err
		}
		flags := os.O_CREATE | os.O_RDWR | os.O_APPEND
		if p.whole {
			flags = os.O_CREATE | os.O_RDWR | os.O_TRUNC
		}
		opened, err := p.openFile(name, flags)
		if err != nil {
			return nil, err
		}
		which, err := opened.Stat()
		if err == nil && p.sync && which.Mode().IsRegular() && which.Size() == 0 {
			_ = durable.SyncFolder(filepath.Dir(name)) // a folder may allow only writing, or be /dev
		}
		if err != nil {
			return nil, errors.Join(err, opened.Close())
		}
		p.open, p.name, p.which = opened, name, which
	}
	return p.open, nil
}

func (p *producer) at(name string) string {
	if filepath.IsAbs(name) {
		return filepath.Clean(name)
	}
	return filepath.Join(p.dir, filepath.Clean(name))
}

// movedLocked reports whether another file stands in the place of the open one, or none.
func (p *producer) movedLocked() bool {
	there, err := os.Stat(p.name)
	return err != nil || !os.SameFile(p.which, there)
}

func (p *producer) closeLocked() error {
	if p.open == nil {
		return nil
	}
	open := p.open
	p.open = nil
	return open.Close()
}

// Close closes the file.
func (p *producer) Close(context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closeLocked()
}
