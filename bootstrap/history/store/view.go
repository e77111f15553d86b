package store

import (
	"cmp"
	"fmt"
	"os"
	"slices"

	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// View is the store at one moment. It does not delay writes. It skips what it cannot read, and Err reports that. It is for one goroutine,
// which must close it before it opens another.
type View struct {
	// Segments are in the order of writing.
	Segments []*Segment

	store  *Store
	cutoff int64
	err    error
}

// View returns the records that have not expired.
func (s *Store) View() *View {
	s.replacing.RLock()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.viewLocked(s.segments)
}

// viewLocked takes over the caller's share of replacing.
func (s *Store) viewLocked(segments []*Segment) *View {
	v := &View{store: s, cutoff: s.cutoff(), Segments: slices.Clone(segments)}
	if last := len(segments) - 1; last >= 0 {
		v.Segments[last] = new(*segments[last]) // it may be growing
	}
	return v
}

// Close releases the view.
func (v *View) Close() { v.store.replacing.RUnlock() }

// Err returns the first failure to read.
func (v *View) Err() error { return v.err }

// fail records a failure to read a segment, unless retention has deleted that segment meanwhile.
func (v *View) fail(segment *Segment, err error) {
	s := v.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.ContainsFunc(s.segments, func(other *Segment) bool { return other.path == segment.path }) {
		v.err = cmp.Or(v.err, fmt.Errorf("segment %s: %w", segment.path, err))
		s.damaged[segment.path] = true
		s.requestMaintenance()
	}
}

// Blocks returns the blocks of a segment that have any of the terms, which ascend. Without terms it returns all blocks.
func (v *View) Blocks(segment *Segment, terms []Term) []Ref {
	if len(terms) == 0 {
		return v.allBlocks(segment)
	}
	offsets, err := segment.offsets(terms)
	if err != nil {
		v.fail(segment, err)
	}
	return v.blocksAt(segment, offsets)
}

func (v *View) allBlocks(segment *Segment) []Ref {
	refs, err := segment.refs()
	if err != nil {
		v.fail(segment, err)
	}
	return slices.DeleteFunc(slices.Clone(refs), func(ref Ref) bool { return ref.Written < v.cutoff })
}

// blocksAt returns the blocks at some offsets, which ascend.
func (v *View) blocksAt(segment *Segment, offsets []uint32) []Ref {
	if len(offsets) == 0 {
		return nil
	}
	return slices.DeleteFunc(v.allBlocks(segment), func(ref Ref) bool { return !has(offsets, ref.Offset) })
}

// Read returns the records of a block.
func (v *View) Read(segment *Segment, block Ref, accept Filter) (records []*historyv1.Record) {
	v.readBlocks(segment, []uint32{block.Offset}, func(b *historyv1.Block, _ []byte) (err error) {
		records, err = unpack(b, accept)
		return err
	})
	return records
}

// Find visits the records of all blocks that have any of the terms, in the order of writing. The caller picks those that it wants.
func (v *View) Find(terms []Term, accept Filter, visit func(*historyv1.Record)) {
	terms = slices.Sorted(slices.Values(terms))
	for _, segment := range v.Segments {
		offsets, err := segment.offsets(terms)
		if err != nil {
			v.fail(segment, err)
		}
		v.readBlocks(segment, offsets, func(b *historyv1.Block, _ []byte) error {
			records, err := unpack(b, accept)
			for _, r := range records {
				visit(r)
			}
			return err
		})
	}
}

// readBlocks visits the blocks at these offsets that have not expired.
func (v *View) readBlocks(segment *Segment, offsets []uint32, visit func(block *historyv1.Block, frame []byte) error) {
	if len(offsets) == 0 {
		return
	}
	file, err := os.Open(segment.path + logSuffix)
	if err != nil {
		v.fail(segment, err)
		return
	}
	defer file.Close()
	for _, offset := range offsets {
		block, frame, err := readFrame(file, int64(offset), segment.size)
		if err == nil && block.WrittenUnixNano >= v.cutoff {
			err = visit(block, frame)
		}
		if err != nil {
			v.fail(segment, err)
		}
	}
}

func readFrame(file *os.File, offset, fileSize int64) (*historyv1.Block, []byte, error) {
	data, err := readAt(file, offset, int64(headerSize))
	if err != nil {
		return nil, nil, err
	}
	size := frameSize(data)
	if size == 0 || offset+size > fileSize {
		return nil, nil, errDamaged
	}
	if data, err = readAt(file, offset, size); err != nil {
		return nil, nil, err
	}
	return decodeFrame(data)
}
