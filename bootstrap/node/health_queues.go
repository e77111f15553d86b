package node

import (
	"cmp"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/health"
)

// expectBehindQueues passes an expectation of deliveries on through the queues of one channel, because a message in a queue has reached no
// receiver yet. It follows only a queue that is the whole producer and forms no groups: only there is every message passed on at once.
func expectBehindQueues(workflows []spec.WorkflowConfig, limits map[string]health.Limits) {
	readers := map[string]*spec.WorkflowConfig{}
	for i := range workflows {
		c := workflows[i].Consumer
		groups := cmp.Or(queueOption(c, "timeout"), queueOption(c, "schedule")) != ""
		if name := queueOption(c, "name"); name != "" && !groups && c.Changes == nil {
			readers[name] = &workflows[i]
		}
	}
	next := func(w *spec.WorkflowConfig) *spec.WorkflowConfig { return readers[queueOption(w.Producer, "name")] }
	for i := range workflows {
		origin := &workflows[i]
		if !origin.Health.WatchesDeliveries() {
			continue
		}
		passed := *origin.Health.Expect
		passed.Origin = origin.ID
		for w := next(origin); w != nil && limits[w.ID].Expect == nil; w = next(w) {
			own := limits[w.ID]
			own.Expect = &passed
			limits[w.ID] = own
		}
	}
}

// queueOption returns "" unless the step is a queue with that option.
func queueOption(step ports.Spec, name string) string {
	if value := document.Value(document.Value(step.Node, "queue"), name); value != nil {
		return value.Value
	}
	return ""
}
