// Package fileoutput replaces Benthos's output "file", which keeps writing to a file that was rotated or deleted, so that the data is lost
// (output_file.go, v4.60.0).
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
	"strings"
	"sync"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/confine"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/internal/oserr"
)

// Register puts the output in the place of Benthos's, and so the other components that make paths from messages.
func Register(environment *service.Environment) error {
	if err := confine.Register(environment); err != nil {
		return err
	}
	return environment.RegisterOutput("file", spec(), func(parsed *service.ParsedConfig, resources *service.Resources) (service.Output, int, error) {
		made, err := newOutput(parsed, resources.FS())
		return streamed{made}, 1, err
	})
}

// streamed is the output inside of a stream, where it may be one of several.
type streamed struct{ *output }

// Write writes a part that this output does not have yet.
func (s streamed) Write(ctx context.Context, m *service.Message) error {
	return message.WriteOnce(s.output, m, func() error { return s.output.Write(ctx, m) })
}

func spec() *service.ConfigSpec {
	return service.NewConfigSpec().Stable().Fields(
		service.NewInterpolatedStringField("path").Description("The file to write to; it is made if it is missing."),
		confine.TrustField(),
		service.NewStringField("codec").Description("all-bytes, append, lines or delim:x").Default("lines"),
	)
}

func newOutput(parsed *service.ParsedConfig, files *service.FS) (*output, error) {
	made := &output{files: files, writes: message.WritesInside}
	var err error
	if made.path, err = confine.ReadPath(parsed); err != nil {
		return nil, err
	}
	if made.path.Static() {
		made.writes = message.WritesNowhere
	}
	codec, err := parsed.FieldString("codec")
	if err != nil {
		return nil, err
	}
	return made, made.read(codec)
}

// output writes each message into a file. Of several files one is open at a time.
type output struct {
	path  *confine.Path
	files *service.FS
	// writes says to what the expressions in path may write.
	writes message.Writes
	// whole: each message is a file of its own; else it is written to the end, followed by separator if it does not end with it.
	whole     bool
	separator []byte

	mu sync.Mutex
	// open is the file at name; nil if there is none. which distinguishes it from other files. All are guarded by mu.
	open  fs.File
	name  string
	which fs.FileInfo
	// looked is when movedLocked last looked; guarded by mu.
	looked time.Time
}

// lookPause is how long a file counts as where it was. To look costs as much as to write a line.
const lookPause = time.Millisecond

func (o *output) read(codec string) error {
	separator, custom := strings.CutPrefix(codec, "delim:")
	switch {
	case codec == "all-bytes":
		o.whole = true
	case codec == "append":
	case codec == "lines":
		o.separator = []byte("\n")
	case custom && separator != "":
		o.separator = []byte(separator)
	default:
		return fmt.Errorf("codec was not recognised: %q; want all-bytes, append, lines or delim: with a separator behind it", codec)
	}
	return nil
}

// Connect has nothing to do: the first message names the file.
func (o *output) Connect(context.Context) error { return nil }

// Write writes a message with its separator, in one go.
func (o *output) Write(ctx context.Context, m *service.Message) error {
	name, err := o.path.For(service.MessageBatch{m}, 0)
	if err != nil {
		return err
	}
	content, err := m.AsBytes()
	if err != nil {
		return &ports.ContentError{Err: err}
	}
	if len(o.separator) > 0 && !bytes.HasSuffix(content, o.separator) {
		content = append(content[:len(content):len(content)], o.separator...)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	writer, err := o.fileLocked(filepath.Clean(name))
	if !o.path.Static() && oserr.BadFileName(err) {
		return &ports.ContentError{Err: err} // the message names a file that cannot exist
	}
	if err != nil {
		return err
	}
	if limited, able := writer.(interface{ SetWriteDeadline(at time.Time) error }); able && !o.which.Mode().IsRegular() {
		// A named pipe without a reader blocks when it is full.
		defer context.AfterFunc(ctx, func() { _ = limited.SetWriteDeadline(time.Now()) })()
	}
	written, err := writer.Write(content)
	if file, is := writer.(durable.Appended); err != nil && is && o.which.Mode().IsRegular() {
		err = errors.Join(err, durable.TakeBack(file, int64(written)))
	}
	if err != nil || o.whole {
		err = errors.Join(err, o.closeLocked())
	}
	return err
}

// fileLocked returns the file that stands at name now.
func (o *output) fileLocked(name string) (io.Writer, error) {
	if o.open != nil && (o.name != name || o.movedLocked()) {
		if err := o.closeLocked(); err != nil {
			return nil, err
		}
	}
	if o.open == nil {
		if err := o.files.MkdirAll(filepath.Dir(name), 0o777); err != nil {
			return nil, err
		}
		flags := os.O_CREATE | os.O_RDWR | os.O_APPEND
		if o.whole {
			flags = os.O_CREATE | os.O_RDWR | os.O_TRUNC
		}
		file, err := o.files.OpenFile(name, flags, 0o666)
		if err != nil {
			return nil, err
		}
		which, err := file.Stat()
		if err != nil {
			return nil, errors.Join(err, file.Close())
		}
		o.open, o.name, o.which = file, name, which
	}
	writer, ok := o.open.(io.Writer)
	if !ok {
		return nil, errors.Join(fmt.Errorf("%s cannot be written to", name), o.closeLocked())
	}
	return writer, nil
}

// movedLocked reports whether another file stands in the place of the open one, or none.
func (o *output) movedLocked() bool {
	now := time.Now()
	if now.Sub(o.looked) < lookPause {
		return false
	}
	o.looked = now
	there, err := o.files.Stat(o.name)
	return err != nil || !os.SameFile(o.which, there)
}

func (o *output) closeLocked() error {
	if o.open == nil {
		return nil
	}
	file := o.open
	o.open = nil
	return file.Close()
}

// Close closes the file.
func (o *output) Close(context.Context) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.closeLocked()
}
