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

// A message that failed on this node can be finished on another one, where an operator retries or drops it. The copy in this store must
// then be removed, or an operator would find it here when this node leads again, and send it a second time.
//
// The rule: a copy is removed only if the mirror proves that the message was finished. A message that the mirror does not know stays: it
// may be the only copy, because the mirror never took it, or because all nodes were restarted and the mirror is kept in memory.
//
// The proof also works for messages that were finished long ago, while this node was down. For that the store remembers, in heldFile, which
// of its messages the mirror had and at which position of its log. If the log of today contains that position and the mirror does not have
// the message any more, it was finished.

// heldFile is stored beside the folders of the messages. No message has a name that begins with a dot.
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

// Mirror reports which messages are finished and which are held now. before is the held list from the previous call.
type Mirror func(ctx context.Context, ids []string, before cluster.HeldMessages) (finished []string, held cluster.HeldMessages, err error)

// RemoveFinished removes the messages that the mirror proves to be finished, and returns their ids. It does nothing until Index has
// read a large store.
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
	var folders []string
	for _, id := range finished {
		if s.isPutSince(id) {
			continue // this one has failed just now
		}
		folder, err := s.hide(id)
		if err != nil {
			faults = append(faults, err)
			continue
		}
		if removed = append(removed, id); folder != "" {
			folders = append(folders, folder)
		}
	}
	faults = append(faults, s.discard(folders)) // before heldFile loses the proof of their end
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
	if s.putSince = map[string]bool{}; len(s.unread) > 0 {
		return nil, s.held
	}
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

// noteHeld saves which messages the mirror holds now. It writes the file when that has changed, and once per term, because an earlier
// position may belong to a discarded log. An empty mirror may just have started, and not be synchronised yet.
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

// notePutLocked is called before a message is written. The end of an earlier message with the same id must not count as proof that the new
// one is finished.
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
