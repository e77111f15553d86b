package simulation_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
)

// factory makes the components of one master.
type factory struct{ *master }

func (f factory) Inspect(s ports.Spec) ports.Inspection {
	return ports.Inspection{SelfContained: service{id: s.Type}.Pure() && f.Traits(s) == ports.Traits{}}
}
func (factory) Tracker(ports.Spec) (ports.Tracker, error) { return nil, nil }
func (factory) UseMemory(*ports.Memory)                   {}

func (f factory) Check(ports.Spec) []error         { return nil }
func (f factory) ChangeOver(context.Context) error { return nil }
func (f factory) Close(context.Context) error      { return nil }

func (f factory) Codec() ports.Codec {
	return codec{forgets: f.world.mutation == newKeys, losesOriginal: f.world.mutation == lostOriginal, losesEnvelope: f.world.mutation == lostRoute}
}

func (f factory) Traits(s ports.Spec) (t ports.Traits) {
	switch {
	case strings.HasPrefix(s.Type, "write"):
		t.Target = s.Type
	case s.Type == "in":
		t.Forgets, t.Transient = f.world.source == sender || f.world.source == socket, f.world.source == socket
	case s.Type == "out" && f.world.gathers:
		t.Gathers = 3
	case s.Type == "reply" || s.Type == "again" || s.Type == "refuse":
		t.Responds, t.OnlyResponds = true, s.Kind.String() == "producer"
	}
	return t
}

func (f factory) Consumer(ports.Spec) (ports.Consumer, error) {
	if f.world.source == broker {
		return &brokerConsumer{node: f.master}, nil
	}
	return &consumer{master: f.master}, nil
}
func (f factory) Service(s ports.Spec) (ports.Service, error) {
	if f.Traits(s).Responds {
		return responder{master: f.master, name: s.Type}, nil
	}
	if f.world.releases != nil {
		return newDeployedService(f.master, s)
	}
	return service{master: f.master, id: s.Type}, nil
}

func (f factory) Producer(s ports.Spec) (ports.Producer, error) {
	if f.Traits(s).Responds {
		return responder{master: f.master, name: s.Type}, nil
	}
	return &producer{master: f.master, onError: s.Type == "errors", turn: make(chan struct{}, 1)}, nil
}

// stateless is a component with nothing to open or close.
type stateless struct{}

func (stateless) Open(context.Context) error  { return nil }
func (stateless) Close(context.Context) error { return nil }

// consumer delivers the first message that is neither acknowledged nor delivered to it.
type consumer struct {
	stateless
	master *master
	// out are the messages that it has delivered, and that are not settled. Guarded by the world's lock.
	out map[string]bool
	// revoked are those of them that follow a returned one. deferred are the acknowledgements that wait for a flush.
	revoked  map[string]bool
	deferred []func()
}

func (*consumer) Rescanned() <-chan struct{}         { return nil }
func (*consumer) Backlog() (component.Backlog, bool) { return component.Backlog{}, false }
func (*consumer) Unconnected() error                 { return nil }

func (c *consumer) Redelivers() bool { return c.master.world.source == folder }

func (c *consumer) Receive(ctx context.Context) (*ports.Delivery, error) {
	for pause := time.Millisecond; ctx.Err() == nil && !ports.CallOf(ctx).Draining; pause = min(4*pause, 20*time.Second) {
		if d := c.next(); d != nil {
			return c.inGroups(ctx, d), nil
		}
		wait.Sleep(ctx, pause)
	}
	return nil, context.Canceled
}

func (c *consumer) next() *ports.Delivery {
	w := c.master.world
	defer w.lock()()
	i := slices.IndexFunc(w.messages, func(m part) bool {
		return !w.acknowledged[m.Name] && !c.out[m.Name] && !time.Now().Before(w.resendAt[m.Name])
	})
	if i < 0 || c.master.dead || len(c.revoked) > 0 {
		return nil
	}
	m := w.messages[i]
	if c.out == nil {
		c.out = map[string]bool{}
	}
	c.out[m.Name], w.acknowledged[m.Name] = true, w.source == socket
	w.logf(c.master, "deliver %s", m.Name)
	delivered, response := &batch{List: []part{m}}, ""
	if c.master.waiting[m.Name] = w.source == sender; w.source == sender {
		delivered.respond = func(r component.Response) { response = string(r.Content) }
	}
	return &ports.Delivery{MessageID: m.Name, Batch: delivered, Settle: func(_ context.Context, failure error) error {
		defer w.call(c.master, "settle %s: %v", m.Name, failure)()
		if c.master.dead {
			return errNodeGone
		}
		if response != "" {
			w.noteResponse(m.Name, response)
		}
		if w.resendAt != nil { // the repeat of a stored message is refused at once, so no time would pass
			w.resendAt[m.Name] = time.Now().Add(5 * time.Second)
		}
		delete(c.master.waiting, m.Name)
		delete(c.out, m.Name)
		w.acknowledged[m.Name] = w.acknowledged[m.Name] || failure == nil
		w.givenBack[m.Name] = w.givenBack[m.Name] || failure != nil
		return nil
	}}
}

type service struct {
	master *master
	id     string
}

func (service) Merges() bool { return false }

func (s service) Close(context.Context) error { return nil }
func (s service) Pure() bool                  { return s.id != "call" && s.id != "note" }

var (
	errBad  = &component.ContentError{Err: errors.New("bad content")}
	errAway = errors.New("the server is away")
)

func (s service) Process(ctx context.Context, given ports.Batch) (made []ports.Batch, _ error) {
	w, b := s.master.world, given.(*batch)
	defer w.call(s.master, "%s %v", s.id, names(b.List))()
	w.crashOnPoison(s.master, s.id, b)
	switch s.id {
	case "split":
		return []ports.Batch{&batch{List: slices.Clone(b.List[0].Lines)}}, nil
	case "batches":
		for lines := range slices.Chunk(b.List[0].Lines, 2) {
			made = append(made, &batch{List: slices.Clone(lines)})
		}
		return made, nil
	case "note":
		if w.fails("note", b.List[0].Name) {
			return nil, errAway
		}
		return []ports.Batch{b}, nil
	case "filter":
		if b.List = slices.DeleteFunc(b.List, func(p part) bool { return w.isFiltered(p.Name) }); len(b.List) == 0 {
			return nil, nil
		}
		return []ports.Batch{b}, nil
	}
	if s.id == "call" && w.fails("call", ports.CallOf(ctx).Attempt.MessageID) {
		return nil, errAway
	}
	for i := range b.List {
		p := &b.List[i]
		switch {
		case p.Bad == s.id:
			p.err = errBad
			w.noteRefusal(p.Name)
		case s.id == "call" && w.fails("call", p.Name):
			p.err = errAway
		default:
			p.Trail += s.id + " "
		}
	}
	return []ports.Batch{b}, nil
}

// arrival is an order at the receiver or the on-error. confirmed says that the engine was told of the success.
type arrival struct {
	name, key, trail           string
	onError, marked, confirmed bool
	// mayRepeat is world.mayRepeat at its time. storeFull says that the stores took no new message.
	mayRepeat, storeFull bool
	// afterBlackout says that the mirror had been lost before it.
	afterBlackout bool
}

type producer struct {
	stateless
	master  *master
	onError bool
	// turn lets a gathering producer send one message at a time.
	// left says that it has left a message at a stop.
	turn chan struct{}
	left bool
}

func (*producer) Unconnected() error { return nil }

func (p *producer) Idempotent() bool { return p.master.world.idempotent && !p.onError }

func (p *producer) Produce(ctx context.Context, b ports.Batch) error {
	if !p.onError && p.master.world.hasAppended(b.(*batch)) {
		return nil
	}
	g := ports.CallOf(ctx).Gathering
	if !p.master.world.gathers || p.onError {
		return p.send(ctx, b.(*batch), true)
	}
	// As a gathering producer, it takes the next message while this one waits, and repeats failures itself.
	select {
	case p.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-p.turn }()
	g.Taken()
	if p.left {
		return component.ErrNotSent
	}
	rest := b.Copy().(*batch)
	for try := 0; ; try++ {
		err := p.send(ctx, rest, false)
		if _, some := errors.AsType[*component.PartErrors](err); err == nil || some || ctx.Err() != nil {
			return err
		}
		if p.master.world.mutation == impatientBatch {
			return &flow.GivenUpError{Err: err}
		}
		if err := g.Repeat(ctx, err, try); err != nil {
			p.left = errors.Is(err, component.ErrNotSent)
			if _, givenUp := errors.AsType[*flow.GivenUpError](err); givenUp { // a crash may come before the on-error sees it
				unlock := p.master.world.lock()
				p.master.world.failed[messageOf(rest.List[0].Name)] = true
				unlock()
			}
			return err
		}
	}
}

// send delivers a batch. It may fail before anything has arrived or, with losesAnswers, after the arrival of all or some parts.
func (p *producer) send(ctx context.Context, b *batch, losesAnswers bool) error {
	w, id := p.master.world, b.Meta(ports.MetaMessageID)
	unlock := w.call(p.master, "produce %v as %s, on-error %t, marked %q", names(b.List), id, p.onError, b.Meta(ports.MetaPossibleDuplicate))
	w.crashOnPoison(p.master, "producer", b)
	if p.master.dead || w.fails("connect", id) {
		unlock()
		return errAway
	}
	lost := losesAnswers && w.fails("answer", id)
	refused := &component.PartErrors{Failed: map[int]error{}}
	first := len(w.arrivals)
	for i, line := range b.List {
		switch {
		case line.Bad == "producer" && !p.onError:
			refused.Failed[i] = errBad
			w.noteRefusal(line.Name)
			continue
		case losesAnswers && w.fails("part", line.Name):
			if refused.Failed[i] = errAway; w.draw("arrives", line.Name)%2 == 0 {
				continue
			}
		}
		index, _ := b.Place(i)
		if !p.onError && w.releases != nil {
			w.write("producer", line, b.scope.Key(line.Part), fmt.Sprint(id, "/", index), line.Meta[ports.MetaPossibleDuplicate] != "")
		}
		for _, name := range names([]part{line}) {
			w.arrivals = append(w.arrivals, arrival{
				name: name, key: fmt.Sprint(id, "/", index), trail: line.Trail, onError: p.onError,
				marked: line.Meta[ports.MetaPossibleDuplicate] != "", confirmed: !lost && refused.Failed[i] == nil,
				mayRepeat: w.mayRepeat(messageOf(name)), storeFull: w.isFull(), afterBlackout: len(w.mirror.lost) > 0,
			})
		}
	}
	w.logf(p.master, "arrived %v, lost %t, refused %v", w.arrivals[first:], lost, refused)
	latency := time.Duration(w.draw("latency", id)%3) * time.Millisecond
	unlock()
	switch {
	case !wait.Sleep(ctx, latency):
		return ctx.Err()
	case lost:
		return errAway
	case len(refused.Failed) > 0:
		return refused
	}
	return nil
}
