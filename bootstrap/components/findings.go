package components

import (
	"iter"
	"path"
	"sync"
	"sync/atomic"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/bootstrap/components/files/fs"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Findings are what a factory has found out about the workflows of its file, under the fingerprint of each workflow. The factory of the
// next file takes over those of the workflows that it has too, so their number is bounded by the file.
//
// Only successes are recorded. A step with an error is analysed again, so its error has the current line, and concerns no other workflow.
// Findings are safe for concurrent use.
type Findings struct {
	mu sync.Mutex
	// workflows has a finding for each component, in the order of the file. It is guarded by mu.
	workflows map[findingKey][]finding
}

// findingKey identifies a workflow. The master builds the steps of a workflow with nodes: all without allNodes too.
type findingKey struct {
	workflow fingerprint
	allNodes bool
}

// finding is what is known about one component of a workflow.
type finding struct {
	passed stage
	// needs is valid after stageNeeds, inbox after stageInbox, intakes after stageIntakes, traits after stageTraits, and claims after
	// stageClaims.
	needs   []StepNeed
	inbox   *fs.Inbox
	intakes []files.Intake
	traits  ports.Traits
	claims  []*component.Claim
}

// stage is a set of the parts of an analysis.
type stage uint16

const (
	stageCheck stage = 1 << iota
	stageCheckTogether
	stageBuild
	stageRehearse
	stageSurvey
	stageNeeds
	stageInbox
	stageIntakes
	stageTraits
	stageClaims

	// verdictStages have no result but their success.
	verdictStages = stageCheck | stageCheckTogether | stageBuild | stageRehearse | stageSurvey
)

// Verdicts returns a copy with only digests and paths. The other results refer to the settings and the secrets of the factory that
// made them. The receiver may be nil.
func (f *Findings) Verdicts() *Findings {
	verdicts := &Findings{workflows: map[findingKey][]finding{}}
	if f == nil {
		return verdicts
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for key, steps := range f.workflows {
		for _, found := range steps {
			verdicts.workflows[key] = append(verdicts.workflows[key], finding{passed: found.passed & verdictStages})
		}
	}
	return verdicts
}

// copyOf returns the findings about the components of a workflow, which are zero if it is unknown. The receiver may be nil.
func (f *Findings) copyOf(key findingKey, components int) []finding {
	found := make([]finding, components)
	if f != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		copy(found, f.workflows[key])
	}
	return found
}

// Work counts the expensive operations of factories.
type Work struct {
	// Checks counts the components that were checked. Builds counts those that were built, for use or for a check.
	Checks, Builds atomic.Int64
	// Trees counts the components that were parsed into steps, and Traits those whose traits were derived.
	Trees, Traits atomic.Int64
	// Declarations counts the steps whose declaration was derived.
	Declarations atomic.Int64
	// Lints counts the configurations that Benthos has checked, which includes parsing their mappings.
	Lints atomic.Int64
}

// recorder reads and writes the Findings of one factory. It is safe for concurrent use.
type recorder struct {
	own, earlier *Findings
	// positions has the position of each component. It lacks the on-errors of the channels and the adapter, which are analysed for each
	// file: the components that are built from that file have to know their SQL statements.
	positions map[componentKey]position
}

// position is a component as an index into the specs of its workflow.
type position struct {
	workflow *analysedWorkflow
	index    int
}

// componentKey identifies a component in one version of a file.
type componentKey struct {
	path string
	node *yaml.Node
}

type analysedWorkflow struct {
	specs []ports.Spec
	// fingerprint returns false if the workflow has none.
	fingerprint func() (fingerprint, bool)
}

// newRecorder groups the components of a file, which may be nil, by their workflows.
func newRecorder(a *analyzer, common fingerprint, specs iter.Seq[ports.Spec], earlier *Findings) *recorder {
	r := &recorder{own: &Findings{workflows: map[findingKey][]finding{}}, earlier: earlier, positions: map[componentKey]position{}}
	if specs == nil {
		return r
	}
	byOwner := map[string][]ports.Spec{}
	for spec := range specs {
		owner := ownerOf(spec)
		byOwner[owner] = append(byOwner[owner], spec)
	}
	for owner, own := range byOwner {
		channel := path.Dir(owner)
		adapter := path.Dir(channel)
		if isWorkflow := adapter != "."; !isWorkflow {
			continue
		}
		w := &analysedWorkflow{own, sync.OnceValues(func() (fingerprint, bool) { return a.fingerprint(common, own, byOwner[channel], byOwner[adapter]) })}
		for i, spec := range own {
			r.positions[componentKey{spec.Path, spec.Node}] = position{w, i}
		}
	}
	return r
}

// ownerOf returns the path of a component's workflow or, for another on-error, that of its channel or adapter.
func ownerOf(spec ports.Spec) string { return path.Dir(spec.Path) }

// isAsInFile reports whether a component belongs to a workflow of the file, and has only the fields that the fingerprint of that covers.
// The engine sets others, such as MayStream.
func (r *recorder) isAsInFile(spec ports.Spec) bool {
	at, has := r.positions[componentKey{spec.Path, spec.Node}]
	return has && treeKey(at.workflow.specs[at.index]) == treeKey(spec)
}

// update changes the finding of a component, and returns it. Nothing is kept for a component without a fingerprint.
func (r *recorder) update(spec ports.Spec, change func(*finding)) finding {
	at, has := r.positions[componentKey{spec.Path, spec.Node}]
	if !has {
		return finding{}
	}
	workflow, has := at.workflow.fingerprint()
	if !has {
		return finding{}
	}
	key := findingKey{workflow, spec.AllNodes}
	r.own.mu.Lock()
	defer r.own.mu.Unlock()
	steps, known := r.own.workflows[key]
	if !known {
		steps = r.earlier.copyOf(key, len(at.workflow.specs))
		r.own.workflows[key] = steps
	}
	change(&steps[at.index])
	return steps[at.index]
}

// lookup returns the finding of a component, and whether that has passed a stage.
func (r *recorder) lookup(spec ports.Spec, s stage) (_ finding, passed bool) {
	found := r.update(spec, func(*finding) {})
	return found, found.passed&s != 0
}

func (r *recorder) hasPassed(spec ports.Spec, s stage) bool {
	_, passed := r.lookup(spec, s)
	return passed
}

// record stores the result of a stage.
func (r *recorder) record(spec ports.Spec, s stage, passed bool) {
	r.update(spec, func(found *finding) {
		found.passed &^= s
		if passed {
			found.passed |= s
		}
	})
}

// lacking yields all components of the workflows in which one has not passed a stage.
func (r *recorder) lacking(specs iter.Seq[ports.Spec], s stage) iter.Seq[ports.Spec] {
	owners := map[string]bool{}
	for spec := range specs {
		if !r.hasPassed(spec, s) {
			owners[ownerOf(spec)] = true
		}
	}
	return func(yield func(ports.Spec) bool) {
		for spec := range specs {
			if owners[ownerOf(spec)] && !yield(spec) {
				return
			}
		}
	}
}
