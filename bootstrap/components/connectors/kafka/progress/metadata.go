package progress

import (
	"encoding/base64"
	"encoding/binary"
	"math"
	"strings"
)

// The metadata of a commit is prefix and, in base64, the topic id followed by unsigned varints:
//
//	committed offset, number of open records, distance of each from the one before,
//	distance of next from the last, distance of claimed from next,
//	and for each span of written parts: index of its open record, batch, from, length
const (
	prefix = "understudy1:"
	// room is the number of bytes that fit into the 4096 characters that a broker accepts by default.
	room = (4096 - len(prefix)) / 4 * 3
	// maxOpen is the number of open records that fit, however far apart they are.
	maxOpen = 300
)

// Encode returns the offset and the metadata of a commit. What does not fit is left out, so that the next owner repeats it as inherited.
func (s *State) Encode(topic [16]byte) (offset int64, metadata string) {
	open, next := s.open, s.next
	if len(open) > maxOpen {
		open, next = open[:maxOpen], open[maxOpen].offset
	}
	data := appendNumbers(topic[:], s.Offset(), int64(len(open)))
	last := s.Offset()
	for _, r := range open {
		data, last = appendNumbers(data, r.offset-last), r.offset
	}
	data = appendNumbers(data, next-last, max(s.claimed, s.next)-next)
	for i, r := range open {
		for _, w := range r.written {
			longer := binary.AppendUvarint(appendNumbers(data, int64(i)), w.batch)
			if longer = appendNumbers(longer, int64(w.from), int64(w.to-w.from)); len(longer) <= room {
				data = longer
			}
		}
	}
	return s.Offset(), prefix + base64.RawURLEncoding.EncodeToString(data)
}

// Decode returns the state of a commit. Of a commit by another client or tool, only the offset counts. It returns false if the commit
// belongs to an earlier topic of the same name.
func Decode(topic [16]byte, offset int64, metadata string) (*State, bool) {
	text, ours := strings.CutPrefix(metadata, prefix)
	data, err := base64.RawURLEncoding.DecodeString(text)
	if !ours || err != nil || len(data) < len(topic) {
		return At(offset), true
	}
	// A broker before version 2.8 has no topic ids, and may have been upgraded since.
	if id := [16]byte(data); id != topic && id != [16]byte{} && topic != [16]byte{} {
		return nil, false
	}
	if s := parse(&reader{data: data[len(topic):]}); s != nil && s.Offset() == offset {
		return s, true
	}
	return At(offset), true
}

// parse returns nil for data that Encode has not made.
func parse(r *reader) *State {
	s := &State{next: r.number(math.MaxInt64)}
	for i := range r.number(maxOpen) {
		distance := r.number(math.MaxInt64 - s.next)
		r.failed = r.failed || i > 0 && distance == 0
		s.next += distance
		s.open = append(s.open, record{offset: s.next})
	}
	distance := r.number(math.MaxInt64 - s.next)
	r.failed = r.failed || len(s.open) > 0 && distance == 0
	s.next += distance
	s.claimed = s.next + r.number(math.MaxInt64-s.next)
	s.inherited = s.claimed
	for len(r.data) > 0 && !r.failed {
		i, batch, from := int(r.number(maxOpen)), r.uvarint(), r.number(math.MaxInt32)
		if i >= len(s.open) {
			return nil
		}
		s.open[i].written = append(s.open[i].written, span{batch: batch, from: int(from), to: int(from + r.number(math.MaxInt32-from))})
	}
	if r.failed {
		return nil
	}
	return s
}

func appendNumbers(data []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		data = binary.AppendUvarint(data, uint64(n))
	}
	return data
}

type reader struct {
	data   []byte
	failed bool
}

func (r *reader) uvarint() uint64 {
	value, n := binary.Uvarint(r.data)
	if n <= 0 {
		r.failed = true
		return 0
	}
	r.data = r.data[n:]
	return value
}

func (r *reader) number(most int64) int64 {
	value := r.uvarint()
	if value > uint64(most) {
		r.failed = true
		return 0
	}
	return int64(value)
}
