package control

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/failedstore"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/recovery"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	"github.com/understudy-ha/understudy/internal/redact"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// maxShownError bounds the errors that earlier versions have stored at any length.
const maxShownError = 2 * redact.MaxError

// maxShown is how many bytes of a failed message's content are sent over the control socket.
const maxShown = 1 << 20

// failedHandler serves the commands for failed messages.
type failedHandler struct {
	*router
	records  *historyHandler
	stranded offerHandler
}

// failedProto converts a message, without its folder.
func failedProto(m adapter.FailedMessage) *controlv1.FailedMessage {
	return &controlv1.FailedMessage{
		MessageId: Text(m.MessageID), Channel: m.Channel, Workflow: Text(m.Workflow), ErrorStep: Text(m.ErrorStep),
		Error:    Text(redact.Shorten(m.Cause(), maxShownError)),
		Attempts: uint32(m.Attempts), Term: m.Term, Step: Text(m.Step), PossibleDuplicate: m.MayHaveArrived(), Bytes: m.Bytes,
		Held: m.Held, Mirrored: m.Mirrored, ReceivedUnixNano: unixNano(m.Received), FailedUnixNano: unixNano(m.Failed.Failed),
		Source: Text(redact.Shorten(m.Source, redact.MaxName)), WaitingBehind: uint64(m.Behind),
	}
}

// ShowFailed implements management.Source.
func (s *failedHandler) ShowFailed(ctx context.Context, request *controlv1.ShowFailedRequest) (*controlv1.ShowFailedResponse, error) {
	if s.uplink != nil {
		return fromWorker[*controlv1.ShowFailedResponse](ctx, s.router, "failed show "+ShellWord(request.MessageId), request)
	}
	own, err := s.showFailed(ctx, request)
	if request.OfMaster && status.Code(err) == codes.NotFound {
		if theirs, ok := s.showOfMaster(ctx, request); ok {
			return theirs, nil
		}
	}
	return own, err
}

// showFailed returns a failed message from the store of this node.
func (s *failedHandler) showFailed(ctx context.Context, request *controlv1.ShowFailedRequest) (*controlv1.ShowFailedResponse, error) {
	store, err := s.engine.FailedStore()
	if err != nil {
		return nil, err
	}
	var m adapter.FailedMessage
	if a := s.engine.Adapter(); a != nil {
		m, err = a.FailedMessage(ctx, request.MessageId)
	} else {
		m.Failed = new(ports.Failed)
		*m.Failed, err = store.Get(ctx, request.MessageId)
	}
	if err != nil {
		return nil, failedError(err)
	}
	parts, err := failedstore.Parts(m.Payload)
	if err != nil {
		return nil, grpcError(err)
	}
	out := &controlv1.ShowFailedResponse{Message: failedProto(m), NodeId: s.nodeID, Revision: revision(m.Payload)}
	if folder, found := store.Folder(m.MessageID); found {
		out.Message.Folder = folder
	}
	overtaken := s.records.overtaken(ctx, m.MessageID)[m.MessageID]
	if overtaken != "" {
		out.Warnings = []string{overtaken}
		s.records.addOutdated(ctx, out.Message)
		out.Unconfirmed = s.unconfirmed(ctx, m.MessageID)[m.MessageID]
	}
	if warning := m.AmendmentWarning(); warning != "" {
		out.Warnings = append(out.Warnings, warning)
	}
	out.Parts, out.Truncated = shownParts(parts, roomFor(request.Whole))
	return s.withPlans(ctx, request, out, m.Payload, overtaken), nil
}

// RetryFailed implements management.Source.
func (s *failedHandler) RetryFailed(ctx context.Context, request *controlv1.RetryFailedRequest) (*controlv1.RetryFailedResponse, error) {
	return runOnMaster(ctx, s.router, "failed retry "+ShellWord(request.MessageId), request, s.retryFailed)
}

// retryFailed sends a failed message through its workflow again, if this node is the master.
func (s *failedHandler) retryFailed(ctx context.Context, request *controlv1.RetryFailedRequest) (*controlv1.RetryFailedResponse, error) {
	a, err := s.workingAdapter()
	if err != nil {
		return nil, err
	}
	command := commandRetry + ChoiceFlags(request.Choice)
	s.logCommand(request.Who, command+" "+loggedID(request.MessageId))
	id := request.MessageId
	audited := s.auditMessage(ctx, a, id, s.records.messageChange(ctx, request.Who, command, id, ""))
	if err := s.checkOutdated(ctx, request); err != nil {
		audited.end(ctx, id, adapter.Outcome{}, err)
		return nil, err
	}
	overtaken := s.records.overtaken(ctx, id)
	check := retryCheck(ctx, a, map[string]string{id: request.Version}, request.Choice, overtaken)
	if request.TimeoutNanos > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(request.TimeoutNanos))
		defer cancel()
	}
	began, choice := time.Now(), choiceOf(request.Choice)
	choice.Outdated = request.Outdated
	outcome := a.RetrySupervised(ctx, []string{id}, 0, choice, audited.supervision(check))[0]
	outcome.Error = adapter.WithWarning(outcome.Error, overtaken[id])
	audited.end(ctx, id, outcome.Outcome, outcome.Refused)
	if refused := outcome.Refused; refused != nil {
		if !errors.Is(refused, adapter.ErrNotRunning) && !strings.Contains(refused.Error(), request.MessageId) { // a command can name several
			refused = fmt.Errorf("message %s: %w", ShellWord(request.MessageId), refused)
		}
		return nil, failedError(refused)
	}
	s.records.recordAction(began, request.Who, timeline.ActionRetry, request.MessageId)
	return &controlv1.RetryFailedResponse{Outcome: string(outcome.State), Error: Text(outcome.Error)}, nil
}

// EditFailed implements management.Source.
func (s *failedHandler) EditFailed(ctx context.Context, request *controlv1.EditFailedRequest) (*controlv1.EditFailedResponse, error) {
	if len(request.Content) > maxShown {
		return nil, status.Errorf(codes.InvalidArgument, "the content has %d bytes, and the limit is %d; edit the file in the message's folder on the master",
			len(request.Content), maxShown)
	}
	return runOnMaster(ctx, s.router, "failed show "+ShellWord(request.MessageId), request, s.editFailed)
}

func (s *failedHandler) editFailed(ctx context.Context, request *controlv1.EditFailedRequest) (*controlv1.EditFailedResponse, error) {
	a, err := s.workingAdapter()
	if err != nil {
		return nil, err
	}
	s.logCommand(request.Who, fmt.Sprintf("edit part %d of the failed message %s", request.Part+1, loggedID(request.MessageId)))
	var audited *messageAudit
	payload, err := a.EditFailed(ctx, request.MessageId, int(request.Part), request.Content, func(payload []byte) error {
		if request.Revision != "" && request.Revision != revision(payload) {
			return errMessageChanged
		}
		audited = s.auditMessages(ctx, s.editChange(ctx, request, payload))
		return nil
	})
	if audited == nil {
		audited = s.auditMessage(ctx, a, request.MessageId, s.records.messageChange(ctx, request.Who, commandEdit, request.MessageId, ""))
	}
	audited.end(ctx, request.MessageId, doneWith(""), err)
	if err != nil {
		return nil, failedError(err)
	}
	s.records.recordAction(time.Now(), request.Who, timeline.ActionEdit, request.MessageId)
	return &controlv1.EditFailedResponse{Revision: revision(payload)}, nil
}

// revision identifies the payload of a message.
func revision(payload []byte) string {
	sum := sha256.Sum256(payload)
	return hex.EncodeToString(sum[:16])
}

// DropFailed implements management.Source.
func (s *failedHandler) DropFailed(ctx context.Context, request *controlv1.DropFailedRequest) (*controlv1.DropFailedResponse, error) {
	return runOnMaster(ctx, s.router, "failed drop "+ShellWord(request.MessageId), request, s.dropFailed)
}

// dropFailed deletes a failed message, if this node is the master.
func (s *failedHandler) dropFailed(ctx context.Context, request *controlv1.DropFailedRequest) (*controlv1.DropFailedResponse, error) {
	a, err := s.workingAdapter()
	if err != nil {
		return nil, err
	}
	s.logCommand(request.Who, "failed drop "+loggedID(request.MessageId))
	entry := s.records.messageChange(ctx, request.Who, commandDropFailed, request.MessageId, "")
	audited := s.auditMessage(ctx, a, request.MessageId, withDropEvidence(ctx, a, request.MessageId, entry))
	began := time.Now()
	err = a.DropFailedIf(ctx, request.MessageId, dropCheck(ctx, a, request.Version))
	audited.end(ctx, request.MessageId, doneWith(""), err)
	if err != nil {
		return nil, failedError(err)
	}
	s.records.recordAction(began, request.Who, timeline.ActionDrop, request.MessageId)
	return &controlv1.DropFailedResponse{}, nil
}

// failedError converts an error of the engine to a gRPC status.
func failedError(err error) error {
	switch {
	case errors.Is(err, adapter.ErrInDoubt):
		return unknownOutcome("%v", err)
	case errors.Is(err, ports.ErrNoSuchFailed):
		return status.Error(codes.NotFound, err.Error()+"; bootstrap failed list shows those that there are")
	case isChanged(err):
		return status.Error(codes.Aborted, err.Error())
	case errors.Is(err, adapter.ErrNotRunning), errors.Is(err, recovery.ErrNeedsChoice):
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	return grpcError(err)
}
