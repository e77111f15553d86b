package replicated

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Set has the files of all values of a node. It lists them for a backup, and keeps those current whose owners run only on the master.
// The zero value is empty, and a nil Set keeps nothing. It is safe for concurrent use.
type Set struct {
	mu    sync.Mutex
	files map[string]*file // guarded by mu; by path
}

// file is shared by the values that have one path, one after the other, and by the standby copy.
type file struct {
	mu      sync.Mutex // serialises the writes, and guards the rest
	standby Standby
	// isCopy is set while the file has nothing but an earlier text of this node's mirror.
	isCopy, failing bool
}

// Standby describes a value that has no owner on a standby.
type Standby struct {
	// File is that of the Value, and Memo the name of its text in the mirror.
	File, Memo string
	// Ahead reports whether the file has something that the memo lacks, and must therefore stay.
	Ahead func(filed, mirrored string) bool
}

// Share gives the components of a process their set.
func Share(process *component.Scope, s *Set) { component.Shared(process, func() *Set { return s }) }

// SetOf returns the set of a component's node, or nil.
func SetOf(env component.Env) *Set { return component.Shared(env.Process, func() *Set { return nil }) }

func (s *Set) file(path string) *file {
	if s == nil || path == "" {
		return &file{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.files == nil {
		s.files = map[string]*file{}
	}
	if s.files[path] == nil {
		s.files[path] = &file{}
	}
	return s.files[path]
}

func (s *Set) paths() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.files))
}

// Declare adds a value before its owner runs. Every node constructs its components, so a constructor calls it.
func (s *Set) Declare(value Standby) {
	f := s.file(value.File)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.standby = value
}

// Roots returns the entries of the data folder that a backup needs. A folder counts as a whole, because a rollback uses earlier values again.
func (s *Set) Roots(dataDir string) (names []string) {
	for _, path := range s.paths() {
		if below, err := filepath.Rel(dataDir, path); err == nil {
			name, _, _ := strings.Cut(filepath.ToSlash(below), "/")
			names = append(names, name)
		}
	}
	return slices.Compact(names)
}

// copyInterval is the pause between two rounds of CopyMemos, and copySpacing the least between two values.
const copyInterval, copySpacing = time.Second, 20 * time.Millisecond

// recopyInterval is how often the values of an unchanged mirror are copied again, because a read or a write may have failed.
const recopyInterval = 20 * time.Second

// CopyMemos writes the declared values into their files until ctx ends, so that any node can lead after all mirrors are lost. read returns
// "" unless the node is a standby whose mirror is in sync and has that memo. report gets the first failure of each series.
// version changes with every change of the mirror; it is "" if that is not known.
func (s *Set) CopyMemos(ctx context.Context, version func(context.Context) string, read func(ctx context.Context, memo string) string, report func(error)) {
	var copiedVersion string
	var copiedPaths []string
	var copiedAt time.Time
	for wait.Sleep(ctx, copyInterval) {
		current, paths := version(ctx), s.paths()
		unchanged := current != "" && current == copiedVersion && slices.Equal(paths, copiedPaths)
		if unchanged && time.Since(copiedAt) < recopyInterval {
			continue
		}
		copiedVersion, copiedPaths, copiedAt = current, paths, time.Now()
		for _, path := range paths {
			f := s.file(path)
			f.mu.Lock()
			memo := f.standby.Memo
			f.mu.Unlock()
			if memo == "" {
				continue
			}
			text := read(ctx, memo)
			if text != "" {
				f.copyMemo(text, report)
			}
			if !wait.Sleep(ctx, max(copySpacing, timeFor(text))) {
				return
			}
		}
	}
}

func (f *file) copyMemo(text string, report func(error)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	filed, err := os.ReadFile(f.standby.File)
	if errors.Is(err, fs.ErrNotExist) || err == nil && string(filed) != text && !f.standby.Ahead(string(filed), text) {
		err = write(f.standby.File, text)
		f.isCopy = f.isCopy || err == nil
	}
	if err != nil && !f.failing {
		report(err)
	}
	f.failing = err != nil
}
