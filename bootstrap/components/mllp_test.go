package components_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/profiler"
)

func TestHostKnowsTheAddressesOfMLLP(t *testing.T) {
	made := factory(t, components.Options{})
	consumer, producer := spec(t, profiler.KindConsumer, "mllp: {address: ':2575'}"), spec(t, profiler.KindProducer, "mllp: {address: 'lab:2575'}")
	places := append(made.Places(consumer), made.Places(producer)...)
	if len(places) != 2 || places[0].Type != "mllp" || places[0].Label != ":2575" || places[1].Label != "lab:2575" {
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

func TestCheckNotesTheRepeatsOfMLLP(t *testing.T) {
	made := factory(t, components.Options{})
	for kind, step := range map[profiler.Kind]string{
		profiler.KindProducer: "mllp: {address: 'lab:2575'}", profiler.KindService: "produce: {mllp: {address: 'lab:2575'}}",
	} {
		if notes := made.Notes(spec(t, kind, step)); len(notes) != 1 || !strings.Contains(notes[0], "can repeat a message") {
			t.Errorf("%s: %q", step, notes)
		}
	}
}
