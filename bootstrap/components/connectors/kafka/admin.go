package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/understudy-ha/understudy/internal/wait"
)

// admin makes the requests about topics and offsets. Each is bounded by timeout.
type admin struct {
	*client
	timeout time.Duration
}

// topicSpec describes a topic that is needed. Zero numbers stand for the broker's defaults.
type topicSpec struct {
	name                 string
	create               bool
	partitions, replicas int
	configs              map[string]string
	// dryRun makes create only ask whether the broker would create the topic.
	dryRun bool
}

// computed reports whether the name is a template, which a producer evaluates for each part.
func (t topicSpec) computed() bool { return strings.Contains(t.name, "${!") }

// topicInfo describes a topic that exists. Its id is zero on brokers before version 2.8.
type topicInfo struct {
	name    string
	id      [16]byte
	cluster string
	// leaders has the broker of each partition.
	leaders    []int32
	operations int32
	// replicas is the fewest that a partition has, and brokers the number of running brokers.
	replicas, brokers int
	// inSync is min.insync.replicas, or 0 if it has not been read.
	inSync int
}

func (t topicInfo) partitions() []int32 {
	all := make([]int32, len(t.leaders))
	for i := range all {
		all[i] = int32(i)
	}
	return all
}

func (t topicInfo) allows(operation kmsg.ACLOperation) bool {
	unknown := t.operations == math.MinInt32 || t.operations == 0
	return unknown || t.operations&(1<<operation) != 0
}

var errNoTopic = errors.New("does not exist")

// ask makes one request.
func ask[R kmsg.Response](ctx context.Context, timeout time.Duration, to kmsg.Requestor, request kmsg.Request) (response R, err error) {
	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answer, err := to.Request(bounded, request)
	if errors.Is(err, context.DeadlineExceeded) {
		return response, fmt.Errorf("no answer to a %s request in time", kmsg.NameForKey(request.Key()))
	}
	response, _ = answer.(R)
	return response, err
}

func (a admin) describe(ctx context.Context, name string) (topicInfo, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics, request.IncludeTopicAuthorizedOperations = []kmsg.MetadataRequestTopic{{Topic: &name}}, true
	response, err := ask[*kmsg.MetadataResponse](ctx, a.timeout, a, request)
	if err != nil {
		return topicInfo{}, err
	}
	if len(response.Topics) != 1 {
		return topicInfo{}, fmt.Errorf("the broker did not describe the topic %s", name)
	}
	topic := response.Topics[0]
	switch err := kerr.ErrorForCode(topic.ErrorCode); {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return topicInfo{}, refusal("the topic %s %w; create it, or set create-topic: true", name, errNoTopic)
	case err != nil:
		return topicInfo{}, fmt.Errorf("topic %s: %w", name, err)
	case len(topic.Partitions) == 0:
		return topicInfo{}, fmt.Errorf("the topic %s has no partitions yet", name)
	}
	info := topicInfo{name: name, id: topic.TopicID, leaders: make([]int32, len(topic.Partitions)), operations: topic.AuthorizedOperations}
	if response.ClusterID != nil {
		info.cluster = *response.ClusterID
	}
	info.replicas, info.brokers = len(topic.Partitions[0].Replicas), len(response.Brokers)
	for _, p := range topic.Partitions {
		info.replicas = min(info.replicas, len(p.Replicas))
		if p.Partition >= 0 && int(p.Partition) < len(info.leaders) {
			info.leaders[p.Partition] = p.Leader
		}
	}
	return info, nil
}

// topicNames returns all topics that the user may describe.
func (a admin) topicNames(ctx context.Context) (all []string, _ error) {
	response, err := ask[*kmsg.MetadataResponse](ctx, a.timeout, a, kmsg.NewPtrMetadataRequest())
	if err != nil {
		return nil, err
	}
	for _, t := range response.Topics {
		if t.Topic != nil {
			all = append(all, *t.Topic)
		}
	}
	return all, nil
}

// reach checks the connection, and ensures the topic. For a computed one, the result has only brokers.
func (a admin) reach(ctx context.Context, spec topicSpec) (topicInfo, error) {
	if !spec.computed() {
		return a.ensure(ctx, spec)
	}
	return a.brokers(ctx)
}

// brokers returns a topicInfo that has only the number of brokers.
func (a admin) brokers(ctx context.Context) (topicInfo, error) {
	response, err := ask[*kmsg.MetadataResponse](ctx, a.timeout, a, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
	if err != nil {
		return topicInfo{}, err
	}
	return topicInfo{brokers: len(response.Brokers)}, nil
}

// ensure describes a topic, and creates it first if that is wanted.
func (a admin) ensure(ctx context.Context, spec topicSpec) (topicInfo, error) {
	info, err := a.describe(ctx, spec.name)
	if !spec.create || !errors.Is(err, errNoTopic) {
		return info, err
	}
	if err := a.create(ctx, spec); err != nil {
		return topicInfo{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	for wait.Sleep(ctx, 20*time.Millisecond) {
		if info, err = a.describe(ctx, spec.name); err == nil {
			return info, nil
		}
	}
	return topicInfo{}, fmt.Errorf("the topic %s was created, but is not ready yet", spec.name)
}

func (a admin) create(ctx context.Context, spec topicSpec) error {
	topic := kmsg.CreateTopicsRequestTopic{Topic: spec.name, NumPartitions: int32(cmp.Or(spec.partitions, -1)), ReplicationFactor: int16(cmp.Or(spec.replicas, -1))}
	for name, value := range spec.configs {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics, request.TimeoutMillis = append(request.Topics, topic), int32(a.timeout.Milliseconds())
	request.ValidateOnly = spec.dryRun
	response, err := ask[*kmsg.CreateTopicsResponse](ctx, a.timeout, a, request)
	if err != nil {
		return fmt.Errorf("create the topic %s: %w", spec.name, err)
	}
	for _, result := range response.Topics {
		switch err := kerr.ErrorForCode(result.ErrorCode); {
		case err == nil, errors.Is(err, kerr.TopicAlreadyExists):
		case kerr.IsRetriable(err):
			return fmt.Errorf("create the topic %s: %w", spec.name, err)
		default:
			return refusal("create the topic %s: %w %s", spec.name, err, *cmp.Or(result.ErrorMessage, new("")))
		}
	}
	return nil
}

// configs returns settings of a topic. It returns none if the user may not read them.
func (a admin) configs(ctx context.Context, topic string, names ...string) (map[string]string, error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: names}}
	response, err := ask[*kmsg.DescribeConfigsResponse](ctx, a.timeout, a, request)
	if err != nil {
		return nil, fmt.Errorf("read the settings of the topic %s: %w", topic, err)
	}
	configs := map[string]string{}
	for _, resource := range response.Resources {
		if err := kerr.ErrorForCode(resource.ErrorCode); kerr.IsRetriable(err) {
			return nil, fmt.Errorf("read the settings of the topic %s: %w", topic, err)
		}
		for _, config := range resource.Configs {
			configs[config.Name] = *cmp.Or(config.Value, new(""))
		}
	}
	return configs, nil
}

// place is a place in the log of a partition, as ListOffsets names it.
type place struct {
	timestamp int64
	isolation int8
}

var (
	logStart = place{timestamp: -2}
	logEnd   = place{timestamp: -1}
	// stableEnd is the beginning of the first open transaction, or else logEnd.
	stableEnd = place{timestamp: -1, isolation: 1}
)

// offsets returns the offset of a place in these partitions, or in all.
func (a admin) offsets(ctx context.Context, topic topicInfo, at place, partitions ...int32) (map[int32]int64, error) {
	if len(partitions) == 0 {
		partitions = topic.partitions()
	}
	wanted := kmsg.ListOffsetsRequestTopic{Topic: topic.name}
	for _, id := range partitions {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = id, at.timestamp
		wanted.Partitions = append(wanted.Partitions, p)
	}
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics, request.IsolationLevel = append(request.Topics, wanted), at.isolation
	response, err := ask[*kmsg.ListOffsetsResponse](ctx, a.timeout, a, request)
	if err != nil {
		return nil, fmt.Errorf("list the offsets of the topic %s: %w", topic.name, err)
	}
	offsets := map[int32]int64{}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return nil, fmt.Errorf("list the offsets of the topic %s, partition %d: %w", topic.name, p.Partition, err)
			}
			offsets[p.Partition] = p.Offset
		}
	}
	if len(offsets) != len(partitions) {
		return nil, fmt.Errorf("the brokers listed the offsets of only some partitions of the topic %s", topic.name)
	}
	return offsets, nil
}

// commit is what a group has committed for a partition.
type commit struct {
	offset   int64
	metadata string
}

// committed returns the commits that exist. It fails while a transaction that includes one of them is open.
func (a admin) committed(ctx context.Context, group string, topic topicInfo, partitions []int32) (map[int32]commit, error) {
	return a.fetchCommits(ctx, group, topic, partitions, true)
}

// fetchCommits ignores open transactions unless stable is set.
func (a admin) fetchCommits(ctx context.Context, group string, topic topicInfo, partitions []int32, stable bool) (map[int32]commit, error) {
	wanted := kmsg.NewOffsetFetchRequestGroup()
	wanted.Group, wanted.Topics = group, []kmsg.OffsetFetchRequestGroupTopic{{Topic: topic.name, TopicID: topic.id, Partitions: partitions}}
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Groups, request.RequireStable = append(request.Groups, wanted), stable
	response, err := ask[*kmsg.OffsetFetchResponse](ctx, a.timeout, a, request)
	if err != nil {
		return nil, fmt.Errorf("read the offsets of the group %s: %w", group, err)
	}
	commits, answered := map[int32]commit{}, 0
	for _, g := range response.Groups {
		err = cmp.Or(err, kerr.ErrorForCode(g.ErrorCode))
		for _, t := range g.Topics {
			answered += len(t.Partitions)
			for _, p := range t.Partitions {
				if err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode)); p.Offset >= 0 {
					commits[p.Partition] = commit{offset: p.Offset, metadata: *cmp.Or(p.Metadata, new(""))}
				}
			}
		}
	}
	if err == nil && answered != len(partitions) {
		err = errors.New("the answer lacks partitions")
	}
	if err != nil {
		return nil, fmt.Errorf("read the offsets of the group %s: %w", group, err)
	}
	return commits, nil
}
