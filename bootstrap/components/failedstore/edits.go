package failedstore

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// The record of a message is written after its payload and metadata, and keeps its modification time when the message fails again. So a
// file with a later time has been edited.

var _ ports.EditableStore = (*Store)(nil)

// editedAt returns when the payload or the metadata in the folder of a message was last edited; zero if neither was.
func editedAt(dir string) (last time.Time) {
	record, err := os.Stat(filepath.Join(dir, recordFile))
	if err != nil {
		return last
	}
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if ext := filepath.Ext(e.Name()); ext != payloadExt && ext != metadataExt {
			continue
		}
		if info, err := e.Info(); err == nil && info.ModTime().After(record.ModTime()) && info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	return last
}

// Edits implements ports.EditableStore. It does not delay the other methods.
func (s *Store) Edits(ctx context.Context) map[string]time.Time {
	s.mu.Lock()
	names := slices.Collect(maps.Keys(s.sizes))
	s.mu.Unlock()
	edits := map[string]time.Time{}
	for _, name := range names {
		if ctx.Err() != nil {
			break
		}
		if at := editedAt(filepath.Join(s.dir, name)); !at.IsZero() {
			if r, err := s.record(name); err == nil {
				edits[r.MessageID] = at
			}
		}
	}
	return edits
}
