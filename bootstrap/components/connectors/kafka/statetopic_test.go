package kafka

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestOnlyCompactionIsRequiredOfTheStateTopic(t *testing.T) {
	for forbidden, want := range map[string]string{
		"":                    "cleanup.policy max.message.bytes min.insync.replicas segment.bytes",
		"segment.bytes":       "cleanup.policy max.message.bytes min.insync.replicas",
		"max.message.bytes":   "cleanup.policy min.insync.replicas",
		"min.insync.replicas": "cleanup.policy max.message.bytes segment.bytes",
		"segment.bytes max.message.bytes min.insync.replicas": "cleanup.policy",
		"cleanup.policy": "",
	} {
		var got string
		err := createStateTopic("state", replication{replicas: 3, inSync: 2}, func(spec topicSpec) error {
			names := slices.Sorted(maps.Keys(spec.configs))
			if slices.ContainsFunc(names, func(name string) bool { return strings.Contains(forbidden, name) }) {
				return refusal("create: %w", kerr.PolicyViolation)
			}
			got = strings.Join(names, " ")
			return nil
		})
		if got != want || (err != nil) != (want == "") {
			t.Errorf("without %q: created with %q: %v", forbidden, got, err)
		}
	}
}
