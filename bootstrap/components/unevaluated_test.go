package components_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/profiler"
)

func TestExpressionsAreEvaluatedOrRefused(t *testing.T) {
	const amqp = `amqp: {url: "amqp://127.0.0.1", queue: '${! @q }', user: u, password: '${!x}'}`
	for _, c := range []struct {
		kind       profiler.Kind
		step, want string
	}{
		{profiler.KindProducer, amqp, "[]"},
		{profiler.KindConsumer, amqp, "queue: ${! } is not evaluated"},
		{profiler.KindConsumer, `kafka: {brokers: "127.0.0.1:1", topic: t, group: '${! @g }'}`, "group: ${! } is not evaluated"},
	} {
		faults, _ := factory(t, components.Options{}).Survey(slices.Values([]ports.Spec{spec(t, c.kind, c.step)}))
		if !strings.Contains(fmt.Sprint(faults), c.want) {
			t.Errorf("%s %s: got %v, want %s", c.kind, c.step, faults, c.want)
		}
	}
}
