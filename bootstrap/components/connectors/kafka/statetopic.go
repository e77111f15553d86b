package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/kafka/ledger"
)

const (
	markersPerSnapshot = 2000
	// lookBack is the number of offsets that normally includes the last snapshot. A transaction takes one for its marker and one for its end.
	lookBack = 2*markersPerSnapshot + 500
)

func ledgerLimits(window int) ledger.Limits {
	return ledger.Limits{Window: window, Tail: 2048, Markers: markersPerSnapshot, MarkerKeys: 20_000}
}

// stateTopic reads the committed markers of a producer.
type stateTopic struct {
	admin  admin
	topic  topicInfo
	limits ledger.Limits
	// markers are those from the offset first up to next.
	markers     []ledger.Marker
	first, next int64
}

// openStateTopic creates the topic if it is missing.
func openStateTopic(ctx context.Context, a admin, name string, like replication, limits ledger.Limits) (*stateTopic, error) {
	var topic topicInfo
	err := createStateTopic(name, like, func(spec topicSpec) (err error) {
		topic, err = a.ensure(ctx, spec)
		return err
	})
	if err == nil {
		topic, err = checkStateTopic(ctx, a, topic)
	}
	if err != nil {
		return nil, err
	}
	return &stateTopic{admin: a, topic: topic, limits: limits, first: -1}, nil
}

// createStateTopic calls create with fewer and fewer settings, for as long as the broker refuses them. Hosted services restrict which
// settings a client may choose, and only compaction is required.
func createStateTopic(name string, like replication, create func(topicSpec) error) error {
	var err error
	for _, configs := range stateTopicSettings(like) {
		err = create(topicSpec{name: name, create: true, partitions: 1, replicas: like.replicas, configs: configs})
		if !errors.Is(err, kerr.PolicyViolation) && !errors.Is(err, kerr.InvalidConfig) && !errors.Is(err, kerr.InvalidRequest) {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("the producer needs a state topic with one partition and cleanup.policy=compact: %w", err)
	}
	return nil
}

// stateTopicSettings returns the settings to try, the best first. min.insync.replicas protects records, so it is given up last.
func stateTopicSettings(like replication) (all []map[string]string) {
	required := map[string]string{"cleanup.policy": "compact"}
	bases := []map[string]string{required}
	if like.inSync > 1 {
		bases = []map[string]string{withSetting(required, minInSync, like.inSync), required}
	}
	for _, base := range bases {
		sized := withSetting(base, "max.message.bytes", defaultMaxBytes)
		all = append(all, withSetting(sized, "segment.bytes", 16<<20), sized, base)
	}
	return all
}

func withSetting(configs map[string]string, name string, value int) map[string]string {
	configs = maps.Clone(configs)
	configs[name] = strconv.Itoa(value)
	return configs
}

// checkStateTopic refuses a topic that cannot keep the markers, and otherwise returns it with inSync.
func checkStateTopic(ctx context.Context, a admin, topic topicInfo) (topicInfo, error) {
	configs, err := a.configs(ctx, topic.name, "cleanup.policy", minInSync)
	if err != nil {
		return topicInfo{}, err
	}
	if policy, known := configs["cleanup.policy"]; known && policy != "compact" || len(topic.leaders) != 1 {
		return topicInfo{}, refusal("the state topic %s must have one partition and cleanup.policy=compact; correct that, or set another transactional-id", topic.name)
	}
	topic.inSync, _ = strconv.Atoi(configs[minInSync]) // 0 if the user may not read it
	return topic, nil
}

// replay reads up to a place, and returns the ledger there. A second call reads only what is new.
func (s *stateTopic) replay(ctx context.Context, upTo place) (*ledger.Ledger, error) {
	starts, err := s.admin.offsets(ctx, s.topic, logStart)
	if err != nil {
		return nil, err
	}
	ends, err := s.admin.offsets(ctx, s.topic, upTo)
	if err != nil {
		return nil, err
	}
	start, end := starts[0], ends[0]
	for back := int64(lookBack); ; back *= 4 {
		if s.first < 0 {
			s.first = max(start, end-back)
			s.next, s.markers = s.first, nil
		}
		if err := s.readTo(ctx, end); err != nil {
			return nil, fmt.Errorf("read the state topic %s: %w", s.topic.name, err)
		}
		replayed, complete := ledger.Replay(s.limits, s.markers)
		switch {
		case complete && (len(s.markers) > 0 || s.first <= start):
			return replayed, nil
		case s.first <= start:
			return nil, refusal("records were deleted from the state topic %s; delete the topic to continue without knowing what was written", s.topic.name)
		}
		s.first = -1
	}
}

// readTo fails at a transaction that does not end. Only its outcome would show whether its records were written.
func (s *stateTopic) readTo(ctx context.Context, end int64) error {
	for progressed := time.Now(); s.next < end; {
		from := s.next
		if err := s.fetch(ctx); err != nil {
			return err
		}
		if s.next > from {
			progressed = time.Now()
		} else if time.Since(progressed) > s.admin.timeout {
			return fmt.Errorf("the transaction at offset %d has not ended; if that lasts, see \"Hanging transactions\" in the manual", from)
		}
	}
	return nil
}

func (s *stateTopic) fetch(ctx context.Context) error {
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.FetchOffset, wanted.PartitionMaxBytes = s.next, 8<<20
	request := kmsg.NewPtrFetchRequest()
	request.IsolationLevel, request.MinBytes, request.MaxWaitMillis = stableEnd.isolation, 1, int32((100 * time.Millisecond).Milliseconds())
	request.Topics = []kmsg.FetchRequestTopic{{Topic: s.topic.name, TopicID: s.topic.id, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	response, err := ask[*kmsg.FetchResponse](ctx, s.admin.timeout, s.admin.Broker(int(s.topic.leaders[0])), request)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return err
	}
	options := kgo.ProcessFetchPartitionOpts{Topic: s.topic.name, Offset: s.next, IsolationLevel: kgo.ReadCommitted()}
	for _, topic := range response.Topics {
		for i := range topic.Partitions {
			fetched, next := kgo.ProcessFetchPartition(options, &topic.Partitions[i], kgo.DefaultDecompressor(), nil)
			if fetched.Err != nil {
				return fetched.Err
			}
			for _, r := range fetched.Records {
				marker, err := ledger.Decode(r.Key, r.Value)
				if err != nil {
					return refusal("offset %d: %w; set another transactional-id", r.Offset, err)
				}
				s.markers = append(s.markers, marker)
			}
			s.next = max(s.next, next)
		}
	}
	return nil
}
