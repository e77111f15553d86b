package fs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// pieceSize is how many entries of the folder are read at a time: a few hundredths of a second, so that the first message need not wait
// until a folder with a million files has been read.
const pieceSize = 50_000

// walk goes through the files of the folder, and of its sub-folders if those are asked for.
type walk struct {
	scan *scan
	// dir is the folder that is being read, nil between two; below is its path below the consumer's.
	dir   *os.File
	below string
	// pending are folders that come later.
	pending []string
	// visited are the sub-folders that were opened.
	visited map[string]bool
}

func (s *scan) newWalk() (*walk, error) {
	s.watch.add(s.config.Directory) // before it is read: what comes in between is told
	dir, err := os.Open(s.config.Directory)
	if err != nil {
		return nil, fmt.Errorf("list folder: %w", err)
	}
	return &walk{scan: s, dir: dir, visited: map[string]bool{}}, nil
}

func (w *walk) close() {
	if w != nil && w.dir != nil {
		_ = w.dir.Close()
		w.dir = nil
	}
}

// next returns the files among the next pieceSize entries, by their paths below the folder, sorted. whole is true with the last ones. A
// sub-folder that cannot be listed is reported, and the others are looked at; a sub-folder that has just gone is skipped.
func (w *walk) next() (files []string, whole bool, err error) {
	for read := 0; read < pieceSize; {
		if w.dir == nil && !w.descend() {
			if whole = true; w.scan.config.Recursive {
				w.scan.watch.forget(func(dir string) bool { return dir == w.scan.config.Directory || w.visited[dir] })
			}
			break
		}
		entries, err := w.dir.ReadDir(pieceSize - read)
		read += len(entries)
		files = w.collect(entries, files)
		switch {
		case errors.Is(err, io.EOF):
			w.close()
		case err != nil && w.below == "":
			w.close()
			return nil, false, fmt.Errorf("list folder: %w", err)
		case err != nil:
			w.scan.reportSub(w.dir.Name(), err)
			w.close()
		}
	}
	slices.Sort(files)
	return files, whole, nil
}

// collect adds the files among entries, and keeps the folders for later.
func (w *walk) collect(entries []os.DirEntry, files []string) []string {
	for _, entry := range entries {
		name := filepath.Join(w.below, entry.Name())
		if !entry.IsDir() {
			files = append(files, name)
		} else if w.scan.config.Recursive && !strings.HasPrefix(entry.Name(), ".") {
			w.pending = append(w.pending, name)
		}
	}
	return files
}

// descend opens the next sub-folder, and is false if there is none.
func (w *walk) descend() bool {
	for len(w.pending) > 0 {
		w.below = w.pending[0]
		w.pending = w.pending[1:]
		path := filepath.Join(w.scan.config.Directory, w.below)
		w.scan.watch.add(path)
		dir, err := os.Open(path)
		if err == nil {
			w.dir, w.visited[path] = dir, true
			delete(w.scan.subTrouble, path)
			return true
		}
		if !errors.Is(err, fs.ErrNotExist) {
			w.scan.reportSub(path, err)
		}
	}
	return false
}

// reportSub logs a sub-folder that cannot be listed, once.
func (s *scan) reportSub(path string, err error) {
	if s.subTrouble[path] == err.Error() {
		return
	}
	if s.subTrouble == nil {
		s.subTrouble = map[string]string{}
	}
	s.subTrouble[path] = err.Error()
	s.config.Logger.Error("sub-folder cannot be listed, and is tried again", "path", path, "error", err)
}
