package avro

import "encoding/binary"

// headerSize is the size of what precedes a value in Confluent's wire format: a zero, and the id of the schema.
const headerSize = 5

// Confluent's serializers can set these Kafka headers in place of a frame.
const (
	headerKeyID   = "__key_schema_id"
	headerValueID = "__value_schema_id"
)

// frameID returns the id of the schema, if data can be in Confluent's wire format.
func frameID(data []byte) (id int32, isFramed bool) {
	if len(data) < headerSize || data[0] != 0 {
		return 0, false
	}
	id = int32(binary.BigEndian.Uint32(data[1:]))
	return id, id >= 0
}

// unframe returns the value in a frame. Confluent's serializers omit the length if the whole schema is the type bytes.
func unframe(s *schema, data []byte) []byte {
	if s.base == "bytes" {
		return appendBytes(nil, data[headerSize:])
	}
	return data[headerSize:]
}

// frame is the inverse of unframe.
func frame(s *schema, id int32, value []byte) []byte {
	if s.base == "bytes" {
		_, size := binary.Varint(value)
		value = value[size:]
	}
	return append(binary.BigEndian.AppendUint32(make([]byte, 1, headerSize+len(value)), uint32(id)), value...)
}
