package control

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/management"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/contract"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// The master does not assign the work of workflows with nodes: all; their broker does. Each node reports its share to the master, gets the
// operator's orders in return, and hands over the messages that fail.

const (
	// ShareInterval is the time between two reports of a node.
	ShareInterval = time.Second
	// shareLifetime is how long the master lists a node after its last report.
	shareLifetime = 10 * ShareInterval
)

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

// shares has the last report of each node. It is safe for concurrent use.
type shares struct {
	mu     sync.Mutex
	byNode map[string]reportedShare
}

type reportedShare struct {
	share *controlv1.Share
	at    time.Time
}

func (s *shares) record(request *controlv1.ReportShareRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byNode == nil {
		s.byNode = map[string]reportedShare{}
	}
	if node := request.GetShare().GetNodeId(); request.Leaving {
		delete(s.byNode, node)
	} else {
		s.byNode[node] = reportedShare{request.Share, time.Now()}
	}
}

// list returns the recent reports, sorted by node.
func (s *shares) list() (list []*controlv1.Share) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.byNode, func(_ string, r reportedShare) bool { return time.Since(r.at) > shareLifetime })
	for _, node := range slices.Sorted(maps.Keys(s.byNode)) {
		list = append(list, s.byNode[node].share)
	}
	return list
}

// await waits until each node that reports has stopped or started these workflows. It fails for a node that stops reporting meanwhile,
// which may still be working.
func (s *shares) await(ctx context.Context, workflows []adapter.WorkflowStatus, stopped bool) error {
	lags := func(w *controlv1.SharedWorkflow) bool {
		named := slices.ContainsFunc(workflows, func(changed adapter.WorkflowStatus) bool { return changed.ID == w.Id })
		return named && w.State != "" && stopped != (w.State == adapter.StateStopped.String())
	}
	for deadline := time.Now().Add(shareLifetime / 2); ; {
		var pending, silent []string
		s.mu.Lock()
		for _, node := range slices.Sorted(maps.Keys(s.byNode)) {
			if r := s.byNode[node]; slices.ContainsFunc(r.share.GetWorkflows(), lags) {
				if pending = append(pending, node); time.Since(r.at) > shareLifetime/2 {
					silent = append(silent, node)
				}
			}
		}
		s.mu.Unlock()
		if len(pending) == 0 {
			return nil
		}
		if len(silent) == len(pending) && time.Now().After(deadline) || !wait.Sleep(ctx, ShareInterval/10) {
			return fmt.Errorf("the order is recorded, but %s did not confirm it; a node follows when it reaches the master, and bootstrap status "+
				"shows the state on each", strings.Join(pending, ", "))
		}
	}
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
