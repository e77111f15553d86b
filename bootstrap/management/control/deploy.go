package control

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/config/release"
	"github.com/understudy-ha/understudy/bootstrap/config/release/rollout"
	"github.com/understudy-ha/understudy/bootstrap/replicated"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/contract"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	failoverv1 "github.com/understudy-ha/understudy/proto/gen/understudy/failover/v1"
)

// Releases is a node's part in deployments.
type Releases interface {
	Record() rollout.Record
	// SetAsideFiles records the node's own files as they are now, so that no restart activates them.
	SetAsideFiles() error
	// Stage puts the release that a request deploys into the store.
	Stage(request *controlv1.DeployRequest) (*Staged, error)
	// Check is a dry run of a release in the store. Its result has no diff if the release in use has the digest omitDiffFrom.
	Check(ctx context.Context, digest, omitDiffFrom string) (*controlv1.ReloadResponse, error)
	// Replay compares a release in the store with the one in use, on recorded messages. It changes nothing.
	Replay(ctx context.Context, job *controlv1.ReplayJob, progress func(workflow string, done, total int)) (*controlv1.ReplayReport, error)
	// Activate changes to a release in the store, unless the node has a later record. The response is nil if there was nothing to do.
	// base is nil, or the result of rollout.Deployment.Base.
	Activate(ctx context.Context, record rollout.Record, base *rollout.Record) (*controlv1.ReloadResponse, error)
}

// Staged is a release that is about to be deployed.
type Staged struct {
	*release.Loaded
	// Record has what the record of the deployment says about channels.
	Record rollout.Record
	// Base is the record on which the release builds. It is nil if the release may replace any other.
	Base     *rollout.Record
	Warnings []string
}

// The results of a deployment on a node, in addition to those of a reload.
const (
	NodeDeployed = "deployed"
	NodeUndone   = "undone"
)

var errNoDeployments = status.Error(codes.FailedPrecondition, "this node accepts no deployments; set adapter.deploy=true on all nodes and "+
	"restart them, or copy the files and run bootstrap reload --all")

// deployHandler carries out what package rollout decides. A node takes the files of a release only from the answers to its own requests,
// so they come from a holder of the cluster key.
type deployHandler struct {
	*router
	store       release.Store
	stopTimeout time.Duration
	workflows   *workflowHandler
	releases    Releases // nil without adapter.deploy
	// channelTurn is full while this node deploys a channel.
	channelTurn chan struct{}
	claims      claims
	// replays are those that this node runs. replaying has the progress of those that it has requested, by the id of their options.
	replays   *replayJobs
	replaying sync.Map
}

// AcceptDeployments is called before any command.
func (s *deployHandler) AcceptDeployments(releases Releases) { s.releases = releases }

// Deploy implements management.Source. Once the checks have passed, it continues when the caller disconnects.
func (s *deployHandler) Deploy(ctx context.Context, request *controlv1.DeployRequest) (*controlv1.DeployResponse, error) {
	command := deployCommand(request)
	if request.Remove && (request.Channel == "" || request.Previous || len(request.Release) > 0) {
		return nil, status.Error(codes.InvalidArgument, "remove needs a channel, and cannot be combined with previous or release")
	}
	if err := checkReplay(request.Replay); err != nil {
		return nil, err
	}
	if err := s.setAsideFiles(request); err != nil {
		return nil, status.Error(codes.FailedPrecondition, Text("nothing was changed: "+err.Error()))
	}
	done, err := s.awaitTurn(ctx, request)
	if err != nil {
		return nil, err
	}
	defer done()
	own := s.node.OwnStatus(ctx)
	if err := s.refusal(own); err != nil {
		if request.Remote {
			s.AuditRefusal(ctx, request.Who, command, status.Convert(err).Message())
		}
		return nil, err
	}
	before := s.releases.Record()
	staged, err := s.stage(ctx, own, request)
	if err != nil {
		if request.Remote {
			s.audit(ctx, change(request.Who, command))(&err)
		}
		return nil, status.Error(codes.InvalidArgument, Text("nothing was changed:\n"+err.Error()))
	}
	out := &controlv1.DeployResponse{Digest: staged.Config.Digest, Nodes: reloadOrder(own)}
	for _, channel := range staged.Config.Channels {
		if channel.File != "" {
			out.Files = append(out.Files, Text(channel.File))
		}
	}
	for _, path := range slices.Sorted(maps.Keys(staged.Referred())) {
		out.Files = append(out.Files, Text(path))
	}
	for _, warning := range slices.Concat(staged.Warnings, staged.Outside, staged.PrivateNotices(true)) {
		out.Warnings = append(out.Warnings, Text(warning))
	}
	if !request.DryRun || request.Remote || request.Replay != nil { // a check can run programs too, and a replay reads messages
		command += fmt.Sprintf(" (release %.12s)", out.Digest)
		s.logCommand(request.Who, command)
		end := s.trail.Begin(ctx, change(request.Who, command))
		defer func() { end(out.Fault == "", out.Fault) }()
	}
	roll := func(request *controlv1.DeployRequest) string {
		return s.rollOut(ctx, own, request, staged, before, out)
	}
	if request.Replay == nil {
		out.Fault = roll(request)
	} else {
		out.Fault = s.rollAfterReplay(ctx, request, before, out, roll)
	}
	useDiffOf(s.nodeID, out.Nodes)
	switch cfg := s.engine.Config(); {
	case request.DryRun:
	case out.Fault != "":
		s.log.Error("the deployment did not complete", "by", Text(request.Who), "reason", out.Fault)
	case cfg.HasAllNodes():
		out.Nodes = append(out.Nodes, awaitWorkers(ctx, cfg.SharedDigest, s.workflows.sharesOfMaster)...)
	}
	if request.Remote && !request.DryRun && out.Fault == "" {
		s.awaitHeartbeats(ctx)
	}
	return out, nil
}

// rollOut calls roll, and again if a node has crashed. It returns the fault of the deployment.
func (s *deployHandler) rollOut(ctx context.Context, own *controlv1.StatusResponse, request *controlv1.DeployRequest, staged *Staged,
	before rollout.Record, out *controlv1.DeployResponse,
) string {
	timeout, warnings := ReloadTimeout(len(own.Workflows), s.stopTimeout), out.Warnings
	phase := s.roll(ctx, request, staged, before, out, timeout)
	if phase == rollout.Refused {
		if remaining := s.awaitLoss(ctx, out.Nodes, time.Duration(own.PatienceNanos)); remaining != nil {
			out.Nodes, out.Warnings = remaining, warnings
			phase = s.roll(ctx, request, staged, before, out, timeout)
		}
	}
	if phase == rollout.Refused {
		s.explainOlderNodes(ctx, own, out.Nodes, explainAge)
	}
	if request.Channel != "" {
		return cmp.Or(channelFaults[phase], deployFaults[phase])
	}
	return deployFaults[phase]
}

// deployCommand describes a request for the log and the audit trail.
func deployCommand(request *controlv1.DeployRequest) string {
	command := "deploy"
	if request.Channel != "" {
		command += " --channel " + Text(ShellWord(request.Channel))
		if request.Previous {
			command += " --previous"
		}
		if request.Remove {
			command += " --remove"
		}
	}
	if request.DryRun {
		command += " --dry-run"
	}
	return command + replayCommand(request.Replay)
}

// setAsideFiles precedes every refusal, after which a restart must not activate the files on this node alone.
func (s *deployHandler) setAsideFiles(request *controlv1.DeployRequest) error {
	sendsOwnFiles := !request.DryRun && !request.Previous && !request.Remove && len(request.Release) == 0
	if !sendsOwnFiles || s.releases == nil || s.engine.Config() == nil {
		return nil
	}
	return s.releases.SetAsideFiles()
}

func (s *deployHandler) stage(ctx context.Context, own *controlv1.StatusResponse, request *controlv1.DeployRequest) (*Staged, error) {
	if request.Channel != "" {
		if err := s.prepareChannel(ctx, own, request); err != nil {
			return nil, err
		}
	}
	staged, err := s.releases.Stage(request)
	if err != nil {
		return nil, err
	}
	if staged.Base != nil && !request.DryRun {
		if err := checkSide(reloadOrder(own)); err != nil {
			return nil, err
		}
	}
	return staged, nil
}

// awaitLoss follows a check that failed only because nodes did not answer. A node that has just crashed still counts as running, so it
// waits until the election has detected that. It returns the nodes for a second attempt, or nil if there should be none.
func (s *deployHandler) awaitLoss(ctx context.Context, checked []*controlv1.NodeReload, patience time.Duration) []*controlv1.NodeReload {
	if slices.ContainsFunc(checked, func(n *controlv1.NodeReload) bool { return n.State == NodeFailed }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*(patience+othersTimeout))
	defer cancel()
	for wait.Sleep(ctx, 100*time.Millisecond) {
		own := s.node.OwnStatus(ctx)
		if nodes := reloadOrder(own); s.refusal(own) == nil && lossIsDetected(checked, nodes) {
			return nodes
		}
	}
	return nil
}

// lossIsDetected reports whether the cluster now has a master, and counts no node as running that did not answer the check.
func lossIsDetected(checked, now []*controlv1.NodeReload) bool {
	silent := map[string]bool{}
	for _, node := range checked {
		silent[node.NodeId] = node.State == NodeUnknown
	}
	hasMaster := slices.ContainsFunc(now, (*controlv1.NodeReload).GetMaster)
	return hasMaster && !slices.ContainsFunc(now, func(n *controlv1.NodeReload) bool { return n.State == "" && silent[n.NodeId] })
}

// awaitHeartbeats waits briefly until the other nodes announce this release. Until then the status, which a pipeline asks for next, warns
// that they have another one.
func (s *deployHandler) awaitHeartbeats(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*othersTimeout)
	defer cancel()
	for {
		own := s.node.OwnStatus(ctx)
		behind := slices.ContainsFunc(own.GetElection().GetPeers(), func(p *failoverv1.PeerStatus) bool {
			return !p.Witness && Hears(p, own.PatienceNanos) && p.AdapterDigest != own.AdapterDigest
		})
		if !behind || !wait.Sleep(ctx, 100*time.Millisecond) {
			return
		}
	}
}

var deployFaults = map[rollout.Phase]string{
	rollout.Refused:     "nothing was changed: the release did not pass the check on every running node",
	rollout.Undone:      "the release could not be activated, so the cluster goes back to the master's previous release",
	rollout.Superseded:  "a later deployment or reload has replaced this one; bootstrap status shows the release in use",
	rollout.Overtaken:   "nothing was changed: another deployment or reload was made at the same time; add its changes to your files, and deploy again",
	rollout.Outdated:    "nothing was changed: this node has missed the deployment of a channel; deploy through the master",
	rollout.Unconfirmed: "a node has not answered; the nodes complete or undo the deployment automatically, and bootstrap status shows the result",
}

// refusal returns why this node cannot deploy.
func (s *deployHandler) refusal(own *controlv1.StatusResponse) error {
	switch {
	case s.engine.Config() == nil:
		return ErrNoAdapter
	case s.uplink != nil:
		return status.Error(codes.FailedPrecondition, "a worker has no cluster key; deploy from a node that takes part in the election")
	case s.releases == nil:
		return errNoDeployments
	case !own.Alone && own.Election == nil:
		return status.Error(codes.FailedPrecondition, "nothing was changed: the election plugin does not answer, so the nodes are not known")
	case !Quorate(own.Election, own.PatienceNanos):
		return status.Error(codes.FailedPrecondition, "nothing was changed: a deployment needs a majority of the voters; start them, or "+
			"run bootstrap reload --force for this node alone")
	}
	return nil
}

// Quorate reports whether a majority of the voters is alive. It is true for an election without voters.
func Quorate(election *failoverv1.StatusResponse, patience int64) bool {
	quorum, alive := election.GetQuorum(), 0
	voters := quorum.GetVoters()
	if len(voters) == 0 || quorum.Voter {
		alive++
	}
	for _, p := range election.GetPeers() {
		if Hears(p, patience) && (len(voters) == 0 || slices.Contains(voters, p.NodeId)) {
			alive++
		}
	}
	return 2*alive > cmp.Or(len(voters), int(quorum.GetMembers()))
}

// roll sends the requests of a deployment, and records their results in out. timeout limits the reload of one node.
func (s *deployHandler) roll(ctx context.Context, request *controlv1.DeployRequest, staged *Staged, before rollout.Record,
	out *controlv1.DeployResponse, timeout time.Duration,
) rollout.Phase {
	var live []string
	nodes := map[string]*controlv1.NodeReload{}
	for _, node := range out.Nodes {
		if node.State == "" {
			live, nodes[node.NodeId] = append(live, node.NodeId), node
		}
	}
	d := rollout.NewDeployment(rollout.Record{
		Node: s.nodeID, Digest: out.Digest, By: strings.TrimSpace(request.Who + " on node " + s.nodeID),
		Back:    request.Previous && request.Channel == "", // the rollback of a channel makes a new release
		Channel: staged.Record.Channel, History: staged.Record.History,
	}, live, time.Now())
	if staged.Base != nil {
		d.BuildOn(*staged.Base)
	}
	type answer struct {
		response *controlv1.ExchangeReleaseResponse
		err      error
	}
	checks := replicated.Each(live, func(id string) (a answer) { // a check changes nothing, so all nodes make it at once
		check := &controlv1.ExchangeReleaseRequest{Check: out.Digest, From: live}
		if id != s.nodeID { // see useDiffOf
			check.OmitDiffFrom = s.engine.Config().Digest
		}
		a.response, a.err = s.send(ctx, id, check, ReloadCheckTimeout+timeout)
		return a
	})
	for {
		id, record, ok := d.Next()
		if !ok || request.DryRun && d.Phase() != rollout.Checking {
			return d.Phase()
		}
		a := checks[slices.Index(live, id)]
		if d.Phase() != rollout.Checking {
			a.response, a.err = s.send(context.WithoutCancel(ctx), id, requestAfterCheck(d, record, live), ReloadCheckTimeout+timeout)
		}
		response, err := a.response, a.err
		if reason := refusalIn(response.GetReload(), request); reason != "" {
			response.Error = strings.TrimSpace(response.Error + "\n" + reason)
		}
		warnings, refusal := judgeUnmet(response.GetReload(), request)
		out.Warnings = append(out.Warnings, warnings...)
		if refusal != "" {
			response.Error = strings.TrimSpace(response.Error + "\n" + refusal)
		}
		describe(nodes[id], d.Phase(), response, err)
		d.Step(rollout.Answer{
			Silent: err != nil, Failed: response.GetError() != "", Record: recordOf(response.GetRecord()),
			Claimed: response.GetClaimed(), Contested: response.GetContested(),
		})
		d.Compare(before, s.releases.Record())
	}
}

// requestAfterCheck returns the claim or the activation that is next in a deployment.
func requestAfterCheck(d *rollout.Deployment, record rollout.Record, live []string) *controlv1.ExchangeReleaseRequest {
	request := &controlv1.ExchangeReleaseRequest{Activate: recordProto(record), From: live}
	if d.Phase() == rollout.Claiming {
		request = &controlv1.ExchangeReleaseRequest{Claim: recordProto(record)}
	}
	if base := d.Base(); base != nil {
		request.Base = recordProto(*base)
	}
	return request
}

// useDiffOf gives the diff of the deploying node to all nodes with the same release. Only that node has the permissions of the files.
func useDiffOf(id string, nodes []*controlv1.NodeReload) {
	i := slices.IndexFunc(nodes, func(n *controlv1.NodeReload) bool { return n.NodeId == id && n.Reload != nil })
	for _, node := range nodes {
		if i >= 0 && node.Reload != nil && node.Reload.DigestBefore == nodes[i].Reload.DigestBefore {
			node.Reload.Diff = nodes[i].Reload.Diff
		}
	}
}

// describe records the answer of a node for the operator. Its first failure stays.
func describe(node *controlv1.NodeReload, phase rollout.Phase, response *controlv1.ExchangeReleaseResponse, err error) {
	_, answered := status.FromError(err)
	switch {
	case node.State == NodeFailed, phase == rollout.Confirming:
	case !answered:
		node.State, node.Error = NodeUnknown, Text(err.Error())
	case err != nil || response.GetError() != "":
		node.State, node.Error = NodeFailed, cmp.Or(response.GetError(), status.Convert(err).Message())
	case phase == rollout.Checking:
		node.State, node.Reload = NodeChecked, cmp.Or(response.GetReload(), &controlv1.ReloadResponse{})
	case phase == rollout.Undoing:
		node.State = NodeUndone
	case response.GetReload() != nil:
		node.State, node.Reload.Faults = NodeDeployed, response.Reload.Faults
	}
}

// send sends a request to this node or to another one. An error without a gRPC status means that there is no answer.
func (s *deployHandler) send(ctx context.Context, node string, request *controlv1.ExchangeReleaseRequest, timeout time.Duration,
) (*controlv1.ExchangeReleaseResponse, error) {
	// A forwarded check fetches its release. A fetch causes no further request, so this cannot loop.
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, forwardedKey{}, nil), timeout)
	defer cancel()
	if node == s.nodeID {
		return s.exchangeRelease(ctx, request)
	}
	response, err := s.forward(ctx, node, request)
	if err != nil {
		return nil, fmt.Errorf("no answer: %s", status.Convert(err).Message())
	}
	return response.GetExchangeRelease(), status.Error(codes.Code(response.Code), response.Error)
}

// exchangeRelease serves the requests of send.
func (s *deployHandler) exchangeRelease(ctx context.Context, request *controlv1.ExchangeReleaseRequest) (*controlv1.ExchangeReleaseResponse, error) {
	if s.releases == nil {
		return nil, errNoDeployments
	}
	if waits := s.node.Starting(); waits != "" {
		return nil, status.Errorf(codes.Unavailable, "this node is starting: %s", waits)
	}
	out := &controlv1.ExchangeReleaseResponse{}
	var err error
	switch {
	case request.Fetch != "":
		out.Release, err = s.encoded(request.Fetch)
	case request.Check != "":
		if err = s.FetchRelease(ctx, request.Check, request.From); err == nil {
			out.Reload, err = s.releases.Check(ctx, request.Check, request.OmitDiffFrom)
		}
	case request.Replay != nil:
		out.Replay, err = s.replays.serve(ctx, s.releases, request.Replay)
	case request.Claim != nil:
		out.Contested = !s.claims.grant(recordOf(request.Claim), recordOf(request.Base), s.releases)
	case request.Activate != nil:
		var base *rollout.Record
		if request.Base != nil {
			base = new(recordOf(request.Base))
		}
		if err = s.FetchRelease(ctx, request.Activate.Digest, request.From); err == nil {
			out.Reload, err = s.releases.Activate(ctx, recordOf(request.Activate), base)
		}
		out.Contested = base != nil && s.claims.contests(recordOf(request.Activate))
	}
	out.Claimed = s.claims.serial()
	out.Record, out.Error = recordProto(s.releases.Record()), Text(status.Convert(err).Message())
	return out, nil
}

func (s *deployHandler) encoded(digest string) ([]byte, error) {
	kept, err := s.store.Get(digest)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(kept)
	if len(text) > contract.MaxPayload {
		return nil, fmt.Errorf("it has more than %d MiB; copy the files and run bootstrap reload --all", contract.MaxPayload/4*3>>20)
	}
	return text, err
}

// FetchRelease copies a release from the first node that has it, unless the store of this node does.
func (s *deployHandler) FetchRelease(ctx context.Context, digest string, from []string) error {
	if _, err := s.store.Get(digest); err == nil {
		return nil
	}
	failure := fmt.Sprintf("no node has sent the release %.12s", digest)
	for _, node := range from {
		if node == s.nodeID {
			continue
		}
		response, err := s.send(ctx, node, &controlv1.ExchangeReleaseRequest{Fetch: digest}, ReloadCheckTimeout)
		fetched, invalid := release.Decode(response.GetRelease(), digest)
		if invalid == nil {
			return s.store.Put(fetched)
		}
		failure += "; " + node + ": " + cmp.Or(status.Convert(err).Message(), response.GetError(), invalid.Error())
	}
	return errors.New(failure)
}

// AskRecords fills in the records of peers. One that does not accept deployments has none.
func (s *deployHandler) AskRecords(ctx context.Context, peers []rollout.Peer) {
	copy(peers, replicated.Each(peers, func(peer rollout.Peer) rollout.Peer {
		response, err := s.send(ctx, peer.ID, &controlv1.ExchangeReleaseRequest{}, othersTimeout)
		peer.Record = recordOf(response.GetRecord())
		peer.Silent = !slices.Contains([]codes.Code{codes.OK, codes.FailedPrecondition}, status.Code(err))
		return peer
	}))
}

func recordProto(r rollout.Record) *controlv1.ReleaseRecord {
	return &controlv1.ReleaseRecord{
		Serial: r.Serial, NodeId: r.Node, Undone: r.Undone, Digest: r.Digest, Deployed: r.Deployed, Back: r.Back, By: r.By, Replaces: r.Replaces,
		Example: r.Example, Channel: r.Channel, History: r.History,
	}
}

func recordOf(r *controlv1.ReleaseRecord) rollout.Record {
	if r == nil {
		return rollout.Record{}
	}
	return rollout.Record{
		Serial: r.Serial, Node: r.NodeId, Undone: r.Undone, Digest: r.Digest, Deployed: r.Deployed, Back: r.Back, By: r.By, Replaces: r.Replaces,
		Example: r.Example, Channel: r.Channel, History: r.History,
	}
}
