package fileoutput_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	"github.com/understudy-ha/understudy/bootstrap/components/fs/fileoutput"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

func batch(parts ...string) ports.Batch {
	var messages service.MessageBatch
	for _, part := range parts {
		messages = append(messages, service.NewMessage([]byte(part)))
	}
	return message.NewBatch(messages)
}

// A part whose path cannot be made out fails by itself, and for good.
func TestProducer(t *testing.T) {
	dir := t.TempDir()
	p, err := fileoutput.NewProducer("a/b/c/out", `{path: '${! json("to").not_empty() }.txt', codec: lines}`, benthos.Files(dir))
	if err != nil {
		t.Fatal(err)
	}
	err = p.Produce(t.Context(), batch(`{"to":"a"}`, `{"to":""}`, `{"to":"b"}`, `{"to":"a","n":2}`))
	parts, named := err.(*ports.PartErrors) //nolint:errorlint // the engine gets it as it is
	if !named || len(parts.Failed) != 1 || !ports.IsContent(parts.Failed[1]) {
		t.Errorf("%v; want the second part to fail for its content", err)
	}
	if err := p.Close(t.Context()); err != nil {
		t.Error(err)
	}
	for name, want := range map[string]string{"a.txt": "{\"to\":\"a\"}\n{\"to\":\"a\",\"n\":2}\n", "b.txt": "{\"to\":\"b\"}\n"} {
		if got, err := os.ReadFile(filepath.Join(dir, name)); err != nil || string(got) != want {
			t.Errorf("%s: %q, %v; want %q", name, got, err, want)
		}
	}
}

// fullDisk has room for half of the first text that is written to a file.
type fullDisk struct {
	fs.FS
	dir  string
	full bool
}

type halfFile struct {
	*os.File
	disk *fullDisk
}

func (d *fullDisk) OpenFile(name string, flag int, perm fs.FileMode) (fs.File, error) {
	file, err := os.OpenFile(filepath.Join(d.dir, name), flag, perm)
	return halfFile{file, d}, err
}

func (f halfFile) Write(p []byte) (int, error) {
	if !f.disk.full {
		return f.File.Write(p)
	}
	f.disk.full = false
	n, _ := f.File.Write(p[:len(p)/2])
	return n, syscall.ENOSPC
}

func (d *fullDisk) Stat(name string) (fs.FileInfo, error) { return os.Stat(filepath.Join(d.dir, name)) }
func (d *fullDisk) Remove(string) error                   { return fs.ErrInvalid }
func (d *fullDisk) MkdirAll(string, fs.FileMode) error    { return nil }

// A line for which the disk has no room leaves no half of itself, and no later line passes it.
func TestFullDisk(t *testing.T) {
	dir := t.TempDir()
	p, err := fileoutput.NewProducer("a/b/c/out", "{path: all.txt}", &fullDisk{FS: os.DirFS(dir), dir: dir, full: true})
	if err != nil {
		t.Fatal(err)
	}
	lines := batch("first", "second")
	if err := p.Produce(t.Context(), lines); !errors.Is(err, syscall.ENOSPC) {
		t.Error(err)
	}
	if err := errors.Join(p.Produce(t.Context(), lines), p.Close(t.Context())); err != nil {
		t.Error(err)
	}
	if got, err := os.ReadFile(filepath.Join(dir, "all.txt")); err != nil || string(got) != "first\nsecond\n" {
		t.Errorf("%q, %v", got, err)
	}
}
