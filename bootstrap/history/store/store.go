// Package store keeps the records of the history in append-only files with an index, and copies them between nodes. README.md in the
// parent folder describes the files and the protocol.
package store

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/durable"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

const stateFile = "state"

// Options configure a Store.
type Options struct {
	Dir     string
	MaxAge  time.Duration
	MaxSize int64
	// LowSpace reports whether the disk is nearly full. The store does not grow meanwhile. It may be nil.
	LowSpace func() bool
	// OnErasure is called for each new erasure, from any node, before it is confirmed. It must not use the store, and may be nil.
	OnErasure func()
	Log       *slog.Logger
}

// Store has the records of all nodes. It is safe for concurrent use. Every failure of the disk is returned as an error, and a later call
// tries again.
type Store struct {
	options Options
	// stream identifies this process, so that sequence numbers need not survive a crash.
	stream uint64
	due    chan struct{}

	// The locks are taken in this order. maintaining is held by the goroutine that changes or deletes closed segments, and guards sizeCap
	// and savedVersion. replacing is shared by views, and held exclusively while the content of a segment changes.
	maintaining sync.Mutex
	replacing   sync.RWMutex
	mu          sync.Mutex

	// sizeCap is the size that the store had when space became low; 0 while there is enough.
	sizeCap      int64
	savedVersion uint64

	// segments are in the order of writing. If file is not nil, it is the open file of the last one.
	segments   []*Segment
	file       *os.File
	nextNumber uint64
	// seen has, for each stream, the position of the newest block that the store has or had. deleted has the same for deleted segments.
	seen, deleted positions
	// erasures are in the order of arrival, and are replaced instead of changed. erased covers them.
	erasures []*historyv1.Erasure
	erased   positions
	// evicted has, for each workflow, the time of writing up to which records were deleted for lack of space.
	evicted map[string]int64
	// version counts the changes of deleted, evicted and erasures.
	version uint64
	// damaged has the paths of the segments whose index has to be rebuilt.
	damaged map[string]bool
}

// Open reads a store, or begins an empty one. Damaged files cost only the records that they have lost.
func Open(options Options) (*Store, error) {
	s := &Store{
		options: options, stream: rand.Uint64(), due: make(chan struct{}, 1),
		seen: positions{}, deleted: positions{}, erased: positions{}, damaged: map[string]bool{}, evicted: map[string]int64{},
	}
	if err := os.MkdirAll(options.Dir, 0o700); err != nil {
		return nil, err
	}
	files, err := os.ReadDir(options.Dir)
	if err != nil {
		return nil, err
	}
	if err := s.loadState(); err != nil {
		return nil, err
	}
	for _, file := range files {
		if strings.HasPrefix(file.Name(), ".") { // a temporary file, which may have erased records
			_ = os.Remove(filepath.Join(options.Dir, file.Name()))
		}
		name, isLog := strings.CutSuffix(file.Name(), logSuffix)
		if number, err := strconv.ParseUint(name, 16, 63); isLog && err == nil {
			if err := s.loadSegment(filepath.Join(options.Dir, name)); err != nil {
				return nil, err
			}
			s.nextNumber = max(s.nextNumber, number+1)
		}
	}
	s.continueLast()
	return s, nil
}

func (s *Store) loadSegment(path string) error {
	segment, err := loadIndex(path)
	if err != nil {
		if segment, err = scanSegment(path); err != nil {
			return err
		}
		if err := removeFile(path + indexSuffix); err != nil {
			return err
		}
	}
	if n := len(s.segments); n > 0 && len(segment.last) > 0 && s.segments[n-1].last.covers(segment.last) {
		return segment.remove() // a crash has interrupted thin, after it had moved the blocks
	}
	s.segments = append(s.segments, segment)
	s.seen.merge(segment.last)
	return nil
}

// continueLast reopens the last segment if it has room, so that restarts do not leave many small files. Otherwise a new one follows.
func (s *Store) continueLast() {
	if len(s.segments) == 0 {
		return
	}
	if last := s.segments[len(s.segments)-1]; last.index == nil && last.diskSize() < s.segmentSize() && os.Truncate(last.path+logSuffix, last.size) == nil {
		if file, err := os.OpenFile(last.path+logSuffix, os.O_WRONLY, 0); err == nil {
			s.file = file
		}
	}
}

// loadState reads the state file, which is one block whose content is a State. Other nodes restore the erasures of a damaged one.
func (s *Store) loadState() error {
	path := filepath.Join(s.options.Dir, stateFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	var state historyv1.State
	if block, _, err := decodeFrame(data); err == nil && state.UnmarshalVT(block.Records) == nil {
		s.deleted, s.erasures = decodePositions(state.Deleted), state.Erasures
		maps.Copy(s.evicted, state.EvictedUnixNano)
	} else {
		s.options.Log.Warn("the state file of the history is damaged, and is replaced", "file", path)
		s.version++
	}
	s.seen.merge(s.deleted)
	for _, e := range s.erasures {
		s.erased.advance(e.Stream, position{sequence: e.Sequence})
	}
	return nil
}

// saveState writes the state file if it is out of date. The caller holds maintaining.
func (s *Store) saveState() error {
	s.mu.Lock()
	version := s.version
	if version == s.savedVersion {
		s.mu.Unlock()
		return nil
	}
	state := &historyv1.State{Deleted: s.deleted.encode(true), Erasures: slices.Clone(s.erasures), EvictedUnixNano: maps.Clone(s.evicted)}
	s.mu.Unlock()
	data, err := state.MarshalVT()
	if err == nil {
		data, err = encodeFrame(&historyv1.Block{Records: data})
	}
	if err == nil {
		err = durable.WriteFile(filepath.Join(s.options.Dir, stateFile), data)
	}
	if err == nil {
		s.savedVersion = version
	}
	return err
}

// Append writes one or more records of this node and of one workflow as a block. It does not keep them, and does not sync the file.
func (s *Store) Append(records []*historyv1.Record) error {
	block := &historyv1.Block{Stream: s.stream, Workflow: records[0].Workflow, WrittenUnixNano: time.Now().UnixNano()}
	if err := pack(block, records); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	block.Sequence = s.seen[s.stream].sequence + 1
	frame, err := encodeFrame(block)
	if err != nil {
		return err
	}
	return s.appendLocked(block, frame)
}

func (s *Store) appendLocked(block *historyv1.Block, frame []byte) error {
	if s.file == nil {
		segment := newSegment(s.options.Dir, s.nextNumber)
		if err := os.MkdirAll(s.options.Dir, 0o700); err != nil {
			return err
		}
		file, err := os.OpenFile(segment.path+logSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
		if err != nil {
			return err
		}
		s.segments, s.file, s.nextNumber = append(s.segments, segment), file, s.nextNumber+1
	}
	segment := s.segments[len(s.segments)-1]
	if _, err := s.file.WriteAt(frame, segment.size); err != nil {
		_ = s.file.Truncate(segment.size) // otherwise the next frame overwrites the torn one
		return err
	}
	segment.add(located{block, frame, segment.size})
	s.seen.advance(block.Stream, position{block.Sequence, block.WrittenUnixNano})
	if segment.diskSize() >= s.segmentSize() {
		s.closeSegmentLocked()
		s.requestMaintenance()
	}
	return nil
}

// segmentSize is small enough that deleting one segment frees only a small share of the store.
func (s *Store) segmentSize() int64 { return min(maxSegment, s.options.MaxSize/16) }

func (s *Store) closeSegmentLocked() {
	if s.file != nil {
		_ = s.file.Close() // writing the index syncs the file, and reports its errors
		s.file = nil
	}
}

func (s *Store) requestMaintenance() {
	select {
	case s.due <- struct{}{}:
	default:
	}
}

// Due receives a value when Maintain has work that should not wait.
func (s *Store) Due() <-chan struct{} { return s.due }

// Close syncs and closes the open segment. Nothing may be written afterwards.
func (s *Store) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.file == nil {
		return nil
	}
	defer s.closeSegmentLocked()
	if err := s.file.Sync(); err != nil {
		return fmt.Errorf("sync the history: %w", err)
	}
	return nil
}
