package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/understudy-ha/understudy/internal/wait"
)

// A coordinator leaves out the end marker of a partition that has no leader, as during the restart of a single broker. The transaction
// then hangs there. This file writes the missing end markers.

// openTransaction is a transaction without an end marker in one partition.
type openTransaction struct {
	kmsg.DescribeProducersResponseTopicPartitionActiveProducer
	topic             string
	partition, leader int32
}

// endHanging ends a transaction of this producer that hangs in the state topic. It must run before the transactional id is initialised,
// which erases the outcome of the last transaction.
func (w *writer) endHanging(ctx context.Context, state topicInfo) error {
	describes, epochPerTransaction, err := w.admin.features(ctx)
	if err != nil || !describes {
		return err
	}
	if open, err := w.admin.openTransactions(ctx, state); err != nil || len(open) == 0 {
		return err
	}
	last, err := w.admin.lastTransaction(ctx, state.name)
	if err != nil || last.State == "Ongoing" {
		return err
	}
	// The coordinator has finished all earlier epochs, so what is still open now hangs.
	healthy := func(t openTransaction) bool {
		return t.ProducerID != last.ProducerID || t.ProducerEpoch >= int32(last.ProducerEpoch)
	}
	open, err := w.admin.openTransactions(ctx, state)
	if open = slices.DeleteFunc(open, healthy); err != nil || len(open) == 0 {
		return err
	}
	hanging := open[0]
	known := epochPerTransaction && strings.HasPrefix(last.State, "Complete") && hanging.ProducerEpoch+1 == int32(last.ProducerEpoch)
	if !known && !w.repeatHanging {
		return refusal("the transaction at offset %d of the topic %s hangs, and the broker no longer has its outcome; "+
			"set if-hanging: repeat and reload, which loses nothing but may write its records twice", hanging.CurrentTxnStartOffset, state.name)
	}
	// With an unknown outcome, the records are kept and their keys are discarded. The state topic is last, so that an interruption is resumed.
	committed := known && last.State == "CompleteCommit"
	if err = w.endInDestinations(ctx, hanging, committed || !known); err == nil {
		err = w.admin.endTransaction(ctx, hanging, committed)
	}
	if err != nil {
		return fmt.Errorf("end a hanging transaction, which needs Alter on the cluster and Read on the topic: %w", err)
	}
	w.log.Warn("ended a transaction that the broker had left hanging", "outcome-known", known, "records-kept", committed || !known)
	return nil
}

// endInDestinations ends the transaction in the topics that it may have written to.
func (w *writer) endInDestinations(ctx context.Context, hanging openTransaction, commit bool) error {
	topics, err := w.destinations(ctx)
	if err != nil {
		return err
	}
	for _, topic := range topics {
		open, err := w.admin.openTransactions(ctx, topic)
		for _, t := range open {
			if err == nil && t.ProducerID == hanging.ProducerID && t.ProducerEpoch == hanging.ProducerEpoch {
				err = w.admin.endTransaction(ctx, t, commit)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// destinations returns the topic, or all writable topics that its template can yield.
func (w *writer) destinations(ctx context.Context) (topics []topicInfo, err error) {
	prefix, _, computed := strings.Cut(w.topic.name, "${!")
	if !computed {
		topic, err := w.admin.describe(ctx, w.topic.name)
		return []topicInfo{topic}, err
	}
	all, err := w.admin.topicNames(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range all {
		if w.format.reserves(name) || !strings.HasPrefix(name, prefix) {
			continue
		}
		topic, err := w.admin.describe(ctx, name)
		if err != nil {
			return nil, err
		}
		if topic.allows(kmsg.ACLOperationWrite) {
			topics = append(topics, topic)
		}
	}
	return topics, nil
}

// features reports whether the brokers describe transactions (Kafka 3), and whether each transaction has its own epoch (Kafka 4).
func (a admin) features(ctx context.Context) (describes, epochPerTransaction bool, err error) {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "understudy", "1"
	response, err := ask[*kmsg.ApiVersionsResponse](ctx, a.timeout, a, request)
	if err != nil {
		return false, false, err
	}
	describes = slices.ContainsFunc(response.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == kmsg.DescribeTransactions.Int16() })
	return describes, slices.ContainsFunc(response.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == "transaction.version" && f.MaxVersionLevel >= 2
	}), nil
}

func (a admin) openTransactions(ctx context.Context, topic topicInfo) (open []openTransaction, err error) {
	request := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: topic.name, Partitions: topic.partitions()}}}
	response, err := ask[*kmsg.DescribeProducersResponse](ctx, a.timeout, a, request)
	if err != nil {
		return nil, err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return nil, fmt.Errorf("list the transactions of the topic %s: %w", topic.name, err)
			}
			for _, producer := range p.ActiveProducers {
				if producer.CurrentTxnStartOffset >= 0 && p.Partition >= 0 && int(p.Partition) < len(topic.leaders) {
					open = append(open, openTransaction{producer, topic.name, p.Partition, topic.leaders[p.Partition]})
				}
			}
		}
	}
	return open, nil
}

// lastTransaction waits while the coordinator writes end markers. An unknown id has the producer id -1.
func (a admin) lastTransaction(ctx context.Context, id string) (last kmsg.DescribeTransactionsResponseTransactionState, _ error) {
	for {
		response, err := ask[*kmsg.DescribeTransactionsResponse](ctx, a.timeout, a, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}})
		if err != nil || len(response.TransactionStates) != 1 {
			return last, cmp.Or(err, errors.New("the broker did not describe the transactional id"))
		}
		last = response.TransactionStates[0]
		if last.ErrorCode == kerr.TransactionalIDNotFound.Code {
			last.ErrorCode, last.ProducerID = 0, -1
		}
		if !strings.HasPrefix(last.State, "Prepare") || !wait.Sleep(ctx, 20*time.Millisecond) {
			return last, cmp.Or(kerr.ErrorForCode(last.ErrorCode), ctx.Err())
		}
	}
}

// endTransaction writes an end marker with the transaction's own epoch, so the broker refuses it if a later transaction has begun.
func (a admin) endTransaction(ctx context.Context, t openTransaction, commit bool) error {
	request := &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
		ProducerID: t.ProducerID, ProducerEpoch: int16(t.ProducerEpoch), CoordinatorEpoch: max(t.CoordinatorEpoch, 0), Committed: commit,
		Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: t.topic, Partitions: []int32{t.partition}}},
	}}}
	response, err := ask[*kmsg.WriteTxnMarkersResponse](ctx, a.timeout, a.Broker(int(t.leader)), request)
	if err != nil {
		return err
	}
	for _, marker := range response.Markers {
		for _, topic := range marker.Topics {
			for _, p := range topic.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}
	return err
}
