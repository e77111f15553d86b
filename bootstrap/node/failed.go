package node

import (
	"context"
	"errors"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/components/failedstore"
	"github.com/understudy-ha/understudy/bootstrap/host"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/contract"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// maxListedError is how many bytes of a message's error a list has. bootstrap failed show has all of it.
const maxListedError = 1024

// maxShownError bounds the errors that earlier versions have stored at any length.
const maxShownError = 2 * redact.MaxError

// maxShown is how many bytes of a failed message's content are sent over the control socket.
const maxShown = 1 << 20

// listFailed returns the failed messages that this node knows, at most so many as ListFailedRequest.most says.
func (r *runner) listFailed(ctx context.Context, most uint32) (*controlv1.ListFailedResponse, error) {
	store, err := r.failedStore()
	if err != nil {
		return nil, err
	}
	node := r.node.Load()
	out := &controlv1.ListFailedResponse{NodeId: r.nodeID, Store: store.Dir(), Master: node.Status().Phase == host.PhaseRunning}
	if !out.Master {
		out.MasterId = r.masterID()
	}
	list, err := r.failedMessages(ctx, store)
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
	return out, nil
}

// otherMaster returns the id of the master if that is another node, and "" if it is this one or not known.
func (r *runner) otherMaster() string {
	if role := r.node.Load().Role(); role.Role != contract.RoleMaster {
		return role.MasterID
	}
	return ""
}

// masterID returns the id of the master as far as this node knows it. That is its own also while it begins or ends its work.
func (r *runner) masterID() string {
	role := r.node.Load().Role()
	if role.Role == contract.RoleMaster {
		return r.nodeID
	}
	return role.MasterID
}

// failedMessages asks the adapter, or the store if there is no adapter right now.
func (r *runner) failedMessages(ctx context.Context, store *failedstore.Store) ([]adapter.FailedMessage, error) {
	if a := r.engine.adapter.Load(); a != nil {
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
		MessageId: text(m.MessageID), Channel: m.Channel, Workflow: text(m.Workflow), ErrorStep: text(m.ErrorStep),
		Error:    text(redact.Shorten(m.Error, maxShownError)),
		Attempts: uint32(m.Attempts), Term: m.Term, Step: text(m.Step), PossibleDuplicate: m.PossibleDuplicate, Bytes: m.Bytes,
		Held: m.Held, Mirrored: m.Mirrored, ReceivedUnixNano: unixNano(m.Received), FailedUnixNano: unixNano(m.Failed.Failed),
		Source: text(redact.Shorten(m.Source, redact.MaxName)),
	}
	if folder, found := store.Folder(m.MessageID); found {
		out.Folder = folder
	}
	return out
}

// text makes a valid string for protobuf, which refuses any that is not UTF-8.
func text(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	return strings.ToValidUTF8(s, "\uFFFD")
}

func unixNano(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}

// showFailed returns a failed message from the store of this node.
func (r *runner) showFailed(ctx context.Context, request *controlv1.ShowFailedRequest) (*controlv1.ShowFailedResponse, error) {
	store, err := r.failedStore()
	if err != nil {
		return nil, err
	}
	var m adapter.FailedMessage
	if a := r.engine.adapter.Load(); a != nil {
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
	out := &controlv1.ShowFailedResponse{Message: failedProto(m, store), NodeId: r.nodeID}
	room := maxShown
	for _, p := range parts {
		part := &controlv1.MessagePart{Content: p.Content, Metadata: map[string]string{}}
		for key, value := range p.Metadata {
			part.Metadata[text(key)] = text(value)
		}
		if len(part.Content) > room {
			part.Content, out.Truncated = part.Content[:room], true
		}
		room -= len(part.Content)
		out.Parts = append(out.Parts, part)
	}
	return out, nil
}

// retryFailed sends a failed message through its workflow again, if this node is the master.
func (r *runner) retryFailed(ctx context.Context, request *controlv1.RetryFailedRequest) (*controlv1.RetryFailedResponse, error) {
	a, err := r.workingAdapter()
	if err != nil {
		return nil, err
	}
	r.noteOrder(request.Who, "failed retry "+shellWord(request.MessageId))
	if request.TimeoutNanos > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(request.TimeoutNanos))
		defer cancel()
	}
	outcome, err := a.RetryFailed(ctx, request.MessageId)
	if err != nil {
		return nil, failedError(err)
	}
	return &controlv1.RetryFailedResponse{Outcome: string(outcome.State), Error: text(outcome.Error)}, nil
}

// dropFailed deletes a failed message, if this node is the master.
func (r *runner) dropFailed(ctx context.Context, request *controlv1.DropFailedRequest) (*controlv1.DropFailedResponse, error) {
	a, err := r.workingAdapter()
	if err != nil {
		return nil, err
	}
	r.noteOrder(request.Who, "failed drop "+shellWord(request.MessageId))
	if err := a.DropFailed(ctx, request.MessageId); err != nil {
		return nil, failedError(err)
	}
	return &controlv1.DropFailedResponse{}, nil
}

// workingAdapter returns the adapter of the master. On another node the error is an *elsewhereError with the id of the master, if that is known.
func (r *runner) workingAdapter() (*adapter.Adapter, error) {
	if r.adapterConfig() == nil {
		return nil, errNoAdapter
	}
	a := r.engine.adapter.Load()
	if a != nil && r.node.Load().Status().Phase == host.PhaseRunning {
		return a, nil
	}
	if master := r.otherMaster(); master != "" {
		return nil, &elsewhereError{master}
	}
	return nil, status.Error(codes.FailedPrecondition, "only a master at work can do this, and this node is not one")
}

// failedError makes a gRPC status of an error of the engine.
func failedError(err error) error {
	switch {
	case errors.Is(err, adapter.ErrNoSuchFailed):
		return status.Error(codes.NotFound, err.Error()+"; bootstrap failed list shows those that there are")
	case errors.Is(err, adapter.ErrNotRunning):
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	return grpcError(err)
}
