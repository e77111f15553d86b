package simulation_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// factory makes the components of one master.
type factory struct{ *master }

func (f factory) Inspect(s ports.Spec) ports.Inspection {
	looksUp := strings.HasPrefix(s.Type, "call")
	tables := func(context.Context) ([]string, error) { return nil, []error{nil, errAway}[f.world.Seed%2] }
	own := service{step: step{Type: s.Type}}
	return ports.Inspection{
		LooksUp: looksUp, Tables: tables, GroupTables: tables,
		SelfContained: own.Pure() && f.Traits(s) == ports.Traits{}, PerPart: own.kind() == "map" || own.kind() == "filter",
	}
}

func (f factory) Tracker(consumer ports.Spec) (ports.Tracker, error) {
	if consumer.OrderBy != nil {
		return keyTracker{master: f.master}, nil
	}
	if *traceFolder == "" && !f.world.Tracked {
		return nil, nil
	}
	return orderTracker{}, nil
}

func (factory) UseMemory(*ports.Memory)          {}
func (factory) Check(ports.Spec) []error         { return nil }
func (factory) ChangeOver(context.Context) error { return nil }
func (factory) Close(context.Context) error      { return nil }
func (f factory) Codec() ports.Codec             { return codec{mutation: f.world.Mutation} }

func (f factory) Traits(s ports.Spec) (t ports.Traits) {
	switch {
	case strings.HasPrefix(s.Type, "write"):
		t.Target = s.Type
	case s.Type == "in":
		t.Forgets, t.Transient = f.world.Source == sender || f.world.Source == socket, f.world.Source == socket
	case s.Type == "out" && f.world.Gathers:
		t.Gathers = gathered
	case s.Type == "reply" || s.Type == "again" || s.Type == "refuse":
		t.Responds, t.OnlyResponds = true, s.Kind.String() == "producer"
	}
	return t
}

func (f factory) Consumer(ports.Spec) (ports.Consumer, error) {
	return &consumer{master: f.master}, nil
}

func (f factory) Service(s ports.Spec) (ports.Service, error) {
	if f.Traits(s).Responds {
		return responder{master: f.master, name: s.Type}, nil
	}
	var settings map[string]struct{ Revision int }
	err := s.Node.Decode(&settings)
	return service{master: f.master, step: step{Type: s.Type, Revision: settings[s.Type].Revision}}, err
}

func (f factory) Producer(s ports.Spec) (ports.Producer, error) {
	switch s.Type {
	case "refuse":
		return responder{master: f.master, name: s.Type}, nil
	case "errors":
		return &producer{master: f.master, step: onError, receiver: queue}, nil
	}
	return &producer{master: f.master, step: "producer", receiver: f.world.Receiver, turn: make(chan struct{}, 1)}, nil
}

// stateless is a component with nothing to open or close.
type stateless struct{}

func (stateless) Open(context.Context) error  { return nil }
func (stateless) Close(context.Context) error { return nil }

var (
	errBad  = &component.ContentError{Err: errors.New("bad content")}
	errAway = errors.New("the server is away")
)

// service is a step that runs. The kinds call, write and note use a server; note is for an on-error, and changes nothing.
type service struct {
	stateless
	step
	master *master
}

func (service) Merges() bool { return false }
func (s service) Pure() bool { return !slices.Contains([]string{"call", "write", "note"}, s.kind()) }

func (s service) Process(ctx context.Context, b ports.Batch) ([]ports.Batch, error) {
	w, parts, size := s.master.world, partsOf(b), 100
	if w.duringService != nil {
		w.duringService(b)
	}
	if w.Tracked {
		ports.CallOf(ctx).Answer(ports.Answer{Text: s.Type + " has left out nothing"})
	}
	defer w.call(s.master, "%s %v", s.Type, names(parts...))()
	s.checkPrefetched(ctx, parts)
	if s.master.crashOnPoison(s.Type, parts[0]); s.master.isDead() || !s.Pure() && w.fails("connect", parts[0].Name) {
		return nil, errAway
	}
	switch s.Type {
	case "note":
		return []ports.Batch{b}, nil
	case "batches":
		size = 2
	}
	return transform(b, size, parts, func(i int, p part) ([]part, error) {
		if p.Bad == s.Type {
			return []part{p}, errBad
		}
		if a := ports.CallOf(ctx).Attempt; s.kind() == "write" {
			checker{w}.add(&write{
				step: s.Type, receiver: table, order: p.Name, key: a.Key(a.Before + i), name: a.PartID(a.Before + i), marked: a.Repeated, isService: true,
				format: ports.CallOf(ctx).Format(),
			})
		}
		if !s.Pure() && w.fails("answer", p.Name) {
			return []part{p}, errAway
		}
		return s.apply(p), nil
	}), nil
}

func (s service) apply(p part) []part {
	switch p.Trail += s.Type + " "; s.kind() {
	case "now":
		p.Stamp = s.master.world.calls
	case "filter":
		if strings.HasSuffix(p.Name, strconv.Itoa((s.Revision+1)%4)) {
			s.master.world.filtered[p.Name] = true
			return nil
		}
	case "split", "batches":
		for i := range p.Lines {
			p.Lines[i].Stamp, p.Lines[i].Trail = p.Stamp, p.Trail
		}
		return p.Lines
	}
	return []part{p}
}

// responder is a service or a producer that responds with its type.
type responder struct {
	ports.Singly
	stateless
	master *master
	name   string
}

func (responder) Pure() bool         { return false }
func (responder) Merges() bool       { return false }
func (responder) Unconnected() error { return nil }
func (responder) Idempotent() bool   { return false }

func (r responder) Process(ctx context.Context, b ports.Batch) ([]ports.Batch, error) {
	return []ports.Batch{b}, r.Produce(ctx, b)
}

func (r responder) Produce(ctx context.Context, b ports.Batch) error {
	w, id := r.master.world, messageOf(partsOf(b)[0].Name)
	defer w.call(r.master, "%s %s", r.name, id)()
	if r.master.isDead() {
		return errNodeGone
	}
	if r.name == "reply" && w.since(0, id, replied) && !w.since(0, id, retried, forgotten) {
		w.violate("reply: %s has passed the service again after its sender got the reply", id)
	}
	if r.name == "refuse" && r.master.waiting[id] {
		w.refusals[id] = append(w.refusals[id], r.master.term)
	}
	ports.CallOf(ctx).Respond(component.Response{Content: []byte(r.name)})
	if w.fails("respond", id) {
		return errAway
	}
	return nil
}
