package message_test

import (
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"
	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// Unmarshal reads the outer fields itself. It must refuse a truncated payload wherever package proto does.
func TestUnmarshalOfTruncatedPayloads(t *testing.T) {
	part := service.NewMessage([]byte("content"))
	part.MetaSetMut("key", "value")
	payload, err := message.Codec{}.Marshal([]ports.Batch{
		message.NewBatch(service.MessageBatch{part, part}), message.NewBatch(nil), message.NewBatch(service.MessageBatch{part}),
	}, component.FormatNewest)
	must(t, err)
	for end := range len(payload) + 1 {
		var want mirrorv1.Payload
		wantErr := proto.Unmarshal(payload[:end], &want)
		got, err := message.Codec{}.Unmarshal(payload[:end])
		if (err == nil) != (wantErr == nil) || err == nil && len(got) != len(want.GetBatches()) {
			t.Fatalf("%d bytes: %d batches and %v, want %d and %v", end, len(got), err, len(want.GetBatches()), wantErr)
		}
		for i, batch := range got {
			if parts := len(want.GetBatches()[i].GetParts()); batch.Parts() != parts {
				t.Errorf("%d bytes: batch %d has %d parts, want %d", end, i, batch.Parts(), parts)
			}
		}
	}
}
