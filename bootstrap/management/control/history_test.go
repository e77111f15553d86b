package control

import (
	"strings"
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
		if _, missing, err := keptParts(payload, "delivered"); err != nil || (missing != "") != streamed {
			t.Errorf("%v: missing is %q, and the error %v", kind, missing, err)
		}
	}
}

// A repeat has no payload even with history: payloads, so that setting is no remedy.
func TestMissingPayloadHasItsReason(t *testing.T) {
	for outcome, want := range map[string]string{"repeat": "skipped as a repeat", "delivered": "history: payloads"} {
		if _, missing, err := keptParts(nil, outcome); err != nil || !strings.Contains(missing, want) {
			t.Errorf("%s: missing is %q, and the error %v", outcome, missing, err)
		}
	}
}
