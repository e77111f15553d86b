package componentrpc

import (
	"context"
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/plugins/component"
	componentv1 "github.com/understudy-ha/understudy/proto/gen/understudy/component/v1"
)

type consumerProxy struct{ *proxy }

// Receive continues in the next process if the plugin dies. The source then delivers the unacknowledged messages again.
func (c consumerProxy) Receive(ctx context.Context) (*component.Delivery, error) {
	for {
		delivery, err := c.receive(ctx)
		if !errors.Is(err, errInterrupted) || ctx.Err() != nil {
			return delivery, err
		}
	}
}

func (c consumerProxy) receive(ctx context.Context) (*component.Delivery, error) {
	if component.HostFrom(ctx).Draining() && c.usableSession() == nil {
		return nil, errors.New("the plugin has exited, so nothing is left to drain")
	}
	session, err := c.reopen(ctx)
	if err != nil {
		return nil, err
	}
	answer, err := session.call(ctx, &componentv1.Call{Method: &componentv1.Call_Receive{Receive: &componentv1.Empty{}}})
	if err != nil {
		return nil, err
	}
	from := answer.GetDelivery()
	if from == nil {
		return nil, fmt.Errorf("plugin %s returned no message and no error", c.plugin.name)
	}
	handle := from.GetHandle()
	delivery := &component.Delivery{
		ID: string(from.GetId()), Parts: decodeParts(from.GetParts()), Digest: string(from.GetDigest()), Fault: decodeFailure(from.GetFault()),
		// Only the process that has made the delivery can settle it.
		Settle: func(ctx context.Context, failure error) error {
			settle := &componentv1.Settle{Handle: handle, Failure: encodeFailure(failure)}
			_, err := session.call(ctx, &componentv1.Call{Method: &componentv1.Call_Settle{Settle: settle}})
			return err
		},
	}
	delivery.Redelivered = from.GetRedelivered()
	pass := func(ctx context.Context, reply *componentv1.Reply, err error) {
		if err == nil {
			_, err = session.call(ctx, &componentv1.Call{Method: &componentv1.Call_Reply{Reply: reply}})
		}
		if err != nil {
			c.log.Warn("a reply could not be passed to its consumer", "error", err)
		}
	}
	if from.GetReplies() {
		delivery.Reply = func(ctx context.Context, parts []*component.Message) {
			encoded, err := encodeParts(parts)
			pass(ctx, &componentv1.Reply{Handle: handle, Parts: encoded}, err)
		}
	}
	if from.GetResponds() {
		delivery.Respond = func(ctx context.Context, response component.Response) {
			pass(ctx, &componentv1.Reply{Handle: handle, Response: encodeResponse(response)}, nil)
		}
	}
	delivery.Reservation, _ = session.reservations.take(from.GetReservation())
	return delivery, nil
}

// Backlog implements component.Backlogger. The measurement of an instance that has ended is not reported.
func (c consumerProxy) Backlog() (component.Backlog, bool) {
	backlog := c.status.Load().backlog
	if backlog == nil || c.usableSession() == nil {
		return component.Backlog{}, false
	}
	return decodeBacklog(backlog), true
}

type rescannerProxy struct{ consumerProxy }

// Rescanned implements component.Rescanner.
func (r rescannerProxy) Rescanned() <-chan struct{} { return r.rescan.Load().done }

type serviceProxy struct{ *proxy }

// Process fails temporarily if the plugin dies during the call.
func (s serviceProxy) Process(ctx context.Context, parts []*component.Message) ([]*component.Message, error) {
	encoded, err := encodeParts(parts)
	if err != nil {
		return nil, err
	}
	session, err := s.reopen(ctx)
	if err != nil {
		return nil, err
	}
	answer, err := session.call(ctx, &componentv1.Call{Method: &componentv1.Call_Process{Process: encoded}})
	if err != nil {
		return nil, err
	}
	return decodeParts(answer.GetParts()), nil
}

type producerProxy struct{ *proxy }

// Produce fails temporarily if the plugin dies during the call, so the node treats the parts as possibly sent.
func (p producerProxy) Produce(ctx context.Context, parts []*component.Message) error {
	encoded, err := encodeParts(parts)
	if err != nil {
		return err
	}
	session, err := p.reopenUntilStopping(ctx)
	if err != nil {
		return err
	}
	call := &componentv1.Call{Method: &componentv1.Call_Produce{Produce: encoded}}
	answer, err := session.call(ctx, call)
	updateReceipts(parts, answer.GetReceipts(), len(call.GetMembers()))
	for i, text := range answer.GetReceiverAnswers() {
		if i < len(parts) {
			parts[i].Answer = string(text)
		}
	}
	return err
}

// reopenUntilStopping is reopen, but returns ErrNotSent as soon as another node can continue the message.
func (p producerProxy) reopenUntilStopping(ctx context.Context) (*clientSession, error) {
	if session := p.usableSession(); session != nil {
		return session, nil
	}
	stopping := component.HostFrom(ctx).Stopping()
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(stopping, cancel)() //nolint:contextcheck // it only ends waiting, which derives from ctx
	session, err := p.reopen(waiting)
	if err != nil && stopping.Err() != nil {
		return nil, component.ErrNotSent
	}
	return session, err
}
