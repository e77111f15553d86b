package failedstore

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// Copies returns another copy of a message, with the time of the last edit that it contains.
type Copies func(ctx context.Context, id string) (ports.Failed, error)

// RepairFrom makes the store replace damaged messages by their copies, and log the damage. It must be called before any other method.
func (s *Store) RepairFrom(copies Copies, log *slog.Logger) { s.copies, s.log = copies, log }

func noCopies(context.Context, string) (ports.Failed, error) {
	return ports.Failed{}, errors.New("there is no other copy")
}

// repair replaces a damaged message by its copy.
func (s *Store) repair(ctx context.Context, id string) error {
	good, err := s.copies(ctx, id)
	s.mu.Lock()
	_, r, missing := s.storedLocked(id)
	if s.mu.Unlock(); err != nil || missing != nil {
		return cmp.Or(err, missing)
	}
	good.Channel, good.Term, good.Failed = r.Channel, r.Term, r.Failed
	good.Receipt, good.PossibleDuplicate = cmp.Or(good.Receipt, r.Receipt), good.PossibleDuplicate || r.PossibleDuplicate
	return s.put(ctx, good, func(name string, old *record) error {
		if old == nil || old.Attempts != r.Attempts || editedAt(filepath.Join(s.dir, name)).After(good.Edited) {
			return errors.New("the other copy lacks the last change")
		}
		return nil
	})
}

// noteDamage records whether the message in a folder is unreadable, and logs that once. The name of the folder has the id, with its
// values. So it is logged only if the damage leaves no id.
func (s *Store) noteDamage(name, id string, damage error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, stored := s.folders[name]; damage == nil || !stored {
		delete(s.damaged, name)
	} else if !s.damaged[name] {
		s.damaged[name] = true
		which := slog.String("message-id", id)
		if id == "" {
			which = slog.String("folder", filepath.Join(s.dir, name))
		}
		s.log.Error("a failed message is damaged and cannot be retried", which, "error", damage)
	}
}

// Names returns the names of the folders of all messages.
func (s *Store) Names() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.refreshLocked() // after an error the known names count
	return slices.Collect(maps.Keys(s.folders))
}

// Damaged returns the names of the folders that were unreadable when they were read last.
func (s *Store) Damaged() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.damaged) > 0 {
		_ = s.refreshLocked() // an operator may have removed them
	}
	return slices.Collect(maps.Keys(s.damaged))
}

// Verify reads the message in a folder, so that damage is repaired or listed by Damaged before the message is needed.
func (s *Store) Verify(ctx context.Context, name string) {
	s.mu.Lock()
	r, err := s.record(name)
	if err != nil {
		_ = s.refreshLocked() // a folder that an operator has removed is not damaged
	}
	s.mu.Unlock()
	if err == nil {
		_, err = s.Get(ctx, r.MessageID)
	}
	if s.noteDamage(name, r.MessageID, err); err == nil {
		_ = s.protectEdits(name) // the next call tries again
	}
}
