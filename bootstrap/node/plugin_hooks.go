package node

import (
	"context"
	"reflect"
	"slices"
	"sync"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/management/control"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/profiler"
)

// agentHooks connects an agent with the weaver. It is replaced when a new process of the agent asks for other joinpoints.
type agentHooks struct {
	interests []contract.Interest
	link      *host.AgentLink
	// outlet is nil unless a process of the agent has asked for step events.
	outlet *profiler.Outlet
}

func (p *pluginProcess) currentHooks() agentHooks {
	if hooks := p.hooks.Load(); hooks != nil {
		return *hooks
	}
	return agentHooks{}
}

// link returns nil for a plugin that is not an agent.
func (p *pluginProcess) link() *host.AgentLink { return p.currentHooks().link }

func (p *pluginProcess) outlet() *profiler.Outlet { return p.currentHooks().outlet }

func (p *pluginProcess) interests() []contract.Interest { return p.currentHooks().interests }

func wantsSteps(interests []contract.Interest) bool {
	return slices.ContainsFunc(interests, func(i contract.Interest) bool { return i.Steps })
}

// hook gives an agent that has answered Premain a new link.
func (p *pluginProcess) hook(agent contract.Agent, interests []contract.Interest, outlet *profiler.Outlet) {
	effective := slices.Clone(interests)
	if p.election || slices.Contains(p.cfg.SkippableAgents, p.name) { // an election has answered by promoting the node
		for i := range effective {
			effective[i].Skippable = !effective[i].Required
		}
	}
	link := host.NewAgentLink(p.name, effective, p.log)
	link.Up(agent)
	p.hooks.Store(&agentHooks{interests: interests, link: link, outlet: outlet})
}

// hookLate is hook on a running node. A hub that runs takes no further outlet, so the agent gets its own.
func (p *pluginProcess) hookLate(ctx context.Context, agent contract.Agent, interests []contract.Interest) {
	outlet := p.outlet()
	if outlet == nil && wantsSteps(interests) {
		hub := profiler.NewHub()
		outlet = p.outletOf(hub)
		p.late.run(ctx, hub.Run)
	}
	p.hook(agent, interests, outlet)
}

func (p *pluginProcess) outletOf(hub *profiler.Hub) *profiler.Outlet {
	export := func(ctx context.Context, events []profiler.StepEvent, dropped uint64, settle profiler.Settle) error {
		return p.link().Export(ctx, events, dropped, settle)
	}
	return hub.Outlet(export, func(err error) { p.log.Warn("an agent misses step events", "plugin", p.name, "reason", err) })
}

// replaceAgent connects the new process of an agent, with the joinpoints that it asks for. Those of an election cannot change.
func (set *plugins) replaceAgent(ctx context.Context, p *pluginProcess, agent contract.Agent, interests []contract.Interest) {
	old := p.link()
	switch {
	case reflect.DeepEqual(interests, p.interests()):
		old.Up(agent)
	case p.election:
		p.log.Warn("the new process asks for other joinpoints than the old one; it gets those of the old one until the node is restarted",
			"plugin", p.name)
		old.Up(agent)
	default:
		p.log.Info("the new process of an agent asks for other joinpoints, and gets them", "plugin", p.name)
		p.hookLate(ctx, agent, interests)
		set.mu.Lock()
		set.reweaveLocked()
		set.mu.Unlock()
		old.Retire()
		p.late.run(ctx, func(ctx context.Context) { set.rehooked(ctx, p) })
	}
}

// weave makes the weaver that calls the agents at the joinpoints of the adapter.
func (set *plugins) weave(weave profiler.Weave, rehooked func(context.Context, *pluginProcess)) *profiler.Weaver {
	set.mu.Lock()
	defer set.mu.Unlock()
	set.weaver, set.rehooked = profiler.NewWeaver(weave, nil), rehooked
	set.reweaveLocked()
	return set.weaver
}

// reweaveLocked gives the weaver the current agents.
func (set *plugins) reweaveLocked() {
	var woven []profiler.WovenAgent
	for _, p := range set.processes {
		hooks := p.hooks.Load()
		if hooks == nil {
			continue
		}
		agent := profiler.WovenAgent{
			Name: p.name, Hook: hooks.link, Messages: hooks.link, Gate: p.election,
			OnPanic: func(err error) { p.log.Error("a hook panicked", "plugin", p.name, "error", err) },
			OnLate:  func(err error) { p.log.Warn("an agent that messages wait for", "plugin", p.name, "reason", err) },
		}
		if hooks.outlet != nil {
			agent.Sink = hooks.outlet
		}
		for _, i := range hooks.interests {
			agent.Interests = append(agent.Interests, profiler.Interest{
				Kind: i.Kind, Lifecycle: i.Lifecycle, Steps: i.Steps, Totals: i.Totals, Messages: i.Messages, Observes: i.Observes,
				Traces: i.Traces, Sample: i.Sample, Nested: i.Nested, Required: i.Required,
			})
		}
		woven = append(woven, agent)
	}
	set.weaver.SetAgents(woven)
}

// rehook is called when the new process of an agent has other joinpoints.
func (r *runner) rehook(ctx context.Context, p *pluginProcess) {
	r.Host().AgentLeft()
	r.followAgents(ctx)
	r.askJoined(ctx, p)
}

// askJoined lets an agent with new joinpoints keep this node from standing for election.
func (r *runner) askJoined(ctx context.Context, p *pluginProcess) {
	mayVeto := func(i contract.Interest) bool { return i.Kind == profiler.KindAdapter && i.Lifecycle && !i.Observes }
	if hooks := p.currentHooks(); slices.ContainsFunc(hooks.interests, mayVeto) {
		r.Host().AgentJoined(ctx, hooks.link)
	}
}

// followAgents returns when the workflows have the hooks of the current agents. It logs and returns a warning for each that does not.
func (r *runner) followAgents(ctx context.Context) (warnings []string) {
	r.following.Lock()
	defer r.following.Unlock()
	r.engine.changing.Lock() // an adapter that is being built may have the previous agents
	adapters := []*adapter.Adapter{r.engine.Adapter(), r.SharedAdapter()}
	r.engine.changing.Unlock()
	// A workflow that is half stopped must be started again, even if the caller has left.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*r.setup.cfg.StopTimeout)
	defer cancel()
	for _, a := range adapters {
		if a == nil {
			continue
		}
		for _, err := range a.FollowAgents(ctx) {
			r.log.Warn("a workflow has not followed a change of the agents", "error", err)
			warnings = append(warnings, control.Text(r.setup.secrets.Hide(err.Error())))
		}
	}
	return warnings
}

// latePremain is what an agent learns of this node when that already runs.
func (r *runner) latePremain() contract.Premain {
	premain := r.premain()
	premain.Late, premain.Running = true, r.runningComponents()
	if cfg := r.engine.Config(); cfg != nil {
		premain.AdapterDigest = r.setup.workloadDigest(cfg)
	}
	return premain
}

// runningComponents returns the components that are started now, and that the weave file lets agents hook.
func (r *runner) runningComponents() (running []profiler.Joinpoint) {
	components := slices.Concat(r.engine.Adapter().Started(), r.SharedAdapter().Started())
	if r.engine.Config() == nil && r.Host().Phase() == host.PhaseRunning { // a program
		components = r.components()
	}
	listed := map[spec.Component]bool{}
	for _, c := range components {
		if !listed[c] && r.setup.weave.Has(c.Kind, c.Path, c.Type) {
			listed[c] = true
			running = append(running, profiler.Joinpoint{Kind: c.Kind, ID: c.ID, Path: c.Path, Transition: profiler.TransitionStart})
		}
	}
	return running
}

// goroutines are goroutines that end together. The zero value has none.
type goroutines struct {
	running sync.WaitGroup

	mu      sync.Mutex // guards what follows
	cancels []context.CancelFunc
	ended   bool
}

// run calls work with a context that ends with end, and not with ctx.
func (g *goroutines) run(ctx context.Context, work func(context.Context)) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ended {
		cancel()
	}
	g.cancels = append(g.cancels, cancel)
	g.running.Go(func() { work(ctx) })
}

// end cancels the goroutines, and waits for them.
func (g *goroutines) end() {
	g.mu.Lock()
	g.ended = true
	for _, cancel := range g.cancels {
		cancel()
	}
	g.mu.Unlock()
	g.running.Wait()
}
