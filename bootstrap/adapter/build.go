package adapter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/understudy-ha/understudy/profiler"
)

// New builds all components of cfg. It asks the weaver for hooks and sinks, once per component. weaver and logger may be nil. After an
// error everything that was built has been closed again.
func New(cfg *Config, factory Factory, weaver Weaver, logger *slog.Logger, options Options) (*Adapter, error) {
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	b := &builder{factory: factory, weaver: weaver, log: logger, options: options.withDefaults()}
	a := &Adapter{
		id: cfg.ID, cfg: cfg, codec: factory.Codec(), options: b.options, log: logger, builder: b, weaver: weaver, done: make(chan struct{}),
		failed: make(chan error, 1), lifecycle: make(chan struct{}, 1),
	}
	a.root = b.node(profiler.KindAdapter, cfg.ID, cfg.ID, "Adapter("+cfg.ID+")", "adapter")
	a.onError = b.onError(a.root, cfg.OnError)
	for i := range cfg.Channels {
		c := &cfg.Channels[i]
		ch := b.channel(a.root, c, a.onError)
		for k := range c.Workflows {
			b.unit(ch, &c.Workflows[k], &counters{})
		}
		ch.attach()
		a.channels = append(a.channels, ch)
	}
	a.attach()
	if len(b.errs) > 0 {
		ctx, cancel := context.WithTimeout(context.Background(), b.options.Grace)
		defer cancel()
		return nil, fmt.Errorf("build adapter %s: %w", cfg.ID, errors.Join(append(b.errs, a.root.close(ctx))...))
	}
	return a, nil
}

// builder makes components and their nodes, and gathers what fails.
type builder struct {
	factory Factory
	weaver  Weaver
	log     *slog.Logger
	options Options
	errs    []error
}

// channel builds a channel. The caller attaches it to the adapter.
func (b *builder) channel(root *node, cfg *ChannelConfig, outer []*errorHandler) *channel {
	c := &channel{
		id: cfg.ID, cfg: cfg, node: b.node(profiler.KindChannel, cfg.ID, root.at.Path+"/"+cfg.ID, "Channel("+cfg.ID+")", "channel"),
	}
	c.onError = b.onError(c.node, cfg.OnError)
	c.errorNodes = c.node.children
	c.onError = append(c.onError, outer...)
	return c
}

// unit makes a workflow of a channel.
func (b *builder) unit(c *channel, cfg *WorkflowConfig, counts *counters) *unit {
	u := newUnit(c, cfg, counts)
	w := b.workflow(c.node, cfg, c.onError)
	w.channel, w.counters = c.id, counts
	u.set(w)
	c.units = append(c.units, u)
	return u
}

// withFactory returns a new builder, without errors, that uses this factory.
func (b *builder) withFactory(factory Factory) *builder {
	return &builder{factory: factory, weaver: b.weaver, log: b.log, options: b.options}
}

func (b *builder) node(kind profiler.Kind, id, path, title, typ string) *node {
	n := &node{at: profiler.Joinpoint{Kind: kind, ID: id, Path: path}, title: title, log: b.log, grace: b.options.Grace}
	if b.weaver != nil {
		n.hook = b.weaver.Lifecycle(kind, path, typ)
	}
	return n
}

func (b *builder) child(parent *node, kind profiler.Kind, id, title, typ string) *node {
	n := b.node(kind, id, parent.at.Path+"/"+id, title, typ)
	parent.children = append(parent.children, n)
	return n
}

// joinpoint returns the sink and the hook for the steps of a component.
func (b *builder) joinpoint(n *node, typ string) joinpoint {
	var j joinpoint
	if b.weaver != nil {
		j.sink = b.weaver.Steps(n.at.Kind, n.at.Path, typ)
	}
	j.messageHook = b.messageHook(n.at.Kind, n.at.Path, typ)
	j.event = profiler.StepEvent{StepName: typ, StepInstanceID: n.at.ID, StepType: n.at.Kind}
	return j
}

// workflow builds a workflow. The caller attaches it to the channel. Its children are in the order of starting: the producers first,
// the consumer last.
func (b *builder) workflow(channel *node, cfg *WorkflowConfig, handlers []*errorHandler) *workflow {
	name := cfg.typeName()
	w := &workflow{cfg: cfg}
	w.node = b.node(profiler.KindWorkflow, cfg.ID, channel.at.Path+"/"+cfg.ID, name+"("+cfg.ID+")", name)
	w.joinpoint = b.joinpoint(w.node, name)
	w.log = b.log.With("workflow", cfg.ID)
	w.errorPolicy = b.errorPolicy(append(b.onError(w.node, cfg.OnError), handlers...), cfg)
	w.producer = b.producer(w.node, cfg.Producer)
	w.stepIndex = make(map[string]int, len(cfg.Services))
	for i := range cfg.Services {
		w.services = append(w.services, b.service(w.node, &cfg.Services[i]))
		w.stepIndex[cfg.Services[i].ID] = i
	}
	if w.consumer = b.consumer(w.node, cfg.Consumer); w.consumer != nil {
		w.source = b.source(w)
	}
	w.gathers = b.traits(cfg.Producer).Gathers
	w.rewinds, w.exposure = w.mayRewind(), b.exposure(w)
	return w
}

// source describes the source of a workflow whose consumer and error policy are built.
func (b *builder) source(w *workflow) source {
	traits := b.traits(w.cfg.Consumer)
	s := source{transient: traits.Transient, redelivers: w.consumer.Redelivers(), earlyAck: b.earlyAck(w.cfg, w.errorPolicy.handlers)}
	lateResult := w.cfg.Acknowledge == AcknowledgeLate && w.errorPolicy.untilSuccess // with an on-error the file says how a failure ends
	switch {
	case !traits.Forgets:
		s.sender = senderAbsent
	case !traits.Transient && (b.answers(w.cfg) || lateResult):
		s.sender = senderWantsResult
	default:
		s.sender = senderWaits
	}
	return s
}

// earlyAck says whether the source is acknowledged as soon as the mirror has a message.
func (b *builder) earlyAck(cfg *WorkflowConfig, handlers []*errorHandler) bool {
	if cfg.Acknowledge != AcknowledgeByKind {
		return cfg.Acknowledge == AcknowledgeEarly
	}
	return b.traits(cfg.Consumer).Forgets && !b.answers(cfg) && !slices.ContainsFunc(handlers, func(h *errorHandler) bool { return h.answers })
}

// answers says whether a message that does not fail has an answer.
func (b *builder) answers(cfg *WorkflowConfig) bool {
	return b.traits(cfg.Producer).Answers ||
		slices.ContainsFunc(cfg.Services, func(s ServiceConfig) bool { return b.traits(s.Spec).Answers })
}

func (b *builder) traits(spec Spec) (traits Traits) {
	var failed error
	defer func() {
		if failed != nil {
			b.errs = append(b.errs, failed)
		}
	}()
	defer recovered("reading of "+spec.Path, &failed)
	return b.factory.Traits(spec)
}

func (b *builder) consumer(parent *node, spec Spec) Consumer {
	n := b.child(parent, spec.Kind, spec.ID, title(spec), spec.Type)
	c, err := build(spec, b.factory.Consumer)
	if err != nil {
		b.errs = append(b.errs, err)
		return nil
	}
	n.open, n.release = guarded(spec, "open", c.Open), guarded(spec, "close", c.Close)
	return c
}

func (b *builder) service(parent *node, cfg *ServiceConfig) serviceStep {
	spec := cfg.Spec
	n := b.child(parent, spec.Kind, spec.ID, title(spec), spec.Type)
	s, err := build(spec, b.factory.Service)
	if err != nil {
		b.errs = append(b.errs, err)
		return serviceStep{}
	}
	n.release = guarded(spec, "close", s.Close)
	pure, ok := s.(PureService)
	merging, merges := s.(MergingService)
	return serviceStep{
		Service: s, id: spec.ID, checkpoint: cfg.Checkpoint, pure: ok && pure.Pure(), merges: merges && merging.Merges(),
		joinpoint: b.joinpoint(n, spec.Type),
	}
}

func (b *builder) producer(parent *node, spec Spec) *producerStep {
	n := b.child(parent, spec.Kind, spec.ID, title(spec), spec.Type)
	p, err := build(spec, b.factory.Producer)
	if err != nil {
		b.errs = append(b.errs, err)
		return nil
	}
	n.open, n.release = guarded(spec, "open", p.Open), guarded(spec, "close", p.Close)
	return &producerStep{
		Producer: p, id: spec.ID,
		joinpoint: b.joinpoint(n, spec.Type),
	}
}

// onError builds the on-error of one level, if that has one.
func (b *builder) onError(parent *node, cfg *ErrorHandler) []*errorHandler {
	switch {
	case cfg == nil:
		return nil
	case cfg.Store && b.options.Failed == nil:
		b.errs = append(b.errs, fmt.Errorf("%s: on-error: store: this node keeps no failed messages", parent.at.Path))
		return nil
	case cfg.Store:
		return []*errorHandler{{}}
	case cfg.Source:
		return []*errorHandler{{word: wordSource}}
	case cfg.Pass:
		return []*errorHandler{{word: wordPass}}
	}
	return []*errorHandler{{producer: b.producer(parent, cfg.Spec), spec: cfg.Spec, answers: b.traits(cfg.Spec).Answers}}
}

// errorPolicy returns the policy for a workflow's failed messages. all are the on-errors of the file, the nearest first.
func (b *builder) errorPolicy(all []*errorHandler, cfg *WorkflowConfig) errorPolicy {
	if len(all) == 0 || all[0].word == wordPass {
		f := errorPolicy{pass: len(all) > 0 || b.catches(cfg)}
		if b.options.Failed != nil {
			f.handlers, f.untilSuccess = []*errorHandler{{}}, true
		}
		return f
	}
	// On-errors beyond source or pass are not asked.
	if end := slices.IndexFunc(all, func(h *errorHandler) bool { return h.word != "" }); end >= 0 {
		all = all[:end]
	}
	return errorPolicy{handlers: all}
}

// catches reports whether the workflow handles failed parts itself, as Benthos's dead-letter patterns do.
func (b *builder) catches(cfg *WorkflowConfig) bool {
	return b.traits(cfg.Producer).Catches ||
		slices.ContainsFunc(cfg.Services, func(s ServiceConfig) bool { return b.traits(s.Spec).Catches })
}

// build calls the factory, and makes an error of a panic.
func build[T any](spec Spec, make func(Spec) (T, error)) (component T, err error) {
	defer recovered("build of "+spec.Path, &err)
	component, err = make(spec)
	if err == nil && any(component) == nil {
		err = errors.New("the factory returned no component and no error")
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", spec.Path, err)
	}
	return component, err
}

// guarded returns call with its panics turned into errors.
func guarded(spec Spec, what string, call func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) (err error) {
		defer recovered(what+" of "+spec.Path, &err)
		return call(ctx)
	}
}
