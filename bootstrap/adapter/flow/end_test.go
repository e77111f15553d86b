package flow

import (
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// A sender's repeat can reach the adapter that is stopping. It must be marked if the first attempt has begun to produce.
func TestMessageLeftAtAStopIsRememberedIfSent(t *testing.T) {
	p := &Policy{Consumer: "in", Producer: "out", Services: []Service{{ID: "map"}}, Source: Source{Sender: SenderWaits}}
	p.Route = NewRoute(p.Services)
	var r Record
	r.MessageID, r.Step, r.Payload = "a", "map", []byte("payload")
	for _, attempted := range []bool{false, true} {
		m := Replayed(p, &r, nil)
		if _, is := firstAction(t, m, Content{}).(Produce); !is {
			t.Fatal("the message is not produced")
		}
		effects, _ := m.Step(Event{Result: Halted, Err: Halt(ports.ErrStopping), Attempted: attempted})
		remembered := slices.ContainsFunc(effects, func(e Effect) bool {
			_, is := e.(RememberReturned)
			return is
		})
		if remembered != attempted {
			t.Errorf("produce attempted: %t, but remembered: %t", attempted, remembered)
		}
	}
}
