package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/bootstrap/config/versions"
	"github.com/understudy-ha/understudy/bootstrap/role/floating"
	"github.com/understudy-ha/understudy/bootstrap/role/supervisor"
	"github.com/understudy-ha/understudy/internal/property"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/profiler"
)

// setup is the complete configuration from the files and the command line. Building it starts nothing.
type setup struct {
	// floating are the addresses of failover.floating.address.
	floating []floating.Address
	options  Options
	// checkOnly: the configuration is checked, and nothing will be started. More is looked at then.
	checkOnly bool
	cfg       *config.Config
	adapter   *spec.Config
	weave     profiler.Weave
	warnings  []string
	// missing is what the components would not have found on this machine when the adapter file was read.
	missing []string
	// sources are those of the adapter file as it was read last; nil without one.
	sources atomic.Pointer[sources]
	// rolledBack is the kept version that is in use in place of the adapter file; nil if the file is in use.
	rolledBack atomic.Pointer[versions.Version]
	// reattach are plugins that run already, under a debugger.
	reattach map[string]contract.Reattachment
	memory   memoryPlan
	// components are the plugins with components; nil on a node without an adapter.
	components componentPlugins
	// budget is nil until the node runs, and on a node without an adapter.
	budget *budget.Budget
	// secrets are the credentials in the properties and on the command line.
	secrets redact.Secrets
}

// configure reads and checks it all. The error has every fault that was found.
func configure(ctx context.Context, options Options, checkOnly bool) (*setup, error) {
	s := &setup{options: options, checkOnly: checkOnly, warnings: options.Warnings}
	cfg, warnings, err := config.Load(options.Config)
	s.cfg = cfg
	s.learnSecrets()
	s.warnings = append(s.warnings, warnings...)
	faults := []error{err}
	s.memory, warnings = planMemory(cfg.Memory, systemMemory())
	s.warnings = append(s.warnings, warnings...)

	reattach, _ := options.Env(contract.EnvReattach)
	s.reattach, err = contract.ParseReattach(reattach)
	faults = append(faults, err)
	faults = append(faults, s.checkPrograms(), s.checkWitness(), s.checkProgram(), s.checkFloating(), s.checkAgents(), s.readWeaves())
	faults = append(faults, s.checkAspects(s.hasElection()), s.checkOneElection())
	faults = append(faults, s.checkLeased(), s.checkChannels(), s.checkWorker())
	s.warnOfClusterWithoutElection()
	if cfg.AdapterFile != "" {
		s.adapter, err = s.loadAdapter()
		faults = append(faults, err)
		if s.adapter != nil {
			faults = append(faults, s.withComponents(ctx, func() error { return s.checkComponents(ctx) }))
			faults = append(faults, s.checkAllNodes(s.adapter))
			s.checkPatterns()
			s.warnOfFailedBytes()
		}
	}
	if cfg.CacheSyncEnabled == config.ToggleOn && len(cfg.Factories) == 0 {
		faults = append(faults, fmt.Errorf("%s: cachesync.enabled: a mirror needs an election that chooses its writer; "+
			"name one in profiler.plugin.factory, such as failover", cfg.Origin("cachesync.enabled")))
	}
	if checkOnly { // else they are looked at while they are used
		faults = append(faults, s.checkInterface(), s.checkCertificates(), s.checkManagement())
		faults = append(faults, s.checkElection(errors.Join(faults...) == nil)) //nolint:contextcheck // name lookups have their own timeout
		faults = append(faults, s.checkDataDir(), s.checkListeners())
		faults = append(faults, s.checkPlugins(ctx, s.logger(options.Stderr, func() []slog.Attr { return nil })))
	}
	s.warnings = s.hideAll(s.warnings)
	if err := s.secrets.Error(errors.Join(faults...)); err != nil {
		// A warning may be the reason of a fault: a key that was misspelt.
		for _, warning := range s.warnings {
			fmt.Fprintln(options.Stderr, "warning:", warning)
		}
		return nil, ConfigurationError{err}
	}
	return s, nil
}

// checkPrograms sees that the programs of hooks and checks are there, while nothing has been started.
func (s *setup) checkPrograms() error {
	var faults []error
	for key, words := range map[string][]string{"hooks.on.role": s.cfg.RoleHook, "failover.check": s.cfg.Check.Command} {
		if len(words) == 0 {
			continue
		}
		path, err := exec.LookPath(words[0])
		if err != nil && !errors.Is(err, exec.ErrDot) {
			faults = append(faults, fmt.Errorf("%s: %s: %w", s.cfg.Origin(key), key, err))
			continue
		}
		if err := checkScript(path); err != nil {
			err = fmt.Errorf("%s: %s: %w", s.cfg.Origin(key), key, err)
			if s.checkOnly {
				faults = append(faults, err)
			} else { // The node works, if without its hook or check.
				s.warnings = append(s.warnings, err.Error())
			}
		}
	}
	return errors.Join(faults...)
}

// checkAgents checks the options of the agents that come with this version. Others have rules of their own.
func (s *setup) checkAgents() error {
	var faults []error
	for _, agent := range s.options.Agents {
		if agent.Name != property.Metrics && agent.Name != property.Trace {
			continue
		}
		if _, err := (contract.Premain{Options: agent.Options}).Settings(agent.Name, property.For(agent.Name)); err != nil {
			faults = append(faults, fmt.Errorf("-agent:%s: %w", agent.Name, err))
		}
	}
	return errors.Join(faults...)
}

// warnOfClusterWithoutElection warns of a node that has the properties of a cluster member, but no plugin that could hold an election. That
// happens when profiler.properties was not copied, or when the properties are those of a Java member and failover.wire was not added.
func (s *setup) warnOfClusterWithoutElection() {
	plugins := slices.Clone(s.cfg.Factories)
	for _, agent := range s.options.Agents {
		plugins = append(plugins, agent.Name)
	}
	if s.cfg.Witness || slices.ContainsFunc(plugins, func(name string) bool { return name != property.Metrics && name != property.Trace }) {
		return
	}
	const warning = ": no election is loaded, so THIS NODE WORKS AT ONCE, BESIDE THE MASTER of the cluster; set profiler.plugin.factory=failover"
	if s.cfg.FailoverMembers > 0 {
		s.warnings = append(s.warnings, s.placed("failover.members"+warning).Error())
		return
	}
	for _, key := range []string{"failover.secondary.position", "failover.tcp.peers", "failover.group"} {
		if at := s.cfg.Origin(key); at != "" && at != "default" && !s.isWorker() {
			s.warnings = append(s.warnings, s.placed(key+warning+", or failover.wire=interlok to join Java members").Error())
			return
		}
	}
}

// loads reports whether the configuration or the command line names a plugin.
func (s *setup) loads(plugin string) bool {
	return slices.ContainsFunc(s.plan(false), func(p *pluginProcess) bool { return p.name == plugin })
}

// elections are those of the node's plugins that are known to hold an election.
func (s *setup) elections() []string {
	return slices.DeleteFunc(append([]string{electionPlugin}, property.LeasedElections...), func(name string) bool { return !s.loads(name) })
}

func (s *setup) hasElection() bool { return len(s.elections()) > 0 }

// mayMirror reports whether the node runs the cachesync plugin, if its library has one.
func (s *setup) mayMirror() bool {
	return slices.ContainsFunc(s.plan(true), func(p *pluginProcess) bool { return p.name == mirrorPlugin })
}

func (s *setup) checkOneElection() error {
	if all := s.elections(); len(all) > 1 {
		return s.placed(fmt.Sprintf("profiler.plugin.factory: %s and %s both hold an election; name one", all[0], all[1]))
	}
	return nil
}

// checkLeased names the properties that an election on servers of others cannot keep.
func (s *setup) checkLeased() error {
	var faults []error
	for _, plugin := range leased(s.cfg) {
		faults = append(faults, s.placedAll(property.CheckLeased(plugin, s.cfg.Properties())))
	}
	return errors.Join(faults...)
}

// leased are those of the node's plugins that are such elections.
func leased(cfg *config.Config) []string {
	return slices.DeleteFunc(slices.Clone(cfg.Factories), func(name string) bool { return !slices.Contains(property.LeasedElections, name) })
}

// placedAll is placed for each line of an error.
func (s *setup) placedAll(err error) error {
	if err == nil {
		return nil
	}
	var faults []error
	for fault := range strings.SplitSeq(err.Error(), "\n") {
		faults = append(faults, s.placed(fault))
	}
	return errors.Join(faults...)
}

// placed puts the place of a property before a fault that begins with its key.
func (s *setup) placed(fault string) error {
	key, _, _ := strings.Cut(fault, ": ")
	if at := s.cfg.Origin(key); at != "" && at != "default" {
		fault = at + ": " + fault
	}
	return errors.New(fault)
}

// checkWitness is about a node that only votes.
func (s *setup) checkWitness() error {
	if !s.cfg.Witness {
		return nil
	}
	var faults []error
	if s.cfg.ClusterName == "" {
		faults = append(faults, errors.New("cluster.name: a witness has no adapter to take the cluster's name from; set what the other "+
			"nodes have, by default the id of their adapter"))
	}
	if s.cfg.FailoverMembers == 0 {
		faults = append(faults, errors.New("failover.members: without it there are no voters, so a witness is of no use; set what the other nodes have"))
	}
	if !slices.ContainsFunc(s.cfg.Factories, func(name string) bool {
		return name != property.Metrics && name != property.Trace && name != mirrorPlugin
	}) {
		faults = append(faults, errors.New("profiler.plugin.factory: a witness takes part in an election; set it to failover, or start with -witness"))
	}
	return errors.Join(faults...)
}

// checkAspects refuses an election without the aspect of the adapter: no agent could refuse the start of this node's work, and a weave file
// whose aspects are all misspelt would go unnoticed.
func (s *setup) checkAspects(gated bool) error {
	if !gated || s.cfg.Witness || s.weave.HasKind(profiler.KindAdapter) {
		return nil
	}
	return fmt.Errorf("%s: the AdapterAspect is not woven, so no plugin would be asked before this node starts its work; take a weave file "+
		"that has it (META-INF/profiler-aop.xml is built in), or remove profiler.plugin.factory", s.weaveFile())
}

// checkPatterns warns of what narrows the aspects to, or by, nothing that there is.
func (s *setup) checkPatterns() {
	included, excluded := s.weave.Narrowed()
	for _, pattern := range slices.Concat(included, excluded) {
		if !slices.ContainsFunc(s.adapter.Components(), func(c spec.Component) bool { return profiler.Within(pattern, c.Path, c.Type) }) {
			s.warnings = append(s.warnings, fmt.Sprintf("%s: within=%q fits no component of %s; want an id, a type, or the end of a path such as workflow/service",
				s.weaveFile(), pattern, s.adapter.File))
		}
	}
}

// weaveFile names the weave files for people.
func (s *setup) weaveFile() string {
	var names []string
	for _, file := range s.cfg.WeaveFiles {
		if _, builtIn := profiler.BuiltInWeave(file); builtIn {
			file += " (built in)"
		}
		names = append(names, file)
	}
	return strings.Join(names, ", ")
}

// readWeaves reads the weave files. Without one everything is woven, and with a fault nothing else is to follow from it.
func (s *setup) readWeaves() error {
	s.weave = profiler.DefaultWeave()
	var all profiler.Weave
	var faults []error
	for _, file := range s.cfg.WeaveFiles {
		weave, warnings, err := readWeave(file)
		all = all.With(weave)
		s.warnings = append(s.warnings, warnings...)
		faults = append(faults, err)
	}
	err := errors.Join(faults...)
	if err == nil && len(s.cfg.WeaveFiles) > 0 {
		s.weave = all
	}
	return err
}

func readWeave(file string) (profiler.Weave, []string, error) {
	if weave, builtIn := profiler.BuiltInWeave(file); builtIn {
		return weave, nil, nil
	}
	f, err := os.Open(file)
	if err != nil {
		return profiler.Weave{}, nil, fmt.Errorf("weave file: %w", err)
	}
	defer f.Close()
	return profiler.ParseWeave(file, f)
}

// factory makes the components of an adapter file, which comes after that of another factory in a reload.
func (s *setup) factory(cfg *spec.Config, log *slog.Logger, jobs supervisor.Launcher, after *components.Factory) (*components.Factory, error) {
	registry, conflicts := s.components.registry()
	factory, err := components.New(components.Options{
		File: cfg.File, Resources: cfg.Resources, HTTP: cfg.HTTP, Logger: log, LookupEnv: os.LookupEnv, Registry: registry,
		StateDir: filepath.Join(s.cfg.DataDir, "schedules"), TokenDir: filepath.Join(s.cfg.DataDir, "oauth2"), After: after,
		Memory: s.budget, MemoryLimit: s.memory.bytes, MaxMirrored: s.maxMirrored(), Secrets: cfg.Secrets, Launcher: jobs,
	})
	return factory, errors.Join(conflicts, err)
}

func (s *setup) checkComponents(ctx context.Context) error {
	// A factory with broken resources can still check the other components.
	factory, err := s.factory(s.adapter, slog.New(slog.DiscardHandler), nil, nil) //nolint:contextcheck // a check in a plugin has a timeout of its own
	if err = errors.Join(err, spec.Check(s.adapter, factory)); err == nil {
		s.surveySources(s.adapter, factory)
		err = s.survey(factory) //nolint:contextcheck // what it builds ends with the factory
		if s.checkOnly {
			err = errors.Join(append([]error{err}, factory.Build(ctx, s.ownPart(s.adapter).Specs)...)...)
		}
	}
	return errors.Join(err, factory.Close(ctx))
}

// survey looks at what the components will find on this machine. At a start it only warns: a standby may get its folders later, and
// the ports may be those of a node that still works.
func (s *setup) survey(factory *components.Factory) error {
	s.warnings = append(s.warnings, texts(s.adapter.Warnings)...)
	faults, warnings := factory.Survey(s.ownPart(s.adapter).Specs)
	if !s.checkOnly {
		s.missing, faults = texts(faults), nil
	} else {
		more, said := factory.SurveyPorts(s.ownPart(s.adapter).Specs)
		faults, warnings = append(faults, more...), append(warnings, said...)
	}
	for _, warning := range warnings {
		s.warnings = append(s.warnings, warning.Error())
	}
	return errors.Join(faults...)
}

func texts(faults []error) []string {
	var texts []string
	for _, fault := range faults {
		texts = append(texts, fault.Error())
	}
	return texts
}

// cluster is the name under which this node's datagrams go out: by default the adapter's id, so that two installations on one network stay
// separate.
func (s *setup) cluster() string {
	if s.cfg.ClusterName != "" || s.adapter == nil {
		return s.cfg.ClusterName
	}
	return s.adapter.ID
}
