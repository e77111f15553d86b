package avro

import (
	"encoding/binary"
	"math"
)

// input is the part of some binary data that has not been read yet.
type input []byte

func errTruncated() error { return misfit("the data ends too early") }

func (in *input) long() (int64, error) {
	value, size := binary.Varint(*in)
	switch {
	case size == 0:
		return 0, errTruncated()
	case size < 0:
		return 0, misfit("a number has more than 64 bits")
	}
	*in = (*in)[size:]
	return value, nil
}

func (in *input) take(size int64) ([]byte, error) {
	switch {
	case size < 0:
		return nil, misfit("a length is negative")
	case size > int64(len(*in)):
		return nil, errTruncated()
	}
	taken := (*in)[:size]
	*in = (*in)[size:]
	return taken, nil
}

// bytes reads a length, and so many bytes.
func (in *input) bytes() ([]byte, error) {
	size, err := in.long()
	if err != nil {
		return nil, err
	}
	return in.take(size)
}

// index reads the position of a symbol or a branch among so many.
func (in *input) index(count int, what string) (int, error) {
	index, err := in.long()
	if err == nil && (index < 0 || index >= int64(count)) {
		return 0, misfit("the schema has no %s with the index %d", what, index)
	}
	return int(index), err
}

// blockLength reads the number of items in the next block of an array or a map. It is 0 after the last block.
func (in *input) blockLength() (int64, error) {
	count, err := in.long()
	if err != nil || count >= 0 {
		return count, err
	}
	if count == math.MinInt64 {
		return 0, misfit("a block has too many items")
	}
	_, err = in.long() // the size of the block, for readers that skip it
	return -count, err
}

func appendBytes[T string | []byte](out []byte, data T) []byte {
	return append(binary.AppendVarint(out, int64(len(data))), data...)
}
