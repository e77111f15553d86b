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
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

const (
	// largePayload is the size from which the payload of a change or an entry is not copied for encoding or decoding.
	largePayload = 1 << 20
	// These are the numbers of CommitRequest.op, of LeadResponse.entries, and of the payload in both Op and Entry.
	fieldOp, fieldEntries, fieldPayload protowire.Number = 3, 1, 5
)

// commitCodec is gRPC's codec for Protocol Buffers, with fewer copies of a large change. It sends the payload first, as a field op that
// has nothing else. Every decoder merges that with the field op that follows, so only one end of a connection needs this codec.
// A large entry of a takeover has its payload first too.
type commitCodec struct{ encoding.CodecV2 }

// commitCodecOptions returns what makes a server and a call use it, unless the program has registered a codec of the older kind.
func commitCodecOptions() (grpc.ServerOption, grpc.CallOption) {
	usual := encoding.GetCodecV2(protocodec.Name)
	if usual == nil {
		return grpc.EmptyServerOption{}, grpc.EmptyCallOption{}
	}
	return grpc.ForceServerCodecV2(commitCodec{usual}), grpc.ForceCodecV2(commitCodec{usual})
}

// Marshal returns buffers that refer to a large payload. It takes that out of the message.
func (c commitCodec) Marshal(v any) (mem.BufferSlice, error) {
	switch m := v.(type) {
	case *cachesyncv1.CommitRequest:
		if payload := m.GetOp().GetPayload(); len(payload) >= largePayload {
			m.Op.Payload = nil
			return c.marshalAfter(payloadField(fieldOp, payload, nil), m)
		}
	case *cachesyncv1.LeadResponse:
		if len(m.GetEntries()) > 0 && len(m.Entries[0].GetPayload()) >= largePayload {
			entry, payload := m.Entries[0], m.Entries[0].Payload
			m.Entries, entry.Payload = m.Entries[1:], nil
			others, err := proto.Marshal(entry)
			if err != nil {
				return nil, err
			}
			return c.marshalAfter(payloadField(fieldEntries, payload, others), m)
		}
	}
	return c.CodecV2.Marshal(v)
}

// payloadField encodes a field whose message has a payload, and then other fields.
func payloadField(number protowire.Number, payload, others []byte) mem.BufferSlice {
	head := protowire.AppendTag(nil, number, protowire.BytesType)
	head = protowire.AppendVarint(head, uint64(protowire.SizeTag(fieldPayload)+protowire.SizeBytes(len(payload))+len(others)))
	head = protowire.AppendVarint(protowire.AppendTag(head, fieldPayload, protowire.BytesType), uint64(len(payload)))
	return mem.BufferSlice{mem.SliceBuffer(head), mem.SliceBuffer(payload), mem.SliceBuffer(others)}
}

func (c commitCodec) marshalAfter(first mem.BufferSlice, v any) (mem.BufferSlice, error) {
	rest, err := c.CodecV2.Marshal(v)
	if err != nil {
		return nil, err
	}
	return append(first, rest...), nil
}

// Unmarshal copies a large payload once.
func (c commitCodec) Unmarshal(data mem.BufferSlice, v any) error {
	if data.Len() >= largePayload {
		switch m := v.(type) {
		case *cachesyncv1.CommitRequest:
			return unmarshalLargeChange(data.Materialize(), m)
		case *cachesyncv1.LeadResponse:
			return unmarshalLargeEntry(data.Materialize(), m)
		}
	}
	return c.CodecV2.Unmarshal(data, v)
}

// unmarshalLargeEntry keeps whole as the memory of the first entry's payload.
func unmarshalLargeEntry(whole []byte, response *cachesyncv1.LeadResponse) error {
	first, rest, _ := cutField(whole, fieldEntries)
	payload, others, found := cutField(first, fieldPayload)
	entry := &mirrorv1.Entry{}
	if !found || proto.Unmarshal(others, entry) != nil || entry.GetPayload() != nil { // another encoder has made it
		return proto.Unmarshal(whole, response)
	}
	if err := proto.Unmarshal(rest, response); err != nil {
		return err
	}
	entry.Payload = slices.Clip(payload)
	response.Entries = slices.Insert(response.Entries, 0, entry)
	return nil
}

// unmarshalLargeChange keeps whole as the memory of the payload.
func unmarshalLargeChange(whole []byte, request *cachesyncv1.CommitRequest) error {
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
