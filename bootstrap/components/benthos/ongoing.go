package benthos

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// An output of Benthos cannot be made to cancel one write. It continues after the produce has ended (retry.timeout, a drop): a socket waits
// for its connection, and a broker that fans out repeats what one of its outputs refuses. A second write of the message would reach the
// receivers once more. So the next attempt waits for the write that is under way.

// ongoing has the writes that were not over when their produce ended.
type ongoing struct {
	mu     sync.Mutex
	writes map[fingerprint]pendingWrite // guarded by mu
}

// pendingWrite is a batch that an output has taken.
type pendingWrite struct {
	result <-chan error
	// index identifies the parts that an error of the output refers to; nil for a batch of one part.
	index *service.Indexer
	// receipts is nil unless the output keeps them.
	receipts message.Receipts
}

// fingerprint is the same for a batch that is written again, and for no other.
type fingerprint [sha256.Size]byte

// maxOngoing is how many writes are kept before the finished ones are forgotten: their messages may have gone to an on-error, and never
// ask for the result.
const maxOngoing = 10_000

// reset forgets the writes of an output that was closed.
func (o *ongoing) reset() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.writes = map[fingerprint]pendingWrite{}
}

// take removes and returns the earlier write of a batch, if there is one.
func (o *ongoing) take(batch ports.Batch) (w pendingWrite, found bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.writes) == 0 { // as a rule, so that no batch is hashed
		return w, false
	}
	id, err := fingerprintOf(batch)
	if err != nil {
		return w, false
	}
	w, found = o.writes[id]
	delete(o.writes, id)
	return w, found
}

// keep remembers the write of a batch for the next attempt.
func (o *ongoing) keep(batch ports.Batch, w pendingWrite) {
	id, err := fingerprintOf(batch)
	if err != nil {
		return // no output can write a batch without content
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.writes) >= maxOngoing {
		maps.DeleteFunc(o.writes, func(_ fingerprint, w pendingWrite) bool { return len(w.result) > 0 })
	}
	o.writes[id] = w
}

// fingerprintOf hashes the ids and the contents of the parts: a message that an operator sends again may have the same id and another
// content.
func fingerprintOf(batch ports.Batch) (id fingerprint, err error) {
	parts, err := message.Lend(batch, message.WritesNowhere)
	if err != nil {
		return id, err
	}
	hash := sha256.New()
	add := func(data []byte) {
		_ = binary.Write(hash, binary.BigEndian, uint64(len(data))) // a hash takes everything
		hash.Write(data)
	}
	for _, part := range parts {
		name, _ := part.MetaGet(ports.MetaMessageID)
		content, err := part.AsBytes()
		if err != nil {
			return id, err
		}
		add([]byte(name))
		add(content)
	}
	return fingerprint(hash.Sum(nil)), nil
}
