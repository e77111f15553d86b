package control

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/management"
	"github.com/understudy-ha/understudy/plugins/contract"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// The master does not assign the work of workflows with nodes: all; their broker does. Each node reports its share to the master, gets the
// operator's orders in return, and hands over the messages that fail.

// ShareInterval is the time between two reports of a node.
const ShareInterval = time.Second

// Uplink is a worker's connection to the master.
type Uplink interface {
	// Master returns the id of the master, or "" if it is not known.
	Master() string
	Ask(ctx context.Context, request []byte) ([]byte, error)
}

var _ management.WorkerRelay = (*Service)(nil)

// UseUplink makes the node a worker. It is called before any command.
func (s *Service) UseUplink(uplink Uplink) { s.uplink = uplink }

// ask sends an encoded request to another node. A worker can only ask the master.
func (s *Service) ask(ctx context.Context, node string, request []byte) ([]byte, error) {
	if s.uplink != nil {
		return s.uplink.Ask(ctx, request)
	}
	return s.node.Host().Mirror().Ask(ctx, node, request)
}

// fromWorker sends an operator's command from a worker to the master. command is the equivalent command line.
func fromWorker[A proto.Message](ctx context.Context, s *Service, command string, request proto.Message) (answer A, err error) {
	response, err := s.forward(ctx, "", request)
	switch {
	case ctx.Err() != nil:
		return answer, status.FromContextError(ctx.Err()).Err()
	case err != nil:
		return answer, status.Errorf(codes.FailedPrecondition, "this node is a worker, and no master has answered it; run on a node that is not a "+
			"worker: bootstrap %s (%s)", command, Text(err.Error()))
	case response.Code != 0:
		return answer, status.Error(codes.Code(response.Code), response.Error)
	}
	answer, _ = unwrap(response).(A)
	return answer, nil
}

// ServeWorker implements management.WorkerRelay.
func (s *Service) ServeWorker(ctx context.Context, worker string, request []byte) ([]byte, error) {
	switch master := s.otherMaster(); {
	case s.uplink != nil:
		return nil, errors.New(s.nodeID + " is a worker too; worker.join must name nodes that take part in the election")
	case master != "":
		return s.ask(ctx, master, request)
	case s.node.HasElection() && s.masterID() == "":
		return nil, errors.New(s.nodeID + " finds no master")
	}
	return s.ServeNode(ctx, Text(worker), request), nil
}

// toMaster calls do, or sends the request to the master if that is another node. It is runOnMaster for requests that no operator makes.
func toMaster[Q, A proto.Message](ctx context.Context, s *Service, request Q, do func(context.Context, Q) (A, error)) (A, error) {
	if master := s.otherMaster(); master != "" || s.uplink != nil {
		return askNode[A](ctx, s, master, request)
	}
	return do(ctx, request)
}

// Shares returns the nodes that have lately reported to this one.
func (s *Service) Shares() []*controlv1.Share { return s.shares.list() }

// sharesOfMaster returns the nodes that have lately reported to the master, or nil if it does not answer.
func (s *Service) sharesOfMaster(ctx context.Context) []*controlv1.Share {
	if s.otherMaster() == "" {
		return s.Shares()
	}
	master, _ := askMaster[*controlv1.StatusResponse](ctx, s, &controlv1.StatusRequest{})
	return master.GetShares()
}

// ReportShare sends this node's share to the master, which may be this node.
func (s *Service) ReportShare(ctx context.Context, request *controlv1.ReportShareRequest) (*controlv1.ReportShareResponse, error) {
	return toMaster(ctx, s, request, s.recordShare)
}

func (s *Service) recordShare(_ context.Context, request *controlv1.ReportShareRequest) (*controlv1.ReportShareResponse, error) {
	a, err := s.workingAdapter()
	if err != nil {
		return nil, err
	}
	if request.GetShare().GetNodeId() == "" {
		return nil, status.Error(codes.InvalidArgument, "the report names no node")
	}
	s.shares.record(request)
	cfg := s.engine.Config()
	orders, shared := &controlv1.ReportShareResponse{MasterId: s.nodeID, AdapterDigest: cfg.Digest, Stopped: a.Stopped()}, cfg.OnAllNodes()
	// A node with another file must not run a workflow that the master has removed, or runs alone.
	for _, w := range request.GetShare().GetWorkflows() {
		if !slices.Contains(shared, w.Id) && !slices.Contains(orders.Stopped, w.Id) {
			orders.Stopped = append(orders.Stopped, w.Id)
		}
	}
	return orders, nil
}

// HandOver gives the master a message that has failed in a workflow with nodes: all. It implements adapter.HandOver.
func (s *Service) HandOver(ctx context.Context, f ports.Failed) error {
	if len(f.Payload) > contract.MaxPayload {
		return fmt.Errorf("it has %d bytes, and at most %d can be sent to the master", len(f.Payload), contract.MaxPayload)
	}
	ctx, cancel := context.WithTimeout(ctx, offerTimeout)
	defer cancel()
	_, err := toMaster(ctx, s, &controlv1.AdoptFailedRequest{
		FromAllNodes: true, Payload: f.Payload, Receipt: []byte(f.Receipt),
		Message: &controlv1.FailedMessage{
			MessageId: f.MessageID, Channel: f.Channel, Workflow: f.Workflow, ErrorStep: f.ErrorStep, Error: Text(f.Error), Attempts: uint32(f.Attempts),
			ReceivedUnixNano: unixNano(f.Received), FailedUnixNano: unixNano(f.Failed),
		},
	}, s.adoptFromAllNodes)
	if err != nil {
		return errors.New("hand it to the master: " + status.Convert(err).Message())
	}
	return nil
}

func (s *Service) adoptFromAllNodes(ctx context.Context, request *controlv1.AdoptFailedRequest) (*controlv1.AdoptFailedResponse, error) {
	a, err := s.workingAdapter()
	if err != nil {
		return nil, err
	}
	if id := request.GetMessage().GetMessageId(); id == "" || ports.IsMark(id) {
		return nil, status.Error(codes.Aborted, "the message has no valid id")
	}
	if err := a.Adopt(ctx, offered(request)); err != nil {
		return nil, status.Error(codes.Aborted, Text(err.Error()))
	}
	return &controlv1.AdoptFailedResponse{}, nil
}
