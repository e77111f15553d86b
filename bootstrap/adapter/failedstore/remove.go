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
	"time"

	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/internal/osfile"
)

// A message is removed in three steps: its folder is renamed, the store's folder is flushed, and the renamed folder is deleted. The flush
// comes before the deletion, so that a power cut cannot bring back half a message. The deletion only frees space, but it is the slowest
// step: some file systems wait for the disk once for each file. So the removal of many messages does not wait for it.

const (
	// removedPrefix is on the names of folders that wait for their deletion. Readers skip them like any temporary folder.
	removedPrefix = temporaryPrefix + "removed-"
	// groupTime is the pause between two flushes while removals are grouped.
	groupTime = 100 * time.Millisecond
)

// removals is the state of the removals that are not complete.
type removals struct {
	// groups counts the calls of GroupRemovals that have not ended.
	groups int
	// unflushed are the folders that wait for the flush of a group.
	unflushed []string
	// undeleted are the folders that wait for their deletion. deleteAll runs exactly while there are any, and works on the first.
	undeleted []string
	// failure is an error of deleteAll that has not been reported yet.
	failure error
}

// GroupRemovals moves the flushes and deletions of Remove to the background until end is called, because they would set the rate of a bulk
// retry. A power cut before end returns can bring back the messages that were removed since the last flush; a crash of the process cannot.
// The deletions may continue after that.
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
				err = cmp.Or(s.discard(s.takeUnflushed()), err)
			case <-ended:
				result <- cmp.Or(s.discard(s.takeUnflushed()), err)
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
	folder, err := s.hide(id)
	if folder == "" || s.addToGroup(folder) {
		return err
	}
	if err := errors.Join(durable.SyncFolder(s.dir), os.RemoveAll(folder)); err != nil {
		return fmt.Errorf("failed-message store: remove message %s: %w", id, err)
	}
	return nil
}

// hide renames the folder of a message, and returns its new path. That is "" after an error, or if the message is not stored.
func (s *Store) hide(id string) (folder string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	name, found, err := s.findListedLocked(id)
	if err != nil || !found {
		return "", err
	}
	folder = filepath.Join(s.dir, removedPrefix+rand.Text())
	if err := osfile.Rename(filepath.Join(s.dir, name), folder); errors.Is(err, fs.ErrNotExist) {
		folder = ""
	} else if err != nil {
		return "", fmt.Errorf("failed-message store: remove message %s: %w", id, err)
	}
	s.forgetLocked(name)
	return folder, nil
}

// addToGroup leaves a hidden folder to the next flush of a group. It returns false if there is no group.
func (s *Store) addToGroup(folder string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.removals.groups == 0 {
		return false
	}
	s.removals.unflushed = append(s.removals.unflushed, folder)
	return true
}

func (s *Store) takeUnflushed() (folders []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	folders, s.removals.unflushed = s.removals.unflushed, nil
	return folders
}

// discard makes the removal of hidden folders durable, and has them deleted in the background. It also reports a failure of an earlier
// deletion. The next Open deletes what a failure or the end of the process has left.
func (s *Store) discard(folders []string) error {
	if len(folders) == 0 {
		return nil
	}
	flushed := durable.SyncFolder(s.dir)
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &s.removals
	if len(r.undeleted) == 0 {
		go s.deleteAll(folders[0])
	}
	r.undeleted = append(r.undeleted, folders...)
	err := errors.Join(flushed, r.failure)
	r.failure = nil
	return err
}

// deleteAll deletes the undeleted folders, beginning with the first. It takes one at a time, to leave the disk to the workflows.
func (s *Store) deleteAll(first string) {
	for folder := first; folder != ""; {
		folder = s.noteDeleted(os.RemoveAll(folder))
	}
}

// noteDeleted records the result of a deletion, and returns the next folder; "" if there is none.
func (s *Store) noteDeleted(err error) (next string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &s.removals
	r.failure = cmp.Or(r.failure, err)
	if r.undeleted = r.undeleted[1:]; len(r.undeleted) == 0 {
		r.undeleted = nil
		return ""
	}
	return r.undeleted[0]
}
