package node

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/config/release"
	"github.com/understudy-ha/understudy/bootstrap/node/upgrade"
	"github.com/understudy-ha/understudy/bootstrap/replicated"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// This file connects a node with the rules of package upgrade.

// checkUpgrade returns why the node must not start with a release, which is nil without an adapter. It writes nothing.
func (s *setup) checkUpgrade(next *release.Loaded) error {
	facts, err := upgrade.Inspect(s.cfg, upgrade.FileOf(next))
	if err != nil {
		return err
	}
	facts.NeverLeads = s.isWorker() || s.cfg.Witness
	outcome, err := upgrade.Decide(facts)
	if err != nil {
		return err
	}
	s.past = upgrade.NewRecord(s.cfg.DataDir, outcome)
	for _, path := range s.past.Files() {
		s.values.Declare(replicated.Standby{File: path})
	}
	return nil
}

// withoutStaleTranslation returns kept, or nil if the node must translate its adapter.xml again. That file must be the one that the
// node has deployed, because another could revert a deployment or repeat what was rolled back.
func (s *setup) withoutStaleTranslation(kept *release.Release, own *release.Loaded, state release.State) (*release.Release, error) {
	if kept == nil {
		return nil, nil
	}
	facts, err := upgrade.Inspect(s.cfg, nil)
	if err != nil || !facts.IsStale(kept) {
		return kept, err
	}
	hasOriginal := own != nil && state.Current.Deployed && !state.Current.Back && !state.Current.Undone && !state.MayRevert(own)
	if !hasOriginal {
		return nil, facts.NeedsXML("put the adapter.xml of that release at " + s.cfg.AdapterFile + "; if it is there already, add a comment to it")
	}
	return nil, nil
}

// upgradeBackup records the upgrade of an unpacked backup, or refuses it. next will run. saved is nil unless that is the backup's release.
func (s *setup) upgradeBackup(next *upgrade.File, saved *release.Release) error {
	facts, err := upgrade.Inspect(s.cfg, next)
	if err != nil {
		return err
	}
	facts.Folder.LastIn = "" // a refusal removes it
	facts.Folder.Stored = saved != nil
	if facts.IsStale(saved) {
		return ConfigurationError{facts.NeedsXML("restore with --release own on a node that has that adapter.xml")}
	}
	outcome, err := upgrade.Decide(facts)
	if err != nil {
		return ConfigurationError{err}
	}
	return upgrade.NewRecord(s.cfg.DataDir, outcome).Save()
}

// checkMixedCluster returns why a command must not change the cluster to a release, which may be nil. The caller holds changing.
func (e *engine) checkMixedCluster(next *release.Loaded) error {
	role := e.host().Role()
	hasFormerRelease := role.Role != 0 && e.setup.hasElection() && component.Format(role.Forms) == component.FormatOrigins
	if next == nil || !hasFormerRelease {
		return nil
	}
	return upgrade.CheckChange(upgrade.FileOf(e.setup.releases.running), upgrade.FileOf(next))
}

// runningFile does not wait for a reload.
func (e *engine) runningFile() *upgrade.File { return upgrade.FileOf(e.setup.releases.shown.Load()) }

// beginTerm is called before the workflows of a term start.
func (e *engine) beginTerm(_ context.Context, run *ports.Run) error {
	confirmed := e.setup.cfg.ConfirmsUpgrade || e.setup.past.Outcome().Tentative && e.runningFile().Confirms()
	err := e.setup.past.BeginTerm(run, confirmed, e.log) //nolint:contextcheck // the commit of the memos ends with the term
	if errors.Is(err, upgrade.ErrUnconfirmedMirror) {
		e.host().Exclude(unconfirmedSource, err.Error())
	}
	return err
}

// The sources of the exclusions of a tentative node: it has met a mirror without a stamp, or it receives heartbeats from a node of 0.8.0.
const unconfirmedSource, tentativeSource = "unconfirmed-mirror", "tentative"

// upgradeInterval is the time between two readings of the mirror's memos. A tentative node reads more often while it is joining, so
// that it does not delay an election.
const upgradeInterval, joiningTime = time.Second, time.Minute

// watchUpgrade keeps the node's record up to date with its cluster, until stop is called.
func (r *runner) watchUpgrade(ctx context.Context) (stop func()) {
	if !r.gated || r.setup.releases == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for pause, failing := time.Duration(0), false; wait.Sleep(ctx, pause); {
			err := r.engine.followUpgrade(ctx)
			if err != nil && !failing {
				r.log.Warn("the data folder lacks what the mirror records of the upgrade; check the disk", "error", err)
			}
			pause, failing = upgradeInterval, err != nil
			if r.setup.past.Outcome().Tentative && time.Since(r.started) < joiningTime {
				pause /= 5
			}
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}

func (e *engine) followUpgrade(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pluginStatusTimeout)
	defer cancel()
	past, role := e.setup.past, e.host().Role()
	var memos upgrade.Memos
	if role.Role == contract.RoleStandby {
		memos = upgrade.ReadMemos(func(name string) string {
			text, _ := e.mirrored(ctx, name)
			return text
		})
	}
	confirmed := past.Outcome().Tentative && e.runningFile().Confirms()
	if confirmed && e.hasMastersRelease(ctx) {
		memos.Stamp = upgrade.Level // a master of 0.8.0 writes none for a file that names its level
	}
	err := past.Observe(memos)
	tentative, obstacle := past.Outcome().Tentative, ""
	if tentative && component.Format(role.RivalForms) == component.FormatOrigins {
		obstacle = upgrade.TentativeObstacle
	}
	e.host().Exclude(tentativeSource, obstacle)
	if confirmed || !tentative {
		e.host().Exclude(unconfirmedSource, "")
	}
	return err
}

// hasMastersRelease reports whether another node is the master, and runs the same release as this one.
func (e *engine) hasMastersRelease(ctx context.Context) bool {
	election, up := e.host().Failover()
	if !up {
		return false
	}
	status, _ := election.Status(ctx) // the status of the node reports the error
	return slices.ContainsFunc(status.Peers, func(p contract.ElectionPeer) bool {
		return p.NodeID == status.MasterID && p.AdapterDigest == e.setup.workloadDigest(e.Config())
	})
}
