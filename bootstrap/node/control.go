package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/host"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/contract"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// noteOrder logs a change that an operator has asked for, before it is made: command is what does the same on the command line.
func (r *runner) noteOrder(who, command string) {
	r.log.Info("an operator asks for a change", "command", command, "by", cmp.Or(text(who), "somebody who gives no name"))
}

// handover does it on this node.
func (r *runner) handover(ctx context.Context, request *controlv1.HandoverRequest) (*controlv1.HandoverResponse, error) {
	if request.TimeoutNanos < 0 {
		return nil, status.Error(codes.InvalidArgument, "the timeout is negative")
	}
	if master := r.otherMaster(); request.OfMaster && r.gated && master != "" {
		return nil, &elsewhereError{master}
	}
	r.noteOrder(request.Who, strings.TrimSpace("handover "+request.To))
	done, err := r.node.Load().Handover(ctx, host.HandoverRequest{
		To: request.To, Timeout: time.Duration(request.TimeoutNanos), Reason: "asked for with bootstrap handover",
	})
	if err != nil {
		return nil, grpcError(err)
	}
	return &controlv1.HandoverResponse{
		Term: done.Term.Proto(), To: done.To, NewTerm: done.NewTerm.Proto(), DrainNanos: int64(done.Drain),
		TakeoverNanos: int64(done.Takeover), DeadlineMissed: done.Missed, Unfinished: done.Unfinished, Fate: done.Fate,
	}, nil
}

// Pause implements management.Source. The whole cluster hears of it from the plugin; this node's log names the operator.
func (r *runner) Pause(ctx context.Context, request *controlv1.PauseRequest) (*controlv1.PauseResponse, error) {
	failover, err := r.failover()
	if err != nil {
		return nil, err
	}
	if err := failover.Pause(ctx, request.On); err != nil {
		return nil, grpcError(err)
	}
	command := "resume"
	if request.On {
		command = "pause"
	}
	r.noteOrder(request.Who, command)
	if request.On {
		r.log.Warn("THE CLUSTER IS PAUSED: nobody is promoted, whatever happens, until bootstrap resume", "by", r.nodeID)
	} else {
		r.log.Warn("the pause of the cluster has ended: who can lead may be promoted", "by", r.nodeID)
	}
	s, err := waitUntilConfirmed(ctx, failover, r.setup.cfg.FailoverDelay)
	if err != nil {
		return nil, status.Errorf(codes.Unknown, "the cluster has been told, but who has heard it is not known: %v", err)
	}
	answer := &controlv1.PauseResponse{Paused: s.Paused, Unconfirmed: s.Proto().PauseUnconfirmed}
	if s.Paused {
		answer.PausedBy = s.PausedBy
	}
	return answer, nil
}

// waitUntilConfirmed waits until all nodes have confirmed a pause or its end, at most for two delays. A node confirms it as soon as it hears of it,
// and one whose datagram was lost hears of it with the next one, a delay later.
func waitUntilConfirmed(ctx context.Context, failover contract.Failover, delay time.Duration) (contract.ElectionStatus, error) {
	patience := time.NewTimer(2 * delay)
	defer patience.Stop()
	look := time.NewTicker(max(delay/50, time.Millisecond))
	defer look.Stop()
	for late := false; ; {
		s, err := failover.Status(ctx)
		if err != nil || len(s.Unconfirmed) == 0 || late {
			return s, err
		}
		select {
		case <-look.C:
		case <-patience.C:
			late = true
		case <-ctx.Done():
			return s, context.Cause(ctx)
		}
	}
}

// ChangeMembers implements management.Source.
func (r *runner) ChangeMembers(ctx context.Context, request *controlv1.ChangeMembersRequest) (*controlv1.ChangeMembersResponse, error) {
	if request.Add == "" && request.Remove == "" {
		return nil, status.Error(codes.InvalidArgument, "name a node to add or to remove")
	}
	failover, err := r.failover()
	if err != nil {
		return nil, err
	}
	switch role := r.node.Load().Role(); {
	case role.Role == contract.RoleMaster:
	case role.MasterID == "":
		return nil, status.Error(codes.FailedPrecondition, "only a master can change the voters, and nobody is known to lead")
	default:
		return nil, status.Errorf(codes.FailedPrecondition, "only the master can change the voters, and that is %s; ask there", role.MasterID)
	}
	voters, err := failover.ChangeMembers(ctx, contract.MembersChange{Remove: request.Remove, Add: request.Add})
	if err != nil {
		return nil, grpcError(err)
	}
	r.log.Warn("the voters have been changed", "removed", request.Remove, "added", request.Add, "voters", strings.Join(voters, " "))
	return &controlv1.ChangeMembersResponse{Voters: voters}, nil
}

// failover returns the election's plugin.
func (r *runner) failover() (contract.Failover, error) {
	if !r.gated {
		return nil, status.Error(codes.FailedPrecondition, "this node runs without failover")
	}
	failover, up := r.node.Load().Failover()
	if !up {
		return nil, status.Error(codes.FailedPrecondition, "the election plugin is down; try again when it has been restarted")
	}
	return failover, nil
}

// grpcError makes a gRPC status of an error of the node; what the node refuses is a failed precondition.
func grpcError(err error) error {
	if text, ok := strings.CutPrefix(err.Error(), host.ErrRefused.Error()+": "); ok && errors.Is(err, host.ErrRefused) {
		return status.Error(codes.FailedPrecondition, text)
	}
	return status.Error(codes.Unknown, err.Error())
}

// pluginStatusTimeout is how long a status waits for a plugin's part of it.
const pluginStatusTimeout = time.Second

// Status implements management.Source.
func (r *runner) Status(ctx context.Context, request *controlv1.StatusRequest) *controlv1.StatusResponse {
	own := r.ownStatus(ctx)
	if request.OfCluster {
		own.Others = r.othersStatus(ctx, own)
	}
	return own
}

// ownStatus is what the host knows, and what the plugins answer in time.
func (r *runner) ownStatus(ctx context.Context) *controlv1.StatusResponse {
	if waits := r.Starting(); waits != "" {
		return r.startingStatus(waits)
	}
	node := r.node.Load()
	s := r.nodeStatus()
	out := &controlv1.StatusResponse{
		NodeId: s.NodeID, Cluster: s.Cluster, Version: r.setup.options.Version, Pid: int32(os.Getpid()),
		UptimeNanos: int64(time.Since(r.started)), Phase: string(s.Phase),
		Role: s.Role.Role.Proto(), Term: s.Role.Term.Proto(), MasterId: s.Role.MasterID, Reason: s.Role.Reason,
		RoleSinceNanos: int64(s.RoleSince), GateOpen: s.GateOpen, GateValidNanos: int64(s.GateValid),
		GateLapsed: s.GateLapsed, Stalls: s.Stalls, CanLead: s.CanLead, CannotLead: text(s.CannotLead),
		DelayNanos:    int64(r.setup.cfg.FailoverDelay),
		PatienceNanos: int64(r.setup.cfg.FailoverPatience()),
		Alone:         !r.gated, StopTimeoutNanos: int64(r.setup.cfg.StopTimeout),
		AdapterId: s.AdapterID, AdapterState: "Closed", Warnings: slices.Clone(r.setup.warnings),
	}
	if missing := r.engine.missing.Load(); missing != nil && s.Phase != host.PhaseRunning { // where it runs, all was there
		for _, what := range *missing {
			out.Warnings = append(out.Warnings, "when the adapter file was read: "+what)
		}
	}
	if s.Fault != "" {
		out.Reason = text(s.Fault)
	}
	if s.Setback != "" {
		out.Warnings = append(out.Warnings, fmt.Sprintf("this node gave the role up %s ago: %s", Age(int64(s.SetbackAge)), text(s.Setback)))
	}
	if cfg := r.adapterConfig(); cfg != nil {
		out.AdapterDigest = cfg.Digest
	}
	if s.Adapter != nil {
		out.AdapterState = s.Adapter.State.String()
		for _, w := range s.Adapter.Workflows {
			out.Workflows = append(out.Workflows, workflowProto(w))
		}
	}
	out.Steps = stepTotals(r.weaver.Totals())
	out.Figures = memoryFigures(r.setup.budget)
	if factory := r.engine.first.Load(); factory != nil {
		for _, f := range factory.Figures() {
			labels := map[string]string{}
			for key, value := range f.Labels {
				labels[text(key)] = text(redact.Shorten(value, redact.MaxName))
			}
			out.Figures = append(out.Figures, &controlv1.Figure{Name: text(f.Name), Kind: f.Kind, Labels: labels, Value: f.Value, Count: f.Count})
		}
	}
	r.programStatus(out)
	r.pluginStatus(out)
	r.askPlugins(ctx, node, out)
	if r.setup.cfg.Interlok == nil { // its members have no mirrors of ours
		out.Warnings = append(out.Warnings, lostMirrors(out)...)
	}
	r.setup.hideInStatus(out)
	return out
}

// askPlugins asks all at once: a plugin that hangs does not delay the others.
func (r *runner) askPlugins(ctx context.Context, node *host.Node, out *controlv1.StatusResponse) {
	ctx, cancel := context.WithTimeout(ctx, pluginStatusTimeout)
	defer cancel()
	failover, hasElection := node.Failover()
	mirror, hasMirror := node.MirrorPlugin()
	var (
		asking                  sync.WaitGroup
		mirrored                contract.MirrorStatus
		elected                 contract.ElectionStatus
		mirroredErr, electedErr error
	)
	for i, status := range out.Plugins {
		asking.Go(func() { r.plugins.list[i].checkResponse(ctx, node, status) })
	}
	if hasMirror {
		asking.Go(func() { mirrored, mirroredErr = mirror.Status(ctx) })
	}
	if hasElection {
		elected, electedErr = failover.Status(ctx)
	}
	asking.Wait()
	switch {
	case !hasElection:
	case electedErr == nil:
		out.Election = elected.Proto()
		out.Warnings = append(append(out.Warnings, otherSettings(out)...), otherAdapters(out)...)
	default:
		out.Warnings = append(out.Warnings, "the election plugin did not answer: "+text(electedErr.Error()))
	}
	switch {
	case !hasMirror:
	case mirroredErr == nil:
		out.Mirror = mirrored.Proto()
	default:
		out.Warnings = append(out.Warnings, "the "+r.plugins.mirrorName()+" plugin did not answer: "+text(mirroredErr.Error()))
	}
	completeMirror(out)
}

// otherSettings names the nodes that take part in the election by other rules. Nodes that have gone do not count.
func otherSettings(s *controlv1.StatusResponse) (warnings []string) {
	for _, p := range s.GetElection().GetPeers() {
		if len(p.Differences) == 0 || !Hears(p, s.PatienceNanos) {
			continue
		}
		var settings []string
		for _, d := range p.Differences {
			settings = append(settings, fmt.Sprintf("%s=%s (here %s)", d.Setting, d.There, d.Here))
		}
		warnings = append(warnings, p.NodeId+" has "+strings.Join(settings, ", ")+": set the same on all nodes, and restart them one after the other")
	}
	return warnings
}

// otherAdapters names the nodes that work by another adapter file, before that costs a message.
func otherAdapters(s *controlv1.StatusResponse) (warnings []string) {
	for _, p := range s.GetElection().GetPeers() {
		if p.AdapterDigest == "" || s.AdapterDigest == "" || p.AdapterDigest == s.AdapterDigest || p.Witness {
			continue
		}
		warnings = append(warnings, fmt.Sprintf("%s has another adapter file (digest %.8s, this node's is %.8s): what is in flight may be held for an operator "+
			"at a takeover; make the files equal, and run bootstrap reload on each node", p.NodeId, p.AdapterDigest, s.AdapterDigest))
	}
	return warnings
}

func (r *runner) pluginStatus(out *controlv1.StatusResponse) {
	for _, p := range r.plugins.list {
		out.Plugins = append(out.Plugins, p.status())
		if p.exporter != nil {
			stats := p.exporter.Stats()
			out.StepEvents += stats.Exported
			out.StepEventsDropped += stats.Dropped
		}
	}
}
