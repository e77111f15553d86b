package node

import (
	"maps"
	"testing"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/health"
)

func TestAnExpectationFollowsPlainQueues(t *testing.T) {
	t.Parallel()
	step := func(text string) ports.Spec {
		var parsed yaml.Node
		if err := yaml.Unmarshal([]byte(text), &parsed); err != nil {
			t.Fatal(err)
		}
		return ports.Spec{Node: parsed.Content[0]}
	}
	var workflows []spec.WorkflowConfig
	limits := map[string]health.Limits{}
	add := func(id, consumer, producer string, expect *health.Expectation) {
		limits[id] = health.Limits{Expect: expect}
		workflows = append(workflows, spec.WorkflowConfig{ID: id, Consumer: step(consumer), Producer: step(producer), Health: limits[id]})
	}
	deliveries, arrivals := &health.Expectation{Every: time.Hour}, &health.Expectation{Every: time.Hour, Filtered: true}
	add("send", "queue: {name: b}", "http: {}", nil)
	add("accept", "http: {}", "queue: {name: a}", deliveries)
	add("check", "queue: {name: a}", "queue: {name: b}", nil)
	add("may-filter", "http: {}", "queue: {name: c}", arrivals)
	add("filter", "queue: {name: c}", "http: {}", nil)
	add("collect", "http: {}", "queue: {name: d}", deliveries)
	add("daily", "queue: {name: d, schedule: '@daily'}", "http: {}", nil)
	add("route", "http: {}", "all: [{queue: {name: e}}, {http: {}}]", deliveries)
	add("rare", "queue: {name: e}", "http: {}", nil)
	add("pass", "http: {}", "queue: {name: f}", deliveries)
	add("own", "queue: {name: f}", "http: {}", arrivals)

	expectBehindQueues(workflows, limits)
	origins := map[string]string{}
	for id, l := range limits {
		if l.Expect != nil && l.Expect.Origin != "" {
			origins[id] = l.Expect.Origin
		}
	}
	if !maps.Equal(origins, map[string]string{"check": "accept", "send": "accept"}) {
		t.Errorf("got %v", origins)
	}
}
