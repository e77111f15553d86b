package node

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/config/interlok"
	"github.com/understudy-ha/understudy/bootstrap/config/release"
	"github.com/understudy-ha/understudy/bootstrap/config/release/rollout"
	"github.com/understudy-ha/understudy/bootstrap/config/scaffold"
	"github.com/understudy-ha/understudy/bootstrap/internal/warning"
	"github.com/understudy-ha/understudy/bootstrap/management/control"
	"github.com/understudy-ha/understudy/bootstrap/node/upgrade"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// readOwn reads the node's own files. The adapter file may be Interlok's XML. As with spec.Load, a result can accompany an error.
func (s *setup) readOwn() (*release.Loaded, error) {
	var cfg *spec.Config
	var err error
	if interlok.IsXML(s.cfg.AdapterFile) {
		cfg, err = interlok.Load(s.cfg.AdapterFile, s.cfg.Properties())
	} else {
		cfg, err = s.ownFile.Load(s.cfg.AdapterFile)
	}
	if cfg == nil {
		return nil, err
	}
	return release.Capture(cfg), err
}

// parse loads a release as this node runs it. variables replace the files of the node.
func (s *setup) parse(kept *release.Release, variables ...spec.Source) (*release.Loaded, error) {
	return kept.LoadWith(&s.ownFile, s.cfg.AdapterFile, s.cfg.Properties(), variables...)
}

// loadAdapter chooses the release at a start: the one that ran last, unless the node's own files are an edit of that.
func (s *setup) loadAdapter() error {
	r := &releases{setup: s, store: release.Store{DataDir: s.cfg.DataDir}}
	state, _ := r.store.State() // Open reports the error
	r.state.Store(new(state))
	own, err := r.readOwn()
	r.running = own
	state, kept, notice, damaged := s.openRelease(own, err)
	if damaged != nil {
		return errors.Join(damaged, err)
	}
	if kept == nil && !s.trustsEdit {
		if edit := r.passOverEdit(state, own, err); edit != nil {
			kept, notice, s.editMayBeRemedy = edit.kept, edit.notice, edit.mayBeRemedy
		}
	}
	kept, stale := s.withoutStaleTranslation(kept, own, state)
	if stale != nil {
		return errors.Join(stale, err)
	}
	if kept != nil && own != nil && state.OverridesUnseen() && state.Current.Deployed {
		s.warnings = append(s.warnings, warning.OtherRelease.Newf("after a restore this node uses the release of the backup, not %s; to use that "+
			"file, deploy it", s.cfg.AdapterFile))
	}
	if kept != nil {
		r.running, err = r.parse(kept)
		s.storedIn = r.store.Path(state.Current.Digest)
	}
	if r.running == nil {
		return err
	}
	if refusal := s.checkUpgrade(r.running); refusal != nil {
		return errors.Join(refusal, err)
	}
	if err == nil && (kept != nil || s.borrowsFiles(own)) { // the check must read the copies
		err = r.store.Unpack(r.running)
	}
	if err == nil {
		err = r.resumeRollback(&state)
	}
	s.releases, s.adapter = r, r.running.Config
	s.warnings = slices.Concat(s.warnings, warning.OutsideRelease.Each(r.running.Outside), warning.PrivateFile.Each(r.running.PrivateNotices(false)))
	r.watchRunning(own)
	if state.Current.Digest == s.adapter.Digest {
		s.ranLast = s.adapter
	} else if err == nil {
		err = r.compareAtStart(state.Current.Digest)
	}
	record := state.Current
	if record.Digest != s.adapter.Digest { // it keeps its serial, so that a deployment that it has missed still replaces it
		record = rollout.Record{Serial: record.Serial, Node: record.Node, Undone: record.Undone, Digest: s.adapter.Digest}
		channels := state.Current.Channels()
		record = record.WithChannels(channels, channels).WithLineage(state.Current.Lineage())
	}
	record.Example = kept == nil && !record.Deployed && scaffold.IsExample(s.cfg.AdapterFile)
	next := state.With(record, own, time.Now())
	if own == nil { // the recorded files are still those that the release takes the place of
		next.OwnFiles, next.OwnDiverged = state.OwnFiles, state.OwnDiverged
	}
	if notice != "" {
		// The files still count as edited, so a reload explains why it refuses them.
		next.InsteadOf, next.OwnFiles, next.OwnMissing = state.InsteadOf, state.OwnFiles, state.OwnMissing
		next.OwnDiverged = state.OwnDiverged
		s.leftovers = state.Leftovers(own, r.running)
		r.notice.Store(new(control.Text(s.secrets.Hide(notice))))
	}
	r.state.Store(&next)
	return err
}

// borrowsFiles reports whether own has copies from the last release in place of files that are missing.
func (s *setup) borrowsFiles(own *release.Loaded) bool {
	return own.Lacks && !s.strict && len(borrowedWarnings(own)) > 0
}

// compareAtStart compares the node's files with the release that ran last. It warns of deleted channels, and refuses a rename.
func (r *releases) compareAtStart(digest string) error {
	last, _ := r.load(digest) // there may be none, or its variables may be gone
	if last == nil || r.setup.isWorker() {
		return nil
	}
	r.setup.ranLast = last.Config
	r.setup.warnings = append(r.setup.warnings, warning.OtherRelease.Each(r.deletedChannels(last.Config))...)
	if err := spec.CheckRenames(last.Config, r.running.Config, components.IfRenamed); err != nil {
		return fmt.Errorf("%w; start with the old ids, and change them with reload --force when the source has no such messages", err)
	}
	return nil
}

// checkRenames returns why a reload or a deployment needs --force.
func (r *releases) checkRenames(next *release.Loaded, force bool) error {
	if err := spec.CheckRenames(r.running.Config, next.Config, components.IfRenamed); err != nil && !force && !r.setup.isWorker() {
		return fmt.Errorf("%w; keep the ids, or add --force when the source has no such messages", err)
	}
	return nil
}

// releases tracks which release a node runs. Once the node is up, engine.changing guards running and all changes.
type releases struct {
	setup   *setup
	store   release.Store
	state   atomic.Pointer[release.State]
	running *release.Loaded
	// shown is a copy of running for queries, which must not wait for a reload.
	shown atomic.Pointer[release.Loaded]
	// files watches the files of running.
	files atomic.Pointer[release.Watch]
	// needed are the paths of its files that the node should have.
	needed atomic.Pointer[[]string]
	// notice has the warning of openRelease until the next change.
	notice atomic.Pointer[string]
}

// precedent returns the latest release that has run on this node, or nil.
func (r *releases) precedent() *release.Loaded {
	digest := r.state.Load().Built
	if digest == r.running.Config.Digest {
		return r.running
	}
	last, _ := r.load(digest) // there may be none
	return last
}

// noteBuilt records that the node has built running.
func (r *releases) noteBuilt(log *slog.Logger) {
	state := *r.state.Load()
	if state.Built == r.running.Config.Digest {
		return
	}
	state.Built = r.running.Config.Digest
	if err := r.save(state); err != nil {
		log.Warn("the release was not recorded as built, so the next start needs all of its workflows", "error", err)
	}
}

// start takes the snapshot that the node starts with. The caller has the lock of the data folder. A full disk does not prevent the start.
func (r *releases) start(log *slog.Logger) {
	if warning := r.warning(); warning != "" {
		log.Warn(warning)
	}
	err := errors.Join(r.store.Unpack(r.running), r.save(*r.state.Load()))
	if err == nil {
		_ = upgrade.RemoveVersions(r.store.DataDir) // the next start tries again
	}
	if err != nil {
		log.Warn("the release could not be kept, so workflows may read their files directly, and --previous cannot return to it", "error", err)
	}
	r.store.RemoveUnpacked(r.running)
}

func (r *releases) save(state release.State) error {
	defer r.state.Store(&state)
	state.Uniform = true
	state.VariableNames = r.running.VariableNames()
	if err := r.store.Put(r.running.Release); err != nil {
		return err
	}
	return r.store.Save(&state)
}

// commit records that a release runs. amended is set if it ran before, and workflows have changed nevertheless.
func (r *releases) commit(next *release.Loaded, record rollout.Record, amended bool) error {
	own, _ := r.readOwn() // it may have errors, which is a reason for a rollback
	state := r.stateWith(record, own, next)
	state.Lost = r.lossesAfter(next, record)
	if next != r.running {
		state.Variables = nil
	}
	r.running, state.Amended = next, state.Amended || amended
	state.Built = next.Config.Digest
	r.watchRunning(own)
	r.notice.Store(nil)
	if err := r.save(state); err != nil {
		return fmt.Errorf("the release is in use, but was not recorded, so a restart may use another: %w", err)
	}
	return nil
}

// load parses a kept release with the current files of variables.
func (r *releases) load(digest string) (*release.Loaded, error) {
	kept, err := r.store.Get(digest)
	if err != nil {
		return nil, err
	}
	return r.parse(kept)
}

var errAmended = errors.New("the last change was to variables or files that are not part of a release, so --previous would undo an older " +
	"change; restore them and reload, or add --force")

// previous returns the release before the one in use.
func (r *releases) previous(force bool) (*release.Loaded, error) {
	switch state := r.state.Load(); {
	case state.Amended && !force:
		return nil, errAmended
	case len(state.Earlier) == 0:
		return nil, errors.New("this node has kept no earlier version of the adapter file")
	default:
		if _, err := os.Stat(r.store.Path(state.Earlier[0])); err != nil {
			return nil, fmt.Errorf("this node has missed the previous release, %.12s; run bootstrap deploy --previous on another node", state.Earlier[0])
		}
		return r.load(state.Earlier[0])
	}
}

// forReload returns what a reload changes to. Own files that are older than a deployment do not replace it.
func (r *releases) forReload(request *controlv1.ReloadRequest) (next *release.Loaded, record rollout.Record, err error) {
	state := r.state.Load()
	if request.Previous {
		next, err = r.previous(request.Force)
	} else if next, err = r.readOwn(); state.Current.Deployed && state.Overrides(next) && !request.Force {
		next, err = r.parse(r.running.Release)
	}
	if err == nil {
		err = r.checkRenames(next, request.Force)
	}
	if next == nil || next.Config.Digest == state.Current.Digest {
		return next, state.Current, err
	}
	record = rollout.Record{Serial: state.Current.NextSerial(time.Now()), Digest: next.Config.Digest, Back: request.Previous, By: request.Who}
	if request.Previous {
		record.Replaces = state.Current.Digest
	}
	if err == nil {
		record, err = r.carryChannels(record, next, request.Force, request.Previous)
	}
	return next, record, err
}

// warning is empty unless the node's own files have been rejected. r may be nil.
func (r *releases) warning() string {
	if r == nil {
		return ""
	}
	if notice := r.notice.Load(); notice != nil {
		return *notice
	}
	state := r.state.Load()
	switch {
	case state.Variables != nil && state.Variables.Values != nil:
		return "after reload --previous this node uses earlier values of its variables; correct its files and reload"
	case state.Variables != nil:
		return "reload --previous had restored earlier credentials, which are not stored, so the start has read the rejected values again; " +
			"correct this node's files and reload"
	}
	if state.InsteadOf == "" || state.Current.Deployed {
		return ""
	}
	cause := "a refused deployment or a restore"
	if state.Current.Back {
		cause = "reload --previous"
	}
	return control.Text(fmt.Sprintf("after %s this node uses the release in %s, not %s; correct its files and reload",
		cause, r.store.Path(state.Current.Digest), r.setup.cfg.AdapterFile))
}

// status returns nil on a node without an adapter, where r is nil.
func (r *releases) status() *controlv1.ReleaseStatus {
	if r == nil {
		return nil
	}
	state := r.state.Load()
	out := releaseStatus(state.Current, state.Since)
	if running := r.shown.Load(); running != nil {
		out.Include = running.Config.Include
	}
	return out
}

func releaseStatus(record rollout.Record, since time.Time) *controlv1.ReleaseStatus {
	out := &controlv1.ReleaseStatus{Digest: record.Digest, SinceUnixNano: since.UnixNano(), By: control.Text(record.By), Origin: "reloaded"}
	switch {
	case record.Adopted():
		out.Origin = "taken from the cluster"
	case record.Deployed && record.Undone:
		out.Origin = "restored after a failed deployment"
	case record.Back:
		out.Origin = "rolled back"
	case record.Channel != "":
		out.Origin = control.Text("deployed for channel " + record.Channel)
	case record.Deployed:
		out.Origin = "deployed"
	case record.By == "":
		out.Origin = "read at the start"
	}
	return out
}
