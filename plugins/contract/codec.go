package contract

import (
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
)

const (
	// largePayload is the size from which the payload of a change is not copied for encoding or decoding.
	largePayload = 1 << 20
	// These are the numbers of CommitRequest.op and Op.payload.
	fieldOp, fieldPayload protowire.Number = 3, 5
)

// commitCodec is gRPC's codec for Protocol Buffers, with fewer copies of a large change. It sends the payload first, as a field op that
// has nothing else. Every decoder merges that with the field op that follows, so only one end of a connection needs this codec.
type commitCodec struct{ encoding.CodecV2 }

// commitCodecOptions returns what makes a server and a call use it, unless the program has registered a codec of the older kind.
func commitCodecOptions() (grpc.ServerOption, grpc.CallOption) {
	usual := encoding.GetCodecV2(protocodec.Name)
	if usual == nil {
		return grpc.EmptyServerOption{}, grpc.EmptyCallOption{}
	}
	return grpc.ForceServerCodecV2(commitCodec{usual}), grpc.ForceCodecV2(commitCodec{usual})
}

// Marshal returns buffers that refer to a large payload. It takes that out of the request.
func (c commitCodec) Marshal(v any) (mem.BufferSlice, error) {
	request, _ := v.(*cachesyncv1.CommitRequest)
	payload := request.GetOp().GetPayload()
	if len(payload) < largePayload {
		return c.CodecV2.Marshal(v)
	}
	request.Op.Payload = nil
	rest, err := c.CodecV2.Marshal(request)
	if err != nil {
		return nil, err
	}
	head := protowire.AppendTag(nil, fieldOp, protowire.BytesType)
	head = protowire.AppendVarint(head, uint64(protowire.SizeTag(fieldPayload)+protowire.SizeBytes(len(payload))))
	head = protowire.AppendVarint(protowire.AppendTag(head, fieldPayload, protowire.BytesType), uint64(len(payload)))
	return append(mem.BufferSlice{mem.SliceBuffer(head), mem.SliceBuffer(payload)}, rest...), nil
}

// Unmarshal copies a large payload once.
func (c commitCodec) Unmarshal(data mem.BufferSlice, v any) error {
	request, is := v.(*cachesyncv1.CommitRequest)
	if !is || data.Len() < largePayload {
		return c.CodecV2.Unmarshal(data, v)
	}
	whole := data.Materialize()
	op, rest, _ := cutField(whole, fieldOp)
	payload, others, found := cutField(op, fieldPayload)
	if !found || len(others) > 0 {
		return proto.Unmarshal(whole, request)
	}
	if err := proto.Unmarshal(rest, request); err != nil {
		return err
	}
	if request.GetOp() == nil || request.GetOp().GetPayload() != nil { // another encoder has made it
		return proto.Unmarshal(whole, request)
	}
	request.Op.Payload = slices.Clip(payload)
	return nil
}

// cutField returns the bytes of the first field of a message if that has this number, and the fields after it.
func cutField(message []byte, number protowire.Number) (value, rest []byte, found bool) {
	first, kind, tagSize := protowire.ConsumeTag(message)
	if tagSize < 0 || first != number || kind != protowire.BytesType {
		return nil, nil, false
	}
	value, size := protowire.ConsumeBytes(message[tagSize:])
	if size < 0 {
		return nil, nil, false
	}
	return value, message[tagSize+size:], true
}
