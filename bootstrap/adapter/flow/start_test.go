package flow

import (
	"errors"
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// firstAction returns the first request that sends, stores or holds a message whose record has this content.
func firstAction(t *testing.T, m *Message, content Content) Request {
	t.Helper()
	content.Sizes = []int{1}
	for range 100 {
		switch _, request := m.Step(Event{Content: content}); request.(type) {
		case Produce, Store, Hold, End:
			return request
		}
	}
	t.Fatal("the message does not end")
	return nil
}

func TestRecordWithoutItsContentIsNotProduced(t *testing.T) {
	p := &Policy{Consumer: "in", Producer: "out", Errors: ErrorPolicy{HasStore: true, Handlers: []Handler{StoreHandler}}}
	var r Record
	r.MessageID, r.Payload = "a", []byte("payload")
	for name, begin := range map[string]func() *Message{
		"replay": func() *Message { return Replayed(p, &r, nil) },
		"retry":  func() *Message { return Retried(p, &r, nil, Order{From: InStore, Stored: true}, false) },
	} {
		if _, is := firstAction(t, begin(), Content{}).(Produce); !is {
			t.Errorf("%s: a sound message is not produced", name)
		}
		if _, is := firstAction(t, begin(), Content{Unreadable: errors.New("truncated")}).(Store); !is {
			t.Errorf("%s: an unreadable message is not stored", name)
		}
		if _, is := firstAction(t, begin(), Content{ByReference: true}).(Hold); !is {
			t.Errorf("%s: a stream without a source is not held", name)
		}
	}
	held := r
	held.Reason = reasonNoSource
	for name, m := range map[string]*Message{
		"delivered again": Delivered(p, Arrival{ID: "a", Open: true}, &Known{Status: Awaited, Record: r}),
		"delivered late":  Delivered(p, Arrival{ID: "a", Open: true}, &Known{Status: OnHold, Record: held}),
	} {
		if _, is := firstAction(t, m, Content{ByReference: true}).(Produce); !is {
			t.Errorf("%s: a stream with its source is not produced", name)
		}
	}
}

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
