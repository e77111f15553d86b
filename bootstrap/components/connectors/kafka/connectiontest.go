package kafka

import (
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

// This file has the connection test. It creates no topic and takes no transactional id, which would fence a running producer.

// test implements component.ConnectionTester. operation is what the component needs to do with the topic, and more tests its other
// needs. Of a topic that is computed or missing, more gets only what is known.
func (c *connection) test(ctx context.Context, operation kmsg.ACLOperation, more func(context.Context, admin, topicInfo) error) error {
	made, err := c.newClient(ctx)
	if err != nil {
		return err
	}
	defer made.close()
	a := admin{client: made, timeout: c.timeout}
	topic, err := c.testTopic(ctx, a, operation)
	if err == nil {
		err = more(ctx, a, topic)
	}
	return c.explain(err)
}

func (c *connection) testTopic(ctx context.Context, a admin, operation kmsg.ACLOperation) (topicInfo, error) {
	if c.topic.computed() {
		return a.reach(ctx, c.topic)
	}
	topic, err := a.describe(ctx, c.topic.name)
	switch {
	case errors.Is(err, errNoTopic) && c.topic.create:
		spec := c.topic
		spec.dryRun = true
		if err := a.create(ctx, spec); err != nil {
			return topicInfo{}, err
		}
		return a.brokers(ctx)
	case err == nil && !topic.allows(operation):
		err = fmt.Errorf("the user may not %s the topic %s: %w", strings.ToLower(operation.String()), topic.name, kerr.TopicAuthorizationFailed)
	case err == nil:
		_, err = a.offsets(ctx, topic, logEnd) // this reaches each leader, at the address that it advertises
	}
	return topic, err
}

// testGroup fails if the user has no access to the consumer group.
func (c *consumer) testGroup(ctx context.Context, a admin, _ topicInfo) error {
	return a.awaitCoordinator(ctx, groupCoordinator, c.group)
}

// testTransactions fails if the producer could not get its transactional id or its state topic.
func (p *producer) testTransactions(ctx context.Context, a admin, topic topicInfo) error {
	versions, err := ask[*kmsg.ApiVersionsResponse](ctx, a.timeout, a, kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(versions.ApiKeys, func(api kmsg.ApiVersionsResponseApiKey) bool { return api.ApiKey == kmsg.EndTxn.Int16() }) {
		return errNoTransactions
	}
	if err := a.awaitCoordinator(ctx, transactionCoordinator, p.transactionalID); err != nil || p.allNodes {
		return err
	}
	state, err := a.describe(ctx, p.transactionalID)
	switch {
	case errors.Is(err, errNoTopic):
		err = createStateTopic(p.transactionalID, replicationLike(a.withInSync(ctx, topic), p.topic.replicas), func(spec topicSpec) error {
			spec.dryRun = true
			return a.create(ctx, spec)
		})
	case err != nil:
	case !state.allows(kmsg.ACLOperationRead) || !state.allows(kmsg.ACLOperationWrite):
		err = fmt.Errorf("the user may not both read and write the state topic %s: %w", state.name, kerr.TopicAuthorizationFailed)
	default:
		_, err = checkStateTopic(ctx, a, state)
	}
	return err
}

// The kinds of coordinator in the protocol.
const groupCoordinator, transactionCoordinator int8 = 0, 1

// awaitCoordinator waits for the coordinator of a group or a transactional id, which a new cluster prepares at the first request.
func (a admin) awaitCoordinator(ctx context.Context, kind int8, key string) error {
	request := kmsg.NewPtrFindCoordinatorRequest()
	request.CoordinatorType, request.CoordinatorKey, request.CoordinatorKeys = kind, key, []string{key}
	for limit := time.Now().Add(a.timeout); ; {
		response, err := ask[*kmsg.FindCoordinatorResponse](ctx, a.timeout, a, request)
		if err == nil {
			code := response.ErrorCode
			for _, coordinator := range response.Coordinators {
				code = coordinator.ErrorCode
			}
			err = kerr.ErrorForCode(code)
		}
		if err == nil {
			return nil
		}
		if !kerr.IsRetriable(err) || time.Now().After(limit) || !wait.Sleep(ctx, 100*time.Millisecond) {
			return fmt.Errorf("find the coordinator of %s: %w", key, err)
		}
	}
}
