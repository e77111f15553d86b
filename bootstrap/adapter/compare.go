package adapter

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
)

// Change is what differs between the adapter that was built and another file, by the ids of workflows.
type Change struct {
	Unchanged, Changed, Added, Removed []string
}

// None reports whether no workflow differs.
func (c Change) None() bool { return len(c.Changed)+len(c.Added)+len(c.Removed) == 0 }

// Compare returns the changes that Reload would make.
func (a *Adapter) Compare(cfg *spec.Config, factory ports.Factory) Change {
	release := a.reserved.await(theFile)
	defer release()
	a.lock()
	defer a.unlock()
	change, _ := a.compare(a.options.view(cfg), a.builder.withFactory(factory))
	return change
}

// compare also returns the workflows that can stay, by their ids. b is the builder for cfg.
func (a *Adapter) compare(cfg *spec.Config, b *builder) (change Change, stay map[string]*unit) {
	stay = map[string]*unit{}
	all := !a.sameHandler(a.cfg.OnError, cfg.OnError, b)
	old := maps.Clone(a.byID)
	for i := range cfg.Channels {
		c := &cfg.Channels[i]
		for k := range c.Workflows {
			w := &c.Workflows[k]
			u := old[w.ID]
			delete(old, w.ID)
			switch {
			case u == nil:
				change.Added = append(change.Added, w.ID)
			case !all && u.channel.id == c.ID && a.sameChannelHandler(u.channel.cfg, c, b) && a.keeps(u, w, b):
				change.Unchanged = append(change.Unchanged, w.ID)
				stay[w.ID] = u
			default:
				change.Changed = append(change.Changed, w.ID)
			}
		}
	}
	for _, u := range a.units() {
		if old[u.cfg.ID] != nil {
			change.Removed = append(change.Removed, u.cfg.ID)
		}
	}
	return change, stay
}

// fingerprintOf returns that of a unit. It is equal under all files in which the unit stays.
func (a *Adapter) fingerprintOf(u *unit) *fingerprint {
	if u.fingerprint == nil {
		u.fingerprint = a.builder.fingerprint(u.cfg)
	}
	return u.fingerprint
}

// fingerprint is equal for workflows that do the same, with the same resources. Where they stand in the file does not count.
type fingerprint struct {
	// settings are those of the workflow, with its on-error.
	settings string
	// steps and nodes have an entry for the consumer, each service and the producer.
	steps []stepFingerprint
	nodes []*yaml.Node
}

// stepFingerprint is what a step depends on besides its node.
type stepFingerprint struct {
	id, typ           string
	traits            ports.Traits
	checkpoint, hasID bool
}

func (f *fingerprint) equal(other *fingerprint) bool {
	return f.settings == other.settings && slices.Equal(f.steps, other.steps) && slices.EqualFunc(f.nodes, other.nodes, spec.Equal)
}

func (b *builder) fingerprint(w *spec.WorkflowConfig) *fingerprint {
	var out strings.Builder
	fmt.Fprintln(&out, w.ID, w.AllNodes, w.Pool, w.Window,
		w.OnTakeover, w.MaxTakeovers, w.Acknowledge, spec.Canonical(w.Consumer.MessageID), w.Throttle, w.Metrics, w.Retry, w.Restart)
	fmt.Fprintln(&out, w.Consumer.Repeats, w.Consumer.NeedsID, w.Remember, w.History, spec.Canonical(w.Consumer.Track), spec.Canonical(w.Consumer.OrderBy))
	if c := w.Consumer.Changes; c != nil {
		fmt.Fprintln(&out, spec.Canonical(c.Key), spec.Canonical(c.Compare), c.MaxRemoved)
	}
	steps := len(w.Services) + 2
	f := &fingerprint{steps: make([]stepFingerprint, 0, steps), nodes: make([]*yaml.Node, 0, steps)}
	add := func(s spec.ServiceConfig) {
		f.steps = append(f.steps, stepFingerprint{id: s.ID, typ: s.Type, traits: b.traits(s.Spec), checkpoint: s.Checkpoint, hasID: s.HasID})
		f.nodes = append(f.nodes, s.Node)
	}
	add(spec.ServiceConfig{Spec: w.Consumer})
	for _, s := range w.Services {
		add(s)
	}
	add(spec.ServiceConfig{Spec: w.Producer})
	out.WriteString(b.handlerText(w.OnError))
	f.settings = out.String()
	return f
}

// connectorText is like fingerprint for the consumer or producer at a path. It is empty if the workflow has none there.
func (b *builder) connectorText(w *spec.WorkflowConfig, path string) string {
	connectors := []ports.Spec{w.Consumer, w.Producer}
	if w.OnError != nil && w.OnError.HasProducer() {
		connectors = append(connectors, w.OnError.Spec)
	}
	for _, s := range connectors {
		if s.Path == path {
			return fmt.Sprintln(w.AllNodes, w.Pool, w.Window, w.OnTakeover, w.Acknowledge, s.Type, spec.Canonical(s.Node), b.traits(s))
		}
	}
	return ""
}

// sameHandler compares an on-error that the adapter has with the on-error that b would build.
func (a *Adapter) sameHandler(old, new *spec.ErrorHandler, b *builder) bool {
	return a.builder.handlerText(old) == b.handlerText(new)
}

func (b *builder) handlerText(h *spec.ErrorHandler) string {
	switch {
	case h == nil:
		return "none"
	case h.Store:
		return spec.WordStore
	case h.Source:
		return spec.WordSource
	case h.Pass:
		return spec.WordPass
	}
	lines := []string{fmt.Sprintln(h.Original)}
	for _, s := range h.Steps() {
		lines = append(lines, fmt.Sprintln(s.ID, spec.Canonical(s.Node), b.traits(s)))
	}
	return strings.Join(lines, "")
}
