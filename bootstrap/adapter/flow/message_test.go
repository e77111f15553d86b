package flow

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/plugins/component"
)

// walk gives a message random results that its requests allow, and checks what must hold whatever the world does.
type walk struct {
	t      *testing.T
	random *rand.Rand
	// steps bounds the failures, so that every walk ends.
	steps int
	// record is what a message that is not delivered begins with.
	record *Record
}

func (w *walk) chance(in int) bool { return w.random.IntN(in) == 0 }

func (w *walk) policy() *Policy {
	p := &Policy{
		Consumer: "in", Producer: "out", Agents: w.chance(4), Window: w.random.IntN(3), MaxTakeovers: w.random.IntN(2),
		Source: Source{Sender: Sender(w.random.IntN(3)), Transient: w.chance(4), Redelivers: w.chance(2), EarlyAck: w.chance(3)},
		Retry:  Retry{Max: w.random.IntN(2), Explicit: w.chance(2), Services: w.chance(2)},
	}
	for i := range w.random.IntN(3) {
		p.Services = append(p.Services, Service{ID: fmt.Sprint("s", i), Checkpoint: w.chance(3), Pure: w.chance(2), Affects: w.chance(2)})
	}
	p.Route = NewRoute(p.Services)
	p.Errors = []ErrorPolicy{
		{}, {HasStore: true, UntilSuccess: true, Handlers: []Handler{StoreHandler}}, {HasStore: w.chance(2), Handlers: []Handler{{ID: "errors"}}},
		{HasStore: true, Whole: true, Handlers: []Handler{{ID: "errors", Original: true}}},
	}[w.random.IntN(4)]
	return p
}

func (w *walk) failure() error {
	content := &component.ContentError{Err: errors.New("bad")}
	return []error{
		errors.New("away"), content, &component.PartErrors{Failed: map[int]error{0: content, 2: errors.New("away")}},
	}[w.random.IntN(3)]
}

// run takes a message to its end.
func (w *walk) run(m *Message) Outcome {
	var settled int
	open := m.origin.open
	for e := (Event{}); ; {
		before := m.writes.Whole
		e.Facts = Facts{Format: component.FormatNewest, Standby: w.chance(2), Idempotent: w.chance(2), Dropping: e.Result == DropOrdered}
		effects, request := m.Step(e)
		if m.writes.Whole < before {
			w.t.Fatalf("the exposure has fallen from %d to %d", before, m.writes.Whole)
		}
		settled += w.apply(effects)
		if end, ended := request.(End); ended {
			if open && settled != 1 || m.spans != 0 {
				w.t.Fatalf("%+v: the delivery was settled %d times, and the spans %b are open", end, settled, m.spans)
			}
			return end.Outcome
		}
		e = w.result(request)
		perform(w.t, m, newFakeBatch(1), w.record)
		switch r := request.(type) {
		case Acknowledge:
			if e.Result == OK {
				settled++
			}
		case Serve:
			parts, failures := w.random.IntN(4), map[int]error{}
			for i := range parts {
				if w.steps < 200 && w.chance(3) {
					failures[i] = w.failure()
				}
			}
			e.Made = serve(m, r, parts, failures)
		case SplitOff:
			if e.Result == OK {
				w.run(splitOff(w.t, m, r))
			}
		case Produce:
			if e.Attempted = true; m.writes.Whole == ports.MaybeSent && !r.Duplicate {
				w.t.Fatal("a message that may have been sent has no mark")
			}
		}
	}
}

// apply returns how often the effects settle or park the delivery.
func (w *walk) apply(effects []Effect) (settled int) {
	for _, effect := range effects {
		switch e := effect.(type) {
		case GiveBack, Park:
			settled++
		case Note:
			if e.Kind == NoteIllegal {
				w.t.Fatal(e.Err)
			}
		}
	}
	return settled
}

func (w *walk) result(r Request) Event {
	if w.steps++; w.steps > 10_000 {
		w.t.Fatalf("the message does not end: %T", r)
	}
	result := Result(w.random.IntN(int(NobodyWaits) + 1))
	switch r.(type) {
	case Load, Rewind:
		return Event{}
	case Serve, ServePart, Consult, Produce, Store:
		if w.chance(2) {
			result = Failed
		}
	default:
		if result == Failed {
			result = OK
		}
	}
	if w.steps > 200 || !r.allows(result) || result != Failed && !w.chance(5) {
		return Event{}
	}
	if result == Halted {
		return Event{Result: Halted, Err: Halt([]error{ports.ErrGateShut, ports.ErrWorkflowStopping, ports.ErrRefused}[w.random.IntN(3)])}
	}
	return Event{Result: result, Err: w.failure()}
}

// Whatever the results are, no transition is illegal, the exposure only rises, every span is closed, a delivery is settled once, and a
// message that is done leaves nothing in the account.
func TestRandomWalks(t *testing.T) {
	outcomes, recorded := map[OutcomeKind]int{}, encode(newFakeBatch(1), record.Envelope{})
	for seed := range uint64(20_000) {
		r := &Record{}
		r.MessageID, r.Takeovers, r.Payload = "m", 1, recorded
		w := &walk{t: t, random: rand.New(rand.NewPCG(seed, 0)), record: r}
		p := w.policy()
		content := payload.New(&payload.Options{Codec: fakeCodec{}, Rewinds: true, KeepsForOnError: p.Errors.Whole})
		m := []*Message{
			Delivered(p, Arrival{ID: "m", Open: true}, content, &Known{}),
			Delivered(p, Arrival{ID: "m", Open: true, Digest: "d"}, content, &Known{}),
			Replayed(p, r, content, nil),
			Retried(p, r, content, nil, Order{From: OnHold, Release: true}, true),
			Retried(p, r, content, nil, Order{From: InStore, Stored: true}, false),
			Untaken(p, Arrival{ID: "m", Open: true}, content, ports.ErrStopping, true),
		}[w.random.IntN(6)]
		o := w.run(m)
		if outcomes[o.Kind]++; o.Kind == Done && m.parts != 0 {
			t.Fatalf("seed %d: %d parts are in flight after the end", seed, m.parts)
		}
	}
	if len(outcomes) != int(Left)+1 {
		t.Errorf("not every outcome is reached: %v", outcomes)
	}
}

func TestIllegalResult(t *testing.T) {
	m := Delivered(&Policy{}, Arrival{ID: "m"}, newPayload(), &Known{})
	m.Step(Event{})
	effects, request := m.Step(Event{Result: Repeat}) // of Load
	note, _ := effects[0].(Note)
	if end, _ := request.(End); note.Kind != NoteIllegal || note.Err == nil || end.Outcome.Kind != Left {
		t.Errorf("%+v, %+v", effects, request)
	}
}

// A new service has split a stored part, and the receiver has taken all pieces but one. That one was sent under a key of its own.
func TestLastPieceDoesNotTakeTheKeyOfItsPart(t *testing.T) {
	m := &Message{payload: newPayload()}
	m.payload.Shape.Sizes, m.cursor.first = []int{1}, record.ParseFirstAttempt("1001!2.2", "out 1 3 1001")
	if !m.repeatsAt("out") {
		t.Error("a whole part does not get the key of its first attempt")
	}
	if m.cursor.partly = true; m.repeatsAt("out") {
		t.Error("the remaining piece changes its key")
	}
}
