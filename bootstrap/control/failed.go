package control

import (
	"context"
	"errors"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/failedstore"
	"github.com/understudy-ha/understudy/bootstrap/host"
	"github.com/understudy-ha/understudy/internal/redact"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// maxListedError limits the bytes of an error in a list. bootstrap failed show prints the whole error.
const maxListedError = 1024

// maxShownError bounds the errors that earlier versions have stored at any length.
const maxShownError = 2 * redact.MaxError

// maxShown is how many bytes of a failed message's content are sent over the control socket.
const maxShown = 1 << 20

// ListFailed implements management.Source.
func (s *Service) ListFailed(ctx context.Context, request *controlv1.ListFailedRequest) (*controlv1.ListFailedResponse, error) {
	own, err := s.listFailed(ctx, request.Most)
	if err != nil || isForwarded(ctx) {
		return own, err
	}
	if !request.OfMaster {
		if warning := s.StrandedWarning(); warning != "" {
			own.Faults = append(own.Faults, warning)
		}
		return own, nil
	}
	list := listOfMaster(ctx, s.nodeID, own, func(ctx context.Context, master string) (*controlv1.ListFailedResponse, error) {
		return askNode[*controlv1.ListFailedResponse](ctx, s, master, request)
	})
	list.Faults = append(list.Faults, s.strandedWarnings(ctx)...)
	return list, nil
}

// listFailed returns the failed messages of this node: the newest most, or all if most is 0.
func (s *Service) listFailed(ctx context.Context, most uint32) (*controlv1.ListFailedResponse, error) {
	store, err := s.engine.FailedStore()
	if err != nil {
		return nil, err
	}
	node := s.node.Host()
	out := &controlv1.ListFailedResponse{NodeId: s.nodeID, Store: store.Dir(), Master: node.Status().Phase == host.PhaseRunning}
	if !out.Master {
		out.MasterId = s.masterID()
	}
	list, err := s.failedMessages(ctx, store)
	if most > 0 && len(list) > int(most) {
		out.LeftOut = uint64(len(list) - int(most))
	}
	for _, m := range list[out.LeftOut:] {
		p := failedProto(m, store)
		p.Error = redact.Shorten(p.Error, maxListedError)
		out.Messages = append(out.Messages, p)
	}
	if err != nil {
		out.Faults = strings.Split(err.Error(), "\n")
	}
	if warning := s.adoptions.warning(list); warning != "" {
		out.Faults = append(out.Faults, warning)
	}
	return out, nil
}

// failedMessages queries the adapter, or the store if no adapter has been built.
func (s *Service) failedMessages(ctx context.Context, store *failedstore.Store) ([]adapter.FailedMessage, error) {
	if a := s.engine.Adapter(); a != nil {
		return a.FailedMessages(ctx)
	}
	list, err := store.List(ctx)
	out := make([]adapter.FailedMessage, len(list))
	for i := range list {
		out[i].Failed = list[i]
	}
	return out, err
}

func failedProto(m adapter.FailedMessage, store *failedstore.Store) *controlv1.FailedMessage {
	out := &controlv1.FailedMessage{
		MessageId: Text(m.MessageID), Channel: m.Channel, Workflow: Text(m.Workflow), ErrorStep: Text(m.ErrorStep),
		Error:    Text(redact.Shorten(m.Error, maxShownError)),
		Attempts: uint32(m.Attempts), Term: m.Term, Step: Text(m.Step), PossibleDuplicate: m.PossibleDuplicate, Bytes: m.Bytes,
		Held: m.Held, Mirrored: m.Mirrored, ReceivedUnixNano: unixNano(m.Received), FailedUnixNano: unixNano(m.Failed.Failed),
		Source: Text(redact.Shorten(m.Source, redact.MaxName)),
	}
	if folder, found := store.Folder(m.MessageID); found {
		out.Folder = folder
	}
	return out
}

// ShowFailed implements management.Source.
func (s *Service) ShowFailed(ctx context.Context, request *controlv1.ShowFailedRequest) (*controlv1.ShowFailedResponse, error) {
	own, err := s.showFailed(ctx, request)
	if request.OfMaster && status.Code(err) == codes.NotFound {
		if theirs, ok := askMaster[*controlv1.ShowFailedResponse](ctx, s, request); ok {
			return theirs, nil
		}
	}
	return own, err
}

// showFailed returns a failed message from the store of this node.
func (s *Service) showFailed(ctx context.Context, request *controlv1.ShowFailedRequest) (*controlv1.ShowFailedResponse, error) {
	store, err := s.engine.FailedStore()
	if err != nil {
		return nil, err
	}
	var m adapter.FailedMessage
	if a := s.engine.Adapter(); a != nil {
		m, err = a.FailedMessage(ctx, request.MessageId)
	} else {
		m.Failed, err = store.Get(ctx, request.MessageId)
	}
	if err != nil {
		return nil, failedError(err)
	}
	parts, err := failedstore.Parts(m.Payload)
	if err != nil {
		return nil, grpcError(err)
	}
	out := &controlv1.ShowFailedResponse{Message: failedProto(m, store), NodeId: s.nodeID}
	out.Parts, out.Truncated = shownParts(parts, maxShown)
	return out, nil
}

// RetryFailed implements management.Source.
func (s *Service) RetryFailed(ctx context.Context, request *controlv1.RetryFailedRequest) (*controlv1.RetryFailedResponse, error) {
	return runOnMaster(ctx, s, "failed retry "+ShellWord(request.MessageId), request, s.retryFailed)
}

// retryFailed sends a failed message through its workflow again, if this node is the master.
func (s *Service) retryFailed(ctx context.Context, request *controlv1.RetryFailedRequest) (*controlv1.RetryFailedResponse, error) {
	a, err := s.workingAdapter()
	if err != nil {
		return nil, err
	}
	s.logCommand(request.Who, "failed retry "+ShellWord(request.MessageId))
	if request.TimeoutNanos > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(request.TimeoutNanos))
		defer cancel()
	}
	outcome, err := a.RetryFailed(ctx, request.MessageId)
	if err != nil {
		return nil, failedError(err)
	}
	return &controlv1.RetryFailedResponse{Outcome: string(outcome.State), Error: Text(outcome.Error)}, nil
}

// DropFailed implements management.Source.
func (s *Service) DropFailed(ctx context.Context, request *controlv1.DropFailedRequest) (*controlv1.DropFailedResponse, error) {
	return runOnMaster(ctx, s, "failed drop "+ShellWord(request.MessageId), request, s.dropFailed)
}

// dropFailed deletes a failed message, if this node is the master.
func (s *Service) dropFailed(ctx context.Context, request *controlv1.DropFailedRequest) (*controlv1.DropFailedResponse, error) {
	a, err := s.workingAdapter()
	if err != nil {
		return nil, err
	}
	s.logCommand(request.Who, "failed drop "+ShellWord(request.MessageId))
	if err := a.DropFailed(ctx, request.MessageId); err != nil {
		return nil, failedError(err)
	}
	return &controlv1.DropFailedResponse{}, nil
}

// failedError converts an error of the engine to a gRPC status.
func failedError(err error) error {
	switch {
	case errors.Is(err, ports.ErrNoSuchFailed):
		return status.Error(codes.NotFound, err.Error()+"; bootstrap failed list shows those that there are")
	case errors.Is(err, adapter.ErrNotRunning):
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	return grpcError(err)
}
