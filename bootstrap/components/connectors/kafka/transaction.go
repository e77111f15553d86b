package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/understudy-ha/understudy/internal/wait"
)

var (
	// errUnconfirmed matches the failure of a transaction that may have been committed.
	errUnconfirmed = errors.New("the commit of the transaction was not confirmed")
	// errRefusedRecord matches the failure of a transaction in which the broker has refused the content of some record.
	errRefusedRecord  = errors.New("the broker refuses the record")
	errNoTransactions = refusal("the broker does not support transactions")
)

// transactor is a client that has initialised the transactional id, and has thereby fenced every earlier client and ended its
// transaction. It is closed after its first failure, so it never has to recover.
type transactor struct {
	client *client
	id     string
	// limits has the topicLimits of each topic, from before its first record. The client reads them from its own goroutines.
	limits sync.Map
}

func (t *transactor) limitsOf(topic string) (topicLimits, bool) {
	stored, _ := t.limits.Load(topic)
	limits, known := stored.(topicLimits)
	return limits, known
}

type producerID struct {
	id    int64
	epoch int16
}

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

func (p *producer) newTransactor(ctx context.Context, id string) (*transactor, error) {
	t := &transactor{id: id}
	made, err := p.newClient(ctx,
		kgo.TransactionalID(id), kgo.TransactionTimeout(p.produceTimeout), kgo.ConcurrentTransactionsBackoff(busyPause),
		kgo.ProducerBatchCompression(codecs[p.compression]), kgo.RecordRetries(6), kgo.WithHooks(p),
		// Records with a key go where the Java client puts them: murmur2 of the key, modulo the partitions.
		kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)),
		kgo.ProducerBatchMaxBytesFn(func(topic string) int32 {
			if limits, known := t.limitsOf(topic); known {
				return int32(max(limits.maxBytes, 512))
			}
			return defaultMaxBytes
		}),
	)
	if err != nil {
		return nil, err
	}
	t.client = made
	defer context.AfterFunc(ctx, made.close)()
	if _, err := t.producerID(ctx); err != nil {
		made.close()
		return nil, err
	}
	return t, nil
}

func (t *transactor) producerID(ctx context.Context) (producerID, error) {
	id, epoch, err := t.client.ProducerID(ctx)
	if err == nil && id < 0 {
		err = errNoTransactions
	}
	if err != nil {
		return producerID{}, fmt.Errorf("initialise the transactional id %s: %w", t.id, err)
	}
	return producerID{id: id, epoch: epoch}, nil
}

// commit writes records, and offsets unless they are nil, in one transaction. Only a failure that matches errUnconfirmed can have an effect.
func (t *transactor) commit(ctx context.Context, records []*kgo.Record, offsets *offsetCommit) error {
	// The client does not give up a record that it has sent, unless it is closed.
	defer context.AfterFunc(ctx, t.client.close)()
	if err := t.fill(ctx, records, offsets); err != nil {
		// If this fails, the next transactor or the timeout aborts the transaction.
		_ = t.client.EndTransaction(ctx, kgo.TryAbort)
		return err
	}
	if err := t.client.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return fmt.Errorf("%w: %w", errUnconfirmed, err)
	}
	return nil
}

func (t *transactor) fill(ctx context.Context, records []*kgo.Record, offsets *offsetCommit) error {
	if err := t.client.BeginTransaction(); err != nil {
		return err
	}
	producer, err := t.producerID(ctx)
	if err == nil && offsets != nil {
		err = offsets.send(ctx, t, producer)
	}
	if err != nil {
		return err
	}
	// The broker would commit a transaction in which some records have failed.
	for _, result := range t.client.ProduceSync(ctx, records...) {
		if result.Record.Topic != t.id && refusesContent(result.Err) {
			return fmt.Errorf("%w: %w", errRefusedRecord, result.Err)
		}
		if result.Err != nil {
			err = cmp.Or(err, fmt.Errorf("write to the topic %s: %w", result.Record.Topic, result.Err))
		}
	}
	if err != nil {
		return err
	}
	// After some failures the client takes a new epoch and continues, which aborts what it has written so far.
	if now, err := t.producerID(ctx); err != nil || now != producer {
		return cmp.Or(err, errors.New("the transaction was aborted while it was written"))
	}
	return nil
}

func refusesContent(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge) || errors.Is(err, kerr.InvalidRecord) ||
		errors.Is(err, kerr.InvalidTimestamp)
}

// busyPause is the pause after CONCURRENT_TRANSACTIONS, which the broker answers while it completes the previous transaction.
const busyPause = 2 * time.Millisecond

func whileBusy(ctx context.Context, request func() error) (err error) {
	for range wait.Attempts(ctx, busyPause, 200*time.Millisecond) {
		if err = request(); !errors.Is(err, kerr.ConcurrentTransactions) {
			break
		}
	}
	return err
}
