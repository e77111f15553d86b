package node

import (
	"cmp"
	"log/slog"
	"runtime/debug"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/bootstrap/internal/warning"
	"github.com/understudy-ha/understudy/plugins/contract"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// memoryLimit is an amount of memory, and what imposes it.
type memoryLimit struct {
	bytes  int64
	origin string
}

// assumedMemory counts if the system reports no limit at all.
const assumedMemory = 8 << 30

// memoryPlan is how a node divides its memory.
type memoryPlan struct {
	memoryLimit
	// assumed is set if neither the properties nor the system state a limit.
	assumed bool
	limits  budget.Limits
}

// planMemory combines the properties with the lowest limit of the system, which is zero if there is none.
func planMemory(cfg config.Memory, system memoryLimit) (plan memoryPlan, warnings []warning.Warning) {
	switch {
	case cfg.Limit > 0:
		plan.memoryLimit = memoryLimit{cfg.Limit, "memory.limit"}
		if system.bytes > 0 && cfg.Limit > system.bytes {
			warnings = append(warnings, warning.TooLittleMemory.Newf("memory.limit is %d bytes, but %s is %d bytes: the node can run out of memory; "+
				"lower memory.limit, or remove it", cfg.Limit, system.origin, system.bytes))
		}
	case system.bytes > 0:
		plan.memoryLimit = system
	default:
		plan.memoryLimit, plan.assumed = memoryLimit{assumedMemory, "assumed; set memory.limit"}, true
	}
	defaults := budget.DefaultLimits(plan.bytes)
	plan.limits = budget.Limits{Size: cmp.Or(cfg.ResultSize, defaults.Size), Parts: cmp.Or(cfg.ResultParts, defaults.Parts), XML: defaults.XML}
	if cfg.ResultSize > plan.bytes/4 {
		warnings = append(warnings, warning.TooLittleMemory.Newf("memory.max.result.size is %d bytes, more than a quarter of the node's memory of %d bytes: "+
			"a result of that size can crash the node; lower it, or give the node more memory", cfg.ResultSize, plan.bytes))
	}
	if int64(cfg.ResultParts) > plan.bytes/512 {
		warnings = append(warnings, warning.TooLittleMemory.Newf("memory.max.result.parts is %d, and each part needs about 512 of the node's %d bytes of memory: "+
			"so many parts can crash the node; lower it, or give the node more memory", cfg.ResultParts, plan.bytes))
	}
	return plan, warnings
}

// limitMemory applies the plan to this process, and makes the budget.
func (s *assembly) limitMemory(log *slog.Logger) {
	_, setByUser := s.options.Env("GOMEMLIMIT")
	switch {
	case s.options.MemoryLimit > 0:
		debug.SetMemoryLimit(s.options.MemoryLimit)
	case s.adapter != nil && !setByUser && !s.memory.assumed:
		// The last third is for the plugins, above all for the mirror, which has copies of the messages in flight.
		debug.SetMemoryLimit(s.memory.bytes / 3 * 2)
	}
	if s.adapter == nil {
		return
	}
	budget.SetLimits(s.memory.limits)
	s.budget = budget.New(s.memory.bytes, log)
	s.budget.SetWorkflows(workflowCount(s.adapter))
	if _, set := s.options.Env("GOGC"); !set {
		s.budget.BoundGarbage(debug.SetGCPercent)
	}
	log.Info("memory budget", "limit-bytes", s.memory.bytes, "from", s.memory.origin, "budget-bytes", s.budget.Usage().Capacity,
		"max-result-bytes", s.memory.limits.Size, "max-result-parts", s.memory.limits.Parts)
}

// relaxCollector makes garbage collections rarer until restore is called, if the machine has the memory. Nearly all that a check allocates
// is garbage of the Bloblang parser.
func (s *setup) relaxCollector() (restore func()) {
	const percent, fromMemory = 300, 2 << 30
	if _, set := s.options.Env("GOGC"); set || s.memory.assumed || s.memory.bytes < fromMemory {
		return func() {}
	}
	before := debug.SetGCPercent(percent)
	return func() { debug.SetGCPercent(before) }
}

// maxMirrored is the size of the largest message that the mirror takes; 0 if the node has no mirror.
func (s *setup) maxMirrored() int64 {
	if len(s.cfg.Factories) == 0 || s.cfg.CacheSyncEnabled == config.ToggleOff && !s.cfg.NATSMirror {
		return 0
	}
	return contract.MaxPayload
}

// mirroredFailedBytes is how many bytes of failed messages fit into memory: the mirror has a copy of each.
func (s *setup) mirroredFailedBytes() int64 { return s.memory.bytes / 4 }

// failedBytes is the capacity of the failed-message store.
func (s *setup) failedBytes(cfg spec.FailedConfig) int64 {
	if cfg.DefaultBytes && s.maxMirrored() > 0 {
		return min(cfg.MaxBytes, s.mirroredFailedBytes())
	}
	return cfg.MaxBytes
}

// warnOfFailedBytes warns of a failed-message store that the mirror has no memory for.
func (s *checker) warnOfFailedBytes() {
	if size := s.failedBytes(s.adapter.Failed); s.maxMirrored() > 0 && size > s.mirroredFailedBytes() {
		s.warnings = append(s.warnings, warning.TooLittleMemory.Newf("%s: failed.max-size is %d bytes, more than a quarter of the node's memory of %d bytes: "+
			"the mirror keeps failed messages in memory, so a full store can crash the node; lower it, or give the node more memory",
			s.adapter.File, size, s.memory.bytes))
	}
}

// memoryFigures reports the state of the budget. The metrics plugin exports these figures under the same names.
func memoryFigures(b *budget.Budget) []*controlv1.Figure {
	if b == nil {
		return nil
	}
	usage := b.Usage()
	return []*controlv1.Figure{
		{Name: "understudy_memory_limit_bytes", Kind: "gauge", Value: float64(usage.Memory)},
		{Name: "understudy_memory_budget_bytes", Kind: "gauge", Value: float64(usage.Capacity)},
		{Name: "understudy_memory_budget_used_bytes", Kind: "gauge", Value: float64(usage.Used)},
		{Name: "understudy_memory_budget_waiting", Kind: "gauge", Value: float64(usage.Waiting)},
		{Name: "understudy_memory_budget_waits_total", Kind: "counter", Value: float64(usage.Waits)},
	}
}
