package files_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"testing/iotest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
)

// kinds are the servers that the shared code has to work with.
var kinds = map[string]files.Features{
	"sftp":      {Folders: true, Rename: true, Exclusive: true, Fence: true, TimeStep: time.Second},
	"ftp":       {Folders: true, Rename: true, TimeStep: time.Second},
	"no rename": {Folders: true, Exclusive: true, TimeStep: time.Second},
	"s3":        {AtomicWrite: true, Exclusive: true, TimeStep: time.Second},
}

// server is a tree of files in memory. Without Features.Fence it cannot overwrite by a rename.
type server struct {
	features files.Features

	mu      sync.Mutex
	files   map[string]stored
	folders map[string]bool
}

type stored struct {
	content  []byte
	modified time.Time
}

func newServer(kind string) *server {
	return &server{features: kinds[kind], files: map[string]stored{}, folders: map[string]bool{".": true, "in": true, "out": true}}
}

// put writes a file as a partner does.
func (s *server) put(name, content string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.makeDir(path.Dir(name))
	s.store(name, []byte(content))
}

func (s *server) store(name string, content []byte) {
	s.files[name] = stored{content, time.Now().Truncate(s.features.TimeStep)}
}

func (s *server) makeDir(dir string) {
	for ; dir != "."; dir = path.Dir(dir) {
		s.folders[dir] = true
	}
}

func (s *server) delete(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.files, name)
}

// visible returns the contents of the files below a folder that are not hidden, by their paths below it.
func (s *server) visible(dir string) map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := map[string]string{}
	for name, file := range s.files {
		if below, is := strings.CutPrefix(name, dir+"/"); is && !strings.Contains(name, "/.") {
			found[below] = string(file.content)
		}
	}
	return found
}

func (s *server) entry(name string) files.Entry {
	file := s.files[name]
	entry := files.Entry{Name: name, Size: int64(len(file.content)), ModTime: file.modified}
	if s.features.AtomicWrite {
		entry.Version = fmt.Sprintf("%x", sha256.Sum256(file.content))
	}
	return entry
}

func (s *server) check(file files.Entry) error {
	if _, found := s.files[file.Name]; !found {
		return fs.ErrNotExist
	}
	if file.Version != "" && file.Version != s.entry(file.Name).Version {
		return files.ErrChanged
	}
	return nil
}

func (s *server) checkTarget(name string, replace bool) error {
	if _, taken := s.files[name]; taken && !replace {
		return fs.ErrExist
	}
	if s.features.Folders && !s.folders[path.Dir(name)] {
		return fs.ErrNotExist
	}
	return nil
}

// fault is what happens to a call.
type fault int

const (
	noFault fault = iota
	// refused: the call has no effect.
	refused
	// unanswered: it has its effect, or a half of it where that is possible, and fails.
	unanswered
)

var errConnection = errors.New("connection reset")

// client is a node's connection to a server.
type client struct {
	*server
	// inject decides about each call. It may be nil.
	inject func(op, name string) fault
}

func (c *client) call(ctx context.Context, op, name string, do func(broken bool) error) error {
	injected := noFault
	if c.inject != nil {
		injected = c.inject(op, name)
	}
	if err := ctx.Err(); err != nil && injected == noFault {
		return err
	}
	if injected == refused {
		return errConnection
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := do(injected == unanswered); injected == noFault {
		return err
	}
	return errConnection
}

func (c *client) Features() files.Features { return c.features }

func (c *client) Close() error { return nil }

func (c *client) List(ctx context.Context, dir string, visit func(files.Entry) error) error {
	found := map[string]files.Entry{}
	err := c.call(ctx, "list", dir, func(bool) error {
		if c.features.Folders && !c.folders[dir] {
			return fs.ErrNotExist
		}
		for name := range c.files {
			if below, is := strings.CutPrefix(name, dir+"/"); is {
				entry := c.entry(name)
				entry.Name, _, entry.Dir = strings.Cut(below, "/")
				found[entry.Name] = entry
			}
		}
		for name := range c.folders {
			if c.features.Folders && path.Dir(name) == dir {
				found[path.Base(name)] = files.Entry{Name: path.Base(name), Dir: true}
			}
		}
		return nil
	})
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if err == nil {
			err = visit(found[name])
		}
	}
	return err
}

func (c *client) Stat(ctx context.Context, name string) (entry files.Entry, err error) {
	err = c.call(ctx, "stat", name, func(bool) error {
		entry = c.entry(name)
		return c.check(files.Entry{Name: name})
	})
	return entry, err
}

func (c *client) Open(ctx context.Context, file files.Entry, offset int64) (io.ReadCloser, error) {
	var content []byte
	err := c.call(ctx, "open", file.Name, func(bool) error {
		content = c.files[file.Name].content
		content = content[min(offset, int64(len(content))):]
		return c.check(file)
	})
	if err != nil {
		return nil, err
	}
	if c.inject != nil && c.inject("read", file.Name) != noFault {
		return io.NopCloser(io.MultiReader(bytes.NewReader(content[:len(content)/2]), iotest.ErrReader(errConnection))), nil
	}
	return io.NopCloser(bytes.NewReader(content)), nil
}

func (c *client) Write(ctx context.Context, name string, source io.Reader, size int64, replace bool) error {
	content := make([]byte, size)
	n, failure := io.ReadFull(source, content)
	return c.call(ctx, "write", name, func(broken bool) error {
		if err := c.checkTarget(name, replace); err != nil {
			return err
		}
		switch {
		case !c.features.AtomicWrite && broken && n%2 == 1:
			c.store(name, content[:n/2])
		case !c.features.AtomicWrite || failure == nil:
			c.store(name, content[:n])
		}
		return failure
	})
}

func (c *client) Rename(ctx context.Context, from, to string, replace bool) error {
	return c.call(ctx, "rename", from, func(bool) error {
		if !c.features.Rename {
			panic("rename without Features.Rename")
		}
		if c.folders[from] {
			for name, file := range maps.Clone(c.files) {
				if below, is := strings.CutPrefix(name, from+"/"); is {
					c.files[to+"/"+below] = file
					delete(c.files, name)
				}
			}
			delete(c.folders, from)
			c.folders[to] = true
			return nil
		}
		if _, taken := c.files[to]; taken && replace && !c.features.Fence {
			return errors.ErrUnsupported
		}
		if err := c.check(files.Entry{Name: from}); err != nil {
			return err
		}
		if err := c.checkTarget(to, replace); err != nil {
			return err
		}
		c.files[to] = c.files[from]
		delete(c.files, from)
		return nil
	})
}

func (c *client) Remove(ctx context.Context, file files.Entry) error {
	return c.call(ctx, "remove", file.Name, func(bool) error {
		if !file.Dir {
			err := c.check(file)
			if err == nil {
				delete(c.files, file.Name)
			}
			return err
		}
		for _, name := range slices.Concat(slices.Collect(maps.Keys(c.files)), slices.Collect(maps.Keys(c.folders))) {
			if strings.HasPrefix(name, file.Name+"/") {
				return errors.New("directory not empty")
			}
		}
		delete(c.folders, file.Name)
		return nil
	})
}

func (c *client) MakeDir(ctx context.Context, dir string) error {
	return c.call(ctx, "mkdir", dir, func(bool) error {
		c.makeDir(dir)
		return nil
	})
}
