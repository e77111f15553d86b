package control

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/understudy-ha/understudy/bootstrap/audit"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// errAnswerLost is the error for a forwarded change that may have reached the master.
var errAnswerLost = errors.New("the request was sent to the master, which has not answered")

// sendFunc sends a request with a key to the master.
type sendFunc func(ctx context.Context, key uint64, request proto.Message) (*controlv1.ForwardedResponse, error)

// forwardCommand is forward for an operator's request.
func (s *router) forwardCommand(ctx context.Context, master string, request proto.Message) (*controlv1.ForwardedResponse, error) {
	return s.forwardOnce(ctx, request, func(ctx context.Context, key uint64, request proto.Message) (*controlv1.ForwardedResponse, error) {
		return s.forwardAs(ctx, key, master, request)
	})
}

// forwardOnce sends a request. If that is a change, any error but errAnswerLost means that the master has not received it.
//
// A master of version 0.8.0 ignores keys. So this node answers the repeats itself, unless the master has refused the request, or the audit
// trail has its key.
func (s *router) forwardOnce(ctx context.Context, request proto.Message, send sendFunc) (*controlv1.ForwardedResponse, error) {
	key := audit.KeyOf(ctx)
	// A query that precedes a change names no operator. With the key, it would get the answer to that change.
	if request.ProtoReflect().Descriptor().Fields().ByName("who") == nil {
		return send(ctx, 0, request)
	}
	// An error does not show whether its request has arrived, so a request without an effect goes first. Every version refuses it.
	if _, err := send(ctx, 0, &emptypb.Empty{}); err != nil {
		return nil, err
	}
	if err := s.checkForOlderMaster(ctx, request, send); err != nil {
		return nil, err
	}
	response, err := send(ctx, key, request)
	isAccepted := err == nil && response.Code == 0
	if key != 0 && (isAccepted || err != nil && !s.trail.HasBegun(ctx)) {
		s.trail.KeepAnswer(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("%w (%w); check its effect before you make a new request, beginning with bootstrap audit", errAnswerLost, err)
	}
	return response, nil
}
