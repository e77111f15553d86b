// Package versions keeps the last versions of a node's adapter file, and shows how two of them differ.
//
// Each version is a folder named by its number, with a copy of the adapter file and of the files that it includes. The newest is the one
// in use. Going back removes the newest, so the versions form a stack. The operator's own file is never written: after a rollback the
// store records which file was rejected, and a node that starts with that same file uses the kept version.
package versions

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/internal/osfile"
)

const (
	// Kept is how many versions a node keeps, including the one in use.
	Kept = 10

	format       = 1
	manifestFile = "version.json"
	// temporaryPrefix begins the names of folders that are being written or removed.
	temporaryPrefix = ".new-"
)

// ErrNoPrevious is returned by Previous if no earlier version is kept.
var ErrNoPrevious = errors.New("this node has kept no earlier version of the adapter file")

// Store is the folder of the versions. Its methods must not be called concurrently.
type Store struct{ Dir string }

// Version is one kept version.
type Version struct {
	Folder string
	// Digest is that of its spec.Config, and Saved when it was first used.
	Digest string
	Saved  time.Time
	// InsteadOf identifies the operator's file that a rollback to this version has rejected; empty without a rollback.
	InsteadOf string

	number int
	files  []keptFile
}

// manifest is the content of manifestFile.
type manifest struct {
	Version   int        `json:"version"`
	Digest    string     `json:"digest"`
	Saved     time.Time  `json:"saved"`
	InsteadOf string     `json:"instead_of,omitempty"`
	Files     []keptFile `json:"files"`
}

// keptFile is a spec.Source whose text is in the file Name of the folder.
type keptFile struct {
	Name string `json:"name"`
	Path string `json:"path"`
}

// Current returns the version that was in use last; nil if there is none.
func (s Store) Current() (*Version, error) {
	numbers, err := s.numbers()
	if err != nil || len(numbers) == 0 {
		return nil, err
	}
	return s.read(numbers[0])
}

// Previous returns the newest version that differs from the one in use, which has this digest.
func (s Store) Previous(digest string) (*Version, error) {
	numbers, err := s.numbers()
	if err != nil {
		return nil, err
	}
	for _, number := range numbers {
		if v, err := s.read(number); err != nil || v.Digest != digest {
			return v, err
		}
	}
	return nil, ErrNoPrevious
}

// Save records that the operator's file is in use. It ends a rollback.
func (s Store) Save(cfg *spec.Config) error {
	numbers, err := s.numbers()
	if err != nil {
		return err
	}
	v := &Version{Digest: cfg.Digest, Saved: time.Now().UTC(), number: 1}
	if len(numbers) > 0 {
		v.number = numbers[0] + 1
		switch current, err := s.read(numbers[0]); {
		case err != nil: // a damaged version does not prevent the next one
		case current.Digest == cfg.Digest:
			return current.setInsteadOf("")
		}
	}
	if err := s.write(v, cfg.Sources); err != nil {
		return err
	}
	return s.remove(numbers[min(len(numbers), Kept-1):])
}

// RollBack records that an earlier version is in use, in place of the operator's file that insteadOf identifies.
func (s Store) RollBack(to *Version, insteadOf string) error {
	numbers, err := s.numbers()
	if err != nil {
		return err
	}
	if err := to.setInsteadOf(insteadOf); err != nil {
		return err
	}
	return s.remove(slices.DeleteFunc(numbers, func(n int) bool { return n <= to.number }))
}

// Load reads the version as if it were the adapter file at this path. The results are those of spec.Load.
func (v *Version) Load(file string) (*spec.Config, error) {
	var sources []spec.Source
	for _, f := range v.files {
		text, err := os.ReadFile(filepath.Join(v.Folder, filepath.Base(f.Name)))
		if err != nil {
			return nil, fmt.Errorf("kept version of the adapter file: %w", err)
		}
		sources = append(sources, spec.Source{Path: f.Path, Text: text})
	}
	cfg, err := spec.LoadSources(file, sources)
	if err != nil {
		return cfg, fmt.Errorf("the version in %s: %w", v.Folder, err)
	}
	if cfg.Digest != v.Digest {
		return nil, fmt.Errorf("the version in %s has been changed since it was kept; copy its files to the configuration, and reload", v.Folder)
	}
	return cfg, nil
}

// numbers returns those of the versions, the newest first.
func (s Store) numbers() (numbers []int, err error) {
	entries, err := os.ReadDir(s.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if n, err := strconv.Atoi(e.Name()); err == nil && e.Name() == strconv.Itoa(n) {
			numbers = append(numbers, n)
		}
	}
	slices.SortFunc(numbers, func(a, b int) int { return b - a })
	return numbers, err
}

func (s Store) read(number int) (*Version, error) {
	folder := filepath.Join(s.Dir, strconv.Itoa(number))
	text, err := os.ReadFile(filepath.Join(folder, manifestFile))
	var m manifest
	if err == nil {
		err = json.Unmarshal(text, &m)
	}
	if err == nil && m.Version != format {
		err = fmt.Errorf("format version %d is not known here, want %d", m.Version, format)
	}
	if err != nil {
		return nil, fmt.Errorf("the kept version of the adapter file in %s cannot be read; remove that folder to skip it: %w", folder, err)
	}
	return &Version{Folder: folder, Digest: m.Digest, Saved: m.Saved, InsteadOf: m.InsteadOf, number: number, files: m.Files}, nil
}

// write creates the folder of a version under a temporary name, and renames it when it is complete.
func (s Store) write(v *Version, sources []spec.Source) (err error) {
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return err
	}
	if v.Folder, err = os.MkdirTemp(s.Dir, temporaryPrefix); err != nil {
		return err
	}
	for i, source := range sources {
		name := "adapter.yaml"
		if i > 0 {
			name = fmt.Sprintf("included-%d.yaml", i)
		}
		v.files = append(v.files, keptFile{Name: name, Path: source.Path})
		err = errors.Join(err, durable.WriteFile(filepath.Join(v.Folder, name), source.Text))
	}
	if err = errors.Join(err, v.writeManifest()); err == nil {
		err = osfile.Rename(v.Folder, filepath.Join(s.Dir, strconv.Itoa(v.number)))
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(v.Folder))
	}
	return nil
}

func (v *Version) setInsteadOf(file string) error {
	if v.InsteadOf == file {
		return nil
	}
	v.InsteadOf = file
	return v.writeManifest()
}

func (v *Version) writeManifest() error {
	text, err := json.MarshalIndent(manifest{Version: format, Digest: v.Digest, Saved: v.Saved, InsteadOf: v.InsteadOf, Files: v.files}, "", "  ")
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(v.Folder, manifestFile), append(text, '\n'))
}

// remove deletes versions, and the temporary folders that a crash has left.
func (s Store) remove(numbers []int) error {
	for _, n := range numbers {
		name := strconv.Itoa(n)
		hidden := filepath.Join(s.Dir, temporaryPrefix+"old-"+name)
		if err := errors.Join(os.RemoveAll(hidden), osfile.Rename(filepath.Join(s.Dir, name), hidden)); err != nil {
			return err
		}
	}
	if err := durable.SyncFolder(s.Dir); err != nil {
		return err
	}
	entries, err := os.ReadDir(s.Dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), temporaryPrefix) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(s.Dir, e.Name())))
		}
	}
	return err
}
