package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/compatibility"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/config/interlok"
	"github.com/understudy-ha/understudy/bootstrap/config/release"
	"github.com/understudy-ha/understudy/bootstrap/config/release/rollout"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/health/monitor"
	"github.com/understudy-ha/understudy/bootstrap/management/control"
	"github.com/understudy-ha/understudy/bootstrap/replicated"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// An adapter file without a compatibility level has that of the release from which its cluster was upgraded. An upgraded node recognizes
// that release by the master's version, or else by its data folder. A new node takes the level from the first node that reports one. The
// master writes it into the mirror, and a new master follows the mirror, so a takeover does not change results.
//
// In other clusters, cluster.compatibility gives such a file its level from 0.6 on. A change of that property never changes the results
// of a running file: the level at which the file has run is recorded, and is inherited like that of an upgraded cluster. A new
// node cannot see in its data folder whether the cluster has run the file before, so its level is tentative, with or without the property, until
// it meets a master or a node that has run the file, or leads.

// levelName names the level's file in the data folder, and its text in the mirror.
const levelName = "compatibility"

// tentativeName names the file that exists while the level is tentative. Older releases would refuse that word in the level's file.
const tentativeName = "compatibility-tentative"

const levelInterval = time.Second / 2

// inheritedLevel is the level for files that set none. It is empty while nothing shows that the cluster was upgraded, and
// no such file has run at the level of the cluster.
type inheritedLevel struct {
	stored replicated.Value
	// storedTentative has no mark, because the mirror never has a tentative level.
	storedTentative replicated.Value
	keys            keyForm
	// ofCluster is the level that cluster.compatibility gives to such files, or empty. It applies while level is empty.
	ofCluster compatibility.Level
	// worker is set on a node that gets every level from the master, because it needs no cluster.compatibility.
	worker bool
	// askPeers exchanges reports with the other nodes. It is set before the node is up, and may be nil.
	askPeers func(context.Context)

	mu    sync.Mutex
	level string // guarded by mu
	// tentative is set while level, also an empty one, comes only from properties. It is guarded by mu.
	tentative bool
	// isNew is set until a node with an empty data folder starts its first file, and ran once the node is known to have started
	// one without a level. Both are guarded by mu.
	isNew, ran bool
}

// AssumedLevel returns the level that the node with this data folder gives to a file without one. It is empty if there is none.
func (o Options) AssumedLevel(dataDir string) (compatibility.Level, error) {
	s, _ := load(o) // as in loadFile
	s.cfg.DataDir = dataDir
	err := s.loadLevel(nil)
	return s.level.assumed(), err
}

// loadLevel reads the level for files without one from the properties and the data folder, which it does not change.
func (s *setup) loadLevel(set *replicated.Set) error {
	l := &s.level
	l.ofCluster, l.worker = s.cfg.ClusterLevel.ForFiles(), s.isWorker()
	if err := l.load(s.cfg.DataDir, set); err != nil {
		return err
	}
	if l.Get() != "" || l.worker {
		return nil
	}
	history := release.Store{DataDir: s.cfg.DataDir}.History()
	l.isNew, l.ran = len(history) == 0, s.ranAtBase(history)
	if l.ofCluster != "" && l.ran {
		l.Offer(string(compatibility.Base))
	}
	return nil
}

// ranAtBase reports whether the node has run a file without a level, to which a rollback can return. The caller has found no level recorded.
func (s *setup) ranAtBase(history []*release.Release) bool {
	if len(history) > 0 && interlok.IsXML(s.cfg.AdapterFile) { // the stored translation declares the level at which it ran
		return !isOfCluster(history[0].DeclaredLevel())
	}
	return slices.ContainsFunc(history, func(r *release.Release) bool { return r.DeclaredLevel() == "" })
}

// load reads the level from a data folder, which it does not change.
func (l *inheritedLevel) load(dataDir string, set *replicated.Set) error {
	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(dataDir, name))
		return err == nil
	}
	l.storedTentative = replicated.Value{File: filepath.Join(dataDir, tentativeName), Encode: l.encodeTentative, Merge: func(string, replicated.Source) error {
		l.tentative = true
		return nil
	}}
	l.stored = replicated.Value{File: filepath.Join(dataDir, levelName), Set: set, Line: true, Encode: l.Get, Merge: func(level string, from replicated.Source) error {
		if from == replicated.FromFile {
			l.store(level, true)
		} else {
			l.set(level, true)
		}
		if level != l.Get() {
			return fmt.Errorf("%.20q is no compatibility level; copy the file from another node", level)
		}
		return nil
	}}
	if err := l.keys.load(filepath.Join(dataDir, keyFormName), set); err != nil {
		return err
	}
	switch {
	case has(levelName):
		return errors.Join(l.stored.LoadFile(), l.storedTentative.LoadFile())
	case has("adapter-versions"): // 0.3.0 writes it at each start
		l.level = string(compatibility.V03)
	case has("lock") && has(failedFolder) && !has("history"):
		l.level = string(compatibility.V02)
	default:
		return nil
	}
	l.keys.Offer(keysKept)
	return nil
}

// save writes the level, also an empty one: the next start would otherwise take this version's folder for that of an old one.
func (l *inheritedLevel) save() error {
	if l.upgraded() { // first, because the level's file hides that the folder is from an old release
		if err := l.keys.stored.SaveFile(); err != nil {
			return fmt.Errorf("record the form of keys: %w", err)
		}
	}
	files := []*replicated.Value{&l.stored, &l.storedTentative}
	if l.isTentative() { // a crash between the two writes must not make the level final
		slices.Reverse(files)
	}
	for _, file := range files {
		if err := file.SaveFile(); err != nil {
			return fmt.Errorf("record the compatibility level: %w", err)
		}
	}
	return nil
}

// upgraded reports whether the cluster has run a release up to 0.3.0.
func (l *inheritedLevel) upgraded() bool {
	level := compatibility.Level(l.Get())
	return level != "" && !isOfCluster(level) || l.keys.inherited.Load()
}

// isOfCluster reports whether a level comes from cluster.compatibility, and not from an old release.
func isOfCluster(level compatibility.Level) bool { return level.ForFiles() != "" }

// assumed returns the level of a file that sets none. It is empty for Base.
func (l *inheritedLevel) assumed() compatibility.Level {
	return cmp.Or(compatibility.Level(l.Get()), l.ofCluster)
}

// record saves that a file without a level runs. It must precede the record of its release; see ranAtBase.
func (l *inheritedLevel) record(running *spec.Config) error {
	l.mu.Lock()
	isNew := l.isNew
	l.isNew = false
	l.mu.Unlock()
	level := running.Compatibility.Level
	if running.SetsLevel() || l.worker || !isOfCluster(level) && !isNew {
		return nil
	}
	if level == cmp.Or(l.ofCluster, compatibility.Base) {
		l.propose()
	}
	return l.save()
}

// propose records the level of this node's property as tentative, unless the node has a level.
func (l *inheritedLevel) propose() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.level == "" {
		l.level, l.tentative, l.ran = string(l.ofCluster), true, true
	}
}

func (l *inheritedLevel) isTentative() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tentative
}

// standing returns what the other nodes may conclude from the level that this node reports.
func (l *inheritedLevel) standing() monitor.LevelStanding {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.tentative:
		return monitor.LevelTentative
	case !l.worker && (l.ran || l.level != ""):
		return monitor.LevelHasRun
	}
	return ""
}

// settle replaces a tentative level by the one at which the cluster runs. A node that reports none runs such a file at Base.
func (l *inheritedLevel) settle(reported string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if reported == "" && l.level != "" {
		reported = string(compatibility.Base)
	}
	isValid := reported == "" || slices.Contains(compatibility.Levels(), reported)
	if l.tentative && isValid {
		l.level, l.tentative = reported, false
	}
}

func (l *inheritedLevel) encodeTentative() string {
	if l.isTentative() {
		return "tentative\n"
	}
	return ""
}

// reportedLevel implements monitor.Inherited. It includes the level of the cluster, for the workers.
type reportedLevel struct{ *inheritedLevel }

func (l reportedLevel) Get() string { return string(l.assumed()) }

// Get returns the recorded level.
func (l *inheritedLevel) Get() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.level
}

// Offer takes the level of another node, unless this node has one that is not tentative. That of a cluster may come from a mere property,
// so it is final only for a worker. A new node without the property takes it tentatively, so that it does not lower a new cluster by leading.
func (l *inheritedLevel) Offer(level string) {
	if l.worker || !isOfCluster(compatibility.Level(level)) {
		l.set(level, false)
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.tentative && l.level == "" {
		l.level = level
	}
}

// set ignores the level of a cluster unless this node's property agrees or the node is new, so that one misconfigured node cannot change the others.
func (l *inheritedLevel) set(level string, replace bool) {
	foreign := isOfCluster(compatibility.Level(level)) && compatibility.Level(level) != l.ofCluster
	if l.worker || !foreign || l.isTentative() {
		l.store(level, replace)
	}
}

func (l *inheritedLevel) store(level string, replace bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	isOpen := l.level == "" || l.tentative
	if (replace || isOpen) && slices.Contains(compatibility.Levels(), level) {
		l.level, l.tentative = level, false
	}
}

// oldReleases matches the versions of the releases that cannot report a level. A build without a tag has its commit as its version.
var oldReleases = map[compatibility.Level]*regexp.Regexp{
	compatibility.V02: regexp.MustCompile(`^(v?0\.[12]\.0$|b8ea75b|a019062)`),
	compatibility.V03: regexp.MustCompile(`^v?0\.3\.0`),
}

// changesKeys matches the release that changes the keys of its cluster as soon as all nodes support that, and cannot report it.
var changesKeys = regexp.MustCompile(`^v?0\.4\.0`)

// followMaster takes the level of a master that runs an old release. That master produces the cluster's results, whereas the data folder
// may be from a release that only this node has tried, or has skipped.
func (l *inheritedLevel) followMaster(version string) {
	for level, release := range oldReleases {
		if release.MatchString(version) {
			l.set(string(level), true)
			l.keys.Offer(keysKept)
		}
	}
}

// apply takes the results of loading a file, and returns those at the level.
func (l *inheritedLevel) apply(cfg *spec.Config, err error) (*spec.Config, error) {
	if level := l.assumed(); level != "" && err == nil {
		return cfg.Assuming(level)
	}
	return cfg, err
}

// legacy returns the old behaviours of the node with the adapter file in use.
func (e *engine) legacy() compatibility.Legacy { return control.Legacy(e.setup.cfg, e.Config()) }

// followLevel rebuilds the workflows if the inherited level has changed since their file was read.
func (e *engine) followLevel(ctx context.Context) error {
	supported := component.Format(e.host().Role().Forms)
	if supported == component.FormatParts { // another node still runs 0.2.0
		e.setup.level.Offer(string(compatibility.V02))
	}
	if supported == component.FormatParts || supported == component.FormatRows {
		e.setup.level.keys.Offer(keysKept)
	}
	return e.rereadAtLevel(ctx)
}

// ofXML returns the level at which an adapter.xml is translated. No release before 0.3.0 ran XML.
func (l *inheritedLevel) ofXML() compatibility.Level {
	return cmp.Or(l.assumed().ForFiles(), compatibility.Base)
}

// isOutdated reports whether the file in use would be read at another level now. A deployed translation has the same level on all nodes.
func (r *releases) isOutdated(cfg *spec.Config) bool {
	if cfg.GeneratedFrom != "" {
		return cfg.Compatibility.Level != r.setup.level.ofXML() && !r.state.Load().Current.Deployed
	}
	level := r.setup.level.assumed()
	return !cfg.Compatibility.Declared && level != "" && level != cfg.Compatibility.Level
}

// translateAgain returns the adapter.xml in use at the inherited level. The level is part of the translation, so that is another release.
func (r *releases) translateAgain() (*release.Loaded, rollout.Record, error) {
	record := r.state.Load().Current
	next, err := r.setup.readOwn()
	if err != nil {
		return nil, record, err
	}
	if next.Fingerprint() != r.running.Fingerprint() {
		return nil, record, fmt.Errorf("%s has changed since it was read; run bootstrap reload", r.setup.cfg.AdapterFile)
	}
	record.Digest, record.Replaces, record.Back = next.Config.Digest, next.Config.Digest, false // no rollback returns to the former level
	return next, record, nil
}

// rereadAtLevel gives the file in use the inherited level, if it has another.
func (e *engine) rereadAtLevel(ctx context.Context) error {
	releases := e.setup.releases
	if !releases.isOutdated(e.Config()) {
		return nil
	}
	e.changing.Lock()
	defer e.changing.Unlock()
	if cfg := e.Config(); cfg.GeneratedFrom != "" && releases.isOutdated(cfg) {
		next, record, err := releases.translateAgain()
		if err == nil {
			_, err = e.change(ctx, next, nil, &record)
		}
		return err
	}
	cfg, err := e.setup.level.apply(e.Config(), nil)
	if err != nil || cfg == e.Config() {
		return err
	}
	if w := e.workload; w != nil {
		fresh, err := e.checkAdapter(ctx, cfg, nil, w.current())
		if err != nil {
			return err
		}
		if _, _, err := w.changeOver(ctx, cfg, fresh, e.host().Guard); err != nil && !errors.Is(err, ports.ErrStopping) {
			return err
		}
	}
	cfg.Compatibility.Level.UseForMethods()
	e.config.Store(cfg)
	running := *releases.running
	running.Config = cfg
	releases.running = &running
	e.log.Info("the adapter file sets no compatibility level, so it gets that of the cluster", "compatibility", cfg.Compatibility.Level)
	return nil
}

// watchOldMasters queries the version of each new master until ctx ends, while the cluster has a node or the keys of an old release.
func (e *engine) watchOldMasters(ctx context.Context, commands *control.Service) {
	var queried contract.Term
	var version string
	for e.Config() != nil && wait.Sleep(ctx, levelInterval) {
		role := e.host().Role()
		upgraded := role.Forms >= uint32(component.FormatKeys)
		if role.Role != contract.RoleStandby || role.MasterID == "" || upgraded && e.setup.level.keys.Get() != keysKept {
			continue
		}
		if role.MasterTerm != queried {
			answer, err := commands.VersionOf(ctx, role.MasterID)
			if err != nil {
				continue
			}
			queried, version = role.MasterTerm, answer
			e.setup.level.followMaster(version)
		}
		if upgraded && changesKeys.MatchString(version) {
			e.setup.level.keys.Offer(keysCurrent)
		}
	}
}

// followMirror is called before the workflows of a term start. It limits their format to that of the cluster's keys.
func (e *engine) followMirror(ctx context.Context, run *ports.Run) error {
	memory, level, supported := ports.NewMemory(run.InFlight, nil, nil), &e.setup.level, run.Format
	level.set(memory.Recall(levelName), true)
	if level.isTentative() && level.askPeers != nil { // the election may be faster than the first exchange of reports
		level.askPeers(ctx)
	}
	level.keys.Offer(memory.Recall(keyFormName))
	if supported == nil {
		supported = component.Standalone{}.Format
	}
	run.Format = func() ports.FormatVersion { return level.keys.format(supported(), e.Config().Compatibility.Level) }
	return e.followLevel(ctx)
}

// mirrorLevel writes the level and the form of keys into the mirror on the master, and reads them on a standby. While a node runs an old
// release, followMaster decides instead.
func (e *engine) mirrorLevel(ctx context.Context) {
	level := &e.setup.level
	if role := e.host().Role(); role.Role == contract.RoleStandby && role.Forms >= uint32(component.FormatKeys) {
		_, _ = level.keys.stored.LoadMark(ctx), level.stored.LoadMark(ctx) // an unknown text is ignored, as at a takeover
		return
	}
	if level.isTentative() {
		if e.host().Status().Phase != host.PhaseRunning {
			return
		}
		level.settle(level.Get()) // this node is the master
	}
	if level.upgraded() {
		_ = level.keys.stored.Save(ctx) // save reports the errors of the files
	}
	if (level.upgraded() || level.Get() != "") && !e.Config().SetsLevel() {
		_ = level.stored.Save(ctx)
	}
}

// levels returns what health compares between the nodes.
func (e *engine) levels() (levels health.Levels) {
	levels.Cluster = e.setup.clusterLevel()
	if cfg := e.Config(); cfg != nil && !cfg.SetsLevel() {
		levels.Assumed = string(cfg.Compatibility.Level)
	}
	return levels
}

// noClusterLevel is reported by a node without cluster.compatibility. Nodes up to 0.5.0 report nothing.
const noClusterLevel = "none"

// clusterLevel returns the level of the cluster for status and health. It is empty on a worker, which needs no such property.
func (s *setup) clusterLevel() string {
	if s.isWorker() {
		return ""
	}
	return cmp.Or(string(s.cfg.ClusterLevel), noClusterLevel)
}

// watchLevel applies, saves and mirrors the level until stop is called.
func (e *engine) watchLevel(ctx context.Context, commands *control.Service) (stop func()) {
	if cfg := e.Config(); cfg != nil && !cfg.Compatibility.Declared {
		e.log.Info("the adapter file sets no compatibility level", "compatibility", cfg.Compatibility.Level)
	}
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { e.watchOldMasters(ctx, commands) })
	watching.Go(func() {
		for pause := time.Duration(0); e.Config() != nil && wait.Sleep(ctx, pause); e.mirrorLevel(ctx) {
			pause = levelInterval
			if err := errors.Join(e.followLevel(ctx), e.setup.level.save()); err != nil && ctx.Err() == nil {
				e.log.Error("this node cannot keep the compatibility level of its cluster; set adapter.compatibility", "compatibility", e.setup.level.Get(), "error", err)
				pause = time.Minute
			}
		}
	})
	return func() {
		cancel()
		watching.Wait()
		e.setup.level.keys.stored.Stop()
		e.setup.level.stored.Stop()
	}
}
