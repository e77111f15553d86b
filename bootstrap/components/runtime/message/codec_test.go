package message_test

import (
	"io"
	"math"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"
	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/credential"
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

// Versions up to 0.3.0 have stored a message without even the names of its credentials.
func TestCredentialsOfAnOldStoredMessage(t *testing.T) {
	var codec message.Codec
	part := service.NewMessage([]byte("order"))
	encode := func() []byte {
		payload, err := codec.Marshal([]ports.Batch{message.NewBatch(service.MessageBatch{part})}, component.FormatRows)
		must(t, err)
		return payload
	}
	stored := encode()
	part.MetaSetMut("token", "c4711")
	part.MetaSetMut(credential.MetaKey, url.Values{"token": {credential.Checksum("c4711")}}.Encode())
	batches, err := codec.Unmarshal(codec.WithCredentials(stored, encode))
	must(t, err)
	if batches[0].Meta("token") != "c4711" || !credential.IsMarked(batches[0].Meta(credential.MetaKey), "token") {
		t.Error(batches[0].Metadata())
	}
}

func TestMarshalWritesWhatPackageProtoWrites(t *testing.T) {
	part := service.NewMessage(make([]byte, 300))
	for key, value := range map[string]any{"": "", "text": strings.Repeat("x", 200), "bytes": []byte{0}, "number": int64(-7), "time": time.Unix(0, 0)} {
		part.MetaSetMut(key, value)
	}
	part.SetError(io.EOF)
	full := message.NewBatch(service.MessageBatch{part})
	full.SetPlaces(func(int) (int, int) { return 200, 300 })
	full.SetNames([]ports.PartName{5})
	payload, err := message.Codec{}.Marshal([]ports.Batch{full, message.NewBatch(service.MessageBatch{service.NewMessage(nil)})}, component.FormatNewest)
	must(t, err)
	var decoded mirrorv1.Payload
	must(t, proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(payload, &decoded))
	again, err := proto.Marshal(&decoded)
	must(t, err)
	if p := decoded.Batches[0].Parts[0]; string(again) != string(payload) || len(p.Meta) != 5 || p.Place != 201 || p.Name != 5 || !p.Failed || p.Types == nil {
		t.Errorf("%q\nis %v", payload, &decoded)
	}
}

// The Avro keys -0 and 0 are different bytes, and so different keys for Kafka.
func TestMetadataKeepsTheSignOfZero(t *testing.T) {
	var codec message.Codec
	part := service.NewMessage(nil)
	part.MetaSetMut("key", map[string]any{"offset": math.Copysign(0, -1)})
	payload, err := codec.Marshal([]ports.Batch{message.NewBatch(service.MessageBatch{part})}, component.FormatNewest)
	must(t, err)
	batches, err := codec.Unmarshal(payload)
	must(t, err)
	if got := batches[0].Meta("key"); got != `{"offset":-0}` {
		t.Errorf("the key is %s", got)
	}
}
