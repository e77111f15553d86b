package components_test

import (
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/profiler"
)

func TestHostKnowsTheAddressesOfMLLP(t *testing.T) {
	made := factory(t, components.Options{})
	consumer, producer := spec(t, profiler.KindConsumer, "mllp: {address: ':2575'}"), spec(t, profiler.KindProducer, "mllp: {address: 'lab:2575'}")
	places := append(made.Places(consumer), made.Places(producer)...)
	if want := []components.Place{{Type: "mllp", Name: ":2575"}, {Type: "mllp", Name: "lab:2575"}}; !slices.Equal(places, want) {
		t.Errorf("the console would show %+v", places)
	}
	both := slices.Values([]ports.Spec{consumer, producer})
	if listens := made.Addresses(both); !slices.Equal(listens, []string{":2575"}) {
		t.Errorf("the check would try %q", listens)
	}
	if needs := made.Needs(both); len(needs) != 1 || needs[0].Port() != 2575 {
		t.Errorf("a standby would check %+v", needs)
	}
}
