package control

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/bootstrap/role/supervisor"
	"github.com/understudy-ha/understudy/internal/wait"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// Program is a supervisor.Workload or a supervisor.Warm.
type Program interface {
	Suspend(timeout time.Duration)
	Resume()
	Suspended() bool
	Status() supervisor.Status
}

// programHandler serves bootstrap program.
type programHandler struct {
	*router
	stopTimeout time.Duration
	// switching is held until the supervisor has acted on a command, so that a state is never that of the command before.
	switching sync.Mutex
}

// ProgramTimeout bounds ControlProgram. The demotion and the stop may each take stopTimeout.
func ProgramTimeout(stopTimeout time.Duration) time.Duration {
	return 2*stopTimeout + supervisor.ResumeTimeout + time.Minute
}

// ControlProgram implements management.Source.
func (s *programHandler) ControlProgram(ctx context.Context, request *controlv1.ControlProgramRequest) (*controlv1.ControlProgramResponse, error) {
	if !slices.Contains([]string{"stop", "start", "restart"}, request.Action) {
		return nil, status.Errorf(codes.InvalidArgument, "the action is %.40q; want stop, start or restart", request.Action)
	}
	if request.OfMaster {
		return runOnMaster(ctx, s.router, "program "+request.Action, request, s.controlProgram)
	}
	return s.controlProgram(ctx, request)
}

func (s *programHandler) controlProgram(ctx context.Context, request *controlv1.ControlProgramRequest) (_ *controlv1.ControlProgramResponse, err error) {
	program, cfg := s.node.Program()
	master, works := s.otherMaster(), s.works()
	needsMaster := request.OfMaster || program != nil && !cfg.Warm.Enabled()
	switch {
	case needsMaster && master != "":
		return nil, &notMasterError{master}
	case program == nil:
		return nil, status.Error(codes.FailedPrecondition, "this node has no program; workload.command sets one")
	case !works && (needsMaster || s.node.Host().Works()):
		return nil, status.Error(codes.FailedPrecondition, "only a master at work can do this, and this node is not one")
	}
	stops, starts := request.Action != "start", request.Action != "stop"
	if _, err := cfg.Find(); err != nil && starts { // a failed start would move the role
		return nil, status.Error(codes.FailedPrecondition, Text("nothing was changed: "+err.Error()))
	}
	s.logCommand(request.Who, "program "+request.Action)
	defer s.audit(ctx, change(request.Who, "program "+request.Action))(&err)
	if err := checkTerm(request.Term, s.term()); err != nil {
		return nil, err
	}

	// A restart continues if the caller disconnects.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ProgramTimeout(s.stopTimeout))
	defer cancel()
	watch := programWatch{program: program, onMaster: works, works: s.works}
	err = s.switchProgram(ctx, watch, stops, starts)
	if err == nil && starts {
		err = watch.await(ctx, watch.hasStarted)
	}
	if err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "%s; see the log of %s", Text(err.Error()), s.nodeID)
	}
	return &controlv1.ControlProgramResponse{NodeId: s.nodeID, Program: s.node.OwnStatus(ctx).Program}, nil
}

func (s *programHandler) works() bool { return s.node.Host().Phase() == host.PhaseRunning }

func (s *programHandler) switchProgram(ctx context.Context, watch programWatch, stops, starts bool) error {
	s.switching.Lock()
	defer s.switching.Unlock()
	if stops || watch.program.Status().PID == 0 { // a start also runs a program that has finished, or waits for its restart
		s.node.Host().BeginMaintenance()
		watch.program.Suspend(s.stopTimeout)
		err := watch.await(ctx, func(now supervisor.Status) (bool, error) { return now.State == supervisor.StateSuspended, nil })
		if !starts {
			return err
		}
	}
	// A restart leaves no program suspended, even if the stop was interrupted. The next wait then reports the same error.
	watch.program.Resume()
	s.node.Host().EndMaintenance(supervisor.ResumeTimeout)
	return watch.await(ctx, func(now supervisor.Status) (bool, error) { return now.State != supervisor.StateSuspended, nil })
}

// programWatch follows the state of a program during one command.
type programWatch struct {
	program Program
	// onMaster is the result of works when the command began.
	onMaster bool
	works    func() bool
}

func (w programWatch) await(ctx context.Context, reached func(supervisor.Status) (bool, error)) error {
	for ctx.Err() == nil {
		if w.onMaster && !w.works() {
			return errors.New("the node has given up the master role meanwhile")
		}
		if done, err := reached(w.program.Status()); done || err != nil {
			return err
		}
		wait.Sleep(ctx, 20*time.Millisecond)
	}
	return fmt.Errorf("the command has timed out, and the program is %s", w.program.Status().State)
}

func (w programWatch) hasStarted(now supervisor.Status) (bool, error) {
	if w.program.Suspended() {
		return false, errors.New("another command has stopped the program")
	}
	switch now.State {
	case supervisor.StateRunning, supervisor.StatePromoted, supervisor.StateFinished:
		return true, nil
	case supervisor.StateReady:
		return !w.onMaster, nil
	case supervisor.StateRestarting, supervisor.StateFailed:
		return false, errors.New("the program has exited after its start")
	default:
		return false, nil
	}
}
