package failedstore

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// The store keeps the size and the record of each folder in memory. A list reads only the names of the folders, so that it notices what
// an operator has removed or restored, and stays fast with 100,000 messages.

// List implements ports.FailedStore.
func (s *Store) List(ctx context.Context) ([]ports.Failed, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.refreshLocked(); err != nil {
		return nil, err
	}
	found := make([]*ports.Failed, 0, len(s.sizes))
	var faults []error
	for name, size := range s.sizes {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		f, err := s.listedLocked(name)
		if err != nil {
			faults = append(faults, fmt.Errorf("failed-message store: %s is no message that can be read: %w", filepath.Join(s.dir, name), err))
			continue
		}
		f.Bytes = size
		found = append(found, f)
	}
	slices.SortFunc(found, byFailed)
	slices.SortFunc(faults, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	list := slices.Grow([]ports.Failed(nil), len(found))
	for _, f := range found {
		list = append(list, *f)
	}
	return list, errors.Join(faults...)
}

// listedLocked returns the record of a folder. The result belongs to the store.
func (s *Store) listedLocked(name string) (*ports.Failed, error) {
	if known := s.known[name]; known != nil {
		return known, nil
	}
	r, err := s.record(name)
	if err != nil {
		return nil, err
	}
	s.known[name] = new(r.failed(0))
	return s.known[name], nil
}

// refreshLocked measures the folders that are new, and forgets those that no longer exist.
func (s *Store) refreshLocked() error {
	dir, err := os.Open(s.dir)
	if err != nil {
		return fmt.Errorf("failed-message store: %w", err)
	}
	defer dir.Close()
	entries, err := dir.ReadDir(-1) // unlike os.ReadDir, it does not sort
	if err != nil {
		return fmt.Errorf("failed-message store: %w", err)
	}
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return !e.IsDir() || strings.HasPrefix(e.Name(), temporaryPrefix) })
	for _, e := range entries {
		if _, measured := s.sizes[e.Name()]; !measured {
			s.noteLocked(e.Name(), sizeOf(filepath.Join(s.dir, e.Name())))
		}
	}
	if len(entries) == len(s.sizes) {
		return nil
	}
	present := make(map[string]bool, len(entries))
	for _, e := range entries {
		present[e.Name()] = true
	}
	for name := range s.sizes {
		if !present[name] {
			s.forgetLocked(name)
		}
	}
	return nil
}

// noteLocked sets the size of a message's folder.
func (s *Store) noteLocked(name string, size int64) {
	s.total += size - s.sizes[name]
	s.sizes[name] = size
}

func (s *Store) forgetLocked(name string) {
	s.total -= s.sizes[name]
	delete(s.sizes, name)
	delete(s.known, name)
}

// sizeOf returns the size of the files in a folder.
func sizeOf(dir string) (size int64) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			size += info.Size()
		}
	}
	return size
}
