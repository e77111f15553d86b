package remotetest

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Server is a real server for [Faults].
type Server struct {
	// Locate returns a new, empty folder. more are further options, each followed by a comma.
	Locate func(t *testing.T, more string) files.Location
	// Freeze stops the server's processes. Restart kills them, and returns when the server answers again.
	Freeze  func() (end func())
	Restart func()
	// Unconditional are the options for a server that has neither renames nor conditional deletes, each followed by a comma.
	Unconditional string
}

// large is more than the buffers between the client and a server on the same machine can hold.
const large = 24 << 20

// Faults tests a back end with unusual names and sizes, and with a server that freezes or crashes.
func Faults(t *testing.T, server Server) {
	t.Helper()
	t.Run("names and sizes", server.namesAndSizes)
	t.Run("many files", server.manyFiles)
	t.Run("rehearsal", server.rehearsal)
	t.Run("failing source", server.failingSource)
	t.Run("removal of a replaced file", server.replaced)
	t.Run("frozen server", server.frozen)
	t.Run("crash during transfers", server.crash)
}

func (s Server) namesAndSizes(t *testing.T) {
	at := s.Locate(t, "")
	want := map[string]int{
		"empty": 0, "-la": 1, "two  spaces": 32<<10 - 1, "trailing ": 32 << 10, "[a-z]*?{x}": 32<<10 + 1, "Größe €": 1 << 20, `%41+&#;"'`: 1<<20 + 1,
		".hidden": 2, "a -> b": 3, "permission denied": 4,
	}
	for name, size := range want {
		if _, err := Read(t.Context(), at, name); name == "trailing " && component.IsContent(err) { // the server would change it
			delete(want, name)
			continue
		} else if !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%q is missing, but reading it gives: %v", name, err)
		}
		Must(t, Write(t.Context(), at, name, Random(size)))
		if got, err := Read(t.Context(), at, name); err != nil || !bytes.Equal(got, Random(size)) {
			t.Errorf("%q: wrote %d bytes, read %d others: %v", name, size, len(got), err)
		}
	}
	if names, err := Names(t.Context(), at); err != nil || !slices.Equal(names, slices.Sorted(maps.Keys(want))) {
		t.Errorf("listed %q: %v", names, err)
	}
	for _, name := range []string{strings.Repeat("n", 1100), "null\x00"} {
		if err := Write(t.Context(), at, name, nil); !component.IsContent(err) {
			t.Errorf("want a content failure for the name %.20q, got %v", name, err)
		}
	}
}

var many = flag.Int("files.many", 30, "how many files are written to each server and consumed; Pure-FTPd lists at most 10,000")

// manyFiles writes files concurrently, and has a consumer deliver each of them once.
func (s Server) manyFiles(t *testing.T) {
	at, failures := s.Locate(t, ""), make([]error, 8)
	var writers sync.WaitGroup
	for writer := range failures {
		writers.Go(func() {
			for i := writer; i < *many && failures[writer] == nil; i += len(failures) {
				failures[writer] = Write(t.Context(), at, fmt.Sprint(i), fmt.Append(nil, i))
			}
		})
	}
	writers.Wait()
	Must(t, errors.Join(failures...))
	consumer := files.NewConsumer(at, files.ConsumerConfig{Poll: time.Second, MaxSize: 100, Logger: slog.New(slog.NewTextHandler(t.Output(), nil))})
	Must(t, consumer.Open(t.Context()))
	defer func() { Must(t, consumer.Close(t.Context())) }()
	for seen := map[string]bool{}; len(seen) < *many; {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		delivery, err := consumer.Receive(ctx)
		cancel()
		Must(t, err)
		name := delivery.Parts[0].Meta(files.MetaName)
		if content := string(delivery.Parts[0].Content); seen[name] || content != name {
			t.Fatalf("%s has the content %q; repeated: %t", name, content, seen[name])
		}
		seen[name] = true
		Must(t, delivery.Settle(t.Context(), nil))
	}
	wantEmpty(t, at)
}

func wantEmpty(t *testing.T, at files.Location) {
	t.Helper()
	if names, err := Names(t.Context(), at); err != nil || len(names) > 0 {
		t.Errorf("the folder has %q: %v", names, err)
	}
}

func (s Server) rehearsal(t *testing.T) {
	at := s.Locate(t, "")
	if notes, err := files.NewProducer(at, files.ProducerConfig{Logger: slog.New(slog.DiscardHandler)}).TestWrite(t.Context()); err != nil || notes != nil {
		t.Errorf("got %q, %v", notes, err)
	}
	wantEmpty(t, at)
}

func (s Server) failingSource(t *testing.T) {
	at, broken := s.Locate(t, ""), errors.New("the source is broken")
	const size = 9 << 20
	for name, source := range map[string]io.Reader{
		"fails":            io.MultiReader(bytes.NewReader(Random(size/2)), iotest.ErrReader(broken)),
		"fails at its end": io.MultiReader(bytes.NewReader(Random(size)), iotest.ErrReader(broken)),
		"is short":         bytes.NewReader(Random(size - 1)),
		"is long":          bytes.NewReader(Random(size + 1)),
	} {
		err := at.Storage.Write(t.Context(), path.Join(at.Directory, "file"), source, size, false)
		if WantError(t, err); strings.HasPrefix(name, "fails") && !errors.Is(err, broken) {
			t.Errorf("a source that %s: got %v", name, err)
		}
		if names, err := Names(t.Context(), at); err != nil || len(names) > 0 {
			t.Fatalf("a source that %s leaves %q: %v", name, names, err)
		}
	}
}

func (s Server) replaced(t *testing.T) {
	at := s.Locate(t, s.Unconditional)
	Must(t, Write(t.Context(), at, "order", Random(1)))
	old, err := at.Storage.Stat(t.Context(), path.Join(at.Directory, "order"))
	Must(t, err)
	Must(t, at.Storage.Write(t.Context(), old.Name, strings.NewReader("new"), 3, true))
	if err := at.Storage.Remove(t.Context(), old); !errors.Is(err, files.ErrChanged) {
		t.Fatalf("the removal of the old version gives %v", err)
	}
	current, err := at.Storage.Stat(t.Context(), old.Name)
	Must(t, err)
	Must(t, at.Storage.Remove(t.Context(), current))
}

// persist repeats a call that a stall of the machine, or a connection from before a fault, may fail.
func persist(t *testing.T, call func() error) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		if err := call(); err == nil {
			return
		} else if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

func (s Server) frozen(t *testing.T) {
	patient := s.Locate(t, "timeout: 1h,")
	hasty := s.Locate(t, "timeout: 2s,")
	hasty.Directory = patient.Directory
	Must(t, Write(t.Context(), patient, "large", Random(large)))
	var reader io.ReadCloser
	persist(t, func() (err error) {
		reader, err = Open(t.Context(), hasty, "large")
		return err
	})
	defer reader.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cancelled, err := Open(ctx, patient, "large")
	Must(t, err)
	defer cancelled.Close()

	end := sync.OnceFunc(s.Freeze())
	defer end()
	var calls sync.WaitGroup
	var timedOut [3]error
	calls.Go(func() { _, timedOut[0] = io.Copy(io.Discard, reader) })
	calls.Go(func() { timedOut[1] = Probe(t.Context(), hasty) })
	calls.Go(func() { timedOut[2] = Write(t.Context(), hasty, "new", nil) })
	calls.Wait()
	for _, err := range timedOut {
		WantError(t, err, "has not responded for 2s")
	}
	defer time.AfterFunc(100*time.Millisecond, cancel).Stop()
	_, err = io.Copy(io.Discard, cancelled)
	WantError(t, err, "canceled")
	ctx, cancel = context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	WantError(t, Probe(ctx, patient), "deadline")
	Must(t, patient.Storage.Close())

	end()
	persist(t, func() error { return Probe(t.Context(), hasty) })
}

func (s Server) crash(t *testing.T) {
	at, content := s.Locate(t, ""), Random(large)
	Must(t, Write(t.Context(), at, "large", content))
	reader, err := Open(t.Context(), at, "large")
	Must(t, err)
	defer reader.Close()
	_, err = io.CopyN(io.Discard, reader, 100_000)
	Must(t, err)

	source, feed := io.Pipe()
	written := make(chan error, 1)
	go func() {
		written <- at.Storage.Write(t.Context(), path.Join(at.Directory, "cut"), source, large, false)
		_ = source.Close()
	}()
	_, err = feed.Write(content[:large/2])
	Must(t, err)
	s.Restart()
	_, _ = feed.Write(content[large/2:])
	Must(t, feed.Close())

	_, err = io.Copy(io.Discard, reader)
	WantError(t, err)
	cut := <-written
	for _, name := range []string{"large", "cut"} {
		if name == "cut" && cut != nil { // an upload in parts may survive
			WantError(t, cut)
			continue
		}
		var got []byte
		persist(t, func() (err error) {
			got, err = Read(t.Context(), at, name)
			return err
		})
		if !bytes.Equal(got, content) {
			t.Errorf("%s was written successfully, but has %d other bytes", name, len(got))
		}
	}
}
