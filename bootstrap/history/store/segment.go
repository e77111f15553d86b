package store

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"sync/atomic"

	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

const (
	logSuffix   = ".log"
	indexSuffix = ".idx"
	// maxSegment is the size at which a segment is closed at the latest. A segment exceeds it by at most one frame.
	maxSegment = 4 << 20
)

// Ref locates a block in its segment. Its fields up to Written are the entry in the directory of an index file.
type Ref struct {
	Offset, Size     uint32
	Stream, Sequence uint64
	// Oldest and Newest bound the arrivals of its records, and Written is when its first node wrote it. All are Unix nanoseconds.
	Oldest, Newest, Written int64
}

// position is the last block of a stream.
type position struct {
	sequence uint64
	written  int64
}

// positions has a position for each stream.
type positions map[uint64]position

func (p positions) advance(stream uint64, to position) {
	if to.sequence > p[stream].sequence {
		p[stream] = to
	}
}

func (p positions) merge(other positions) {
	for stream, to := range other {
		p.advance(stream, to)
	}
}

// covers reports whether p is at least as far as other in each stream.
func (p positions) covers(other positions) bool {
	for stream, at := range other {
		if p[stream].sequence < at.sequence {
			return false
		}
	}
	return true
}

func (p positions) encode(withTimes bool) []*historyv1.Position {
	list := make([]*historyv1.Position, 0, len(p))
	for stream, at := range p {
		if !withTimes {
			at.written = 0
		}
		list = append(list, &historyv1.Position{Stream: stream, Sequence: at.sequence, WrittenUnixNano: at.written})
	}
	return list
}

func decodePositions(list []*historyv1.Position) positions {
	p := make(positions, len(list))
	for _, at := range list {
		p.advance(at.Stream, position{at.Sequence, at.WrittenUnixNano})
	}
	return p
}

// Segment is a file of frames with its index. A copy stays valid while the original grows, except for last and usage, which need
// the store's lock.
type Segment struct {
	// Oldest and Newest bound the arrivals of its records, in Unix nanoseconds.
	Oldest, Newest int64

	// path is that of its files without their suffixes.
	path                      string
	size                      int64
	firstWritten, lastWritten int64
	last                      positions
	// usage has the bytes of each workflow, with their index.
	usage map[string]int64
	// Either postings and directory are in memory, or index describes the index file. A posting is a term in the upper 32 bits and the
	// offset of a block in the lower ones.
	postings  []uint64
	directory []Ref
	index     *historyv1.IndexSummary
	// lastScan is set with index. The console repeats its search every few seconds, which then reads only the open segment.
	lastScan *atomic.Pointer[scanResult]
}

func newSegment(dir string, number uint64) *Segment {
	return emptySegment(filepath.Join(dir, fmt.Sprintf("%016x", number)))
}

func emptySegment(path string) *Segment {
	return &Segment{path: path, Oldest: math.MaxInt64, firstWritten: math.MaxInt64, last: positions{}, usage: map[string]int64{}}
}

// add indexes a block that the file has.
func (s *Segment) add(l located) {
	b := l.block
	s.size = l.offset + int64(len(l.frame))
	s.Oldest, s.Newest = min(s.Oldest, b.OldestUnixNano), max(s.Newest, b.NewestUnixNano)
	s.firstWritten, s.lastWritten = min(s.firstWritten, b.WrittenUnixNano), max(s.lastWritten, b.WrittenUnixNano)
	s.last.advance(b.Stream, position{b.Sequence, b.WrittenUnixNano})
	s.directory = append(s.directory, Ref{
		Offset: uint32(l.offset), Size: uint32(len(l.frame)), Stream: b.Stream, Sequence: b.Sequence,
		Oldest: b.OldestUnixNano, Newest: b.NewestUnixNano, Written: b.WrittenUnixNano,
	})
	if len(b.Terms) > 0 {
		s.usage[b.Workflow] += int64(len(l.frame) + len(b.Terms)*postingSize + refSize)
	}
	for _, term := range b.Terms {
		s.postings = append(s.postings, uint64(term)<<32|uint64(l.offset))
	}
}

// diskSize includes the index file, also if that has not been written yet.
func (s *Segment) diskSize() int64 {
	postings, blocks := int64(len(s.postings)), int64(len(s.directory))
	if s.index != nil {
		postings, blocks = int64(s.index.Postings), int64(s.index.Blocks)
	}
	return s.size + postings*postingSize + blocks*refSize
}

// readLog returns the content of a segment file. What lies beyond any possible segment is not read.
func readLog(path string) ([]byte, error) {
	file, err := os.Open(path + logSuffix)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	return readAt(file, 0, min(info.Size(), maxSegment+maxDecoded))
}

// scanSegment indexes a segment file in memory.
func scanSegment(path string) (*Segment, error) {
	file, err := readLog(path)
	if err != nil {
		return nil, err
	}
	s := emptySegment(path)
	for l := range frames(file) {
		s.add(l)
	}
	return s, nil
}

func (s *Segment) remove() error {
	return errors.Join(removeFile(s.path+indexSuffix), removeFile(s.path+logSuffix))
}

func removeFile(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func readAt(file *os.File, offset, size int64) ([]byte, error) {
	data := make([]byte, size)
	if _, err := file.ReadAt(data, offset); err != nil {
		return nil, fmt.Errorf("read %s: %w", file.Name(), err)
	}
	return data, nil
}
