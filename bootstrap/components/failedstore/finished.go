package failedstore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/durable"
)

// A message that failed on this node can come to its end on another one: that node leads by now, and an operator has the message tried again or
// drops it there. The copy in this store must go then, or an operator would find it here when this node leads again, and send it a second time.
//
// The rule: a copy is removed only if the mirror proves that the message came to its end. A message that the mirror does not know stays: it may be
// the only copy, because the mirror never took it, or because all nodes were restarted and the mirror is kept in memory.
//
// The proof is good for messages that ended long ago, too, while this node was away. For that the store remembers, in heldFile, which of its
// messages the mirror had and at which position of its log. If the log of today contains that position and the mirror does not have the
// message any more, it was finished.

// heldFile lies between the folders of the messages. No message has a name that begins with a dot.
const heldFile = ".held.json"

// heldMessages is the content of heldFile.
type heldMessages struct {
	Version int    `json:"version"`
	Term    uint64 `json:"term"`
	Node    string `json:"node"`
	Index   uint64 `json:"index"`
	// Messages are the ids of the messages that waited for an operator there.
	Messages []string `json:"messages"`
}

// Mirror says which messages have come to their end and which are held now; before is what it returned as held the last time.
type Mirror func(ctx context.Context, ids []string, before cluster.HeldMessages) (finished []string, held cluster.HeldMessages, err error)

// RemoveFinished removes the messages that, as the mirror proves, have come to their end, and returns their ids.
func (s *Store) RemoveFinished(ctx context.Context, mirror Mirror) (removed []string, err error) {
	s.comparing.Lock()
	defer s.comparing.Unlock()
	ids, before := s.beginComparison()
	defer s.endComparison()
	if len(ids) == 0 {
		return nil, nil
	}
	finished, held, err := mirror(ctx, ids, before)
	if err != nil {
		return nil, err
	}
	var faults []error
	for _, id := range finished {
		if s.isPutSince(id) {
			continue // this one has failed just now
		}
		if err := s.Remove(ctx, id); err != nil {
			faults = append(faults, err)
			continue
		}
		removed = append(removed, id)
	}
	return removed, errors.Join(append(faults, s.noteHeld(held))...)
}

// MirroredIn is the last term in which the mirror was seen to have messages of this store; zero if it never was.
func (s *Store) MirroredIn() cluster.Term {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.held.Position.Term
}

// beginComparison returns the ids of all messages that a mirror can have, and what it held the last time.
func (s *Store) beginComparison() (ids []string, before cluster.HeldMessages) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.putSince = map[string]bool{}
	for name := range s.sizes {
		// Each list reports a record that cannot be read.
		if f, err := s.listedLocked(name); err == nil && utf8.ValidString(f.MessageID) {
			ids = append(ids, f.MessageID)
		}
	}
	return ids, s.held
}

func (s *Store) endComparison() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.putSince = nil
}

func (s *Store) isPutSince(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.putSince[id]
}

// noteHeld remembers what the mirror holds now. The file is written when that has changed, and once in each term: an earlier position may lie on
// a log that was given up. A mirror that holds nothing may just have been started, and not have met the others yet.
func (s *Store) noteHeld(held cluster.HeldMessages) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	held.IDs = slices.DeleteFunc(held.IDs, func(id string) bool { return s.putSince[id] })
	slices.Sort(held.IDs)
	if len(held.IDs) == 0 || held.Position.Term == s.held.Position.Term && slices.Equal(held.IDs, s.held.IDs) {
		return nil
	}
	return s.writeHeldLocked(held)
}

func (s *Store) writeHeldLocked(held cluster.HeldMessages) error {
	text, err := json.Marshal(heldMessages{
		Version: version, Term: held.Position.Term.Number, Node: held.Position.Term.Node, Index: held.Position.Index, Messages: held.IDs,
	})
	if err == nil {
		err = durable.WriteFile(filepath.Join(s.dir, heldFile), append(text, '\n'))
	}
	if err != nil {
		return fmt.Errorf("failed-message store: remember what the mirror has: %w", err)
	}
	s.held = held
	return nil
}

// notePutLocked is called before a message is written. A new one is another message than an earlier one with the same id, whose end proves
// nothing.
func (s *Store) notePutLocked(id string, isNew bool) error {
	if s.putSince != nil {
		s.putSince[id] = true
	}
	i, found := slices.BinarySearch(s.held.IDs, id)
	if !isNew || !found {
		return nil
	}
	return s.writeHeldLocked(cluster.HeldMessages{Position: s.held.Position, IDs: slices.Delete(slices.Clone(s.held.IDs), i, i+1)})
}

// readHeld reads heldFile. Without it, and if it cannot be read, only messages that ended lately are known as finished.
func readHeld(dir string) cluster.HeldMessages {
	text, err := os.ReadFile(filepath.Join(dir, heldFile))
	if errors.Is(err, fs.ErrNotExist) {
		return cluster.HeldMessages{}
	}
	var h heldMessages
	if err != nil || json.Unmarshal(text, &h) != nil || h.Version != version {
		return cluster.HeldMessages{}
	}
	slices.Sort(h.Messages)
	return cluster.HeldMessages{
		Position: cluster.Position{Term: cluster.Term{Number: h.Term, Node: h.Node}, Index: h.Index}, IDs: h.Messages,
	}
}
