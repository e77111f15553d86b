package contract_test

import (
	"bytes"
	"runtime"
	"testing"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/plugins/contract"
	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

func changeWith(payload []byte) *cachesyncv1.CommitRequest {
	return &cachesyncv1.CommitRequest{Sequence: 7, More: true, Op: &mirrorv1.Op{MessageId: "m", Payload: payload, HasPayload: true, Receipt: "r"}}
}

// withPayload has the messages whose large payloads the codec does not copy.
var withPayload = map[string]func(payload []byte) proto.Message{
	"change": func(payload []byte) proto.Message { return changeWith(payload) },
	"takeover": func(payload []byte) proto.Message {
		entries := []*mirrorv1.Entry{{MessageId: "m", Payload: payload, Receipt: "r"}, {MessageId: "n", Payload: []byte("small")}}
		return &cachesyncv1.LeadResponse{Entries: entries, TakenFrom: "b"}
	},
}

// The other end may be a host or a plugin of the previous release, with the usual codec.
func TestLargePayloadWithEitherCodec(t *testing.T) {
	for name, with := range withPayload {
		t.Run(name, func(t *testing.T) {
			for _, size := range []int{10, 1<<20 - 1, 1 << 20} {
				expectEitherCodecReads(t, with, bytes.Repeat([]byte{'x'}, size))
			}
		})
	}
}

func expectEitherCodecReads(t *testing.T, with func([]byte) proto.Message, payload []byte) {
	t.Helper()
	codec, want := contract.CommitCodec(), with(payload)
	ours, err := codec.Marshal(with(payload))
	if err != nil {
		t.Fatal(err)
	}
	usual, err := proto.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	for _, encoded := range [][]byte{ours.Materialize(), usual} {
		byUs, byThem := with(nil), with(nil)
		if err := codec.Unmarshal(mem.BufferSlice{mem.SliceBuffer(encoded)}, byUs); err != nil || !proto.Equal(byUs, want) {
			t.Errorf("%d bytes: our codec reads another message: %v", len(payload), err)
		}
		if err := proto.Unmarshal(encoded, byThem); err != nil || !proto.Equal(byThem, want) {
			t.Errorf("%d bytes: the usual codec reads another message: %v", len(payload), err)
		}
		if codec.Unmarshal(mem.BufferSlice{mem.SliceBuffer(encoded[:len(encoded)-1])}, byUs) == nil {
			t.Errorf("%d bytes: a truncated message is accepted", len(payload))
		}
	}
}

func TestLargePayloadIsCopiedOnce(t *testing.T) {
	const size = 32 << 20
	for name, with := range withPayload {
		codec, message := contract.CommitCodec(), with(make([]byte, size))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		encoded, err := codec.Marshal(message)
		if err == nil {
			err = codec.Unmarshal(encoded, with(nil))
		}
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || allocated >= 2*size {
			t.Errorf("%s: %d bytes were allocated for a payload of %d: %v", name, allocated, size, err)
		}
	}
}
