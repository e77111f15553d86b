package benthos

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/components/document"
)

// A broker that fans out, and the output retry, repeat a refused write by themselves until every output has the message. They continue
// after the produce has timed out (retry.timeout). A second write of the message would reach all outputs once more. So the next attempt
// waits for the write that is under way.

// retriesItself reports whether an output is of this kind.
func retriesItself(node *yaml.Node) bool {
	for key, value := range document.Pairs(node) {
		switch key.Value {
		case "retry":
			return true
		case "broker":
			for option, pattern := range document.Pairs(value) {
				if option.Value == "pattern" {
					return pattern.Value == "fan_out" || pattern.Value == "fan_out_sequential"
				}
			}
			return true // fan_out is the default
		}
	}
	return false
}

// ongoing has the writes of such an output that were not over when their produce ended.
type ongoing struct {
	mu      sync.Mutex
	results map[fingerprint]<-chan error // guarded by mu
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
	o.results = map[fingerprint]<-chan error{}
}

// write is stream.write, but waits for an earlier write of the same batch if that is not over.
func (o *ongoing) write(ctx context.Context, output *stream, batch service.MessageBatch) error {
	id, err := fingerprintOf(batch)
	if err != nil {
		return err
	}
	o.mu.Lock()
	result := o.results[id]
	delete(o.results, id)
	o.mu.Unlock()
	if result == nil {
		if result, err = output.begin(ctx, batch); err != nil {
			return err
		}
	}
	over, err := output.await(ctx, result)
	if !over {
		o.keep(id, result)
	}
	return err
}

func (o *ongoing) keep(id fingerprint, result <-chan error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.results) >= maxOngoing {
		maps.DeleteFunc(o.results, func(_ fingerprint, result <-chan error) bool { return len(result) > 0 })
	}
	o.results[id] = result
}

// fingerprintOf hashes the ids and the contents of the parts: a message that an operator sends again may have the same id and another
// content.
func fingerprintOf(batch service.MessageBatch) (id fingerprint, err error) {
	hash := sha256.New()
	add := func(data []byte) {
		_ = binary.Write(hash, binary.BigEndian, uint64(len(data))) // a hash takes everything
		hash.Write(data)
	}
	for _, part := range batch {
		name, _ := part.MetaGet(adapter.MetaMessageID)
		content, err := part.AsBytes()
		if err != nil {
			return id, err
		}
		add([]byte(name))
		add(content)
	}
	return fingerprint(hash.Sum(nil)), nil
}
