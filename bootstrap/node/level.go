package node

import (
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
	"github.com/understudy-ha/understudy/bootstrap/management/control"
	"github.com/understudy-ha/understudy/bootstrap/replicated"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// An adapter file without a compatibility level has that of the release from which its cluster was upgraded. An upgraded node recognizes
// that release by the master's version, or else by its data folder. A new node takes the level from the first node that reports one. The
// master writes it into the mirror, and a new master follows the mirror, so a takeover does not change results.

// levelName names the level's file in the data folder, and its text in the mirror.
const levelName = "compatibility"

const levelInterval = time.Second / 2

// inheritedLevel is the level for files that set none. It is empty while nothing shows that the cluster was upgraded.
type inheritedLevel struct {
	stored replicated.Value
	keys   keyForm

	mu    sync.Mutex
	level string // guarded by mu
}

// InheritedLevel returns the level that the node with this data folder gives to a file without one. It is empty if there is none.
func InheritedLevel(dataDir string) (compatibility.Level, error) {
	var l inheritedLevel
	err := l.load(dataDir, nil)
	return compatibility.Level(l.Get()), err
}

// load reads the level from a data folder, which it does not change.
func (l *inheritedLevel) load(dataDir string, set *replicated.Set) error {
	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(dataDir, name))
		return err == nil
	}
	l.stored = replicated.Value{File: filepath.Join(dataDir, levelName), Set: set, Line: true, Encode: l.Get, Merge: func(level string, _ replicated.Source) error {
		if l.set(level, true); level != l.Get() {
			return fmt.Errorf("%.20q is no compatibility level; copy the file from another node", level)
		}
		return nil
	}}
	if err := l.keys.load(filepath.Join(dataDir, keyFormName), set); err != nil {
		return err
	}
	switch {
	case has(levelName):
		return l.stored.LoadFile()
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
	if err := l.stored.SaveFile(); err != nil {
		return fmt.Errorf("record the compatibility level: %w", err)
	}
	return nil
}

// upgraded reports whether the cluster has run a release up to 0.3.0.
func (l *inheritedLevel) upgraded() bool { return l.Get() != "" || l.keys.inherited.Load() }

// Get implements monitor.Inherited.
func (l *inheritedLevel) Get() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.level
}

// Offer implements monitor.Inherited.
func (l *inheritedLevel) Offer(level string) { l.set(level, false) }

func (l *inheritedLevel) set(level string, replace bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if (replace || l.level == "") && level != l.level && slices.Contains(compatibility.Levels(), level) {
		l.level = level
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
	if level := l.Get(); level != "" && err == nil {
		return cfg.Assuming(compatibility.Level(level))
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
	if own, level := e.Config().Compatibility, e.setup.level.Get(); own.Declared || level == "" || level == string(own.Level) {
		return nil
	}
	e.changing.Lock()
	defer e.changing.Unlock()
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
	} else if level.upgraded() {
		if _ = level.keys.stored.Save(ctx); !e.Config().Compatibility.Declared { // save reports the errors of the files
			_ = level.stored.Save(ctx)
		}
	}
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
