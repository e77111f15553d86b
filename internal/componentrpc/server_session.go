package componentrpc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/plugins/component"
	componentv1 "github.com/understudy-ha/understudy/proto/gen/understudy/component/v1"
)

const (
	// statusInterval is how often an instance is asked for changes that no call has caused.
	statusInterval = 250 * time.Millisecond
	// staleAfter is the age at which a call no longer proves that the node leads. The plugin may have been frozen.
	staleAfter = 20 * time.Millisecond
	// abandonTimeout bounds the closing of an instance whose session has ended without a Close.
	abandonTimeout = 10 * time.Second
)

var errSessionEnded = fmt.Errorf("%w: the node has ended the session", component.ErrNotLeading)

// serverSession runs one instance in the plugin.
type serverSession struct {
	server *Server
	link   *link
	log    *slog.Logger
	level  slog.LevelVar
	// opened is set between a successful Open and Close.
	opened   atomic.Pointer[openInstance]
	takeover atomic.Pointer[component.Takeover]
	// stopping ends Host.Stopping of the calls in progress, by id.
	stopping table[context.CancelFunc]
	// unsettled has the deliveries by handle.
	unsettled table[*component.Delivery]

	statusMu sync.Mutex
	reported *componentv1.Status // guarded by statusMu
}

type openInstance struct {
	*instance
	rescanned <-chan struct{}
}

func serveSession(ctx context.Context, server *Server, stream stream) {
	s := &serverSession{server: server}
	s.link = newLink(context.WithoutCancel(ctx), stream, s)
	s.log = slog.New(&logHandler{link: s.link, level: &s.level})
	var polling sync.WaitGroup
	polling.Go(s.pollStatus)
	s.link.run(func(error) error { return errSessionEnded }) //nolint:contextcheck // the link has the context of its stream
	polling.Wait()

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonTimeout)
	defer cancel()
	_ = protect(s.log, func() error { return s.close(ctx) }) // nobody is left to report it to
}

func (s *serverSession) accept(ctx context.Context, id uint64, call *componentv1.Call) func() {
	stopping, stop := context.WithCancel(context.WithoutCancel(ctx))
	s.stopping.put(id, stop)
	host := &remoteHost{session: s, id: id, stopping: stopping, draining: call.GetDraining(), format: component.Format(call.GetMessageFormat())}
	host.fixedFormat, host.members = call.GetProduce() != nil || call.GetProcess() != nil, call.GetMembers()
	return func() {
		defer s.stopping.take(id)
		ctx, cancel := withTimeout(component.WithHost(ctx, host), time.Duration(call.GetTimeoutNanos()))
		defer cancel()
		answer := &componentv1.Answer{}
		answer.Failure = encodeFailure(protect(s.log, func() error { return s.dispatch(ctx, call, answer) }))
		answer.Response = host.response.Load()
		s.reportStatus()
		if err := s.link.answer(id, answer); err != nil && answer.GetDelivery() != nil {
			s.refuse(ctx, answer.GetDelivery().GetHandle(), err)
		}
	}
}

func withTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout == 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, timeout)
}

func (s *serverSession) notice(frame *componentv1.Frame) {
	if frame.GetStopping() == nil {
		return
	}
	if stop, found := s.stopping.take(frame.GetId()); found {
		stop()
	}
}

// dispatch makes a call, and puts its results into answer.
func (s *serverSession) dispatch(ctx context.Context, call *componentv1.Call, answer *componentv1.Answer) (err error) {
	if call.GetClose() != nil {
		return s.close(ctx)
	}
	if settle := call.GetSettle(); settle != nil {
		return s.settle(ctx, settle.GetHandle(), decodeFailure(settle.GetFailure()))
	}
	if reply := call.GetReply(); reply != nil {
		s.reply(ctx, reply)
		return nil
	}
	if test := call.GetTestConnection(); test != nil { // a standby tests too
		return s.testConnection(ctx, test)
	}
	if time.Since(time.Unix(0, call.GetSentUnixNanos())).Abs() > staleAfter {
		if err := component.HostFrom(ctx).Leads(); err != nil {
			return err
		}
	}
	if open := call.GetOpen(); open != nil {
		return s.open(ctx, open)
	}
	opened := s.opened.Load()
	if opened == nil {
		return errors.New("the component is not open")
	}
	if consumer, is := opened.Component.(component.Consumer); is && call.GetReceive() != nil {
		answer.Delivery, err = s.receive(ctx, consumer)
		return err
	}
	if producer, is := opened.Component.(component.Producer); is && call.GetProduce() != nil {
		parts := decodeParts(call.GetProduce())
		err := producer.Produce(ctx, parts)
		for _, part := range parts {
			answer.ReceiverAnswers = append(answer.ReceiverAnswers, []byte(part.Answer))
			if part.Receipt != nil {
				answer.Receipts = append(answer.Receipts, encodeReceipt(part.Receipt))
			}
		}
		return err
	}
	if service, is := opened.Component.(component.Service); is && call.GetProcess() != nil {
		parts, err := service.Process(ctx, decodeParts(call.GetProcess()))
		if err == nil {
			answer.Parts, err = encodeParts(parts)
		}
		return err
	}
	return errUnknownCall
}

func (s *serverSession) open(ctx context.Context, open *componentv1.Open) error {
	s.level.Set(slog.Level(open.GetLogLevel()))
	s.takeover.Store(&component.Takeover{Since: decodeTime(open.GetTakeoverSince()), Mirrored: open.GetTakeoverMirrored()})
	made, err := s.server.build(open.GetInstance(), s.log)
	if err != nil {
		return err
	}
	if err := made.Open(ctx); err != nil {
		_ = made.Close(ctx) // the next attempt gets a new instance
		return err
	}
	opened := &openInstance{instance: made}
	if rescanner, is := made.Component.(component.Rescanner); is {
		opened.rescanned = rescanner.Rescanned()
	}
	s.opened.Store(opened)
	return nil
}

func (s *serverSession) testConnection(ctx context.Context, test *componentv1.Open) error {
	s.level.Set(slog.Level(test.GetLogLevel()))
	made, err := s.server.build(test.GetInstance(), s.log)
	if err != nil {
		return err
	}
	return component.TestConnection(component.WithHost(ctx, component.Standalone{}), made.Component)
}

// close returns the deliveries that the node has not settled, and closes the instance.
func (s *serverSession) close(ctx context.Context) error {
	opened := s.opened.Swap(nil)
	if opened == nil {
		return nil
	}
	var errs []error
	for _, delivery := range s.unsettled.takeAll() {
		if delivery.Settle != nil {
			errs = append(errs, delivery.Settle(ctx, component.ErrHandover))
		}
	}
	return errors.Join(append(errs, opened.Close(ctx))...)
}

func (s *serverSession) receive(ctx context.Context, consumer component.Consumer) (*componentv1.Delivery, error) {
	delivery, err := consumer.Receive(ctx)
	if err != nil {
		return nil, err
	}
	if delivery == nil {
		return nil, errors.New("the consumer returned no message and no error")
	}
	handle := s.unsettled.add(&component.Delivery{Settle: delivery.Settle, Reply: delivery.Reply, Respond: delivery.Respond, Reservation: delivery.Reservation})
	parts, err := encodeParts(delivery.Parts)
	if err != nil {
		s.refuse(ctx, handle, err)
		return nil, err
	}
	out := &componentv1.Delivery{
		Handle: handle, Id: []byte(delivery.ID), Parts: parts, Digest: []byte(delivery.Digest), Fault: encodeFailure(delivery.Fault),
	}
	out.Replies, out.Responds, out.Redelivered = delivery.Reply != nil, delivery.Respond != nil, delivery.Redelivered
	if reservation, is := delivery.Reservation.(*remoteReservation); is {
		out.Reservation = reservation.handle
	}
	return out, nil
}

func (s *serverSession) reply(ctx context.Context, reply *componentv1.Reply) {
	switch delivery, found := s.unsettled.get(reply.GetHandle()); {
	case !found:
	case reply.GetResponse() != nil && delivery.Respond != nil:
		delivery.Respond(ctx, decodeResponse(reply.GetResponse()))
	case delivery.Reply != nil:
		delivery.Reply(ctx, decodeParts(reply.GetParts()))
	}
}

func (s *serverSession) settle(ctx context.Context, handle uint64, failure error) error {
	delivery, found := s.unsettled.take(handle)
	if !found || delivery.Settle == nil {
		return nil
	}
	return delivery.Settle(ctx, failure)
}

// refuse returns a delivery that cannot be sent to the node to its source.
func (s *serverSession) refuse(ctx context.Context, handle uint64, reason error) {
	if delivery, found := s.unsettled.get(handle); found && delivery.Reservation != nil {
		delivery.Reservation.Release()
	}
	if err := protect(s.log, func() error { return s.settle(ctx, handle, reason) }); err != nil {
		s.log.Warn("a message could not be returned to its source", "error", err)
	}
}

func (s *serverSession) pollStatus() {
	ticker := time.NewTicker(statusInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			s.reportStatus()
		case <-s.link.ended.Done():
			return
		}
	}
}

// reportStatus sends the status of the instance if it has changed.
func (s *serverSession) reportStatus() {
	opened := s.opened.Load()
	if opened == nil {
		return
	}
	s.statusMu.Lock()
	defer s.statusMu.Unlock()
	if status := opened.status(isClosed(opened.rescanned)); !proto.Equal(status, s.reported) {
		s.reported = status
		_ = s.link.send(&componentv1.Frame{Body: &componentv1.Frame_Status{Status: status}})
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
