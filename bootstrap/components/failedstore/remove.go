package failedstore

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/internal/osfile"
)

const (
	// groupTime is the pause between two flushes while removals are grouped.
	groupTime = 100 * time.Millisecond
	// deleters is how many folders are deleted at once. A deletion mostly waits for the disk.
	deleters = 16
)

// removals are the folders that have been renamed, and wait for a flush of the store's folder before they are deleted.
type removals struct {
	folders []string
	// groups counts the calls of GroupRemovals that have not ended.
	groups int
}

// GroupRemovals moves the flushes and deletions of Remove to the background until end is called, because they would set the rate of a bulk
// retry. A power cut before end returns can bring back the messages that were removed since the last flush; a crash of the process cannot.
func (s *Store) GroupRemovals() (end func() error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removals.groups++
	ended, result := make(chan struct{}), make(chan error)
	go func() {
		var err error
		for {
			select {
			case <-time.After(groupTime):
				err = cmp.Or(s.flushRemovals(true), err)
			case <-ended:
				result <- cmp.Or(s.flushRemovals(true), err)
				return
			}
		}
	}()
	return func() error {
		s.mu.Lock()
		s.removals.groups--
		s.mu.Unlock()
		close(ended)
		return <-result
	}
}

// Remove implements ports.FailedStore.
func (s *Store) Remove(_ context.Context, id string) error {
	err := s.hide(id)
	if err == nil {
		err = s.flushRemovals(false)
	}
	if err != nil {
		return fmt.Errorf("failed-message store: remove message %s: %w", id, err)
	}
	return nil
}

// hide gives the folder of a message a temporary name, because half a message must not look like one.
func (s *Store) hide(id string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	name, found, err := s.findListedLocked(id)
	if err != nil || !found {
		return err
	}
	temporary := filepath.Join(s.dir, temporaryPrefix+rand.Text())
	switch err := osfile.Rename(filepath.Join(s.dir, name), temporary); {
	case err == nil:
		s.removals.folders = append(s.removals.folders, temporary)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	s.forgetLocked(name)
	return nil
}

// flushRemovals makes the removals durable, and deletes their folders, without holding the lock. During a group, only the group does that.
func (s *Store) flushRemovals(forGroup bool) error {
	s.mu.Lock()
	var folders []string
	if forGroup || s.removals.groups == 0 {
		folders, s.removals.folders = s.removals.folders, nil
	}
	s.mu.Unlock()
	if len(folders) == 0 {
		return nil
	}
	flushed := durable.SyncFolder(s.dir)
	errs := make([]error, min(deleters, len(folders)))
	var deleting sync.WaitGroup
	for i := range errs {
		deleting.Go(func() {
			for k := i; k < len(folders); k += len(errs) {
				errs[i] = cmp.Or(os.RemoveAll(folders[k]), errs[i])
			}
		})
	}
	deleting.Wait()
	return errors.Join(append(errs, flushed)...)
}
