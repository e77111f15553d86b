package kafka_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/understudy-ha/understudy/plugins/component"
)

// testConnectionTest: the test fails for each need of a component beyond its topic, and creates nothing.
func testConnectionTest(t *testing.T, b *broker) {
	_, login := b.proxy(t)
	out, expiring := b.newTopic(t, 1), b.newTopic(t, 1)
	for name, kind := range map[string]kmsg.ACLResourceType{
		"others-group": kmsg.ACLResourceTypeGroup, "others-id": kmsg.ACLResourceTypeTransactionalId, "others-state": kmsg.ACLResourceTypeTopic,
	} {
		onlyGuest := kmsg.CreateACLsRequestCreation{
			ResourceType: kind, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:guest", Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
		}
		response := request[*kmsg.CreateACLsResponse](out, &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{onlyGuest}})
		must(t, kerr.ErrorForCode(response.Results[0].ErrorCode))
	}
	existing := "topic: " + out.name
	for _, test := range []struct {
		kind          int
		options, want string
	}{
		{producerKind, "topic: untouched, create-topic: true, transactional-id: untouched-state", "<nil>"},
		{producerKind, "topic: untouched, create-topic: true, replicas: 3", "INVALID_REPLICATION_FACTOR"},
		{producerKind, existing + ", replicas: 3", "the producer needs a state topic"},
		{producerKind, existing + ", transactional-id: " + expiring.name, "cleanup.policy=compact"},
		{producerKind, existing + ", transactional-id: others-id", "Write on the transactional id"},
		{producerKind, existing + ", transactional-id: others-state", "access to the topic"},
		{consumerKind, existing + ", group: others-group", "Read on the consumer group"},
		{consumerKind, "topic: untouched, group: g", "does not exist"},
		{consumerKind, "topic: untouched-state, group: g", "does not exist"},
	} {
		instance, err := newNode(t, false).build(test.kind, login+", "+test.options)
		must(t, err)
		eventually(t, test.options+" gives "+test.want, func() bool {
			return strings.Contains(fmt.Sprint(component.TestConnection(within(t), instance)), test.want)
		})
	}
}
