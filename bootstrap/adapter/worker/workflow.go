// Package worker carries out what package flow decides: it calls consumers, services, producers, the mirror and the store, and asks the
// gate before each call that has an effect.
//
// A [Term] is one period as master, a [Loop] one workflow at work in it. A loop has one goroutine that receives, and a pool of workers.
// A worker runs one task at a time, and a task is one message with its state machine. flow.Pace decides what tasks share. The
// messages of a backlog need no tasks as long as they succeed; see runs.go.
package worker

import (
	"log/slog"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/profiler"
)

// Workflow is one way from a consumer to a producer, with its components built. It does not change.
type Workflow struct {
	Config  *spec.WorkflowConfig
	Channel string
	Policy  flow.Policy
	Log     *slog.Logger
	Stats   *stats.Workflow
	// Step is that of the workflow as a whole.
	Step     Step
	Consumer ports.Consumer
	Services []Service
	Producer *Producer
	Ledger   ports.Ledger
	// Reads are the tables of the lookups that might run ahead, and Changes those of the consumer, the producer and the on-errors.
	Reads, Changes []ports.Tables
	// Uncounted is the number of services before the first whose result depends on how often a function has been called. A group may pass
	// those before any of its messages goes further. It is set only if agents see the messages.
	Uncounted int
	// OnErrors has the producer of each of Policy.Errors.Handlers; nil for the store.
	OnErrors []*Producer
	// KeepsOriginal says that an on-error wants the message as it was received.
	KeepsOriginal bool
	Credentials   Credentials
	// Tracer and Tracker may be nil.
	Tracer  *profiler.Point[*profiler.Tracer]
	Tracker ports.Tracker
	// WatchTracker is set even without a history, unless Options.Watches is nil.
	WatchTracker ports.Tracker
	// Orderer is nil without order-by.
	Orderer ports.Orderer
	// Counters are those that its services and on-errors use.
	Counters []string
}

// Step is what agents have attached to a component.
type Step struct {
	ID    string
	Probe stats.Probe
	// Counts is nil for the workflow as a whole, and for an on-error.
	Counts *stats.Step
	// Hook is asked before each step; nil if no agent wants that.
	Hook profiler.MessageHook
	// Agents is what Hook is made from; see FollowAgents.
	Agents profiler.MessageAgents
	// Writes times the calls of a producer. Its Probe spans all attempts for a message, and the pauses between them.
	Writes  *stats.Timing
	Outline ports.Outline
	// Nested has the steps inside the component by their ids; nil if there are none.
	Nested map[string]*NestedStep
	// HookedInside is set if agents are asked before any of them.
	HookedInside bool
}

// IsHooked reports whether an agent sees messages before the step, or before one inside it.
func (s *Step) IsHooked() bool { return s.Hook != nil || s.HookedInside }

// Service is a service as a workflow uses it.
type Service struct {
	ports.Service
	Step
	// Prefetch is nil unless a group may send its lookups together.
	Prefetch ports.Prefetcher
	// Passes and Journal are only for a service of an on-error. Passes is set if its failed parts continue to a handler. Journal identifies
	// its writes in the mirror, and is 0 if it makes none.
	Passes  bool
	Journal ports.Digest
}

// Producer is a producer as a workflow uses it.
type Producer struct {
	ports.Producer
	Step
	// Services are those of an on-error.
	Services []Service
}

// producer returns the producer of a flow.SpanProduce.
func (w *Workflow) producer(span flow.Begin) *Producer {
	if span.OnError {
		return w.OnErrors[span.Handler]
	}
	return w.Producer
}

// mayRewind reports whether any message may have to go back to its state before a step: to be tried again, to be given to an on-error as
// it was, or because it must not start over.
func (w *Workflow) mayRewind() bool {
	p := &w.Policy
	hooked := p.Hooked // the changes of an agent must not get into the snapshot
	affects := slices.ContainsFunc(p.Services, func(s flow.Service) bool { return s.Affects })
	return hooked || affects || p.Retry.Services || p.Source.EarlyAck || p.Source.EarlyResponse || p.Source.Transient || len(p.Errors.Handlers) > 0
}
