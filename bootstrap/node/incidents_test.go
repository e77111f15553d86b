package node

import (
	"slices"
	"testing"

	"gopkg.in/yaml.v3"
)

func TestServersOfAStep(t *testing.T) {
	for step, want := range map[string][]string{
		`http: {url: "https://ERP:8443/orders/${! @id }?to=a@b", session: {url: "https://login/"}}`: {"erp:8443"},
		`sql: {url: "postgres://shop:s3cr3t@db:5432/shop"}`:                                         {"db:5432"},
		`jetstream: {url: "nats://a:4222,nats://b:4222"}`:                                           {"a:4222", "b:4222"},
		`kafka: {brokers: ["a:9092, b:9092", "c:9092"]}`:                                            {"a:9092", "b:9092", "c:9092"},
		`branch: {processors: [{http: {url: "http://crm/x"}}]}`:                                     {"crm"},
		`mapping: 'root.url = "http://erp"'`:                                                        nil,
	} {
		var node yaml.Node
		if err := yaml.Unmarshal([]byte(step), &node); err != nil {
			t.Fatal(err)
		}
		if got := serversIn(&node, serverOptions[0], false); !slices.Equal(got, want) {
			t.Errorf("%s has the servers %q, want %q", step, got, want)
		}
	}
}
