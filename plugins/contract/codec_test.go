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

// The other end may be a host or a plugin of the previous release, with the usual codec.
func TestLargeChangeWithEitherCodec(t *testing.T) {
	codec := contract.CommitCodec()
	for _, size := range []int{10, 1<<20 - 1, 1 << 20} {
		payload := bytes.Repeat([]byte{'x'}, size)
		ours, err := codec.Marshal(changeWith(payload))
		if err != nil {
			t.Fatal(err)
		}
		usual, err := proto.Marshal(changeWith(payload))
		if err != nil {
			t.Fatal(err)
		}
		for _, encoded := range [][]byte{ours.Materialize(), usual} {
			byUs, byThem := &cachesyncv1.CommitRequest{}, &cachesyncv1.CommitRequest{}
			if err := codec.Unmarshal(mem.BufferSlice{mem.SliceBuffer(encoded)}, byUs); err != nil || !proto.Equal(byUs, changeWith(payload)) {
				t.Errorf("%d bytes: our codec reads another change: %v", size, err)
			}
			if err := proto.Unmarshal(encoded, byThem); err != nil || !proto.Equal(byThem, changeWith(payload)) {
				t.Errorf("%d bytes: the usual codec reads another change: %v", size, err)
			}
			if codec.Unmarshal(mem.BufferSlice{mem.SliceBuffer(encoded[:len(encoded)-1])}, byUs) == nil {
				t.Errorf("%d bytes: a truncated change is accepted", size)
			}
		}
	}
}

func TestLargeChangeIsCopiedOnce(t *testing.T) {
	const size = 32 << 20
	codec, request := contract.CommitCodec(), changeWith(make([]byte, size))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	encoded, err := codec.Marshal(request)
	if err == nil {
		err = codec.Unmarshal(encoded, &cachesyncv1.CommitRequest{})
	}
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || allocated >= 2*size {
		t.Errorf("%d bytes were allocated for a payload of %d: %v", allocated, size, err)
	}
}
