package control

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/audit"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/internal/logid"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/contract"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// Only the master can run some commands. A standby forwards them over the connection between the mirrors, which is authenticated by the
// cluster's keys. Without keys, the error tells the operator which command to run on which node.

// router decides where a command runs, and connects the handlers with this node and with the others.
type router struct {
	nodeID string
	node   Node
	engine Engine
	log    *slog.Logger
	trail  *audit.Trail
	// uplink is nil unless the node is a worker.
	uplink Uplink
	// hasAdopted is set when another node has brought a failed message, which may have an edit that completeAudit has not found.
	hasAdopted atomic.Bool
}

// notMasterError reports that another node is the master.
type notMasterError struct{ master string }

func (e *notMasterError) Error() string {
	return "only the master can do this, and that is " + e.master + "; ask there"
}

// GRPCStatus converts the error for gRPC.
func (e *notMasterError) GRPCStatus() *status.Status {
	return status.New(codes.FailedPrecondition, e.Error())
}

// runOnMaster calls do, or forwards the request if another node is the master. command is what an operator would run on the master, for the
// error message.
func runOnMaster[Q, A proto.Message](ctx context.Context, s *router, command string, request Q, do func(context.Context, Q) (A, error)) (A, error) {
	if s.uplink != nil {
		return fromWorker[A](ctx, s, command, request)
	}
	answer, err := do(ctx, request)
	var notMaster *notMasterError
	if !errors.As(err, &notMaster) || isForwarded(ctx) {
		return answer, err
	}
	var none A
	response, err := s.forwardCommand(ctx, notMaster.master, request)
	switch {
	case ctx.Err() != nil:
		return none, status.FromContextError(ctx.Err()).Err()
	case errors.Is(err, errAnswerLost):
		return none, unknownOutcome("%s", Text(err.Error()))
	case isChanged(err):
		return none, status.Error(codes.Aborted, err.Error())
	case err != nil:
		return none, status.Errorf(codes.FailedPrecondition,
			"only the master can do this, and that is %s; run there: bootstrap %s (it cannot be asked from here: %v); "+
				"if that node is down, repeat the command after the takeover", notMaster.master, command, err)
	case response.Code != 0:
		return none, status.Errorf(codes.Code(response.Code), "%s, the master, reports: %s", notMaster.master, response.Error)
	}
	answer, _ = unwrap(response).(A)
	return answer, nil
}

// askNode sends a request to another node. The answer is nil if its type is not the expected one.
func askNode[A proto.Message](ctx context.Context, s *router, node string, request proto.Message) (answer A, err error) {
	response, err := s.forward(ctx, node, request)
	switch {
	case err != nil:
		return answer, err
	case response.Code != 0:
		return answer, status.Error(codes.Code(response.Code), response.Error)
	}
	answer, _ = unwrap(response).(A)
	return answer, nil
}

// askMaster sends a request to the master. ok is false if no other node is the master, or if the request fails.
func askMaster[A proto.Message](ctx context.Context, s *router, request proto.Message) (answer A, ok bool) {
	return askWhileMaster(ctx, forwardTimeout, s.otherMaster, func(ctx context.Context, master string) (A, error) {
		return askNode[A](ctx, s, master, request)
	})
}

// askWhileMaster calls ask with the id of the master. It waits for a slow master until the timeout, but not for one that has lost its role.
func askWhileMaster[A any](ctx context.Context, timeout time.Duration, otherMaster func() string,
	ask func(ctx context.Context, master string) (A, error),
) (answer A, ok bool) {
	master := otherMaster()
	if master == "" {
		return answer, false
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	watching.Go(func() {
		for wait.Sleep(ctx, time.Second) {
			if otherMaster() != master {
				cancel()
			}
		}
	})
	answer, err := ask(ctx, master)
	return answer, err == nil
}

// forward sends a request to another node and returns its answer.
func (s *router) forward(ctx context.Context, node string, request proto.Message) (*controlv1.ForwardedResponse, error) {
	return s.forwardAs(ctx, 0, node, request)
}

// forwardAs is forward with the key of a change, or with 0.
func (s *router) forwardAs(ctx context.Context, key uint64, node string, request proto.Message) (*controlv1.ForwardedResponse, error) {
	if isForwarded(ctx) {
		return nil, errors.New("a forwarded request is not forwarded again")
	}
	forwarded := &controlv1.ForwardedRequest{Generation: s.node.Host().Generations().Stamp(), RequestKey: key}
	wrap(forwarded, request)
	question, err := proto.Marshal(forwarded)
	if err != nil {
		return nil, err
	}
	reply, err := s.ask(ctx, node, question)
	if err != nil {
		return nil, err
	}
	response := &controlv1.ForwardedResponse{}
	return response, proto.Unmarshal(reply, response)
}

// wrap puts a message into an envelope, which has one field for each type of message that it can carry.
func wrap(envelope, content proto.Message) {
	e, c := envelope.ProtoReflect(), content.ProtoReflect()
	fields := e.Descriptor().Oneofs().Get(0).Fields()
	for i := range fields.Len() {
		if field := fields.Get(i); field.Message().FullName() == c.Descriptor().FullName() {
			e.Set(field, protoreflect.ValueOfMessage(c))
			return
		}
	}
}

// unwrap returns the message in an envelope; nil if this build does not know its type.
func unwrap(envelope proto.Message) proto.Message {
	e := envelope.ProtoReflect()
	field := e.WhichOneof(e.Descriptor().Oneofs().Get(0))
	if field == nil {
		return nil
	}
	return e.Get(field).Message().Interface()
}

// forwardTimeout is how long a node waits for the master's list before it answers with its own.
const forwardTimeout = 3 * time.Second

// list is a list of messages. It is complete only if it comes from a running master.
type list interface {
	comparable
	GetMaster() bool
	GetMasterId() string
}

// listOfMaster returns the master's list in place of that of the node id, if another node is the master and answers.
func listOfMaster[L list](ctx context.Context, id string, own L, ask func(ctx context.Context, master string) (L, error)) L {
	master := own.GetMasterId()
	if own.GetMaster() || master == "" || master == id {
		return own
	}
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	var none L
	theirs, err := ask(ctx, master)
	if err != nil || theirs == none || !theirs.GetMaster() && theirs.GetMasterId() != master { // the last: it begins or ends its work
		return own
	}
	return theirs
}

// logCommand logs a change that an operator has requested. command is the equivalent command line.
func (s *router) logCommand(who, command string) {
	s.log.Info("an operator asks for a change", "command", command, "by", cmp.Or(Text(who), "an unnamed operator"))
}

// loggedID returns a message id for the command of logCommand.
func loggedID(id string) string { return ShellWord(logid.Of(id)) }

// otherMaster returns the id of the master if that is another node, and "" if it is this one or not known.
func (s *router) otherMaster() string {
	if s.uplink != nil {
		return s.uplink.Master()
	}
	if role := s.node.Host().Role(); role.Role != contract.RoleMaster {
		return role.MasterID
	}
	return ""
}

// masterID returns the id of the master, or "" if it is unknown. A master that is starting or draining returns its own id.
func (s *router) masterID() string {
	if s.node.Host().Role().Role == contract.RoleMaster {
		return s.nodeID
	}
	return s.otherMaster()
}

// workingAdapter returns the adapter of the master. On another node the error is an *notMasterError with the id of the master, if that is known.
func (s *router) workingAdapter() (*adapter.Adapter, error) {
	if s.engine.Config() == nil {
		return nil, ErrNoAdapter
	}
	a := s.engine.Adapter()
	if a != nil && s.node.Host().Phase() == host.PhaseRunning {
		return a, nil
	}
	if master := s.otherMaster(); master != "" {
		return nil, &notMasterError{master}
	}
	return nil, status.Error(codes.FailedPrecondition, "only a master at work can do this, and this node is not one")
}

// Uplink is a worker's connection to the master.
type Uplink interface {
	// MayErase reports whether the cluster accepts the erasures of this worker.
	MayErase() bool
	// Master returns the id of the master, or "" if it is not known.
	Master() string
	Ask(ctx context.Context, request []byte) ([]byte, error)
}

// UseUplink makes the node a worker. It is called before any command.
func (s *router) UseUplink(uplink Uplink) { s.uplink = uplink }

// ask sends an encoded request to another node. A worker can only ask the master.
func (s *router) ask(ctx context.Context, node string, request []byte) ([]byte, error) {
	if s.uplink != nil {
		return s.uplink.Ask(ctx, request)
	}
	return s.node.Host().Mirror().Ask(ctx, node, request)
}

// fromWorker sends an operator's command from a worker to the master. command is the equivalent command line.
func fromWorker[A proto.Message](ctx context.Context, s *router, command string, request proto.Message) (answer A, err error) {
	response, err := s.forwardCommand(ctx, "", request)
	switch {
	case ctx.Err() != nil:
		return answer, status.FromContextError(ctx.Err()).Err()
	case errors.Is(err, errAnswerLost):
		return answer, unknownOutcome("%s", Text(err.Error()))
	case isChanged(err):
		return answer, status.Error(codes.Aborted, err.Error())
	case err != nil:
		return answer, status.Errorf(codes.FailedPrecondition, "this node is a worker, and no master has answered it; run on a node that is not a "+
			"worker: bootstrap %s (%s)", command, Text(err.Error()))
	case response.Code != 0:
		return answer, status.Error(codes.Code(response.Code), response.Error)
	}
	answer, _ = unwrap(response).(A)
	return answer, nil
}

// toMaster calls do, or sends the request to the master if that is another node. It is runOnMaster for requests that no operator makes.
func toMaster[Q, A proto.Message](ctx context.Context, s *router, request Q, do func(context.Context, Q) (A, error)) (A, error) {
	if master := s.otherMaster(); master != "" || s.uplink != nil {
		return askNode[A](ctx, s, master, request)
	}
	return do(ctx, request)
}
