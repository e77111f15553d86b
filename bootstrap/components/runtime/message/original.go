package message

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

var _ ports.OriginalCodec = Codec{}

// fieldOriginal is the number of that field in understudy.mirror.v1.Payload.
const fieldOriginal protowire.Number = 3

// WithOriginal implements ports.OriginalCodec.
func (Codec) WithOriginal(payload, original []byte) []byte {
	return append(appendLength(payload, fieldOriginal, len(original)), original...)
}

// Original implements ports.OriginalCodec.
func (Codec) Original(payload []byte) (original []byte) {
	_ = fields(payload, fieldOriginal, func(value []byte) error { // Unmarshal reports a damaged payload
		original = value
		return nil
	})
	return original
}
