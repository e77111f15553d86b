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
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/config/interlok"
	"github.com/understudy-ha/understudy/bootstrap/config/release"
	"github.com/understudy-ha/understudy/bootstrap/health/monitor"
	"github.com/understudy-ha/understudy/bootstrap/replicated"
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
			return fmt.Errorf("%.20q is not a compatibility level; copy the file from another node", level)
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
