package components

import (
	"iter"
	"maps"
	"path"
	"slices"
	"sync/atomic"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/profiler"
)

const typeQueue = "queue"

// patientFlow is where patients' data goes in one adapter file. It does not change once the factory is made.
type patientFlow struct {
	// steps and workflows have paths, and queues has names.
	steps, workflows, queues map[string]bool
	// active is the flow of the file that has changed over last. All factories of a node share it, because a workflow or an on-error keeps
	// running when a deployment changes only what is sent to it.
	active *atomic.Pointer[patientFlow]
}

// newPatientFlow returns a flow that continues that of the previous file, which may be nil. It keeps the queues, since their members outlast
// the workflow that wrote them.
func newPatientFlow(previous *patientFlow) *patientFlow {
	f := &patientFlow{steps: map[string]bool{}, workflows: map[string]bool{}, queues: map[string]bool{}, active: &atomic.Pointer[patientFlow]{}}
	if previous != nil {
		maps.Copy(f.queues, previous.queues)
		f.active = previous.active
	}
	return f
}

func (f *patientFlow) activate() { f.active.Store(f) }

// reaches reports whether the step at a path gets patients' data now.
func (f *patientFlow) reaches(step string) bool {
	active := f.active.Load()
	return f.steps[step] || active != nil && active.steps[step]
}

// trace follows the data from the steps that handle HL7. queuesOf returns the queues that a component reads or writes.
func (f *patientFlow) trace(specs iter.Seq[ports.Spec], queuesOf func(ports.Spec) []string) {
	var others []ports.Spec
	for spec := range specs {
		if handlesHL7(&spec) {
			f.add(spec, queuesOf)
		} else {
			others = append(others, spec)
		}
	}
	for grown := len(f.steps)+len(f.queues) > 0; grown; {
		grown = false
		for _, spec := range others {
			if !f.steps[spec.Path] && f.feeds(spec, queuesOf) {
				f.add(spec, queuesOf)
				grown = true
			}
		}
	}
}

func (f *patientFlow) add(spec ports.Spec, queuesOf func(ports.Spec) []string) {
	f.steps[spec.Path] = true
	if spec.Handled == nil {
		f.workflows[path.Dir(spec.Path)] = true
	}
	if spec.Kind == profiler.KindProducer {
		for _, name := range queuesOf(spec) {
			f.queues[name] = true
		}
	}
}

// feeds reports whether a step gets its messages from a part of the flow.
func (f *patientFlow) feeds(spec ports.Spec, queuesOf func(ports.Spec) []string) bool {
	switch {
	case spec.Handled != nil:
		return slices.ContainsFunc(spec.Handled.Workflows, func(last ports.Spec) bool { return f.workflows[path.Dir(last.Path)] }) ||
			slices.ContainsFunc(spec.Handled.Services, func(earlier ports.Spec) bool { return f.steps[earlier.Path] })
	case spec.Previous != nil:
		return f.steps[spec.Previous.Path]
	}
	return slices.ContainsFunc(queuesOf(spec), func(name string) bool { return f.queues[name] })
}

// isFedByOthers reports whether other workflows determine what a step gets: it is behind a queue, or in an on-error.
func isFedByOthers(spec *ports.Spec) bool {
	for spec.Previous != nil {
		spec = spec.Previous
	}
	return spec.Handled != nil || spec.Type == typeQueue
}

// queueNames returns the queues of a component, which need not have passed its check.
func (a *analyzer) queueNames(spec ports.Spec) (names []string) {
	if !anyText(typeQueue, spec.Node) {
		return nil
	}
	for _, leaf := range a.tree(spec).Leaves() {
		if name := document.Value(leaf.Options, "name"); leaf.Type == typeQueue && name != nil {
			names = append(names, name.Value)
		}
	}
	return names
}
