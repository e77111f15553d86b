package adapter

import (
	"context"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/bootstrap/adapter/worker"
	"github.com/understudy-ha/understudy/profiler"
)

// A workflow with spec.WorkflowConfig.Unbuilt keeps the build that the adapter has of it. If there is none, it gets a placeholder: that has
// no loop, so its messages wait as those of a stopped workflow do, and it writes nothing to the mirror. The node reloads the adapter when the
// workflow can be built. Every reload replaces a placeholder, because its HTTP server may have changed.

// placeholder is workflow for one that cannot be built. Agents see nothing of it.
func (b *builder) placeholder(c *channel, cfg *spec.WorkflowConfig, counts *stats.Workflow) *workflow {
	name := cfg.TypeName()
	at := profiler.Joinpoint{Kind: profiler.KindWorkflow, ID: cfg.ID, Path: c.node.at.Path + "/" + cfg.ID}
	n := &node{at: at, title: "Unbuilt" + name + "(" + cfg.ID + ")", log: b.log, grace: b.options.Grace}
	if b.options.AllNodes == cfg.AllNodes {
		if doorkeeper, err := build(cfg.Doorkeeper(), b.factory.Consumer); err == nil { // otherwise its senders cannot connect
			n.open, n.release = doorkeeper.Open, doorkeeper.Close
		}
	}
	w := &worker.Workflow{Config: cfg, Channel: c.id, Log: b.log.With("workflow", cfg.ID), Stats: counts, Consumer: noConsumer{}}
	w.Producer = &worker.Producer{Step: worker.Step{ID: cfg.Producer.ID}}
	w.Policy = flow.Policy{Consumer: cfg.Consumer.ID, Producer: cfg.Producer.ID, AllNodes: cfg.AllNodes}
	if cfg.Consumer.OrderBy != nil {
		w.Policy.OrderBy = ports.DigestOf(spec.Canonical(cfg.Consumer.OrderBy))
	}
	return &workflow{Workflow: w, node: n, list: b.addChanges(w)}
}

func (u *unit) isPlaceholder() bool { return u.cfg.Unbuilt != nil }

// onlyGainsOrLosesBuild reports whether another file has the same workflow, and the node cannot build one of the two. Waiting messages do not
// forbid such a change, although a setting without its variable looks like another setting.
func (u *unit) onlyGainsOrLosesBuild(next *spec.Config) bool {
	return next.Unbuilt.Workflows[u.cfg.ID] != nil || u.isPlaceholder() && next.Completes(u.cfg)
}

// cannotBuild returns the error of a unit whose workflow has Unbuilt in the current file.
func (u *unit) cannotBuild() error {
	return fmt.Errorf("workflow %s cannot be built on this node: %w", u.cfg.ID, u.unbuilt)
}

// openPlaceholder is open for a placeholder. The opening has ended when it returns.
//
//nolint:contextcheck // as for open
func (u *unit) openPlaceholder(r *run) *opening {
	if u.workflow.node.disposed {
		u.set(r.adapter.builder.placeholder(u.channel, u.cfg, u.stats))
		u.channel.attach()
	}
	if u.workflow.node.State() != StateStarted {
		_ = u.workflow.node.start(context.WithoutCancel(r.Receiving), nothing) // it fails only behind a closed gate
	}
	u.opening = &opening{cancel: func() {}, done: make(chan struct{}), err: u.cannotBuild()}
	close(u.opening.done)
	u.stats.Failure(u.opening.err)
	u.unstarted.Store(&openError{error: u.opening.err})
	u.state.Store(uint32(StateRestarting))
	return u.opening
}

// openPlaceholders opens those that no operator has stopped, at a start.
func (r *run) openPlaceholders() {
	for _, u := range r.adapter.units() {
		if u.isPlaceholder() && State(u.state.Load()) != StateStopped {
			u.openPlaceholder(r)
		}
	}
}

// sameChannelHandler is sameHandler for the on-error of a channel. One that cannot be built again stays as it is.
func (a *Adapter) sameChannelHandler(old, next *spec.ChannelConfig, b *builder) bool {
	return next.Unbuilt || !old.Unbuilt && a.sameHandler(old.OnError, next.OnError, b)
}

// keeps reports whether a unit has the build for a workflow of the next file, or is all that this node has for it.
func (a *Adapter) keeps(u *unit, next *spec.WorkflowConfig, b *builder) bool {
	if u.isPlaceholder() {
		return next.Unbuilt != nil
	}
	own := a.fingerprintOf(u) // now, while the builder is one that could build it
	return next.Unbuilt != nil || own.equal(b.fingerprint(next))
}
