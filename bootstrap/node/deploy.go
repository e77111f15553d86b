package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/config/release"
	"github.com/understudy-ha/understudy/bootstrap/config/release/rollout"
	"github.com/understudy-ha/understudy/bootstrap/management/control"
	"github.com/understudy-ha/understudy/bootstrap/node/upgrade"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// errRestart ends a run of the node that is followed by another.
var errRestart = errors.New("the deployed release has another adapter.id, so the node starts again")

// deployTarget implements control.Releases.
type deployTarget struct {
	engine   *engine
	releases *releases
	restart  func(error)
	checked  lastCheck
	// last is the latest activation, which both a deployment and the follower may ask for. engine.changing guards it.
	last struct {
		record rollout.Record
		result *controlv1.ReloadResponse
		err    error
	}
}

// checkLifetime is how long a node keeps a release that it has checked. It cannot distinguish a dry run from a deployment.
const checkLifetime = time.Minute

// lastCheck keeps the release that has passed the latest check, for its activation. It is safe for concurrent use.
type lastCheck struct {
	mu      sync.Mutex
	release *candidate  // guarded by mu
	expiry  *time.Timer // guarded by mu
}

// swap keeps a release, or none, and returns the one before.
func (l *lastCheck) swap(next *candidate) *candidate {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.expiry != nil {
		l.expiry.Stop()
	}
	if next != nil {
		l.expiry = time.AfterFunc(checkLifetime, func() { l.swap(nil) })
	}
	before := l.release
	l.release = next
	return before
}

func (t *deployTarget) Record() rollout.Record { return t.releases.state.Load().Current }

func (t *deployTarget) Stage(request *controlv1.DeployRequest) (staged *control.Staged, err error) {
	t.engine.changing.Lock()
	defer t.engine.changing.Unlock()
	if request.Channel != "" {
		staged, err = t.releases.stageChannel(request)
	} else {
		staged, err = t.stageWhole(request)
	}
	if err != nil {
		return nil, err
	}
	return staged, t.releases.checkRenames(staged.Loaded, request.Force)
}

func (t *deployTarget) stageWhole(request *controlv1.DeployRequest) (*control.Staged, error) {
	next, err := t.stageLocked(request)
	if next == nil {
		return nil, err
	}
	// Both refusals yield to --force, so the operator must see both.
	record, undoes := t.releases.carryChannels(rollout.Record{By: request.Who}, next, request.Force, request.Previous)
	staged := &control.Staged{Loaded: next, Record: record, Warnings: replacedChannels(t.Record(), record)}
	if len(t.releases.running.Config.Include) > 0 && !request.Force { // a channel may be deployed meanwhile
		staged.Base = new(t.Record())
	}
	return staged, errors.Join(err, undoes)
}

// stageLocked returns the whole release of a request. It accompanies an error that --force overrides.
func (t *deployTarget) stageLocked(request *controlv1.DeployRequest) (*release.Loaded, error) {
	if request.Previous {
		return t.releases.previous(request.Force)
	}
	if len(request.Release) > 0 {
		return t.stageUpload(request.Release)
	}
	own, err := t.releases.readOwn()
	if err != nil {
		return nil, err
	}
	if state := t.releases.state.Load(); state.MayRevert(own) && !request.Force {
		return own, fmt.Errorf("this node's files have never matched the deployed release, so they may revert its changes; deploy from the node "+
			"that has its files, or update them from %s, check the diff with --dry-run --force, and add --force", t.releases.store.Path(state.Current.Digest))
	}
	own.Outside = append(own.Outside, borrowedWarnings(own)...)
	return own, t.releases.store.Put(own.Release)
}

// stageUpload keeps a release from another machine. The node's own files have no part in it.
func (t *deployTarget) stageUpload(text []byte) (*release.Loaded, error) {
	upload, err := release.DecodeUpload(text)
	if err != nil {
		return nil, err
	}
	next, err := t.releases.parse(upload.Release)
	if err == nil {
		err = upload.Verify(next)
	}
	if err != nil {
		return nil, t.engine.setup.secrets.Error(err)
	}
	return next, t.releases.store.Put(next.Release)
}

func (t *deployTarget) Check(ctx context.Context, digest, omitDiffFrom string) (*controlv1.ReloadResponse, error) {
	t.engine.changing.Lock()
	defer t.engine.changing.Unlock()
	t.checked.swap(nil)
	loaded, err := t.releases.load(digest)
	next := &candidate{Loaded: loaded, omitsDiff: omitDiffFrom == t.engine.Config().Digest}
	checked, err := t.engine.changeTo(ctx, next, errors.Join(err, t.engine.checkMixedCluster(loaded)), nil)
	if err != nil {
		return checked, err
	}
	t.checked.swap(next)
	for _, warning := range t.engine.setup.missingGroups(next.Config, t.engine.nodeID) {
		control.ReportUnmet(checked, warning, false)
	}
	if t.engine.rehearsal == nil {
		return checked, nil
	}
	return checked, t.rehearse(ctx, next, checked)
}

// toActivate returns a release as it was checked, with the variables of that moment. If the node has missed the check, it loads the release.
// So does a node that follows the others, because its last check may have been that of an earlier dry run.
func (t *deployTarget) toActivate(digest string, follows bool) (*candidate, error) {
	next := &candidate{}
	if checked := t.checked.swap(nil); checked != nil && checked.Config.Digest == digest {
		if !follows {
			return checked, nil
		}
		next.checked = checked.checked // its findings apply only to the workflows that are the same
	}
	var err error
	next.Loaded, err = t.releases.load(digest)
	return next, err
}

// rehearse adds what this machine lacks for a valid release to the result of its check. Only a need that the release adds can refuse it,
// so that a faulty standby does not block the correction of a mapping.
func (t *deployTarget) rehearse(ctx context.Context, next *candidate, checked *controlv1.ReloadResponse) error {
	h, cfg := t.engine.rehearsal, next.buildable
	if running := t.engine.Config(); h.inUse.Load().release != running { // the probes follow a change only after a moment
		plan, err := t.plan(ctx, running)
		if err != nil {
			return err
		}
		h.inUse.Store(plan)
	}
	added, others := h.checkRelease(ctx, h.plan(cfg, next.checked))
	for _, text := range added {
		control.ReportUnmet(checked, text, true)
	}
	for _, text := range others {
		control.ReportUnmet(checked, text, false)
	}
	return nil
}

// plan returns the needs of the release in use. Errors in its resources must not block a deployment.
func (t *deployTarget) plan(ctx context.Context, cfg *spec.Config) (*needPlan, error) {
	factory, _ := t.engine.assembly.probeFactory(cfg) //nolint:contextcheck // a check in a plugin has a timeout of its own
	return t.engine.rehearsal.plan(cfg, factory), factory.Close(ctx)
}

func (t *deployTarget) Activate(ctx context.Context, record rollout.Record, base *rollout.Record) (*controlv1.ReloadResponse, error) {
	return t.activate(ctx, record, base, false)
}

// activate serves a deployment or, with follows, this node's comparison with the others.
func (t *deployTarget) activate(ctx context.Context, record rollout.Record, base *rollout.Record, follows bool) (result *controlv1.ReloadResponse, err error) {
	e := t.engine
	e.changing.Lock()
	defer e.changing.Unlock()
	defer t.releases.logLosses(e.log, t.releases.state.Load().Lost)
	own := t.Record()
	switch newer := record.After(own); {
	case !newer && record == t.last.record:
		return t.last.result, t.last.err
	case !newer, base != nil && rollout.Intervenes(own, *base, record):
		return nil, nil
	case record.Undone && record.Digest == own.Digest:
		return nil, t.releases.commit(t.releases.running, record, false)
	}
	next, err := t.toActivate(record.Digest, follows)
	working := e.host().Phase() == host.PhaseRunning
	if err == nil && next.Config.ID != e.Config().ID && e.setup.cfg.ClusterName != "" {
		return nil, t.restartWith(ctx, next.Loaded, record)
	}
	next.deployed = true
	// The cluster runs this release, so a standby that refused it would block all later deployments. A master at work undoes it instead.
	next.proven = (follows || record.Undone) && !working && !record.Adopted()
	if result, err = e.changeTo(ctx, next, err, &record); err != nil && ctx.Err() == nil {
		if instead := rollout.Refuse(record, own, working); instead != own {
			if follows { // no command reports the failure, and the record may contain several deployments that have succeeded
				t.releases.noteLost(record)
			}
			e.log.Error("the master cannot run the deployed release, so the cluster goes back", "digest", record.Digest,
				"error", errors.Join(errors.New(status.Convert(err).Message()), t.releases.commit(t.releases.running, instead, false)))
		}
	}
	t.last.record, t.last.result, t.last.err = record, result, err
	return result, err
}

// restartWith activates a release of another adapter, as a new node needs it whose own file is only an example.
func (t *deployTarget) restartWith(ctx context.Context, next *release.Loaded, record rollout.Record) error {
	if err := upgrade.FileOf(next).Check(t.engine.setup.cfg.ConfirmsUpgrade); err != nil {
		return err
	}
	factory, err := t.engine.checkAdapter(ctx, next.Config, t.releases.store.Unpack(next), nil)
	if err != nil {
		return err
	}
	defer t.restart(errRestart)
	return errors.Join(factory.Close(ctx), t.releases.commit(next, record, false))
}
