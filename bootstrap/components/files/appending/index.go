package appending

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"os"
)

// An index is a sequence of records, the oldest first: the digest of a key, the digest of a file name, and a big-endian offset.
const (
	digestSize = 12
	recordSize = 2*digestSize + 8
	// keptSize is what remains when an index has grown to twice as much.
	keptSize = 32768 * recordSize
)

type sum [digestSize]byte

func digest(text string) sum {
	whole := sha256.Sum256([]byte(text))
	return sum(whole[:])
}

type entry struct {
	key    sum
	offset int64
}

// index is open for one append to one file. A nil index records and finds nothing.
type index struct {
	file *os.File
	name sum
	// size is that of the complete records before this append.
	size  int64
	added bool
}

func openIndex(path, name string) (*index, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o666)
	if err != nil {
		return nil, err
	}
	size, err := file.Seek(0, io.SeekEnd)
	x := &index{file: file, name: digest(name), size: size - size%recordSize}
	if err == nil && x.size >= 2*keptSize {
		err = x.shorten()
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return x, nil
}

// shorten moves the latest records to the start. They also stay at the end until the last step, so a crash loses none.
func (x *index) shorten() error {
	if _, err := io.Copy(io.NewOffsetWriter(x.file, 0), io.NewSectionReader(x.file, x.size-keptSize, keptSize)); err != nil {
		return err
	}
	x.size = keptSize
	return x.file.Truncate(keptSize)
}

// add records the entries of this append, whose offsets count from base. A second call replaces them.
func (x *index) add(entries []entry, base int64) error {
	if x == nil {
		return nil
	}
	records := make([]byte, 0, len(entries)*recordSize)
	for _, e := range entries {
		records = binary.BigEndian.AppendUint64(append(append(records, e.key[:]...), x.name[:]...), uint64(base+e.offset))
	}
	x.added = true
	_, err := x.file.WriteAt(records, x.size)
	return err
}

// withdraw undoes add.
func (x *index) withdraw() error {
	if x == nil || !x.added {
		return nil
	}
	return x.file.Truncate(x.size)
}

// place is where a part was to be written. The bytes from limit on belong to later parts.
type place struct{ offset, limit int64 }

// find returns the places of the possible duplicates, by their index in parts. A record is void if a later one has the same offset or a
// lower one: its write did not happen, or the file was replaced.
func (x *index) find(parts []Part) (map[int]place, error) {
	wanted := map[sum]int{}
	for i, part := range parts {
		if x != nil && part.keyed && part.PossibleDuplicate {
			wanted[digest(part.Key)] = i
		}
	}
	if len(wanted) == 0 {
		return nil, nil
	}
	records := make([]byte, x.size)
	if _, err := x.file.ReadAt(records, 0); err != nil {
		return nil, err
	}
	places, limit := map[int]place{}, int64(math.MaxInt64)
	for at := len(records) - recordSize; at >= 0 && len(wanted) > 0; at -= recordSize {
		key, name, offset := sum(records[at:]), sum(records[at+digestSize:]), int64(binary.BigEndian.Uint64(records[at+2*digestSize:]))
		if name != x.name || offset < 0 || offset >= limit {
			continue
		}
		if i, is := wanted[key]; is {
			places[i] = place{offset, limit}
			delete(wanted, key)
		}
		limit = offset
	}
	return places, nil
}

func (x *index) sync() error {
	if x == nil {
		return nil
	}
	return x.file.Sync()
}

// close ignores an error, because the parts are appended by then.
func (x *index) close() {
	if x != nil {
		_ = x.file.Close()
	}
}
