package control

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/contract"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

const (
	// offerTimeout limits the transfer of one message.
	offerTimeout = 30 * time.Second
	// maxNamedMessages is how many ids a warning lists.
	maxNamedMessages = 20
)

// offerHandler transfers failed messages to the master.
type offerHandler struct{ *router }

// OfferFailed passes a message to Adapter.Adopt on the master.
func (s offerHandler) OfferFailed(ctx context.Context, f ports.Failed, stranded bool) error {
	if len(f.Payload) > contract.MaxPayload {
		return fmt.Errorf("it has %d bytes, and at most %d can be sent to the master", len(f.Payload), contract.MaxPayload)
	}
	ctx, cancel := context.WithTimeout(ctx, offerTimeout)
	defer cancel()
	m := failedProto(adapter.FailedMessage{Failed: &f})
	m.Error, m.PossibleDuplicate = Text(f.Error), f.PossibleDuplicate
	request := &controlv1.AdoptFailedRequest{Message: m, Payload: f.Payload, Receipt: []byte(f.Receipt), FromAllNodes: !stranded}
	var err error
	if !stranded {
		_, err = toMaster(ctx, s.router, request, s.adoptFailed)
	} else if _, err = askNode[*controlv1.AdoptFailedResponse](ctx, s.router, s.otherMaster(), request); status.Code(err) == codes.FailedPrecondition {
		return ports.ErrTryLater
	}
	if err != nil {
		return errors.New("hand it to the master: " + status.Convert(err).Message())
	}
	return nil
}

func (s offerHandler) adoptFailed(ctx context.Context, request *controlv1.AdoptFailedRequest) (*controlv1.AdoptFailedResponse, error) {
	a, err := s.workingAdapter()
	if err != nil {
		return nil, err
	}
	m := request.GetMessage()
	if m.GetMessageId() == "" || ports.IsMemo(m.MessageId) {
		return nil, status.Error(codes.Aborted, "the message has no valid id")
	}
	err = a.Adopt(ctx, ports.Failed{
		MessageID: m.MessageId, Channel: m.Channel, Workflow: m.Workflow, Step: m.Step, ErrorStep: m.ErrorStep, Error: m.Error, Attempts: int(m.Attempts),
		Received: fromUnixNano(m.ReceivedUnixNano), Failed: fromUnixNano(m.FailedUnixNano), PossibleDuplicate: m.PossibleDuplicate,
		Payload: request.Payload, Receipt: string(request.Receipt),
	}, !request.FromAllNodes)
	switch {
	case !request.FromAllNodes && (errors.Is(err, adapter.ErrNotRunning) || errors.Is(err, ports.ErrTryLater)):
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	case err != nil:
		return nil, status.Error(codes.Aborted, Text(err.Error()))
	case !request.FromAllNodes:
		s.hasAdopted.Store(true)
		s.log.Warn("a failed message from the disk of another node was adopted", "message-id", m.MessageId, "workflow", m.Workflow)
	}
	return &controlv1.AdoptFailedResponse{}, nil
}

// StrandedWarning describes the failed messages on this node's disk that the master lacks. It is empty if there are none.
func (s offerHandler) StrandedWarning() string {
	left := s.engine.Stranded()
	if left == nil {
		return ""
	}
	named := strings.Join(left.IDs[:min(len(left.IDs), maxNamedMessages)], ", ")
	if len(left.IDs) > maxNamedMessages {
		named += ", ..."
	}
	return Text(fmt.Sprintf("node %s has %d failed messages that the master lacks (%s), and cannot transfer them: %v; to retry or drop them, "+
		"run bootstrap handover %s first", s.nodeID, len(left.IDs), named, left.Cause, ShellWord(s.nodeID)))
}

// strandedWarnings returns the warnings of all nodes about stranded messages.
func (s offerHandler) strandedWarnings(ctx context.Context) (warnings []string) {
	own := s.node.OwnStatus(ctx)
	warnings = append(warnings, own.StrandedFailed)
	for _, other := range s.othersStatus(ctx, own) {
		warnings = append(warnings, other.GetStatus().GetStrandedFailed())
	}
	return slices.DeleteFunc(warnings, func(warning string) bool { return warning == "" })
}
