// Package node puts one node together from its configuration, and runs it: plugins, the host with its gate, the workload behind that, the log,
// and the control socket, on which package control serves the subcommands of package cli.
//
// setup.go loads what users have written, check.go checks it, and assembly.go makes the parts. run.go starts and ends them in their order,
// engine.go builds the adapter, and status.go collects the status.
package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/watch"
	"github.com/understudy-ha/understudy/bootstrap/backup"
	"github.com/understudy-ha/understudy/bootstrap/components/files/rollcall"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/health/monitor"
	"github.com/understudy-ha/understudy/bootstrap/internal/privatefile"
	"github.com/understudy-ha/understudy/bootstrap/internal/warning"
	"github.com/understudy-ha/understudy/bootstrap/management"
	"github.com/understudy-ha/understudy/bootstrap/management/control"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/bootstrap/role/supervisor"
	"github.com/understudy-ha/understudy/failover"
	"github.com/understudy-ha/understudy/failover/tcp"
	"github.com/understudy-ha/understudy/internal/boottime"
	"github.com/understudy-ha/understudy/internal/cluster/lineage"
	"github.com/understudy-ha/understudy/internal/retention"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/profiler"
)

// pluginStopTimeout is how long the plugins may take to end, after the node has stopped its work.
const pluginStopTimeout = 5 * time.Second

// Check looks for faults in the configuration, the plugins and the files that they name, and starts nothing. It prints warnings, and what
// the node would run.
func Check(ctx context.Context, options Options) error {
	s, err := configure(ctx, options, true)
	if err != nil {
		return err
	}
	for _, text := range slices.Concat(warning.Texts(s.warnings), s.sourceWarnings()) {
		fmt.Fprintln(options.Stdout, "warning:", text)
	}
	for _, note := range s.notes {
		fmt.Fprintln(options.Stdout, "note:", note)
	}
	if s.cfg.Workload.Enabled() && s.hasElection() && len(s.cfg.Check.Command) == 0 && s.cfg.Check.URL == "" {
		fmt.Fprintln(options.Stdout, "note: failover.check is not set, so a node whose program hangs stays master; set it to a command or a URL that tests the program")
	}
	if s.onLoopback() {
		fmt.Fprintln(options.Stdout, "note:", loopbackNote)
	}
	for _, line := range s.hideAll(s.outline) {
		fmt.Fprintln(options.Stdout, "step:", line)
	}
	verdict := "configuration is sound"
	if s.blocked {
		verdict = "configuration has no error, but THE NODE CANNOT START NOW (see the warnings)"
	}
	_, err = fmt.Fprintf(options.Stdout, "%s: %s, cluster %s\n", verdict, s.describeWorkload(), s.cluster())
	return err
}

// Run runs a node until ctx ends, which is a clean stop.
func Run(ctx context.Context, options Options) error {
	for {
		running, restart := context.WithCancelCause(ctx)
		err := runOnce(running, options, restart)
		if restart(nil); err != nil || ctx.Err() != nil || !errors.Is(context.Cause(running), errRestart) {
			return err
		}
	}
}

func runOnce(ctx context.Context, options Options, restart func(error)) error {
	s, err := configure(ctx, options, false)
	if err != nil {
		return err
	}
	return runChecked(ctx, s, options, restart)
}

func runChecked(ctx context.Context, s *checker, options Options, restart func(error)) (err error) {
	if err := s.checkNetwork(); err != nil { // no ConfigurationError, so that a service manager starts the node again
		return err
	}
	dir, err := openDataDir(s.cfg.DataDir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	if err := s.past.Save(); err != nil { // first, because other files would make a new folder look like an old one
		return err
	}
	nodeID, err := dir.nodeID(s.cfg.NodeID)
	if err != nil {
		return err
	}
	defer retention.Keep(ctx, dir.path)()
	r := &runner{setup: s.setup, assembly: s.assembly, nodeID: nodeID, started: time.Now()}
	s.board = &r.problems
	if s.hasElection() {
		s.outputFolders = &rollcall.Folders{}
	}
	r.log = s.logger(options.Stderr, r.attrs)
	for _, text := range slices.Concat(warning.Texts(s.warnings), s.missing, s.sourceWarnings()) {
		r.log.Warn(text)
	}
	s.limitMemory(r.log)
	message.SetLogger(r.log)
	if r.restore, err = backup.OpenRestore(dir.path, r.log); err != nil {
		return err
	}
	if r.lineage, err = lineage.Load(dir.path); err != nil {
		return err
	}
	r.engine = &engine{setup: s.setup, assembly: s.assembly, nodeID: nodeID, log: r.log, host: r.Host}
	r.engine.watches = watch.NewHub(watch.Secrets{Hide: s.secrets.Hide, Resets: privatefile.Resets})
	r.engine.rechecks = make(chan chan struct{})
	r.engine.identity = newIdentity(r.engine)
	r.commands = control.New(nodeID, s.cfg, r, r.engine, r.log)
	if err := r.connectWorker(); err != nil {
		return err
	}
	if s.releases != nil {
		if s.releases.start(r.log); s.cfg.Deploy {
			r.target = &deployTarget{engine: r.engine, releases: s.releases, restart: restart}
			r.commands.AcceptDeployments(r.target)
		}
	}
	r.shared = newSharedWork(r)
	r.engine.history = r.newMessageHistory()
	r.engine.commands = r.commands
	r.commands.UseHistory(r.engine.history)
	r.engine.missing.Store(&s.missing)
	r.monitor = r.newMonitor()
	return s.secrets.Error(r.run(ctx, dir))
}

// runner runs a node: it has its parts, and starts and ends them in their order.
type runner struct {
	setup    *setup
	assembly *assembly
	nodeID   string
	started  time.Time
	log      *slog.Logger
	// startup describes what a starting node is waiting for. The fields below it are set when the startup has finished.
	startup startup
	plugins *plugins
	weaver  *profiler.Weaver
	// following is locked during followAgents.
	following sync.Mutex
	// logContext is the weaver's; nil until there is a weaver.
	logContext atomic.Pointer[profiler.LogContext]
	// gated reports whether one of the plugins holds an election, for which the start of the workload waits.
	gated bool
	// settings are compared with those of the other nodes.
	settings sharedSettings
	// knowsNetwork is set once a peer on another machine has been seen.
	knowsNetwork atomic.Bool
	// resources are the floating addresses and the programs.
	resources resources
	// node is nil until the plugins have been introduced.
	node atomic.Pointer[host.Node]
	// engine is the adapter of this term, and the store of failed messages.
	engine *engine
	// target is nil unless the node accepts deployments.
	target *deployTarget
	// shared runs the workflows with nodes: all. uplink is nil unless the node is a worker.
	shared  *sharedWork
	uplink  *management.Uplink
	restore *backup.Restore
	// lineage is the record at the start.
	lineage lineage.Record
	// commands runs the commands of operators and of other nodes.
	commands *control.Service
	// monitor judges the health of the cluster. problems has the reasons that other parts of the node report to it.
	monitor  *monitor.Monitor
	problems health.Board
	// failedTests is nil on a node without connection tests.
	failedTests atomic.Pointer[testFailures]
}

// Host implements control.Node.
func (r *runner) Host() *host.Node { return r.node.Load() }

// HasElection implements control.Node.
func (r *runner) HasElection() bool { return r.gated }

// attrs returns the attributes that each line of the log has.
func (r *runner) attrs() []slog.Attr {
	attrs := []slog.Attr{slog.String("node", r.nodeID)}
	if node := r.node.Load(); node != nil {
		if role := node.Role(); role.Role != 0 {
			attrs = append(attrs, slog.String("role", role.Role.String()))
			if !role.Term.IsZero() {
				attrs = append(attrs, slog.String("term", role.Term.String()))
			}
		}
	}
	return append(attrs, r.logContext.Load().Attrs()...)
}

func (r *runner) run(ctx context.Context, dir *DataDir) (err error) {
	// Neither signal ends a node. SIGHUP reloads the adapter file, as soon as the node is up. SIGPIPE comes when standard error has no reader,
	// for instance while journald is restarted; then only the log is lost.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)

	socket, err := management.Listen(dir.socket(), r.commands)
	if err != nil {
		return err
	}
	closeControl := sync.OnceValue(socket.Close)
	defer func() { err = errors.Join(err, closeControl()) }()
	previous := supervisor.Options{DataDir: dir.path, Lease: r.setup.cfg.FailoverLease(), Log: r.log}
	previous.Config, _ = r.setup.programConfig()
	if err := supervisor.AwaitPrevious(ctx, previous); err != nil {
		return ignoreIfStopped(ctx, err)
	}
	premain := r.premain()
	var growing sync.WaitGroup
	if r.hasLiveness() {
		growing.Go(host.GrowDescriptors)
	}
	defer growing.Wait()
	if r.plugins, err = r.assembly.launch(ctx, r.log, &r.startup); err != nil {
		return ignoreIfStopped(ctx, err)
	}
	defer func() {
		if r.gated && errors.Is(err, host.ErrNotStopped) {
			return // As after a crash, the election plugin resigns as soon as the kernel has ended this process, and with it the work.
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pluginStopTimeout)
		defer cancel()
		err = errors.Join(err, r.plugins.stop(ctx))
	}()
	if err := r.plugins.introduce(ctx, premain, &r.startup); err != nil {
		return ignoreIfStopped(ctx, err)
	}
	r.gated = r.plugins.election(nil) != nil
	if err := r.checkGate(); err != nil {
		return err
	}
	r.warnAboutMissingParts()
	r.weaver = r.plugins.weave(r.setup.weave, r.rehook)
	r.logContext.Store(r.weaver.LogContext())
	node := r.newNode(TakeoversOf(dir.path)) //nolint:contextcheck // the names of peers are looked up within a time of their own
	r.openResources(ctx, node)
	defer func() { err = errors.Join(err, r.resources.close(ctx)) }()
	r.engine.jobs = r.resources.jobs
	r.node.Store(node)
	r.engine.rehearsal = r.newRehearsal()
	if err := r.plugins.supervise(node, r.latePremain); err != nil {
		return err
	}
	defer r.startMessageHistory(ctx)()
	r.startup.end()
	defer func() { _ = closeControl() }() // before the plugins end: answers on the control socket need them
	closeHTTP, err := r.listenHTTP()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeHTTP()) }()
	defer r.engine.watchUnbuilt(ctx)()
	defer r.reloadAt(ctx, hangups)()
	defer r.watchUpgrade(ctx)()
	defer r.watchReleases(ctx)()
	defer r.setProbes(ctx)()
	supervised, over := context.WithCancel(ctx)
	defer notifySystemd(supervised, func() { node.Role() }, r.log)()
	defer over()
	go r.watchInboxes(supervised)
	go r.watchOutputFolders(supervised)
	defer r.watchHealth(ctx)()
	defer r.watchActivity(ctx)()
	return r.live(ctx, node)
}

// checkGate refuses to start a node that would not wait for its promotion.
func (r *runner) checkGate() error {
	if r.setup.cfg.Witness && !r.gated {
		return ConfigurationError{errors.New("profiler.plugin.factory: none of the plugins is an election plugin, so there is nothing for a witness to vote in")}
	}
	err := errors.Join(r.setup.checkAspects(r.gated), r.setup.checkMemberHasElection(r.gated), r.setup.checkNearMisses(r.plugins.all()))
	if err != nil {
		return ConfigurationError{err}
	}
	return nil
}

// warnAboutMissingParts warns of a node without failover, without a mirror, or without keys.
func (r *runner) warnAboutMissingParts() {
	cfg := r.setup.cfg
	if r.uplink != nil {
		return
	}
	if !r.gated {
		r.warn(warning.NoElection, "no profiler.plugin.factory with an election is set: this node starts at once and alone, without failover")
		return
	}
	if r.setup.onLoopback() {
		r.log.Info(loopbackNote)
	}
	if r.plugins.mirror() == nil && !cfg.Witness && !cfg.WithoutAdapter {
		why := cfg.LibDir + " has no cachesync plugin (put it there, or confirm that you want no mirror: cachesync.enabled=false)"
		if cfg.CacheSyncEnabled == config.ToggleOff {
			why = "cachesync.enabled=false"
		}
		r.warn(warning.NoMirror, why+": MESSAGES IN FLIGHT ARE NOT MIRRORED, a crash loses those that their source does not deliver again")
	}
	certified := cfg.Properties()["cachesync.tls.cert"] != ""
	switch {
	case cfg.FailoverKeyFile != "" || cfg.Interlok != nil: // There is no cure for Interlok's pings, and the plugin says so.
	case !slices.Contains(cfg.Factories, electionPlugin): // Another election knows by itself who may take part, and a mirror on its servers, too.
		if !certified && r.plugins.mirror() != nil && !cfg.NATSMirror {
			r.warn(warning.Unauthenticated,
				"failover.key.file is not set: THE MIRROR IS NOT AUTHENTICATED, anyone who can send to this node's network can read and change "+
					"messages in flight; bootstrap keygen makes a key")
		}
	default:
		what := "NOTHING IS"
		if certified {
			what = "ONLY THE MIRROR IS"
		}
		r.warn(warning.Unauthenticated, "failover.key.file is not set: "+what+" AUTHENTICATED, anyone who can send to this node's network can take part in the "+
			"election; bootstrap keygen makes a key")
	}
}

// ignoreIfStopped returns the error of a start, or nil if the node was asked to stop meanwhile: that is a clean stop.
func ignoreIfStopped(ctx context.Context, err error) error {
	if ctx.Err() == nil {
		return err
	}
	return nil
}

// live runs the host until ctx ends, or until a plugin that the node needs has failed permanently.
func (r *runner) live(ctx context.Context, node *host.Node) error {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	watching, cancel := context.WithCancel(context.WithoutCancel(ctx))
	wait := r.plugins.watch(watching, func(err error) { giveUp(pluginGivenUp{err}) })
	endComparing := r.engine.reconcileFailed(watching)
	sharing, endSharing := context.WithCancel(ctx)
	var shared sync.WaitGroup
	shared.Go(func() { r.shared.run(sharing) })
	shared.Go(func() { r.engine.verifyFailed(sharing, &r.problems) })
	shared.Go(func() { r.watchRestore(sharing) })
	shared.Go(func() { r.watchSuperseded(sharing) })
	shared.Go(func() { r.watchOldCluster(sharing) })
	shared.Go(func() { r.engine.identity.follow(sharing) })
	shared.Go(func() { r.engine.copyMemos(sharing) })
	shared.Go(func() { r.watchSetAside(sharing) })
	go r.watchFiles(sharing)
	shared.Go(func() { r.commands.RunAudit(sharing) })
	shared.Go(func() { r.commands.ResolveAgentChanges(sharing) })
	err := node.Run(ctx)
	endSharing()
	shared.Wait()
	endComparing()
	cancel()
	wait()
	var lost pluginGivenUp
	if errors.As(context.Cause(ctx), &lost) {
		err = errors.Join(err, lost.error)
	} else if err == nil && ctx.Err() != nil {
		r.log.Info("this node has stopped", "reason", context.Cause(ctx))
	}
	return err
}

// pluginGivenUp is the cause when a node ends because a plugin that it needs has failed permanently.
type pluginGivenUp struct{ error }

func (r *runner) warn(kind warning.Kind, text string) {
	r.setup.warnings = append(r.setup.warnings, kind.New(text))
	r.log.Warn(text)
}

func (r *runner) premain() contract.Premain { return r.setup.premain(r.nodeID) }

func (r *runner) newNode(reports Takeovers) *host.Node {
	cfg := r.setup.cfg
	opt := host.Options{
		NodeID: r.nodeID, Cluster: r.setup.cluster(), Part: r.part(), Mirror: r.gated && r.plugins.mirror() != nil,
		MirrorPlugin: r.plugins.mirrorName(),
		Workload:     r.workload(), Check: r.check(), Hook: r.hook(), Fitness: r.fitness(), Position: r.position(),
		Election: host.ElectionOptions{
			Preempt: cfg.FailoverPreempt == config.ToggleOn, Delay: cfg.FailoverDelay, Patience: cfg.FailoverPatience(),
			Beat: cfg.FailoverBeat(), Unnamed: cfg.Interlok != nil, Leased: len(leased(cfg)) > 0, Kill: r.plugins.killElection,
			Unclean: r.setup.unclean(), ShortLease: cfg.ShortLease(), Raised: r.setup.past.Raised,
		},
		Changed: func(c host.Change) {
			r.notifyTakeover(c)
			r.reportMirrorLoss(c)
			if err := reports.keep(c); err != nil {
				r.log.Warn("a takeover report could not be written", "error", err)
			}
		},
		Answer: r.commands.ServeNode, Log: r.log, Clock: boottime.Now, Now: time.Now, History: r.history(), Restorer: r.restore,
		Lineage: host.LineageOptions{Record: r.lineage, Save: func(record lineage.Record) error { return record.Save(cfg.DataDir) }},
	}
	if id := opt.Workload.ID; id != "" {
		opt.Election.Hook, opt.Workload.Hook = r.weaver.AdapterHooks(id)
	}
	if r.hasLiveness() {
		nic, _ := r.setup.ownNIC() // the zero value awaits nothing
		opt.Election.Liveness = &host.LivenessConfig{
			Listen: cfg.FailoverLiveness, Own: func() (listen, advertised netip.Addr, err error) { return ownPlace(r.premain().Properties) },
			Follow: r.followAddress, AwaitsNetwork: nic.AwaitsNetwork(),
		}
	}
	return host.New(opt)
}

// part returns the part that this node takes in its cluster.
func (r *runner) part() host.Part {
	switch {
	case !r.gated:
		return host.Alone
	case r.setup.cfg.Witness:
		return host.Witness
	}
	return host.Candidate
}

// workload describes what this node runs as master.
func (r *runner) workload() host.WorkloadOptions {
	if r.uplink != nil {
		return host.WorkloadOptions{ID: r.setup.workloadID()}
	}
	_, hasProgram := r.setup.programConfig()
	return host.WorkloadOptions{ID: r.setup.workloadID(), Build: r.build, Outlives: hasProgram, StopTimeout: r.setup.cfg.StopTimeout}
}

// hasLiveness reports whether this node has a liveness socket, by which the others notice that its process has died. A witness needs none.
func (r *runner) hasLiveness() bool {
	return r.setup.cfg.FailoverEvidence == config.ToggleOn && !r.setup.cfg.Witness
}

// ownPlace returns where the other nodes reach this one: the address to listen at, which is invalid if that is every address of this machine,
// and the address that is advertised to the others. Both are those of the election.
func ownPlace(properties map[string]string) (listen, advertised netip.Addr, err error) {
	cfg, err := failover.ConfigFromProperties(properties)
	if err != nil {
		return listen, advertised, err
	}
	if cfg.SocketMode == failover.TCP {
		place, err := tcp.OptionsFrom(cfg).Locate()
		return place.Listen, place.Advertised, err
	}
	nic, err := failover.MulticastNIC(cfg.Interface, cfg.Group)
	return nic.Address, nic.Address, err
}

// check returns the health check of failover.check, nil if there is none.
func (r *runner) check() *host.CheckConfig {
	c := r.setup.cfg.Check
	if !c.Enabled() || r.setup.cfg.Witness {
		return nil
	}
	check := &host.CheckConfig{
		Interval: c.Interval, Timeout: c.Timeout, Rise: c.Rise, Fall: c.Fall, Cooldown: c.Cooldown, OnlyMaster: c.On == config.CheckMaster,
	}
	if c.URL != "" {
		check.Probe = r.setup.discreetProbe(host.URLProbe(c.URL))
		return check
	}
	env := []string{"UNDERSTUDY_NODE_ID=" + r.nodeID, "UNDERSTUDY_CLUSTER=" + r.setup.cluster()}
	check.Probe = r.setup.discreetProbe(host.CommandProbe(c.Command, env, r.log))
	return check
}

// hook returns the role hook of hooks.on.role, nil if there is none.
func (r *runner) hook() *host.HookConfig {
	words := r.setup.cfg.RoleHook
	if len(words) == 0 {
		return nil
	}
	hook := &host.HookConfig{
		Run: host.CommandHook(words, r.nodeID, r.setup.cluster(), r.log), Timeout: r.setup.cfg.HookTimeout,
	}
	if len(words) == 2 && words[1] == "pod-label" {
		hook.Reconcile = labelInterval
	}
	return hook
}

// labelInterval is how often the hook pod-label runs again. A wrong label sends the Service's requests to a standby.
const labelInterval = 10 * time.Second

// build makes the workload of one term.
func (r *runner) build() (host.Workload, error) {
	if r.setup.adapter == nil {
		return r.resources.forTerm(nil), nil
	}
	workflows, err := r.engine.buildAdapter(r.weaver)
	if err != nil {
		return nil, err
	}
	return r.resources.forTerm(workflows), nil
}
