package store

import (
	"encoding/binary"
	"slices"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/translate"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/clusterproto"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// scratch holds reusable buffers for one record at a time. Reuse is safe because a Pebble batch copies keys and values.
type scratch struct {
	key, value []byte
	message    clusterproto.EntryBuffer
}

// text returns the key made of kind, generation and text.
func (s *scratch) text(kind byte, generation uint64, text string) []byte {
	s.key = append(binary.BigEndian.AppendUint64(append(s.key[:0], kind), generation), text...)
	return s.key
}

// entry encodes a message in flight without its payload, which has a record of its own.
func (s *scratch) entry(e *cluster.Entry) ([]byte, error) {
	m := s.message.From(e)
	m.Payload = nil
	size := m.SizeVT()
	s.value = slices.Grow(s.value[:0], size)[:size]
	_, err := m.MarshalToSizedBufferVT(s.value)
	return s.value, err
}

func promiseToProto(p cachesync.Promise) *mirrorv1.StoredPromise {
	return &mirrorv1.StoredPromise{Promised: p.Term.Proto(), InSyncSet: translate.FromRecord(p.Record)}
}

func promiseFromProto(m *mirrorv1.StoredPromise) cachesync.Promise {
	return cachesync.Promise{Term: clusterproto.ToTerm(m.GetPromised()), Record: translate.ToRecord(m.GetInSyncSet())}
}
