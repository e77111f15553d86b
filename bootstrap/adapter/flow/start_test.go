package flow

import (
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// firstAction returns the first request that sends, stores or holds a message whose record has this content.
func firstAction(t *testing.T, m *Message, r *Record, content fakeBatch) Request {
	t.Helper()
	content.List = newFakeBatch(1).List
	r.Payload = encode(&content, record.Envelope{})
	for range 100 {
		switch _, request := m.Step(Event{}); request.(type) {
		case Produce, Store, Hold, End:
			return request
		}
		perform(t, m, nil, r)
	}
	t.Fatal("the message does not end")
	return nil
}

func TestRecordWithoutItsContentIsNotProduced(t *testing.T) {
	p := &Policy{Consumer: "in", Producer: "out", Errors: ErrorPolicy{HasStore: true, Handlers: []Handler{StoreHandler}}}
	var r Record
	r.MessageID, r.Payload = "a", []byte("payload")
	for name, begin := range map[string]func() *Message{
		"replay": func() *Message { return Replayed(p, &r, newPayload(), nil) },
		"retry":  func() *Message { return Retried(p, &r, newPayload(), nil, Order{From: InStore, Stored: true}, false) },
	} {
		if _, is := firstAction(t, begin(), &r, fakeBatch{}).(Produce); !is {
			t.Errorf("%s: a sound message is not produced", name)
		}
		if _, is := firstAction(t, begin(), &r, fakeBatch{Damage: "truncated"}).(Store); !is {
			t.Errorf("%s: an unreadable message is not stored", name)
		}
		if _, is := firstAction(t, begin(), &r, fakeBatch{Streamed: true}).(Hold); !is {
			t.Errorf("%s: a stream without a source is not held", name)
		}
	}
	held := r
	held.Reason = reasonNoSource
	for name, m := range map[string]*Message{
		"delivered again": Delivered(p, Arrival{ID: "a", Open: true}, newPayload(), &Known{Status: Awaited, Record: r}),
		"delivered late":  Delivered(p, Arrival{ID: "a", Open: true}, newPayload(), &Known{Status: OnHold, Record: held}),
	} {
		if _, is := firstAction(t, m, &r, fakeBatch{Streamed: true}).(Produce); !is {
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
		m := Replayed(p, &r, newPayload(), nil)
		if _, is := firstAction(t, m, &r, fakeBatch{}).(Produce); !is {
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
