package componentrpc

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
	componentv1 "github.com/understudy-ha/understudy/proto/gen/understudy/component/v1"
)

// errInterrupted matches the error of a call whose session has ended before the answer. The call may have had its effect.
var errInterrupted = errors.New("the call was interrupted")

// clientSession is the node's end of one instance in one process.
type clientSession struct {
	plugin *Plugin
	conn   *connection
	link   *link
	// onNotice takes the status and the log of the instance.
	onNotice func(*componentv1.Frame)
	// hosts has the Host of each call in progress, by id. openHost answers for all others.
	hosts    table[component.Host]
	openHost component.Host
	// forwarders has those of the calls in progress that have members, by id.
	forwarders table[*forwarder]
	// reservations are those that the plugin holds, by handle.
	reservations table[component.Reservation]

	// broken is set as soon as the stream has failed, which is before the calls in progress return.
	broken atomic.Bool
	// endStream ends the stream, and finished is closed when nothing of the session is left.
	endStream context.CancelFunc
	finished  chan struct{}
}

// newClientSession starts a stream. The caller must call end.
func newClientSession(ctx context.Context, plugin *Plugin, conn *connection, onNotice func(*componentv1.Frame)) (*clientSession, error) {
	s := &clientSession{plugin: plugin, conn: conn, onNotice: onNotice, openHost: component.HostFrom(ctx), finished: make(chan struct{})}
	ctx = context.WithoutCancel(ctx)
	streaming, cancel := context.WithCancel(ctx)
	s.endStream = cancel
	explain := func(err error) error {
		s.broken.Store(true)
		if streaming.Err() != nil {
			return fmt.Errorf("%w: the component was closed", errInterrupted)
		}
		plugin.lose(conn, err)
		return fmt.Errorf("%w: plugin %s has exited or was killed", errInterrupted, plugin.name)
	}
	stream, err := conn.client.Session(streaming)
	if err != nil {
		defer cancel()
		return nil, explain(err)
	}
	s.link = newLink(ctx, stream, s)
	go func() { //nolint:contextcheck // the session has the context of its stream
		defer close(s.finished)
		s.link.run(explain)
		for _, reservation := range s.reservations.takeAll() {
			reservation.Release()
		}
	}()
	return s, nil
}

func (s *clientSession) end() {
	s.endStream()
	<-s.finished
}

// call makes a call. If the plugin does not end it soon after ctx, the plugin is killed: nothing else can stop it.
func (s *clientSession) call(ctx context.Context, call *componentv1.Call) (*componentv1.Answer, error) {
	id, host := s.link.newID(), component.HostFrom(ctx)
	s.hosts.put(id, host)
	defer s.hosts.take(id)
	if members := host.Members(); len(members) > 0 && call.GetProduce() != nil {
		f := &forwarder{call: ctx, members: members, turn: make(chan struct{}, 1)}
		call.Members = f.describe()
		s.forwarders.put(id, f)
		defer s.forwarders.take(id)
		defer f.end()
	}
	call.SentUnixNanos, call.Draining, call.MessageFormat = time.Now().UnixNano(), host.Draining(), uint32(host.Format())
	if deadline, limited := ctx.Deadline(); limited {
		call.TimeoutNanos = max(1, int64(time.Until(deadline)))
	}
	returned := make(chan struct{})
	defer close(returned)
	defer context.AfterFunc(ctx, func() { s.killUnless(returned) })()
	answer, err := s.link.call(ctx, id, call, host.Stopping().Done())
	if response := answer.GetResponse(); response != nil {
		host.Respond(decodeResponse(response))
	}
	return answer, err
}

// killUnless waits in several steps, for the reason given at probes.
func (s *clientSession) killUnless(returned <-chan struct{}) {
	for range probes {
		select {
		case <-returned:
			return
		case <-time.After(s.plugin.patience / probes):
		}
	}
	s.conn.Kill(fmt.Sprintf("a component ignored the cancellation of a call for %s (plugin.start.timeout)", s.plugin.patience))
}

func (s *clientSession) notice(frame *componentv1.Frame) { s.onNotice(frame) }

func (s *clientSession) accept(ctx context.Context, id uint64, call *componentv1.Call) func() {
	host, found := s.hosts.get(call.GetParent())
	if !found {
		host = s.openHost
	}
	return func() {
		answer := &componentv1.Answer{}
		answer.Failure = encodeFailure(s.askHost(ctx, host, call, answer))
		_ = s.link.answer(id, answer)
	}
}

// askHost serves a call of the plugin, and puts its results into answer.
func (s *clientSession) askHost(ctx context.Context, host component.Host, call *componentv1.Call, answer *componentv1.Answer) (err error) {
	switch method := call.GetMethod().(type) {
	case *componentv1.Call_Leads:
		err = host.Leads()
	case *componentv1.Call_Format:
		answer.Number = uint64(host.Format())
	case *componentv1.Call_InFlight:
		answer.Flag = host.InFlight(string(method.InFlight))
	case *componentv1.Call_Finished:
		answer.Flag, err = host.Finished(ctx, string(method.Finished))
	case *componentv1.Call_SaveState:
		err = host.SaveState(ctx, string(method.SaveState))
	case *componentv1.Call_LoadState:
		var state string
		state, err = host.LoadState(ctx)
		answer.Text = []byte(state)
	case *componentv1.Call_Reserve:
		var reservation component.Reservation
		if reservation, err = host.Reserve(ctx, method.Reserve); err == nil {
			answer.Number = s.reservations.add(reservation)
		}
	case *componentv1.Call_Release:
		if reservation, found := s.reservations.take(method.Release); found {
			reservation.Release()
		}
	case *componentv1.Call_Grow:
		if reservation, found := s.reservations.get(method.Grow.GetReservation()); found {
			err = reservation.Grow(ctx, method.Grow.GetBytes())
		}
	case *componentv1.Call_Retrying:
		host.Retrying(decodeFailure(method.Retrying.GetFailure()), time.Duration(method.Retrying.GetPauseNanos()))
	case *componentv1.Call_PlanWaitNanos:
		component.PlanWait(component.WithHost(ctx, host), time.Duration(method.PlanWaitNanos))
	case *componentv1.Call_Render:
		answer.Texts, err = render(host, method.Render)
	case *componentv1.Call_AddReply:
		err = host.Reply(decodeParts(method.AddReply))
	case *componentv1.Call_Forward:
		err = errNoMember
		if f, found := s.forwarders.get(call.GetParent()); found {
			err = f.forward(ctx, method.Forward)
		}
	default:
		err = errUnknownCall
	}
	return err
}

func render(host component.Host, request *componentv1.Render) (encoded [][]byte, err error) {
	parts := make([]*component.Message, len(request.GetOrigins()))
	for i, origin := range request.GetOrigins() {
		parts[i] = &component.Message{Origin: int(origin)}
	}
	texts, err := host.Render(string(request.GetTemplate()), parts, int(request.GetCount()))
	for _, text := range texts {
		encoded = append(encoded, []byte(text))
	}
	return encoded, err
}
