// Package fileoutput has the producer file. It replaces Benthos's output of that name, which keeps writing to a file that was rotated or
// deleted, so that the data is lost (output_file.go, v4.60.0).
package fileoutput

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files/confine"
	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/internal/oserr"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Definition returns the producer. It declares no capability: a repeated write appends the line again.
func Definition() component.Definition {
	return component.DefineProducer(component.Spec{
		Name: "file", Summary: "Appends each part to a file, or replaces the file with it.", RendersTemplates: true,
		Options: []component.Option{
			{
				Name: "path", Type: component.TypeTemplate, Required: true, Example: "out.txt", Doc: "The file. It is created with its folders if it is missing.",
				MayBeEmpty: true, // in a branch that is not used
			},
			confine.TrustOption(),
			{
				Name: "codec", Type: component.TypeString, Default: "lines",
				Doc: "`lines` ends each part with a line break, and `delim:x` with x. `append` adds nothing. `all-bytes` replaces the file.",
			},
		},
	}, newProducer)
}

// file is what the producer needs of an os.File.
type file interface {
	io.WriteCloser
	durable.Appended
	SetWriteDeadline(at time.Time) error
}

// producer writes each part into a file. Of several files one is open at a time.
type producer struct {
	path *confine.Path
	// dir is where a relative path begins.
	dir string
	// whole: each part is a file of its own; else it is written to the end, followed by separator if it does not end with it.
	whole     bool
	separator []byte
	openFile  func(name string, flags int) (file, error)

	mu sync.Mutex
	// open is the file at name; nil if there is none. which distinguishes it from other files. All are guarded by mu.
	open  file
	name  string
	which fs.FileInfo
	// looked is when movedLocked last looked; guarded by mu.
	looked time.Time
	// line is reused for a short part with its separator; guarded by mu.
	line [4096]byte
}

// lookPause is how long a file counts as where it was. To look costs as much as to write a line.
const lookPause = time.Millisecond

func newProducer(config *component.Config, env component.Env) (*producer, error) {
	p := &producer{
		path: confine.NewPath(config.String("path"), config.Bool(confine.TrustOption().Name)), dir: env.Dir,
		openFile: func(name string, flags int) (file, error) { return os.OpenFile(name, flags, 0o666) },
	}
	codec := config.String("codec")
	separator, custom := strings.CutPrefix(codec, "delim:")
	switch {
	case codec == "all-bytes":
		p.whole = true
	case codec == "append":
	case codec == "lines":
		p.separator = []byte("\n")
	case custom && separator != "":
		p.separator = []byte(separator)
	default:
		return nil, fmt.Errorf("codec was not recognised: %q; want all-bytes, append, lines or delim: with a separator behind it", codec)
	}
	return p, nil
}

// Open opens no file: each part names its own.
func (*producer) Open(context.Context) error { return nil }

// Produce returns when the files have all parts. It does not sync them.
func (p *producer) Produce(ctx context.Context, parts []*component.Message) error {
	return component.InTurn(parts, func(part *component.Message) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		name, err := p.path.Render(func(template string) (string, error) {
			return component.Render(ctx, template, []*component.Message{part})
		})
		if err != nil {
			return component.Content(err)
		}
		return p.write(ctx, filepath.Clean(name), part.Content)
	})
}

// write writes content with its separator, in one go.
func (p *producer) write(ctx context.Context, name string, content []byte) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.separator) > 0 && !bytes.HasSuffix(content, p.separator) {
		if len(content) < len(p.line) {
			content = append(append(p.line[:0], content...), p.separator...)
		} else {
			content = slices.Concat(content, p.separator)
		}
	}
	writer, err := p.fileLocked(name)
	if !p.path.Static() && oserr.BadFileName(err) {
		return component.Content(err) // the message names a file that cannot exist
	}
	if err != nil {
		return err
	}
	if !p.which.Mode().IsRegular() {
		// A named pipe without a reader blocks when it is full.
		defer context.AfterFunc(ctx, func() { _ = writer.SetWriteDeadline(time.Now()) })()
	}
	written, err := writer.Write(content)
	if err != nil && p.which.Mode().IsRegular() {
		err = errors.Join(err, durable.TakeBack(writer, int64(written)))
	}
	if err != nil || p.whole {
		err = errors.Join(err, p.closeLocked())
	}
	return err
}

// fileLocked returns the file that stands at name now.
func (p *producer) fileLocked(name string) (file, error) {
	if p.open != nil && (p.name != name || p.movedLocked()) {
		if err := p.closeLocked(); err != nil {
			return nil, err
		}
	}
	if p.open == nil {
		if err := os.MkdirAll(filepath.Dir(p.at(name)), 0o777); err != nil {
			return nil, err
		}
		flags := os.O_CREATE | os.O_RDWR | os.O_APPEND
		if p.whole {
			flags = os.O_CREATE | os.O_RDWR | os.O_TRUNC
		}
		opened, err := p.openFile(p.at(name), flags)
		if err != nil {
			return nil, err
		}
		which, err := opened.Stat()
		if err != nil {
			return nil, errors.Join(err, opened.Close())
		}
		p.open, p.name, p.which = opened, name, which
	}
	return p.open, nil
}

func (p *producer) at(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(p.dir, name)
}

// movedLocked reports whether another file stands in the place of the open one, or none.
func (p *producer) movedLocked() bool {
	now := time.Now()
	if now.Sub(p.looked) < lookPause {
		return false
	}
	p.looked = now
	there, err := os.Stat(p.at(p.name))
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
