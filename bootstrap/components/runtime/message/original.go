package message

import "google.golang.org/protobuf/encoding/protowire"

// fieldOriginal is the number of that field in understudy.mirror.v1.Payload.
const fieldOriginal protowire.Number = 3

// WithOriginal implements ports.Codec.
func (Codec) WithOriginal(payload, original []byte) []byte {
	return append(appendLength(payload, fieldOriginal, len(original)), original...)
}

// Original implements ports.Codec.
func (Codec) Original(payload []byte) (original []byte) {
	_ = fields(payload, fieldOriginal, func(value []byte) error { // Unmarshal reports a damaged payload
		original = value
		return nil
	})
	return original
}
