package store

import (
	"encoding/binary"
	"os"
	"slices"
	"sort"
	"sync/atomic"

	"github.com/understudy-ha/understudy/internal/durable"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// An index file has the postings in ascending order, the directory, an IndexSummary, and the length and the CRC-32C of that summary. Only
// the summary stays in memory; it locates a term within one page of postings. An index is derived data, and is rebuilt if it is damaged.
const (
	postingSize  = 8
	pagePostings = 512
	refSize      = 48
	footerSize   = 8
)

// writeIndex writes the index file of a closed segment, and returns the segment that uses it.
func writeIndex(s *Segment) (*Segment, error) {
	postings := slices.Clone(s.postings)
	slices.Sort(postings)
	summary := &historyv1.IndexSummary{
		SegmentBytes: uint64(s.size), Postings: uint64(len(postings)), Blocks: uint64(len(s.directory)), Positions: s.last.encode(true), Usage: s.usage,
		OldestUnixNano: s.Oldest, NewestUnixNano: s.Newest, FirstWrittenUnixNano: s.firstWritten, LastWrittenUnixNano: s.lastWritten,
		WordFilter: wordFilterOf(s),
	}
	data := make([]byte, 0, s.diskSize()-s.size+4096)
	for page := range slices.Chunk(postings, pagePostings) {
		start := len(data)
		for _, posting := range page {
			data = binary.LittleEndian.AppendUint64(data, posting)
		}
		summary.Fences, summary.Checksums = append(summary.Fences, Term(page[0]>>32)), append(summary.Checksums, checksum(data[start:]))
	}
	start := len(data)
	for _, r := range s.directory {
		for _, word := range [...]uint64{uint64(r.Size)<<32 | uint64(r.Offset), r.Stream, r.Sequence, uint64(r.Oldest), uint64(r.Newest), uint64(r.Written)} {
			data = binary.LittleEndian.AppendUint64(data, word)
		}
	}
	summary.DirectoryChecksum = checksum(data[start:])
	encoded, err := summary.MarshalVT()
	if err != nil {
		return nil, err
	}
	data = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(append(data, encoded...), uint32(len(encoded))), checksum(encoded))
	if err := syncLog(s); err != nil { // an index must not describe frames that a power cut can lose
		return nil, err
	}
	if err := durable.WriteFile(s.path+indexSuffix, data); err != nil {
		return nil, err
	}
	return indexedSegment(s.path, summary), nil
}

// syncLog cuts a torn frame off the end of a segment file, and syncs the file.
func syncLog(s *Segment) error {
	file, err := os.OpenFile(s.path+logSuffix, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := file.Truncate(s.size); err != nil {
		return err
	}
	return file.Sync()
}

func indexedSegment(path string, summary *historyv1.IndexSummary) *Segment {
	s := &Segment{
		path: path, usage: summary.Usage, index: summary, size: int64(summary.SegmentBytes), last: decodePositions(summary.Positions),
		Oldest: summary.OldestUnixNano, Newest: summary.NewestUnixNano, firstWritten: summary.FirstWrittenUnixNano, lastWritten: summary.LastWrittenUnixNano,
		lastScan: new(atomic.Pointer[scanResult]),
	}
	if len(s.usage) == 0 { // written by version 0.3.0
		s.usage = map[string]int64{"": s.diskSize()}
	}
	return s
}

// loadIndex returns a segment by its index file.
func loadIndex(path string) (*Segment, error) {
	file, err := os.Open(path + indexSuffix)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	footer, err := readAt(file, info.Size()-footerSize, footerSize)
	if err != nil {
		return nil, err
	}
	size := int64(binary.LittleEndian.Uint32(footer))
	if size > min(info.Size()-footerSize, maxDecoded) {
		return nil, errDamaged
	}
	encoded, err := readAt(file, info.Size()-footerSize-size, size)
	if err != nil {
		return nil, err
	}
	summary := &historyv1.IndexSummary{}
	if checksum(encoded) != binary.LittleEndian.Uint32(footer[4:]) || summary.UnmarshalVT(encoded) != nil {
		return nil, errDamaged
	}
	s := indexedSegment(path, summary)
	if log, err := os.Stat(path + logSuffix); err != nil || log.Size() != s.size || s.diskSize()-s.size+size+footerSize != info.Size() {
		return nil, errDamaged
	}
	return s, nil
}

// offsets returns the offsets of the blocks that have any of the terms. Both lists ascend.
func (s *Segment) offsets(terms []Term) (offsets []uint32, err error) {
	if s.index != nil {
		offsets, err = s.readOffsets(terms)
	} else {
		var endings [1 << 12]bool // it spares most postings the binary search
		for _, term := range terms {
			endings[term%Term(len(endings))] = true
		}
		for _, posting := range s.postings {
			if term := Term(posting >> 32); endings[term%Term(len(endings))] && has(terms, term) {
				offsets = append(offsets, uint32(posting))
			}
		}
	}
	slices.Sort(offsets)
	return slices.Compact(offsets), err
}

// readOffsets looks the terms up in the index file.
func (s *Segment) readOffsets(terms []Term) (offsets []uint32, err error) {
	file, err := os.Open(s.path + indexSuffix)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var data []byte
	buffer := make([]byte, pagePostings*postingSize)
	fences, loaded := s.index.Fences, -1
	posting := func(i int) uint64 { return binary.LittleEndian.Uint64(data[i*postingSize:]) }
	for _, term := range terms {
		first, _ := slices.BinarySearch(fences, term) // the page before may end with the term
		for page := max(first-1, 0); page < len(fences) && fences[page] <= term; page++ {
			if start := page * pagePostings; page != loaded {
				data, loaded = buffer[:min(pagePostings, int(s.index.Postings)-start)*postingSize], page
				if _, err := file.ReadAt(data, int64(start)*postingSize); err != nil {
					return offsets, err
				}
				if checksum(data) != s.index.Checksums[page] {
					return offsets, errDamaged
				}
			}
			n := len(data) / postingSize
			for i := sort.Search(n, func(i int) bool { return Term(posting(i)>>32) >= term }); i < n && Term(posting(i)>>32) == term; i++ {
				offsets = append(offsets, uint32(posting(i)))
			}
		}
	}
	return offsets, nil
}

// refs returns the directory, which must not be changed.
func (s *Segment) refs() ([]Ref, error) {
	if s.index == nil {
		return s.directory, nil
	}
	file, err := os.Open(s.path + indexSuffix)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := readAt(file, int64(s.index.Postings)*postingSize, int64(s.index.Blocks)*refSize)
	if err != nil {
		return nil, err
	}
	if checksum(data) != s.index.DirectoryChecksum {
		return nil, errDamaged
	}
	refs := make([]Ref, s.index.Blocks)
	for i := range refs {
		word := func(n int) uint64 { return binary.LittleEndian.Uint64(data[i*refSize+8*n:]) }
		refs[i] = Ref{
			Offset: uint32(word(0)), Size: uint32(word(0) >> 32), Stream: word(1), Sequence: word(2),
			Oldest: int64(word(3)), Newest: int64(word(4)), Written: int64(word(5)),
		}
	}
	return refs, nil
}
