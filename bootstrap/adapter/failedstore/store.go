// Package failedstore keeps messages that have failed on a node's disk: one folder per message, with its contents,
// its metadata and the reason in files that people can read, and mend, before the message is tried again.
package failedstore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/files/filename"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/osfile"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// Limits bound the store. Each has a reserve beyond it, for workflows that have few failed messages.
type Limits struct {
	MaxMessages int
	MaxBytes    int64
}

// Store is an ports.FailedStore in a folder. Only one process may have it open. It is safe for concurrent use.
//
// A message is written into a folder with a temporary name, each file made durable, and then given its name; so it is
// there whole, or not at all. What lies in the folder is the truth: a message that is removed by hand is gone.
type Store struct {
	dir string
	// create opens a new file for writing; tests have disks that are full.
	create func(path string) (writer, error)
	// copies and log are those of RepairFrom.
	copies Copies
	log    *slog.Logger

	room room

	mu sync.Mutex
	// folders has each message folder by name. Guarded by mu.
	folders map[string]folder
	// known has the record of each folder that has been read, so that a list reads no file twice.
	known map[string]*ports.Failed
	// unread are folders that have not been read since they were found. Their size counts as 0 meanwhile.
	unread []string
	// damaged has the folders whose messages cannot be read.
	damaged map[string]bool
	// index is the last list; nil if a message has changed since. scanned is the modification time of dir when its names were last read.
	index   *ports.FailedIndex
	scanned time.Time
	// held is what the mirror held when it was asked last, with sorted ids; putSince are the messages that were put since the last call of
	// Held, nil before the first. Guarded by mu.
	held     cluster.HeldMessages
	putSince map[string]bool

	removals removals // guarded by mu
}

// writer is what is needed of a file that is written.
type writer interface {
	Write(p []byte) (int, error)
	Sync() error
	Close() error
}

var _ ports.FailedStore = (*Store)(nil)

// temporaryPrefix is on the names of folders that are not whole yet.
const temporaryPrefix = ".new-"

// Open makes the folder if need be, and removes what interrupted writes and removals have left. Of a large store it reads only
// the names; the first Index reads the rest.
func Open(dir string, limits Limits) (*Store, error) {
	return open(dir, limits, createFile)
}

func createFile(path string) (writer, error) {
	return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
}

func open(dir string, limits Limits, create func(string) (writer, error)) (*Store, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("failed-message store: %w", err)
	}
	s := newStore(dir)
	s.create, s.room.limits, s.held = create, limits, readHeld(dir)
	s.mu.Lock()
	defer s.mu.Unlock()
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		switch name := e.Name(); {
		case strings.HasPrefix(name, removedPrefix):
			s.discardLocked(filepath.Join(dir, name))
		case strings.HasPrefix(name, replacedPrefix):
			err = errors.Join(err, restore(dir, name[len(replacedPrefix):]))
		case strings.HasPrefix(name, temporaryPrefix), strings.HasPrefix(name, "."+heldFile):
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
		}
	}
	if err = errors.Join(err, s.refreshLocked()); err != nil {
		return nil, fmt.Errorf("failed-message store: %w", err)
	}
	return s, nil
}

func newStore(dir string) *Store {
	return &Store{
		dir: dir, copies: noCopies, log: slog.New(slog.DiscardHandler),
		folders: map[string]folder{}, known: map[string]*ports.Failed{}, damaged: map[string]bool{},
	}
}

// Peek reads one message of a store that a node may be using, and changes nothing. choose gets the messages without their payloads, and
// returns an id.
func Peek(ctx context.Context, dir string, choose func([]ports.Failed) (string, error)) (ports.Failed, error) {
	s := newStore(dir)
	all, err := s.List(ctx)
	if len(all) == 0 && err != nil && !errors.Is(err, fs.ErrNotExist) {
		return ports.Failed{}, err
	}
	id, err := choose(all)
	if err != nil {
		return ports.Failed{}, err
	}
	return s.get(id)
}

// Dir is the folder.
func (s *Store) Dir() string { return s.dir }

// SetLimits changes the limits; what is there stays.
func (s *Store) SetLimits(limits Limits) { s.room.setLimits(limits) }

// findListedLocked is findLocked, but reads no file for a message that has been listed. An operator may have removed its folder since.
func (s *Store) findListedLocked(id string) (name string, found bool, err error) {
	if name := filename.ForID(id); s.known[name] != nil && s.known[name].MessageID == id {
		return name, true, nil
	}
	name, r, err := s.findLocked(id)
	return name, r != nil, err
}

// Folder returns where a message lies; "" if it is not stored.
func (s *Store) Folder(id string) (path string, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if name, found, _ := s.findListedLocked(id); found { // a list reports a record that cannot be read
		return filepath.Join(s.dir, name), true
	}
	return "", false
}

// storedLocked is findLocked for a message that must exist.
func (s *Store) storedLocked(id string) (name string, r *record, err error) {
	if name, r, err = s.findLocked(id); r == nil && err == nil {
		err = fmt.Errorf("%w: %q", ports.ErrNoSuchFailed, id)
	}
	return name, r, err
}

// findLocked returns the folder and the record of a message, or else the name for a new folder.
func (s *Store) findLocked(id string) (name string, _ *record, _ error) {
	// Names may differ in what the file system does not tell apart.
	for _, name = range []string{filename.ForID(id), filename.Hash(id)} {
		if osfile.Reserved(name) {
			continue
		}
		r, err := s.record(name)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			if _, err := os.Lstat(filepath.Join(s.dir, name)); errors.Is(err, fs.ErrNotExist) {
				return name, nil, nil
			}
		case err != nil:
			s.changedLocked(name)
			return "", nil, fmt.Errorf("failed-message store: %s cannot be read: %w", filepath.Join(s.dir, name, recordFile), err)
		case r.MessageID == id:
			if known := s.known[name]; known != nil && !reflect.DeepEqual(*known, r.failed(known.Bytes)) { // the file was edited
				s.changedLocked(name)
			}
			return name, &r, nil
		}
	}
	return "", nil, fmt.Errorf("failed-message store: %s has folders that are no messages, by the name of message %s: move them away",
		s.dir, id)
}

func (s *Store) record(name string) (record, error) {
	data, err := os.ReadFile(filepath.Join(s.dir, name, recordFile))
	if err != nil {
		return record{}, err
	}
	return parseRecord(data)
}

// Get implements ports.FailedStore. It repairs a damaged message, or fails with ErrDamaged.
func (s *Store) Get(ctx context.Context, id string) (ports.Failed, error) {
	f, err := s.get(id)
	if !errors.Is(err, ErrDamaged) {
		return f, err
	}
	if why := s.repair(ctx, id); why != nil {
		err = fmt.Errorf("%w; it cannot be repaired (%w): correct the file, or drop the message", err, why)
		folder, _ := s.Folder(id)
		s.noteDamage(filepath.Base(folder), id, err)
		return f, err
	}
	s.log.Warn("a damaged failed message was repaired from the mirror; check the disk", "message-id", id, "error", err)
	return s.get(id)
}

func (s *Store) get(id string) (ports.Failed, error) {
	if f, ok := s.getListed(id); ok {
		return f, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	name, r, err := s.storedLocked(id)
	if err != nil {
		return ports.Failed{}, err
	}
	f, err := s.read(name, r)
	if err != nil {
		return f, fmt.Errorf("failed-message store: %s: %w", filepath.Join(s.dir, name), err)
	}
	return f, nil
}

// getListed reads a message that has been listed, without the lock, so that a bulk retry reads one message while it removes another. ok is
// false if the message cannot be read like that, or has changed meanwhile: every change replaces its entry in known.
func (s *Store) getListed(id string) (f ports.Failed, ok bool) {
	name := filename.ForID(id)
	listed := func() *ports.Failed {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.known[name]
	}
	known := listed()
	if known == nil || known.MessageID != id {
		return f, false
	}
	r, err := s.record(name)
	if err != nil || !reflect.DeepEqual(*known, r.failed(known.Bytes)) {
		return f, false
	}
	f, err = s.read(name, &r)
	return f, err == nil && listed() == known
}

// read puts a message together from its files.
func (s *Store) read(name string, r *record) (f ports.Failed, err error) {
	dir := filepath.Join(s.dir, name)
	size, edited := inspect(dir) // before the files are read, so that a later edit has a later time
	if _, err := r.readChecked(dir, recordFile); err != nil {
		return f, err
	}
	payload := mirrorv1.Payload{Forms: r.Forms, Envelope: []byte(r.Envelope)}
	if _, kept := r.Checksums[originalFile]; kept {
		original, err := r.readChecked(dir, originalFile)
		if payload.Original = original.content; err != nil {
			return f, err
		}
	}
	i := 0
	for _, n := range r.Batches {
		batch := &mirrorv1.PayloadBatch{}
		for range n {
			part, err := r.readPart(dir, i)
			if err != nil {
				return ports.Failed{}, err
			}
			batch.Parts = append(batch.Parts, part)
			i++
		}
		payload.Batches = append(payload.Batches, batch)
	}
	f = r.failed(size)
	f.Edited = edited
	f.Payload, err = proto.MarshalOptions{Deterministic: true}.Marshal(&payload)
	return f, err
}

func (r *record) readPart(dir string, i int) (*mirrorv1.PayloadPart, error) {
	suffix := partSuffix(i)
	payload, err := r.readChecked(dir, payloadFile+suffix+payloadExt)
	if err != nil {
		return nil, err
	}
	text, err := r.readChecked(dir, metadataFile+suffix+metadataExt)
	if err != nil {
		return nil, err
	}
	part, err := r.Parts[i].part(payload.content, text.content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", metadataFile+suffix+metadataExt, err)
	}
	return part, nil
}
