package adapter

import (
	"regexp"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/lists/baseline"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/bootstrap/adapter/worker"
	"github.com/understudy-ha/understudy/profiler"
)

// workflow is a workflow as it was built, with its place in the tree of components.
type workflow struct {
	*worker.Workflow
	node *node
	// list is zero without the setting changes.
	list baseline.Identity
	// onErrors are the components that get its failed messages.
	onErrors []ports.Spec
}

// workflow builds a workflow. The caller attaches it to the channel. Its children are in the order of starting: the producers first,
// the consumer last.
func (b *builder) workflow(c *channel, cfg *spec.WorkflowConfig, counts *stats.Workflow) *workflow {
	if cfg.Unbuilt != nil {
		return b.placeholder(c, cfg, counts)
	}
	name := cfg.TypeName()
	n := b.node(profiler.KindWorkflow, cfg.ID, c.node.at.Path+"/"+cfg.ID, name+"("+cfg.ID+")", name)
	w := &worker.Workflow{Config: cfg, Channel: c.id, Log: b.log.With("workflow", cfg.ID), Stats: counts, Step: b.step(n, name)}
	w.Policy = flow.Policy{
		Consumer: cfg.Consumer.ID, Producer: cfg.Producer.ID, Window: cfg.Window, MaxTakeovers: cfg.MaxTakeovers, AllNodes: cfg.AllNodes,
		Retry:          flow.Retry{Max: cfg.Retry.Max, Explicit: cfg.Retry.Explicit, Services: cfg.Retry.Services, ByProducer: cfg.Retry.ByProducer},
		HoldOnTakeover: cfg.OnTakeover == spec.TakeoverHold, DropOnTakeover: cfg.OnTakeover == spec.TakeoverDrop,
		Imported: b.imported, Throttled: cfg.Throttle != spec.Throttle{}, AcceptsDuplicates: cfg.Producer.Accepted&ports.RiskDuplicates != 0,
	}
	handlers := append(b.onError(n, cfg.OnError), c.onError...)
	onErrors := b.addOnErrors(w, handlers)
	w.Producer, w.Policy.Gathers = new(b.producer(n, cfg.Producer)), b.traits(cfg.Producer).Gathers
	if w.Producer.Producer != nil { // otherwise b has the error
		w.Ledger = w.Producer.Ledger()
		w.Policy.HasLedger = w.Ledger.Has != nil
	}
	for _, s := range cfg.Services {
		built := b.service(n, s.Spec)
		if built.Service == nil {
			continue // b has the error
		}
		w.Services = append(w.Services, built)
		described := b.describeService(s)
		described.PerPart = described.PerPart && (!described.Varies || described.Steady) && !described.QueriesClock
		described.Transforms = described.Transforms || s.Type == "log"
		described.Pure, described.Merges = built.Pure(), built.Merges()
		described.Waits = b.traits(s.Spec).Waits
		w.Policy.Services = append(w.Policy.Services, described)
	}
	w.Policy.Route, w.Policy.Writers = flow.NewRoute(w.Policy.Services), b.writers(cfg)
	w.Policy.NotedSends = b.notedSends(append(cfg.Steps(), onErrors...))
	b.followAgents(w)
	output := b.factory.Inspect(cfg.Producer)
	w.Policy.Layout, w.Policy.Output = output.Layout, output.Conduct
	consumer := cfg.Consumer
	consumer.MayStream = b.mayStream(w)
	offer := func(call *ports.Call) {
		call.ReportLoss, call.ReportError = counts.ReportLoss, counts.Failure
		if cfg.History == spec.HistoryOff {
			call.Annotate = nil
		}
	}
	if w.Consumer = b.consumer(n, consumer, offer); w.Consumer != nil {
		b.addSource(w, handlers)
	}
	if w.Policy.Source.Waits() {
		w.Credentials, w.Policy.Public = worker.Inspect(b.factory, cfg, onErrors, &w.Policy)
	}
	w.Tracker, w.Tracer = b.tracker(cfg), b.options.Tracer
	w.WatchTracker = b.watchTracker(w)
	b.addOrder(w)
	b.addTables(w, onErrors)
	b.addPrefetchers(w)
	labelSteps(w)
	w.Counters = cfg.Counters(b.factory, configsOf(handlers)...)
	return &workflow{Workflow: w, node: n, onErrors: onErrors, list: b.addChanges(w)}
}

// mayStream returns ports.Spec.MayStream for the consumer of a workflow.
func (b *builder) mayStream(w *worker.Workflow) bool {
	cfg := w.Config
	return len(cfg.Services) == 0 && cfg.Consumer.MessageID == nil && !w.Policy.Agents && cfg.LeavesInSource() && b.traits(cfg.Producer).Streams
}

// addTables sets what decides whether the lookups of a workflow may run ahead.
func (b *builder) addTables(w *worker.Workflow, onErrors []ports.Spec) {
	if !slices.ContainsFunc(w.Policy.Services, func(s flow.Service) bool { return s.LooksUp }) {
		return
	}
	for _, s := range w.Config.Services {
		w.Reads = append(w.Reads, b.factory.Inspect(s.Spec).Tables)
	}
	w.Changes = []ports.Tables{b.factory.Inspect(w.Config.Producer).GroupTables}
	for _, s := range append([]ports.Spec{w.Config.Consumer}, onErrors...) {
		w.Changes = append(w.Changes, b.factory.Inspect(s).Tables)
	}
}

// addPrefetchers lets a group send its lookups together. That evaluates their values twice, and runs the earlier services of a message
// before the later ones of its predecessor. A counter would show both.
func (b *builder) addPrefetchers(w *worker.Workflow) {
	if len(w.Reads) == 0 {
		return
	}
	for i := range b.uncounted(w) {
		if w.Policy.Services[i].LooksUp {
			w.Services[i].Prefetch = w.Services[i].Prefetcher()
		}
	}
}

// uncounted returns worker.Workflow.Uncounted.
func (b *builder) uncounted(w *worker.Workflow) int {
	for i := range w.Services {
		if s := w.Config.Services[i]; countsCalls.MatchString(spec.Canonical(s.Node) + b.factory.Inspect(s.Spec).Logic) {
			return i
		}
	}
	return len(w.Services)
}

// countsCalls matches the settings or files of a service whose result depends on how often a function has been called.
var countsCalls = regexp.MustCompile(`(random_int|counter)\(|\bcount\(\s*(\\?"|name:)`)

// dependsOnTurn matches the self-contained processors for which it matters when they run.
var dependsOnTurn = regexp.MustCompile(`\b(sleep|rate_limit|metric|sync_response|crash)\b`)

// readsBatch matches the settings or files of a service whose result for a part depends on the other parts.
var readsBatch = regexp.MustCompile(`\b(batch_index|batch_size|from|from_all)\(`)

var mentionsJQ = regexp.MustCompile(`\bjq\b`)

// describeService returns what the configuration of a service shows.
func (b *builder) describeService(s spec.ServiceConfig) flow.Service {
	settings, found := spec.Canonical(spec.Identifying(s.Node)), b.factory.Inspect(s.Spec)
	return flow.Service{
		ID: s.ID, Type: s.Type, Digest: ports.DigestOf(settings).String(), Target: b.traits(s.Spec).Target,
		Checkpoint: s.Checkpoint, HasID: s.HasID, Logic: ports.DigestOf(found.Logic).String(),
		PerPart:    found.SelfContained && found.PerPart && !readsBatch.MatchString(settings+found.Logic),
		Transforms: found.SelfContained && !dependsOnTurn.MatchString(settings+found.Logic),
		Affects:    !found.SelfContained, LooksUp: found.LooksUp, Varies: found.SelfContained && ports.MayVary.MatchString(settings+found.Logic),
		LabelsParts: found.SelfContained && !found.PerPart && !readsBatch.MatchString(settings+found.Logic),
		Conduct:     found.Conduct, QueriesClock: !found.Conduct.Steady && mentionsJQ.MatchString(settings), ReadsLiveData: found.ReadsLiveData,
	}
}

// notedSends returns flow.Policy.NotedSends for these steps.
func (b *builder) notedSends(steps []ports.Spec) string {
	var receivers []string
	for _, s := range steps {
		receivers = append(receivers, b.factory.Inspect(s).NotedSends...)
	}
	if len(receivers) == 0 {
		return ""
	}
	slices.Sort(receivers)
	return ports.DigestOf(receivers...).String()
}

// labelSteps completes the step events and counters. Their order is that of a message: the workflow, its services, its producer, an on-error.
func labelSteps(w *worker.Workflow) {
	label := func(s *worker.Step, order int) { bindStep(w, s, order) }
	label(&w.Step, 1)
	for i := range w.Services {
		label(&w.Services[i].Step, 2+i)
		w.Services[i].Counts = w.Stats.Step(w.Services[i].ID)
	}
	w.Producer.Counts = w.Stats.Step(w.Producer.ID)
	label(&w.Producer.Step, 2+len(w.Services))
	for _, p := range w.OnErrors {
		if p == nil {
			continue
		}
		p.Services = slices.Clone(p.Services) // other workflows may have the same on-error
		for i := range p.Services {
			label(&p.Services[i].Step, 3+len(w.Services)+i)
		}
		label(&p.Step, 3+len(w.Services)+len(p.Services))
	}
}

// addOnErrors sets what becomes of a workflow's failed messages, and returns the components that get them. all are the on-errors of the
// file, the nearest first. Those beyond source or pass are not asked.
func (b *builder) addOnErrors(w *worker.Workflow, all []*errorHandler) (steps []ports.Spec) {
	p := &w.Policy.Errors
	p.HasStore, p.Passing = b.options.Failed != nil || b.options.HandOver != nil, b.passing(w.Config, all)
	if len(all) == 0 || all[0].cfg.Pass {
		if p.UntilSuccess = p.HasStore; p.HasStore {
			p.Handlers, w.OnErrors = []flow.Handler{flow.StoreHandler}, []*worker.Producer{nil}
		}
		return nil
	}
	for _, h := range all {
		switch c := h.cfg.Spec; {
		case h.cfg.Store:
			p.Handlers, w.OnErrors = append(p.Handlers, flow.StoreHandler), append(w.OnErrors, nil)
		case h.cfg.HasProducer():
			traits := b.traits(c)
			p.Handlers = append(p.Handlers, flow.Handler{
				ID: c.ID, Path: c.Path, Answers: traits.Answers, OnlyResponds: traits.OnlyResponds, Original: h.cfg.Original, HasServices: len(h.cfg.Services) > 0,
				Affects: slices.ContainsFunc(h.cfg.Services, func(s ports.Spec) bool { return !b.factory.Inspect(s).SelfContained }),
			})
			w.OnErrors, steps = append(w.OnErrors, new(h.producer)), append(steps, h.cfg.Steps()...)
			w.KeepsOriginal = w.KeepsOriginal || h.cfg.Original
			p.Whole = p.Whole || h.cfg.Original || traits.Responds || slices.ContainsFunc(h.cfg.Services, func(s ports.Spec) bool { return b.traits(s).Responds })
		default:
			return steps
		}
	}
	return steps
}

// passing returns flow.ErrorPolicy.Passing.
func (b *builder) passing(cfg *spec.WorkflowConfig, all []*errorHandler) []bool {
	var nearest *spec.ErrorHandler
	if len(all) > 0 {
		nearest = all[0].cfg
	}
	return spec.Passing(cfg.Steps(), nearest, b.traits)
}

func configsOf(handlers []*errorHandler) []*spec.ErrorHandler {
	configs := make([]*spec.ErrorHandler, len(handlers))
	for i, h := range handlers {
		configs[i] = h.cfg
	}
	return configs
}

// addSource describes the source of a workflow whose consumer and on-errors are built.
func (b *builder) addSource(w *worker.Workflow, handlers []*errorHandler) {
	cfg, onError := w.Config, &w.Policy.Errors
	traits, ack := b.traits(cfg.Consumer), cfg.Acknowledgement(b.traits, configsOf(handlers)...)
	s := flow.Source{
		Transient: traits.Transient, Redelivers: w.Consumer.Redelivers(), OffersLatest: traits.OffersLatest, Shared: b.options.AllNodes,
		EarlyAck: ack.Early, AlwaysEarly: ack.Always, EarlyResponse: ack.AfterResponse,
		Answered: ack.Answered, AnsweredByProducer: ack.ByProducer,
		Aliases: traits.Aliases, RepeatsMayDiffer: cfg.Consumer.Repeats == ports.RepeatsMayDiffer,
	}
	lateResult := cfg.Acknowledge == spec.AcknowledgeLate && onError.UntilSuccess // with an on-error the file says how a failure ends
	switch {
	case !traits.Forgets:
		s.Sender = flow.SenderAbsent
	case !traits.Transient && (ack.Answered || lateResult):
		s.Sender = flow.SenderWantsResult
	default:
		s.Sender = flow.SenderWaits
	}
	w.Policy.Source, w.Policy.Responds = s, ack.Responds
}
