package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/plugins/contract"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// successorWait is how long a handover waits for the node that it names, which a script may have started just before.
const successorWait = 8 * time.Second

// HandoverReason is the reason of a handover that an operator has asked for.
const HandoverReason = "asked for with bootstrap handover"

// electionHandler serves handover, pause, resume and members.
type electionHandler struct {
	*router
	cfg *config.Config
}

// Handover implements management.Source.
func (s *electionHandler) Handover(ctx context.Context, request *controlv1.HandoverRequest) (*controlv1.HandoverResponse, error) {
	if !request.OfMaster && s.uplink == nil {
		return s.handover(ctx, request)
	}
	return runOnMaster(ctx, s.router, strings.TrimSpace("handover "+request.To), request, s.handover)
}

// handover resigns the role of this node.
func (s *electionHandler) handover(ctx context.Context, request *controlv1.HandoverRequest) (_ *controlv1.HandoverResponse, err error) {
	if request.TimeoutNanos < 0 {
		return nil, status.Error(codes.InvalidArgument, "the timeout is negative")
	}
	if master := s.otherMaster(); request.OfMaster && s.node.HasElection() && master != "" {
		return nil, &notMasterError{master}
	}
	command := strings.TrimSpace("handover " + request.To)
	s.logCommand(request.Who, command)
	end, result := s.trail.Begin(ctx, change(request.Who, command)), ""
	defer func() { end(err == nil, cmp.Or(reasonOf(err), result)) }()
	if err := checkTerm(request.Term, s.term()); err != nil {
		return nil, err
	}
	done, err := s.node.Host().Handover(ctx, host.HandoverRequest{
		To: request.To, Wait: successorWait, Timeout: time.Duration(request.TimeoutNanos), Reason: HandoverReason,
	})
	if err != nil {
		return nil, grpcError(err)
	}
	result = fmt.Sprintf("%s leads in term %s", done.To, done.NewTerm)
	if done.UnfinishedCount > 0 {
		result += fmt.Sprintf("; %d messages were not finished", done.UnfinishedCount)
	}
	return &controlv1.HandoverResponse{
		Term: done.Term.Proto(), To: done.To, NewTerm: done.NewTerm.Proto(), DrainNanos: int64(done.Drain),
		TakeoverNanos: int64(done.Takeover), DeadlineMissed: done.Missed, Unfinished: done.Unfinished, Fate: done.Fate,
		UnfinishedCount: uint32(done.UnfinishedCount),
	}, nil
}

// AcceptLoss implements controlv1.ControlServiceServer.
func (s *electionHandler) AcceptLoss(ctx context.Context, request *controlv1.AcceptLossRequest) (_ *controlv1.AcceptLossResponse, err error) {
	if _, err := s.failover(); err != nil {
		return nil, err
	}
	defer s.audit(ctx, change(request.Who, "accept-loss"))(&err)
	if generations := s.node.Host().Generations(); generations.Record().Superseded() {
		s.logCommand(request.Who, "accept-loss")
		if err := generations.Reclaim(); err != nil {
			return nil, grpcError(err)
		}
		return &controlv1.AcceptLossResponse{Reclaimed: true}, nil
	}
	if own := s.node.OwnStatus(ctx); own.GetMirror().GetDamaged() && !own.CanLead && own.MasterId == "" {
		s.logCommand(request.Who, "accept-loss")
		return s.abandonMirror()
	}
	lostMirror := s.node.AcceptMirrorLoss()
	if abandoned, err := s.node.AbandonBackup(ctx); err != nil {
		return nil, grpcError(err)
	} else if abandoned {
		s.logCommand(request.Who, "accept-loss")
		if _, err := s.suspendCounters(ctx); err != nil && !errors.Is(err, ErrNoAdapter) {
			s.log.Warn("the counters of next_number were not suspended; if you use any, raise them now with bootstrap counter raise", "error", err)
		}
		return &controlv1.AcceptLossResponse{BackupAbandoned: true}, nil
	}
	has, end, err := s.node.Host().AcceptLoss(ctx)
	if err != nil && lostMirror { // no program waits to be promoted
		s.logCommand(request.Who, "accept-loss")
		return &controlv1.AcceptLossResponse{MirrorLossAccepted: true}, nil
	}
	if err != nil {
		return nil, grpcError(err)
	}
	s.logCommand(request.Who, "accept-loss")
	return &controlv1.AcceptLossResponse{Position: has, LastKnownPosition: end}, nil
}

// abandonMirror lets the node lead with an empty mirror from its next start. The damaged one is kept, under the name of an earlier one.
func (s *electionHandler) abandonMirror() (*controlv1.AcceptLossResponse, error) {
	damaged := filepath.Join(s.cfg.DataDir, "mirror", "damaged")
	if err := os.Rename(damaged, damaged+time.Now().UTC().Format("-20060102T150405")); err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "%v; restart the node", err)
	}
	return &controlv1.AcceptLossResponse{MirrorAbandoned: true}, nil
}

// Pause implements management.Source. The election plugin broadcasts the pause; this node logs the operator's name.
func (s *electionHandler) Pause(ctx context.Context, request *controlv1.PauseRequest) (_ *controlv1.PauseResponse, err error) {
	command := "resume"
	if request.On {
		command = "pause"
	}
	if s.uplink != nil {
		return fromWorker[*controlv1.PauseResponse](ctx, s.router, command, request)
	}
	failover, err := s.failover()
	if err != nil {
		return nil, err
	}
	defer s.audit(ctx, change(request.Who, command))(&err)
	if err := checkTerm(request.Term, s.term()); err != nil {
		return nil, err
	}
	if err := failover.Pause(ctx, request.On); err != nil {
		return nil, grpcError(err)
	}
	s.logCommand(request.Who, command)
	if request.On {
		s.log.Warn("THE CLUSTER IS PAUSED: nobody is promoted, whatever happens, until bootstrap resume", "by", s.nodeID)
	} else {
		s.log.Warn("the pause of the cluster has ended: who can lead may be promoted", "by", s.nodeID)
	}
	election, err := waitUntilConfirmed(ctx, failover, s.cfg.FailoverDelay)
	if err != nil {
		return nil, status.Errorf(codes.Unknown, "the change was sent to the cluster, but it is not known which nodes received it: %v", err)
	}
	answer := &controlv1.PauseResponse{Paused: election.Paused, Unconfirmed: election.Proto().PauseUnconfirmed}
	if election.Paused {
		answer.PausedBy = election.PausedBy
	}
	return answer, nil
}

// waitUntilConfirmed waits until all nodes have confirmed a pause or its end, at most for two delays: a node that misses one datagram
// receives the next one a delay later.
func waitUntilConfirmed(ctx context.Context, failover contract.Failover, delay time.Duration) (contract.ElectionStatus, error) {
	deadline := time.NewTimer(2 * delay)
	defer deadline.Stop()
	poll := time.NewTicker(max(delay/50, time.Millisecond))
	defer poll.Stop()
	for late := false; ; {
		s, err := failover.Status(ctx)
		if err != nil || len(s.Unconfirmed) == 0 || late {
			return s, err
		}
		select {
		case <-poll.C:
		case <-deadline.C:
			late = true
		case <-ctx.Done():
			return s, context.Cause(ctx)
		}
	}
}

// ChangeMembers implements management.Source.
func (s *electionHandler) ChangeMembers(ctx context.Context, request *controlv1.ChangeMembersRequest) (_ *controlv1.ChangeMembersResponse, err error) {
	if request.Recover {
		return s.recoverVoters(ctx, request.Who)
	}
	if request.Add == "" && request.Remove == "" {
		return nil, status.Error(codes.InvalidArgument, "name a node to add or to remove")
	}
	failover, err := s.failover()
	if err != nil {
		return nil, err
	}
	switch role := s.node.Host().Role(); {
	case role.Role == contract.RoleMaster:
	case role.MasterID == "":
		return nil, status.Error(codes.FailedPrecondition, "only a master can change the voters, and no master is known")
	default:
		return nil, status.Errorf(codes.FailedPrecondition, "only the master can change the voters, and that is %s; ask there", role.MasterID)
	}
	defer s.audit(ctx, change(request.Who, membersCommand(request)))(&err)
	voters, err := failover.ChangeMembers(ctx, contract.MembersChange{Remove: request.Remove, Add: request.Add})
	if err != nil {
		return nil, grpcError(err)
	}
	s.log.Warn("the voters have been changed", "removed", request.Remove, "added", request.Add, "voters", strings.Join(voters, " "))
	return &controlv1.ChangeMembersResponse{Voters: voters}, nil
}

// recoverVoters ends this node's wait for a majority of the learned voters.
func (s *electionHandler) recoverVoters(ctx context.Context, who string) (_ *controlv1.ChangeMembersResponse, err error) {
	failover, err := s.failover()
	if err != nil {
		return nil, err
	}
	election, err := failover.Status(ctx)
	if err != nil {
		return nil, grpcError(err)
	}
	if election.Quorum == nil {
		return nil, status.Error(codes.FailedPrecondition, "nothing was changed: this node needs no majority of voters")
	}
	defer s.audit(ctx, change(who, "members recover"))(&err)
	if _, err := failover.ChangeMembers(ctx, contract.MembersChange{Recover: true}); err != nil {
		return nil, grpcError(err)
	}
	s.log.Warn("the list of voters has been emptied, and this node may lead without a majority", "by", who)
	return &controlv1.ChangeMembersResponse{}, nil
}

func membersCommand(request *controlv1.ChangeMembersRequest) string {
	switch {
	case request.Remove == "":
		return "members add " + request.Add
	case request.Add == "":
		return "members remove " + request.Remove
	}
	return "members replace " + request.Remove + " " + request.Add
}

// failover returns the election's plugin.
func (s *electionHandler) failover() (contract.Failover, error) {
	if s.uplink != nil {
		return nil, status.Error(codes.FailedPrecondition, "this node is a worker, and takes no part in the election; run this on the master")
	}
	if !s.node.HasElection() {
		return nil, status.Error(codes.FailedPrecondition, "this node runs without failover")
	}
	failover, up := s.node.Host().Failover()
	if !up {
		return nil, status.Error(codes.FailedPrecondition, "the election plugin is down; try again when it has been restarted")
	}
	return failover, nil
}
