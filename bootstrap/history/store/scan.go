package store

import (
	"bytes"
	"encoding/binary"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// The numbers of the fields that a Scan reads: three of a Record, and one of a Key.
const (
	fieldMessageID, fieldFile, fieldKeys = 1, 8, 10
	fieldValues                          = 2
)

// Scan finds the records whose message id, file name or business keys contain a text, in upper or lower case. The index has only whole
// texts, so a Scan reads the segments, without decoding their records. It is for one goroutine.
type Scan struct {
	query  scanQuery
	needle []byte
	// states has a term of every block that has more than payloads.
	states []Term

	// Buffers that are reused.
	file, plain, lower []byte
	block              historyv1.Block
}

type scanQuery struct {
	text     string
	withKeys bool
}

// scanResult has the offsets of the blocks that a Scan has found in a segment, in ascending order.
type scanResult struct {
	query   scanQuery
	offsets []uint32
}

// NewScan returns a Scan for a text.
func NewScan(text string, withKeys bool) *Scan {
	text = strings.ToLower(text)
	s := &Scan{query: scanQuery{text, withKeys}, needle: []byte(text)}
	for _, outcome := range timeline.Outcomes() {
		s.states = append(s.states, StateTerm("", outcome))
	}
	return s
}

// Blocks returns the blocks of a segment that have such a record.
func (s *Scan) Blocks(v *View, segment *Segment) []Ref {
	if segment.lastScan != nil {
		if last := segment.lastScan.Load(); last != nil && last.query == s.query {
			return v.blocksAt(segment, last.offsets)
		}
	}
	if err := s.load(segment); err != nil {
		v.fail(segment, err)
		return nil
	}
	var offsets []uint32
	for _, ref := range v.Blocks(segment, nil) {
		if found, err := s.inFrame(s.file[ref.Offset:]); err != nil {
			v.fail(segment, err)
		} else if found {
			offsets = append(offsets, ref.Offset)
		}
	}
	if segment.lastScan != nil && v.Err() == nil {
		segment.lastScan.Store(&scanResult{s.query, offsets})
	}
	return v.blocksAt(segment, offsets)
}

func (s *Scan) load(segment *Segment) error {
	file, err := os.Open(segment.path + logSuffix)
	if err != nil {
		return err
	}
	defer file.Close()
	s.file = slices.Grow(s.file[:0], int(segment.size))[:segment.size]
	_, err = file.ReadAt(s.file, 0)
	return err
}

// inFrame searches the block that data begins with.
func (s *Scan) inFrame(data []byte) (found bool, err error) {
	frame, err := checkFrame(data)
	s.block = historyv1.Block{Terms: s.block.Terms[:0], Records: s.block.Records[:0]}
	if err != nil || s.block.UnmarshalVT(frame[headerSize:]) != nil {
		return false, errDamaged
	}
	if !intersects(s.states, s.block.Terms) {
		return false, nil
	}
	if s.plain, err = decompress(s.plain, &s.block); err != nil {
		return false, err
	}
	return anyField(s.plain, func(_ protowire.Number, record []byte) bool { return s.Accepts(record) }), nil
}

// Accepts is the Filter for such records.
func (s *Scan) Accepts(record []byte) bool {
	return anyField(record, func(number protowire.Number, value []byte) bool {
		switch number {
		case fieldMessageID, fieldFile:
			return s.inText(value)
		case fieldKeys:
			return s.query.withKeys && anyField(value, func(number protowire.Number, value []byte) bool { return number == fieldValues && s.inText(value) })
		}
		return false
	})
}

func (s *Scan) inText(text []byte) bool {
	s.lower = append(s.lower[:0], text...)
	for i, c := range text {
		if c >= utf8.RuneSelf {
			return bytes.Contains(bytes.ToLower(text), s.needle)
		}
		if c-'A' <= 'Z'-'A' {
			s.lower[i] += 'a' - 'A'
		}
	}
	return bytes.Contains(s.lower, s.needle)
}

// anyField reports whether a test holds for any field with a length in an encoded message.
func anyField(message []byte, test func(number protowire.Number, value []byte) bool) bool {
	for len(message) > 0 {
		tag, size := binary.Uvarint(message)
		if size <= 0 {
			return false
		}
		message = message[size:]
		number, kind := protowire.DecodeTag(tag)
		if kind != protowire.BytesType {
			if size = protowire.ConsumeFieldValue(number, kind, message); size < 0 {
				return false
			}
			message = message[size:]
			continue
		}
		length, size := binary.Uvarint(message)
		if size <= 0 || length > uint64(len(message)-size) {
			return false
		}
		if test(number, message[size:][:length]) {
			return true
		}
		message = message[size:][length:]
	}
	return false
}
