package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/files/rollcall"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/internal/warning"
	"github.com/understudy-ha/understudy/bootstrap/node/loader"
	"github.com/understudy-ha/understudy/bootstrap/role/supervisor"
	"github.com/understudy-ha/understudy/cachesync/ehcache"
	"github.com/understudy-ha/understudy/internal/property"
)

// assembly makes the parts of a node from its setup: the plugin processes, the memory budget and the factories of components.
type assembly struct {
	*setup
	// components are the plugins with components; nil on a node without an adapter.
	components componentPlugins
	// budget is nil until the node runs, and on a node without an adapter.
	budget *budget.Budget
	// board gets the health reasons of components. It is nil until the node runs.
	board *health.Board
	// outputFolders is nil until the node runs, and without an election.
	outputFolders *rollcall.Folders
	// sources are those of the adapter file as it was read last; nil without one.
	sources atomic.Pointer[sources]
	// work has the counts of all factories.
	work components.Work
}

// factory makes the components of an adapter file, which comes after that of another factory in a reload.
func (s *assembly) factory(cfg *spec.Config, log *slog.Logger, jobs supervisor.Launcher, after *components.Factory) (*components.Factory, error) {
	return s.factoryKnowing(knowledge{findings: s.findings()}, cfg, log, jobs, after)
}

// findings returns those about the adapter file in use; nil before its check.
func (s *assembly) findings() *components.Findings {
	if current := s.sources.Load(); current != nil {
		return current.factory.Findings()
	}
	return nil
}

// probeFactory makes a factory for the tests and needs of the adapter file in use. It shares no connections with the workflows.
func (s *assembly) probeFactory(cfg *spec.Config) (*components.Factory, error) {
	known := knowledge{findings: s.findings()}
	if current := s.sources.Load(); current != nil && current.config == cfg {
		known.checked = current.factory
	}
	return s.factoryKnowing(known, cfg, slog.New(slog.DiscardHandler), nil, nil)
}

// knowledge is what a new factory need not find out again. Both fields may be nil.
type knowledge struct {
	findings *components.Findings
	// checked is another factory of the same *spec.Config.
	checked *components.Factory
}

// factoryKnowing is factory with other knowledge.
func (s *assembly) factoryKnowing(known knowledge, cfg *spec.Config, log *slog.Logger, jobs supervisor.Launcher, after *components.Factory,
) (*components.Factory, error) {
	registry, conflicts := s.components.registry()
	factory, err := components.New(components.Options{
		File: cfg.File, Resources: cfg.Resources, HTTP: cfg.HTTP, Logger: log, LookupEnv: os.LookupEnv, Relocate: cfg.Relocate, Registry: registry,
		StateDir: filepath.Join(s.cfg.DataDir, positionsFolder), TokenDir: filepath.Join(s.cfg.DataDir, tokensFolder), After: after,
		Memory: s.budget, MemoryLimit: s.memory.bytes, MaxMirrored: s.maxMirrored(), Secrets: cfg.Secrets, Launcher: jobs, OutputFolders: s.outputFolders,
		PrivateValues: cfg.PrivateValues, Problems: s.board, Values: &s.values,
		Specs: cfg.Specs, Known: known.findings, Checked: known.checked, Work: &s.work, UnbuiltResources: cfg.UnbuiltResources(),
		FormerKeys: s.past.FormerKeys, PlainClaims: s.cfg.Interlok != nil,
	})
	return factory, errors.Join(conflicts, err)
}

// hasPlugins reports whether there is anything to launch.
func (s *assembly) hasPlugins() bool {
	return len(s.cfg.Factories)+len(s.options.Agents)+len(s.components) > 0
}

func (s *assembly) library(log *slog.Logger) loader.Options {
	return loader.Options{
		Dir: s.cfg.LibDir, BuiltIn: s.options.BuiltIn, Checksums: loader.Policy(s.cfg.PluginChecksums), StartTimeout: s.cfg.PluginStartTimeout,
		SocketDir: filepath.Join(s.cfg.DataDir, "sockets"), Logger: log, Reattach: s.reattach,
	}
}

// launch starts all plugins in parallel. After an error none is left.
func (s *assembly) launch(ctx context.Context, log *slog.Logger, startup *startup) (*plugins, error) {
	if !s.hasPlugins() {
		return &plugins{}, nil
	}
	options := s.library(log)
	options.Linger = s.linger(ctx, log)
	library, err := loader.Open(options)
	if err != nil {
		return nil, err
	}
	set := &plugins{library: library, processes: append(s.plan(hasMirror(library.Folder)), s.componentProcesses()...)}
	if err := s.checkEhcache(set.processes); err != nil {
		return nil, errors.Join(ConfigurationError{err}, library.Close())
	}
	startup.begin("start", set.names())
	faults := make([]error, len(set.processes))
	var wg sync.WaitGroup
	for i, p := range set.processes {
		p.patience, p.log = s.cfg.PluginStartTimeout, log
		wg.Go(func() {
			if p.first, faults[i] = library.Launch(ctx, p.name); faults[i] == nil && p.components != nil {
				faults[i] = p.componentsUp(ctx, p.first)
			}
			startup.done(p.name)
		})
	}
	wg.Wait()
	if err := errors.Join(faults...); err != nil {
		return nil, errors.Join(err, library.Close())
	}
	return set, nil
}

// checkEhcache reads the ehcache.xml that the mirror will read, if one of these plugins is the mirror: its faults would show only after
// something has been started.
func (s *assembly) checkEhcache(list []*pluginProcess) error {
	path := s.cfg.EhcacheFile
	if path == "" || !slices.ContainsFunc(list, func(p *pluginProcess) bool { return p.name == mirrorPlugin }) {
		return nil
	}
	file := ehcache.Settings{Properties: s.cfg.Properties()}
	if err := file.Read(path); err != nil {
		return err
	}
	// A property that is set wins over the file, the file over a default.
	properties, defaults := s.cfg.Properties(), s.cfg.Defaults()
	s.warnings = append(s.warnings, warning.Ehcache.Each(file.Warnings(!slices.Contains(defaults, "cachesync.mode")))...)
	if file.Group.IsValid() && slices.Contains(defaults, "cachesync.group") {
		properties["cachesync.group"] = file.Group.String()
	}
	if file.Port != 0 && slices.Contains(defaults, "cachesync.port") {
		properties["cachesync.port"] = strconv.Itoa(file.Port)
	}
	group, port := properties["failover.group"], properties["failover.port"]
	if properties["failover.socket.mode"] != "tcp" && group == properties["cachesync.group"] && port == properties["cachesync.port"] {
		return fmt.Errorf("%s: failover and cachesync would both use %s:%s; give one of them another group or port", path, group, port)
	}
	return nil
}

var errLingering = errors.New("a process that an earlier start of this node left behind still holds it")

// linger waits for the election plugin of a crashed predecessor, which may still be resigning, and returns which plugins may do the same
// for this process. Without a quorum the built-in election needs no resignation: the standbys watch the liveness socket.
func (s *assembly) linger(ctx context.Context, log *slog.Logger) loader.Linger {
	linger := loader.Linger{
		Plugins: []string{property.NATS, property.Etcd, property.Kubernetes}, DataDir: s.cfg.DataDir, Timeout: s.cfg.FailoverLease(),
	}
	if s.cfg.FailoverMembers > 0 {
		linger.Plugins = append(linger.Plugins, electionPlugin)
	}
	waiting, cancel := context.WithTimeoutCause(ctx, linger.KillAfter()+2*time.Second, errLingering)
	defer cancel()
	var err error
	if linger.Lock, err = loader.LockLinger(waiting, s.cfg.DataDir); err != nil && ctx.Err() == nil {
		log.Warn("the election plugin will not resign when this process crashes, so a takeover may take the detection time", "error", err)
	}
	return linger
}

// awaitLingering waits until the election plugin of a crashed node has exited, so that a command can change the node's files.
func awaitLingering(ctx context.Context, dataDir string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, 10*time.Second, errLingering)
	defer cancel()
	lock, err := loader.LockLinger(ctx, dataDir)
	if lock == nil {
		return err
	}
	return lock.Close()
}
