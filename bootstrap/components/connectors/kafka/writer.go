package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/kafka/ledger"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
)

const (
	// defaultMaxBytes is Kafka's default for max.message.bytes.
	defaultMaxBytes = 1048588
	// mostBytes leaves room for the framing in the largest request that a broker takes by default.
	mostBytes = 96 << 20
	// connectRequests is roughly the number of requests that connect makes.
	connectRequests = 12
	answerRepeat    = "written by an earlier attempt"
)

// topicLimits say which records a topic refuses.
type topicLimits struct {
	maxBytes  int
	compacted bool
}

func (l topicLimits) check(r *kgo.Record) error {
	if size := sizeOf(r); size > l.maxBytes {
		return fmt.Errorf("the record has %d bytes, but the topic %s takes at most %d (max.message.bytes)", size, r.Topic, l.maxBytes)
	}
	if l.compacted && r.Key == nil {
		return fmt.Errorf("the record has no key, which the compacted topic %s requires", r.Topic)
	}
	return nil
}

// writer writes items. Only the goroutine of an open producer uses it.
type writer struct {
	*producer
	admin admin
	host  component.Host
	// The following are set together, and discarded after any failure. On all nodes there is no ledger.
	transactor  *transactor
	ledger      *ledger.Ledger
	cluster     string
	replication replication
	// former has the results of formerLedgers, once a possible duplicate has needed them.
	former []*ledger.Ledger
	// warned is set once a warning has been logged that a source is in another cluster.
	warned bool
}

func (w *writer) disconnect() {
	if w.transactor != nil {
		w.transactor.client.close()
	}
	w.transactor, w.ledger, w.former = nil, nil, nil
}

// connect takes the transactional id. A master reads the markers before that, so that an old master does not displace the new one, and
// again afterwards, when no other transaction can be committed any more.
func (w *writer) connect(ctx context.Context, term component.Term, owner string) (err error) {
	// This may outlast the calls that wait. If it ended with them, a slow broker would make it begin again for ever.
	ctx, cancel := context.WithTimeout(ctx, connectRequests*w.timeout)
	defer cancel()
	topic, err := w.admin.reach(ctx, w.topic)
	if err != nil {
		return err
	}
	topic = w.admin.withInSync(ctx, topic)
	w.replication = replicationLike(topic, w.topic.replicas)
	if w.allNodes {
		w.reportReplicas(topic, topicInfo{})
		w.transactor, err = w.newTransactor(ctx, w.transactionalID)
		return err
	}
	state, before, err := w.ownState(ctx, owner)
	if err != nil {
		return err
	}
	w.reportReplicas(topic, state.topic)
	if before.Refuses(term) {
		return component.Fenced(before.Term())
	}
	if err := w.host.Leads(); err != nil {
		return err
	}
	if err := w.endHanging(ctx, state.topic); err != nil {
		return err
	}
	if w.transactor, err = w.newTransactor(ctx, state.topic.name); err != nil {
		return err
	}
	if w.ledger, err = state.replay(ctx, logEnd); err != nil {
		return err
	}
	if !w.ledger.Admits(owner) && w.ledger.Owner != before.Owner {
		return fmt.Errorf("another cluster has just written to the state topic %s", state.topic.name)
	}
	w.ledger.Owner = owner
	w.ledger.Doubt()
	return nil
}

func (w *writer) readLimits(ctx context.Context, name string) (topicLimits, error) {
	spec := w.topic
	spec.name = name
	topic, err := w.admin.ensure(ctx, spec)
	if err != nil {
		return topicLimits{}, err
	}
	if w.cluster = topic.cluster; w.topic.computed() && !topic.allows(kmsg.ACLOperationWrite) {
		return topicLimits{}, fmt.Errorf("topic %s: %w", name, kerr.TopicAuthorizationFailed)
	}
	configs, err := w.admin.configs(ctx, name, "max.message.bytes", "cleanup.policy")
	limits := topicLimits{maxBytes: defaultMaxBytes, compacted: strings.Contains(configs["cleanup.policy"], "compact")}
	if size, unknown := strconv.Atoi(configs["max.message.bytes"]); unknown == nil {
		limits.maxBytes = min(size, mostBytes)
	}
	return limits, err
}

// write decides items that have one term and one session, in their order. It returns the failure of those that it leaves undecided.
func (w *writer) write(ctx context.Context, items []*item) error {
	err := w.retry(ctx, items)
	if !errors.Is(err, errRefusedRecord) {
		return err
	}
	// The broker refuses a whole batch of records, so only a record that is alone is known to be at fault.
	if items = undecided(items); len(items) == 1 {
		items[0].refuse(fmt.Errorf("topic %s: %w", items[0].record.Topic, err))
		return nil
	}
	if err := w.write(ctx, items[:len(items)/2]); err != nil {
		return err
	}
	return w.write(ctx, items[len(items)/2:])
}

// retry repeats a failed transaction with a new transactor, where that cannot cause a duplicate without a mark.
func (w *writer) retry(ctx context.Context, items []*item) error {
	limit := time.Now().Add(w.produceTimeout)
	for failures := 0; ; {
		err := w.attempt(ctx, undecided(items))
		if err == nil {
			return nil
		}
		w.disconnect()
		if !errors.Is(err, errRebalancing) {
			failures++
		}
		switch {
		case errors.Is(err, component.ErrFenced), errors.Is(err, component.ErrNotLeading), errors.Is(err, errRefusedRecord), isRefusal(err):
			return err
		case failures == 3, ctx.Err() != nil, time.Now().After(limit), errors.Is(err, errUnconfirmed) && w.allNodes && !w.linked(items[0]):
			return err
		}
		w.log.Debug("the transaction has failed, trying again", "error", err)
		wait.Sleep(ctx, 20*time.Millisecond)
	}
}

// attempt makes at most one transaction.
func (w *writer) attempt(ctx context.Context, items []*item) (err error) {
	if len(items) == 0 {
		return nil
	}
	term, owner := items[0].term, items[0].call.owner
	if w.transactor == nil {
		if err := w.connect(ctx, term, owner); err != nil {
			return err
		}
	}
	if w.former == nil && slices.ContainsFunc(items, func(it *item) bool { return it.possibleDuplicate }) {
		if w.former, err = w.formerLedgers(ctx, owner); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, w.produceTimeout)
	defer cancel()
	defer func() {
		if err != nil && ctx.Err() != nil {
			err = w.timedOut()
		}
	}()
	if items, err = w.withinLimits(ctx, items); err != nil {
		return err
	}
	if items = awaited(items); len(items) == 0 {
		return nil
	}
	if !w.allNodes {
		return w.withMarkers(ctx, term, items)
	}
	if w.linked(items[0]) {
		return w.withOffsets(ctx, items)
	}
	if items[0].origin != nil && !w.warned {
		w.warned = true
		w.log.Warn("the consumer reads another Kafka cluster, so its offsets cannot be in the transaction: after a crash, records may be written twice, and are marked")
	}
	return w.commit(ctx, items, nil, nil)
}

func (w *writer) linked(it *item) bool {
	return it.origin != nil && w.cluster != "" && it.origin.session.topic.cluster == w.cluster
}

// withinLimits fails the items that the topic would refuse, which saves an aborted transaction, and returns the others.
func (w *writer) withinLimits(ctx context.Context, items []*item) ([]*item, error) {
	byTopic := map[string][]*item{}
	for _, it := range items {
		byTopic[it.record.Topic] = append(byTopic[it.record.Topic], it)
	}
	for topic, items := range byTopic {
		if err := w.checkTopic(ctx, topic, items); err != nil {
			return nil, err
		}
	}
	return undecided(items), nil
}

// checkTopic is withinLimits for one topic. A computed topic that is missing or forbidden fails its items, so that they block no others.
func (w *writer) checkTopic(ctx context.Context, topic string, items []*item) error {
	before, known := w.transactor.limitsOf(topic)
	if known && !slices.ContainsFunc(items, func(it *item) bool { return before.check(&it.record) != nil }) {
		return nil
	}
	limits, err := w.readLimits(ctx, topic)
	switch {
	case w.topic.computed() && (errors.Is(err, errNoTopic) || errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.InvalidTopicException)):
	case err != nil:
		return err
	case known && limits != before:
		return errors.New("the settings of the topic have changed")
	default:
		w.transactor.limits.Store(topic, limits)
	}
	for _, it := range items {
		if err := cmp.Or(err, limits.check(&it.record)); err != nil && !it.decided {
			it.refuse(err)
		}
	}
	return nil
}

// withMarkers writes the items that the ledger does not have.
func (w *writer) withMarkers(ctx context.Context, term component.Term, items []*item) error {
	if w.ledger.Refuses(term) {
		return component.Fenced(w.ledger.Term())
	}
	if w.gaveUp.Swap(false) {
		w.ledger.Doubt()
	}
	var keys []ledger.Key
	for _, it := range items {
		if w.ledger.Has(it.key) || it.possibleDuplicate && slices.ContainsFunc(w.former, func(l *ledger.Ledger) bool { return l.Has(it.key) }) {
			it.succeed(answerRepeat)
		} else if it.former.Text != "" && w.ledger.Has(ledger.KeyOf(w.topic.name, it.former.Text)) {
			it.former.Found()
			it.succeed(answerRepeat)
		} else {
			keys = append(keys, it.key)
		}
	}
	if len(keys) == 0 && !w.ledger.Term().Less(term) {
		return nil
	}
	var markers []*kgo.Record
	for _, marker := range w.ledger.Append(term, keys) {
		key, value := marker.Encode()
		markers = append(markers, &kgo.Record{Topic: w.transactor.id, Key: key, Value: value})
	}
	return w.commit(ctx, undecided(items), markers, nil)
}

// withOffsets writes the items that the progress of their partitions does not have.
func (w *writer) withOffsets(ctx context.Context, items []*item) error {
	s := items[0].origin.session
	s.committing.Lock()
	defer s.committing.Unlock()
	offsets, items, err := s.prepare(items)
	if err != nil || len(items) == 0 {
		return err
	}
	err = w.commit(ctx, items, nil, offsets)
	offsets.conclude(items, err)
	return err
}

func (w *writer) commit(ctx context.Context, items []*item, markers []*kgo.Record, offsets *offsetCommit) error {
	records := make([]*kgo.Record, len(items), len(items)+len(markers))
	for i, it := range items {
		records[i] = new(it.record) // the client changes it
	}
	if err := w.transactor.commit(ctx, append(records, markers...), offsets); err != nil {
		return err
	}
	for i, it := range items {
		it.succeed(fmt.Sprintf("topic %s, partition %d, offset %d", records[i].Topic, records[i].Partition, records[i].Offset))
	}
	return nil
}
