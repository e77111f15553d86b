// Package control implements the commands that operators send to a running node. Package management receives them on the control socket
// and over HTTP; this package runs them, or forwards them to the master.
//
// A new command needs an rpc in control.proto, a method of Service, and a subcommand in package cli. To make it forwardable, also add its
// request and response to ForwardedRequest and ForwardedResponse in control.proto, and call runOnMaster in the method.
package control

import (
	"cmp"
	"context"
	"log/slog"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/failedstore"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/bootstrap/history"
	"github.com/understudy-ha/understudy/bootstrap/management"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/plugins/contract"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// Node is the running node. Until Starting returns "", only OwnStatus may be called as well.
type Node interface {
	// Starting returns what the node is waiting for, or "" when it is up.
	Starting() string
	// OwnStatus returns the status of this node alone. It returns promptly even if a plugin hangs.
	OwnStatus(ctx context.Context) *controlv1.StatusResponse
	Probe() management.Probe
	// ExchangeHealth takes the health report of another node, and returns this node's.
	ExchangeHealth(report []byte) ([]byte, error)
	Host() *host.Node
	// HasElection reports whether a plugin holds an election.
	HasElection() bool
	// RoleChanges returns the newest reports of changes of role, the oldest of them first.
	RoleChanges(most int) ([]host.Change, error)
	RestartPlugin(ctx context.Context, request *controlv1.RestartPluginRequest) (*controlv1.RestartPluginResponse, error)
	Aspects(ctx context.Context, request *controlv1.AspectsRequest) (*controlv1.AspectsResponse, error)
}

// Engine is the node's message engine.
type Engine interface {
	// Config returns the adapter file in use, or nil if the node has no adapter.
	Config() *spec.Config
	// Adapter returns the adapter that was built last, or nil.
	Adapter() *adapter.Adapter
	// FailedStore returns this node's store of failed messages, or ErrNoAdapter.
	FailedStore() (*failedstore.Store, error)
	Reload(ctx context.Context, request *controlv1.ReloadRequest) (*controlv1.ReloadResponse, error)
}

// ErrNoAdapter is returned by a witness, and by a node whose workload is a program.
var ErrNoAdapter = status.Error(codes.FailedPrecondition, "this node has no adapter, so neither workflows nor messages")

// Service runs the commands of one node. It is safe for concurrent use.
type Service struct {
	// With this base, an rpc without a method is a compile error.
	controlv1.UnsafeControlServiceServer

	nodeID string
	cfg    *config.Config
	node   Node
	engine Engine
	log    *slog.Logger
	// history is nil if the node keeps none.
	history *history.History
	// uplink is nil unless the node is a worker.
	uplink Uplink
	shares shares

	offers    offers
	adoptions adoptions
}

var _ management.HTTPSource = (*Service)(nil)

// New returns the Service of a node.
func New(nodeID string, cfg *config.Config, node Node, engine Engine, log *slog.Logger) *Service {
	return &Service{nodeID: nodeID, cfg: cfg, node: node, engine: engine, log: log}
}

// Starting implements management.Source.
func (s *Service) Starting() string { return s.node.Starting() }

// Probe implements management.HTTPSource.
func (s *Service) Probe() management.Probe { return s.node.Probe() }

// RestartPlugin implements management.Source.
func (s *Service) RestartPlugin(ctx context.Context, request *controlv1.RestartPluginRequest) (*controlv1.RestartPluginResponse, error) {
	return s.node.RestartPlugin(ctx, request)
}

// Aspects implements management.Source.
func (s *Service) Aspects(ctx context.Context, request *controlv1.AspectsRequest) (*controlv1.AspectsResponse, error) {
	return s.node.Aspects(ctx, request)
}

// logCommand logs a change that an operator has requested. command is the equivalent command line.
func (s *Service) logCommand(who, command string) {
	s.log.Info("an operator asks for a change", "command", command, "by", cmp.Or(Text(who), "an unnamed operator"))
}

// otherMaster returns the id of the master if that is another node, and "" if it is this one or not known.
func (s *Service) otherMaster() string {
	if s.uplink != nil {
		return s.uplink.Master()
	}
	if role := s.node.Host().Role(); role.Role != contract.RoleMaster {
		return role.MasterID
	}
	return ""
}

// masterID returns the id of the master, or "" if it is unknown. A master that is starting or draining returns its own id.
func (s *Service) masterID() string {
	if s.node.Host().Role().Role == contract.RoleMaster {
		return s.nodeID
	}
	return s.otherMaster()
}

// workingAdapter returns the adapter of the master. On another node the error is an *notMasterError with the id of the master, if that is known.
func (s *Service) workingAdapter() (*adapter.Adapter, error) {
	if s.engine.Config() == nil {
		return nil, ErrNoAdapter
	}
	a := s.engine.Adapter()
	if a != nil && s.node.Host().Status().Phase == host.PhaseRunning {
		return a, nil
	}
	if master := s.otherMaster(); master != "" {
		return nil, &notMasterError{master}
	}
	return nil, status.Error(codes.FailedPrecondition, "only a master at work can do this, and this node is not one")
}
