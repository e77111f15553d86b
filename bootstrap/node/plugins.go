package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/bootstrap/node/loader"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/bootstrap/role/parity"
	"github.com/understudy-ha/understudy/internal/componentrpc"
	"github.com/understudy-ha/understudy/internal/property"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/profiler"
)

// mirrorPlugin mirrors the messages in flight. electionPlugin holds the election, unless the configuration names another plugin that does.
const (
	mirrorPlugin   = "cachesync"
	electionPlugin = "failover"
)

// plugins are the plugin processes of a node.
type plugins struct {
	// library is nil until the node has a plugin.
	library *loader.Library
	// steps carries step events to the agents that have asked for them at the start; nil if none has.
	steps *profiler.Hub
	// weaver calls the agents. rehooked is called when a restarted one has other joinpoints. Both are set before the supervisors run.
	weaver   *profiler.Weaver
	rehooked func(context.Context, *pluginProcess)

	// mu guards processes, stopped, the opening of library, and changes of the weaver's agents.
	mu sync.Mutex
	// processes is replaced, not changed, when an agent is attached or detached. Read it through all.
	processes []*pluginProcess
	stopped   bool
}

// all returns the plugins, agents in the order in which their hooks run.
func (set *plugins) all() []*pluginProcess {
	set.mu.Lock()
	defer set.mu.Unlock()
	return set.processes
}

// named returns the plugin with this name, or nil.
func (set *plugins) named(name string) *pluginProcess {
	for _, p := range set.all() {
		if p.name == name {
			return p
		}
	}
	return nil
}

// pluginProcess is one plugin, with its process and the supervisor that restarts it.
type pluginProcess struct {
	name, options string
	cfg           *config.Config
	first         *loader.Plugin
	supervisor    *loader.Supervisor
	// patience is how long it may take to answer its first calls.
	patience time.Duration
	// version is the version that the current process reports.
	version atomic.Pointer[string]
	// described is what the nodes compare of the current process; nil unless it is an agent.
	described atomic.Pointer[parity.Agent]
	// silent is since when it has not answered calls for the node's status, in nanoseconds since the epoch; 0 if it answers.
	silent atomic.Int64

	// Only an agent has the following fields. election reports whether it holds the node's election.
	hooks    atomic.Pointer[agentHooks]
	election bool
	log      *slog.Logger
	// attached is set if bootstrap plugins attach has added it.
	attached bool
	// late runs the goroutines that it has got since the node's start.
	late goroutines

	// mirrors: it mirrors the messages in flight. The plugin of an election may do that as well.
	mirrors bool
	// components is set for a plugin of plugin.components, which has no other job.
	components *componentrpc.Plugin
}

// hasMirror reports whether a node gets a mirror if cachesync.enabled is auto.
func hasMirror(folder *loader.Folder) bool {
	return folder.Has(mirrorPlugin) || folder.BuiltIn(mirrorPlugin)
}

// plan returns the plugins to load, agents in the order in which their hooks run. hasMirror reports whether a mirror is available.
func (s *setup) plan(hasMirror bool) []*pluginProcess {
	var list []*pluginProcess
	add := func(name, options string) {
		if !slices.ContainsFunc(list, func(p *pluginProcess) bool { return p.name == name }) {
			list = append(list, &pluginProcess{name: name, options: options, cfg: s.cfg})
		}
	}
	for _, a := range s.options.Agents {
		add(a.Name, a.Options)
	}
	for _, name := range s.cfg.Factories {
		add(name, "")
	}
	if s.cfg.Witness || s.isWorker() { // it has nothing to mirror
		return slices.DeleteFunc(list, func(p *pluginProcess) bool { return p.name == mirrorPlugin })
	}
	wanted := s.cfg.CacheSyncEnabled
	if wanted == config.ToggleOn || wanted == config.ToggleAuto && len(s.cfg.Factories) > 0 && hasMirror {
		add(mirrorPlugin, "")
	}
	for _, p := range list {
		p.mirrors = p.name == mirrorPlugin || s.cfg.NATSMirror && p.name == property.NATS
	}
	return list
}

// introduce makes the first call to each plugin, which describes to it this node and returns its interests: to the agents one after the
// other, in the order in which their hooks run, and to the mirror at the same time.
func (set *plugins) introduce(ctx context.Context, premain contract.Premain, startup *startup) error {
	startup.begin("answer", set.names())
	var (
		beside sync.WaitGroup
		fault  error
	)
	if mirror := set.mirror(); mirror != nil {
		beside.Go(func() {
			fault = mirror.configure(ctx, mirror.first, premain)
			startup.done(mirror.name)
		})
	}
	err := set.introduceAgents(ctx, premain, startup)
	beside.Wait()
	return errors.Join(err, fault)
}

func (set *plugins) introduceAgents(ctx context.Context, premain contract.Premain, startup *startup) error {
	for _, p := range set.all() {
		if p.name == mirrorPlugin {
			continue
		}
		if p.components != nil {
			startup.done(p.name)
			continue
		}
		agent, interests, err := p.premain(ctx, p.first, premain)
		if err != nil {
			return err
		}
		startup.done(p.name)
		_, err = p.first.Failover()
		if p.election = err == nil; p.election {
			if other := set.election(p); other != nil {
				return ConfigurationError{fmt.Errorf("profiler.plugin.factory: %s and %s are both election plugins; name one", other.name, p.name)}
			}
		}
		var outlet *profiler.Outlet
		if wantsSteps(interests) {
			set.steps = cmp.Or(set.steps, profiler.NewHub())
			outlet = p.outletOf(set.steps)
		}
		p.hook(agent, interests, outlet)
	}
	return nil
}

func (p *pluginProcess) premain(ctx context.Context, process *loader.Plugin, premain contract.Premain) (contract.Agent, []contract.Interest, error) {
	agent, err := process.Agent()
	if err != nil {
		return nil, nil, err
	}
	premain.Options = p.options
	rows, own, err := p.ownProperties(ctx, agent)
	if err != nil {
		return nil, nil, process.Explain(err)
	}
	premain.Properties = maps.Clone(premain.Properties)
	maps.Copy(premain.Properties, own)
	manifest, err := answer(ctx, p.patience, func(ctx context.Context) (contract.Manifest, error) {
		return agent.Premain(ctx, premain)
	})
	if err != nil {
		return nil, nil, process.Explain(err)
	}
	manifest, odd := manifest.Sound()
	if odd != nil {
		p.log.Warn("an agent introduces itself with what makes no sense; that is ignored", "plugin", p.name, "reason", odd)
	}
	p.describe(premain, rows, manifest.Interests)
	p.version.Store(&manifest.Version)
	return agent, manifest.Interests, nil
}

// answer makes one of the first calls to a plugin, and gives it up after patience, so that a plugin that hangs does not hang the node.
func answer[T any](ctx context.Context, patience time.Duration, call func(context.Context) (T, error)) (T, error) {
	return within(ctx, patience, "it did not answer within plugin.start.timeout="+patience.String(), call)
}

// recoveryFactor is how many times plugin.start.timeout a mirror has for reading its store. After a power cut that may be gigabytes on a
// disk that is busy with the start of the machine.
const recoveryFactor = 6

// recovered is answer for the call in which a mirror reads its store.
func recovered[T any](ctx context.Context, patience time.Duration, call func(context.Context) (T, error)) (T, error) {
	late := fmt.Sprintf("it did not read its store within %d times plugin.start.timeout=%s; on a slow disk, set a longer one", recoveryFactor, patience)
	return within(ctx, recoveryFactor*patience, late, call)
}

// within makes a call with a time limit, and adds explanation to the error if the limit was exceeded.
func within[T any](ctx context.Context, limit time.Duration, explanation string, call func(context.Context) (T, error)) (T, error) {
	bounded, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	result, err := call(bounded)
	// The plugin may reach the same deadline slightly before the host.
	if late := bounded.Err() != nil || errors.Is(err, context.DeadlineExceeded); err != nil && late && ctx.Err() == nil {
		err = fmt.Errorf("%w; %s", err, explanation)
	}
	return result, err
}

// election returns the plugin other than except that holds the gate, if there is one.
func (set *plugins) election(except *pluginProcess) *pluginProcess {
	for _, p := range set.all() {
		if p.election && p != except {
			return p
		}
	}
	return nil
}

// killElection ends the process of the election when that hangs. Its supervisor starts it again.
func (set *plugins) killElection(why string) {
	if running := set.election(nil).supervisor.State().Running; running != nil {
		running.Kill(why)
	}
}

func (set *plugins) mirror() *pluginProcess {
	for _, p := range set.all() {
		if p.mirrors {
			return p
		}
	}
	return nil
}

// mirrorName is the name of the mirror's plugin, empty if there is none.
func (set *plugins) mirrorName() string {
	if mirror := set.mirror(); mirror != nil {
		return mirror.name
	}
	return ""
}

// supervise connects the plugins with the node, and makes the supervisors that do the same for each process that is started later.
// premain returns what such a process is sent first.
func (set *plugins) supervise(node *host.Node, premain func() contract.Premain) error {
	for _, p := range set.all() {
		if p.components != nil {
			p.supervisor = p.superviseComponents(set.library)
			continue
		}
		if err := p.connect(p.first, node); err != nil {
			return err
		}
		p.supervisor = set.supervisorOf(p, node, premain)
	}
	return nil
}

func (set *plugins) supervisorOf(p *pluginProcess, node *host.Node, premain func() contract.Premain) *loader.Supervisor {
	restart := loader.DefaultRestart()
	hooks := loader.Hooks{
		Up: func(ctx context.Context, process *loader.Plugin) error {
			return set.up(ctx, p, process, node, premain())
		},
		Down: func(err error) { p.down(err, node) },
	}
	if !p.election && !p.mirrors {
		hooks.GivenUp = func(err error) {
			p.log.Error("an agent has exited, and counts as late; bootstrap plugins restart tries at once to bring it back",
				"plugin", p.name, "error", err, "next", restart.Rest.String())
		}
		hooks.Excused = func() bool { return p.link().CrashedByMessage() }
	}
	return set.library.Supervise(p.first, restart, hooks)
}

// up introduces a process that was started in place of an earlier one, and connects it with the node.
func (set *plugins) up(ctx context.Context, p *pluginProcess, process *loader.Plugin, node *host.Node, premain contract.Premain) error {
	if p.link() != nil {
		agent, interests, err := p.premain(ctx, process, premain)
		if err != nil {
			return err
		}
		set.replaceAgent(ctx, p, agent, interests)
	}
	if p.mirrors {
		if err := p.configure(ctx, process, premain); err != nil {
			return err
		}
	}
	return p.connect(process, node)
}

// connect gives the node the election or the mirror of a process. A mirror has been configured before.
func (p *pluginProcess) connect(process *loader.Plugin, node *host.Node) error {
	if p.election {
		failover, err := process.Failover()
		if err != nil {
			return err
		}
		node.FailoverUp(failover)
	}
	if !p.mirrors {
		return nil
	}
	mirror, err := process.CacheSync()
	if err != nil {
		return err
	}
	node.MirrorUp(mirror)
	return nil
}

// recordsSets reports whether the election may record the mirrors' in-sync sets. The built-in election does with a quorum. For any other
// election, the host confirms the sets itself if the role reports show that the election does not record them.
func (p *pluginProcess) recordsSets() bool {
	return p.cfg.Interlok == nil && (p.cfg.FailoverMembers > 0 || !slices.Contains(p.cfg.Factories, electionPlugin))
}

// configure makes the first call to a mirror.
func (p *pluginProcess) configure(ctx context.Context, process *loader.Plugin, premain contract.Premain) error {
	mirror, err := process.CacheSync()
	if err != nil {
		return err
	}
	info, err := recovered(ctx, p.patience, func(ctx context.Context) (contract.MirrorInfo, error) {
		return mirror.Configure(ctx, contract.MirrorConfig{
			NodeID: premain.NodeID, Cluster: premain.Cluster, DataDir: premain.DataDir, Properties: premain.Properties,
			Defaults: p.cfg.Defaults(), Records: p.recordsSets(), Arbitrates: arbitrates(p.cfg),
		})
	})
	if err != nil {
		return process.Explain(err)
	}
	p.version.Store(&info.Version)
	return nil
}

func (p *pluginProcess) down(err error, node *host.Node) {
	if !p.election && !p.mirrors && !errors.Is(err, loader.ErrReplaced) {
		p.log.Warn("an agent has exited; the node continues, and restarts it", "plugin", p.name, "error", err)
	}
	if p.election {
		node.FailoverDown(err)
	}
	if p.mirrors {
		node.MirrorDown(err)
	}
	if link := p.link(); link != nil {
		if errors.Is(err, loader.ErrReplaced) {
			link.ForgetMisses()
		}
		link.Down(err)
	}
}

// watch runs the supervisors and the export of steps until ctx ends. failed is called when a plugin that the node needs has failed
// permanently; the node continues without an agent that only observes.
func (set *plugins) watch(ctx context.Context, failed func(error)) (wait func()) {
	var wg sync.WaitGroup
	if set.steps != nil {
		wg.Go(func() { set.steps.Run(ctx) })
	}
	for _, p := range set.all() {
		if p.attached { // it has its own goroutine
			continue
		}
		wg.Go(func() {
			err := p.supervisor.Run(ctx)
			if err != nil {
				failed(err)
			}
		})
	}
	return wg.Wait
}

// stop shuts all plugins down concurrently, so that a hung one does not use up the others' time.
func (set *plugins) stop(ctx context.Context) error {
	set.mu.Lock()
	set.stopped = true
	list, library := set.processes, set.library
	set.mu.Unlock()
	if library == nil {
		return nil
	}
	faults := make([]error, len(list))
	var ending sync.WaitGroup
	for i, p := range list {
		ending.Go(func() { faults[i] = p.stop(ctx) })
	}
	ending.Wait()
	return errors.Join(append(faults, library.Close())...)
}

// flushTime is how long the last lifecycle events may take to reach an observer. The rest of the time for the stop is the plugin's own.
const flushTime = 3 * time.Second

func (p *pluginProcess) stop(ctx context.Context) error {
	p.late.end()
	running := p.first
	if p.supervisor != nil {
		running = p.supervisor.State().Running
	}
	if running == nil {
		return nil
	}
	if link := p.link(); link != nil {
		flushing, cancel := context.WithTimeout(ctx, flushTime)
		link.Flush(flushing)
		cancel()
	}
	err := running.Stop(ctx)
	if p.components != nil {
		p.components.Wait()
	}
	if err != nil && !p.election && !p.mirrors {
		// The work is done; that an agent was not is no failure of the node.
		p.log.Warn("an agent did not end in order, and was ended", "plugin", p.name, "error", err)
		return nil
	}
	return err
}
