package control

import (
	"testing"

	"google.golang.org/protobuf/proto"

	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// A copy of a streamed file would wait for its content forever, and block its workflow.
func TestStreamedFileHasNoKeptContent(t *testing.T) {
	for kind, streamed := range map[mirrorv1.PayloadMetaKind]bool{
		mirrorv1.PayloadMetaKind_PAYLOAD_META_KIND_JSON: true,
		mirrorv1.PayloadMetaKind_PAYLOAD_META_KIND_TEXT: false, // a sender's header
	} {
		part := &mirrorv1.PayloadPart{Meta: []*mirrorv1.PayloadMeta{{Key: []byte("understudy-stream"), Kind: kind, Value: []byte("true")}}}
		payload, err := proto.Marshal(&mirrorv1.Payload{Batches: []*mirrorv1.PayloadBatch{{Parts: []*mirrorv1.PayloadPart{part}}}})
		if err != nil {
			t.Fatal(err)
		}
		if _, missing, err := keptParts(payload); err != nil || (missing != "") != streamed {
			t.Errorf("%v: missing is %q, and the error %v", kind, missing, err)
		}
	}
}
