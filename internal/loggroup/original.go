package loggroup

import (
	"bytes"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-ha/understudy/internal/cluster/logentry"
)

// fieldOriginal is the number of understudy.mirror.v1.Payload.original.
const fieldOriginal = 3

// FindOriginal returns the original in a payload as an excerpt of the previous payload, which is either that original or an earlier result
// that contains it. The bytes are compared, so the excerpt is correct for payloads of any format. It is empty if they differ.
func FindOriginal(payload, previous []byte) logentry.Excerpt {
	original, at := originalOf(payload)
	if len(original) == 0 {
		return logentry.Excerpt{}
	}
	if bytes.Equal(original, previous) {
		return logentry.NewExcerpt(original, at, 0)
	}
	if earlier, from := originalOf(previous); bytes.Equal(original, earlier) {
		return logentry.NewExcerpt(original, at, from)
	}
	return logentry.Excerpt{}
}

// originalOf returns the original that a payload contains, and its offset; nil if there is none.
func originalOf(payload []byte) (original []byte, offset int) {
	for offset < len(payload) {
		number, kind, size := protowire.ConsumeField(payload[offset:])
		if size < 0 {
			break
		}
		if number == fieldOriginal && kind == protowire.BytesType {
			_, _, tagSize := protowire.ConsumeTag(payload[offset:])
			original, _ = protowire.ConsumeBytes(payload[offset+tagSize:])
			return original, offset + size - len(original)
		}
		offset += size
	}
	return nil, 0
}
