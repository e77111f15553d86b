package subprocess

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
)

// The codecs separate the messages in a stream.
const (
	codecLines     = "lines"
	codecPrefixed  = "length_prefixed_uint32_be"
	codecNetstring = "netstring"
)

// frame encodes one message.
func frame(codec string, content []byte) []byte {
	switch codec {
	case codecPrefixed:
		return append(binary.BigEndian.AppendUint32(nil, uint32(len(content))), content...)
	case codecNetstring:
		return slices.Concat([]byte(strconv.Itoa(len(content))+":"), content, []byte{','})
	default:
		return slices.Concat(content, []byte{'\n'})
	}
}

// splitters has the functions that decode a stream.
var splitters = map[string]bufio.SplitFunc{codecLines: bufio.ScanLines, codecPrefixed: splitPrefixed, codecNetstring: splitNetstring}

func splitPrefixed(data []byte, _ bool) (advance int, token []byte, err error) {
	const prefix = 4
	if len(data) < prefix || uint64(len(data)-prefix) < uint64(binary.BigEndian.Uint32(data)) {
		return 0, nil, nil
	}
	end := prefix + int(binary.BigEndian.Uint32(data))
	return end, data[prefix:end], nil
}

func splitNetstring(data []byte, _ bool) (advance int, token []byte, err error) {
	digits, rest, found := bytes.Cut(data, []byte{':'})
	if !found {
		return 0, nil, nil
	}
	size, err := strconv.ParseUint(string(digits), 10, 31)
	switch {
	case err != nil:
		return 0, nil, fmt.Errorf("invalid netstring: %.20q is not a length", digits)
	case uint64(len(rest)) <= size:
		return 0, nil, nil
	case rest[size] != ',':
		return 0, nil, errors.New("invalid netstring: the comma at its end is missing")
	}
	return len(digits) + int(size) + 2, rest[:size], nil
}
