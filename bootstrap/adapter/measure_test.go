package adapter

import (
	"reflect"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/health"
)

func TestCombineMeasurements(t *testing.T) {
	t.Parallel()
	shared := []health.Workflow{{ID: "shared", InFlight: 4, Failed: 9}}
	got := combine([]health.Workflow{{ID: "shared", Failed: 2}, {ID: "ordered", InFlight: 1}}, shared)
	if want := []health.Workflow{{ID: "shared", InFlight: 4, Failed: 2}, {ID: "ordered", InFlight: 1}}; !reflect.DeepEqual(got, want) {
		t.Errorf("on the master: got %+v", got)
	}
	if got := combine(nil, shared); !reflect.DeepEqual(got, []health.Workflow{{ID: "shared", InFlight: 4}}) {
		t.Errorf("on a standby: got %+v", got)
	}
}
