package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"iter"
	"math"
	"slices"
	"sync"

	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/encoding/protowire"

	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// A frame is a block as files and transfers have it: the magic, the length and the CRC-32C of the block (little-endian), and the block.
const (
	magic      = "UHB1"
	headerSize = len(magic) + 8
	// maxDecoded bounds the memory for the records of one block. Writers stay far below it.
	maxDecoded = 64 << 20
)

var errDamaged = errors.New("the data is damaged")

func checksum(data []byte) uint32 { return crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)) }

var packBuffers = sync.Pool{New: func() any { return new([]byte) }}

// pack puts records into a block, whose stream, sequence and time of writing stay as they are.
func pack(block *historyv1.Block, records []*historyv1.Record) error {
	all, buffer := &historyv1.Records{Records: records}, packBuffers.Get().(*[]byte)
	defer packBuffers.Put(buffer)
	size := all.SizeVT()
	*buffer = slices.Grow(*buffer, size+s2.MaxEncodedLen(size))
	plain, compressed := (*buffer)[:size], (*buffer)[size:cap(*buffer)]
	if _, err := all.MarshalToSizedBufferVT(plain); err != nil {
		return err
	}
	block.Records, block.Terms = slices.Clone(s2.Encode(compressed, plain)), termsOf(records)
	block.OldestUnixNano, block.NewestUnixNano = math.MaxInt64, 0
	for _, r := range records {
		block.OldestUnixNano, block.NewestUnixNano = min(block.OldestUnixNano, r.ReceivedUnixNano), max(block.NewestUnixNano, r.ReceivedUnixNano)
	}
	return nil
}

// Filter rejects a record by its encoding, which costs far less than to decode it. It may accept too much. nil accepts all.
type Filter func(encoded []byte) bool

// Containing accepts the records in which a text occurs.
func Containing(text string) Filter {
	needle := []byte(text)
	return func(encoded []byte) bool { return bytes.Contains(encoded, needle) }
}

// OfMessages accepts the records of these messages. The id is the first field of a record.
func OfMessages(ids map[string]bool) Filter {
	return func(encoded []byte) bool {
		id, _ := firstField(encoded)
		return ids[string(id)]
	}
}

// firstField returns the value of the first field of an encoded message, if its number is 1 and it has a length. size is that of the whole
// field, and negative if there is none.
func firstField(message []byte) (value []byte, size int) {
	number, kind, size := protowire.ConsumeField(message)
	if size > 0 && number == 1 && kind == protowire.BytesType {
		value, _ = protowire.ConsumeBytes(message[protowire.SizeTag(number):])
	}
	return value, size
}

// decompress returns the encoded records of a block, in buffer if they fit.
func decompress(buffer []byte, block *historyv1.Block) ([]byte, error) {
	if size, err := s2.DecodedLen(block.Records); err != nil || size > maxDecoded {
		return nil, errDamaged
	}
	return s2.Decode(buffer, block.Records)
}

func unpack(block *historyv1.Block, accept Filter) (records []*historyv1.Record, err error) {
	plain, err := decompress(nil, block)
	for err == nil && len(plain) > 0 {
		encoded, size := firstField(plain)
		if size < 0 {
			return nil, errDamaged
		}
		if plain = plain[size:]; encoded != nil && (accept == nil || accept(encoded)) {
			records = append(records, &historyv1.Record{})
			err = records[len(records)-1].UnmarshalVT(encoded)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errDamaged, err)
	}
	return records, nil
}

func encodeFrame(block *historyv1.Block) ([]byte, error) {
	frame := make([]byte, headerSize+block.SizeVT())
	body := frame[headerSize:]
	if _, err := block.MarshalToSizedBufferVT(body); err != nil {
		return nil, err
	}
	copy(frame, magic)
	binary.LittleEndian.PutUint32(frame[4:], uint32(len(body)))
	binary.LittleEndian.PutUint32(frame[8:], checksum(body))
	return frame, nil
}

// frameSize returns the size of the frame that data begins with; 0 if it begins with no header.
func frameSize(data []byte) int64 {
	if len(data) < headerSize || string(data[:len(magic)]) != magic {
		return 0
	}
	return int64(headerSize) + int64(binary.LittleEndian.Uint32(data[4:]))
}

// checkFrame returns the frame that data begins with, if it is intact.
func checkFrame(data []byte) ([]byte, error) {
	size := frameSize(data)
	if size == 0 || size > int64(len(data)) || checksum(data[headerSize:size]) != binary.LittleEndian.Uint32(data[8:]) {
		return nil, errDamaged
	}
	return slices.Clip(data[:size]), nil
}

// decodeFrame returns the block that data begins with, and its frame.
func decodeFrame(data []byte) (*historyv1.Block, []byte, error) {
	frame, err := checkFrame(data)
	if err != nil {
		return nil, nil, err
	}
	block := &historyv1.Block{}
	if err := block.UnmarshalVT(frame[headerSize:]); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", errDamaged, err)
	}
	return block, frame, nil
}

// located is a block of a segment file.
type located struct {
	block  *historyv1.Block
	frame  []byte
	offset int64
}

// frames yields the intact blocks of a segment file. After damaged bytes it continues at the next magic.
func frames(file []byte) iter.Seq[located] {
	return func(yield func(located) bool) {
		for offset := 0; offset < len(file); {
			block, frame, err := decodeFrame(file[offset:])
			if err == nil {
				if !yield(located{block, frame, int64(offset)}) {
					return
				}
				offset += len(frame)
				continue
			}
			next := bytes.Index(file[offset+1:], []byte(magic))
			if next < 0 {
				return
			}
			offset += 1 + next
		}
	}
}
