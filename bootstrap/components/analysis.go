package components

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	adapterfile "github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/native"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/config/secrets"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/accepted"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/steps/route"
	"github.com/understudy-ha/understudy/internal/configerr"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// analyzer turns the components of one adapter file into trees of steps, and derives from these what is known before anything runs. It is
// safe for concurrent use.
type analyzer struct {
	types   *registry
	runtime *benthos.Runtime
	secrets *secrets.Secrets
	files   *fileDigests
	servers *servers
	// lookupEnv finds variables. common is the part of the Env that all components share.
	lookupEnv func(string) (string, bool)
	relocate  func(*yaml.Node)
	common    component.Env
	work      *Work
	findings  *recorder
	// learnedBefore is learned of the previous file, if that has the same secrets. It is read-only.
	learnedBefore map[fingerprint]bool

	mu sync.Mutex
	// trees has several for a component only if the engine has set other fields of its spec. It is guarded by mu.
	trees map[componentKey][]tree
	// learned has the resolved settings, and the paths of steps, whose secrets and names are known. It is guarded by mu.
	learned map[fingerprint]bool
	// linted has the fingerprint of each configuration in which lint has found no error.
	linted sync.Map
	// settings has the *stepSettings of each *steptree.Step that is the root of a tree.
	settings sync.Map
	// specimens has the specimen of each *steptree.Step that was asked for.
	specimens sync.Map
	// conducts has the ports.Conduct of each *steptree.Step that was asked for.
	conducts sync.Map
	// trails has the *trail that ends with each *ports.Spec, and innerTrails the *innerTrails of each *steptree.Step.
	trails, innerTrails sync.Map
	// resources has the result of resourceOf for each *steptree.Step, so that repeated builds add no innerTrails.
	resources sync.Map
	// handlers has the laterHandlers from each **yaml.Node in ports.Later.Services.
	handlers sync.Map
}

// tree is a component of the file, with the errors in its variables and its structure.
type tree struct {
	*steptree.Step
	// key is the treeKey of the component.
	key    *ports.Spec
	faults []error
	// traits are those of a component that has passed its check.
	traits func() ports.Traits
}

// tree analyses a component once.
func (a *analyzer) tree(spec ports.Spec) tree {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.treeLocked(spec)
}

// treeKey leaves out Marked, which only Config.Specs sets, so that the check and the engine share a tree.
func treeKey(spec ports.Spec) ports.Spec {
	spec.Marked = false
	return spec
}

func (a *analyzer) treeLocked(spec ports.Spec) tree {
	spec = treeKey(spec)
	if known, found := a.knownTreeLocked(spec); found {
		return known
	}
	a.work.Trees.Add(1)
	resolved, faults := a.source(spec.File).Resolve(spec.Node)
	a.learnLocked(spec, resolved)
	root, wrong := steptree.Parse(spec, resolved, a.types.definition)
	// The identities of the steps are derived by now, so the node may change.
	a.types.markCustom(root)
	for step := range root.All {
		if a.learnsLocked(fingerprintOf([]string{step.Path, step.ID})) {
			redact.AddConfiguration(step.Path + " " + step.ID)
		}
	}
	adapterfile.Visitor(benthos.AddDefaults).Component(spec.Kind, resolved)
	for _, leaf := range root.Leaves() {
		respellHTTP(leaf)
	}
	a.holdCreations(root)
	if _, ok := kinds[spec.Kind]; !ok {
		wrong = append(wrong, a.source(spec.File).Fault(root.Node.Line, "%s: a %s is not a component", spec.Path, spec.Kind))
	}
	wrong = append(wrong, a.shareChanges(root)...)
	return a.addTreeLocked(new(spec), root, slices.Concat(faults, document.Without(wrong, faults)))
}

func (a *analyzer) knownTreeLocked(key ports.Spec) (_ tree, found bool) {
	for _, t := range a.trees[componentKey{key.Path, key.Node}] {
		if *t.key == key {
			return t, true
		}
	}
	return tree{}, false
}

func (a *analyzer) addTreeLocked(key *ports.Spec, root *steptree.Step, faults []error) tree {
	t := tree{root, key, faults, sync.OnceValue(func() ports.Traits { return a.knownTraits(*key, root) })}
	at := componentKey{key.Path, key.Node}
	a.trees[at] = append(a.trees[at], t)
	return t
}

// knownTraits is traits for a component, unless the findings have them.
func (a *analyzer) knownTraits(spec ports.Spec, root *steptree.Step) ports.Traits {
	recorded := a.findings.isAsInFile(spec)
	if recorded {
		if known, has := a.findings.lookup(spec, stageTraits); has {
			return known.traits
		}
	}
	a.work.Traits.Add(1)
	traits := a.traits(root)
	if recorded {
		a.findings.update(spec, func(found *finding) { found.passed, found.traits = found.passed|stageTraits, traits })
	}
	return traits
}

// learnLocked adds the secrets and the names of a component. It searches equal settings once, also across a reload.
func (a *analyzer) learnLocked(spec ports.Spec, resolved *yaml.Node) {
	a.secrets.LearnVariables(spec.Node, a.lookupEnv)
	nodes := []*yaml.Node{resolved, spec.MessageID, spec.OrderBy, spec.Track}
	if a.learnsLocked(fingerprintOf(nil, nodes...)) {
		a.secrets.Learn(resolved)
		a.addNames(nodes...)
	}
}

// learnsLocked adds to learned. It reports whether neither this file nor the previous one has had that entry.
func (a *analyzer) learnsLocked(entry fingerprint) bool {
	known := a.learned[entry] || a.learnedBefore[entry]
	a.learned[entry] = true
	return !known
}

// learnedSoFar returns a copy of learned.
func (a *analyzer) learnedSoFar() map[fingerprint]bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return maps.Clone(a.learned)
}

// adoptTrees takes the trees that another analyzer has made of the same file, before this one is used. It leaves out those that depend on
// more than the text: the queries of the setting changes may read files, and a plugin may have been replaced.
func (a *analyzer) adoptTrees(other *analyzer, specs iter.Seq[ports.Spec]) {
	sameType := func(x, y component.Definition) bool { return x.Spec.Kind == y.Spec.Kind && x.Spec.Name == y.Spec.Name }
	if !a.secrets.Includes(other.secrets) || !slices.EqualFunc(other.types.external, a.types.external, sameType) {
		return
	}
	other.mu.Lock()
	defer other.mu.Unlock()
	maps.Copy(a.learned, other.learned)
	for spec := range specs {
		t, found := other.knownTreeLocked(treeKey(spec))
		if !found || len(t.faults) > 0 || spec.Changes != nil || a.hasExternal(t.Step) {
			continue
		}
		a.addTreeLocked(t.key, t.Step, nil)
		if settings, has := other.settings.Load(t.Step); has {
			a.settings.Store(t.Step, settings)
		}
	}
}

// hasExternal reports whether a step, or one inside it, is not built in.
func (a *analyzer) hasExternal(root *steptree.Step) bool {
	for s := range root.All {
		if s.Definition != nil && a.types.isExternal(&s.Definition.Spec) {
			return true
		}
	}
	return false
}

// addNames lets errors show the names in nodes of the file, whose secrets must be known. A node may be nil.
func (a *analyzer) addNames(nodes ...*yaml.Node) {
	for _, node := range nodes {
		if node != nil {
			redact.AddConfiguration(a.secrets.Hide(node.Value))
			a.addNames(node.Content...)
		}
	}
}

// leaves returns the components with each producer that routes replaced by its leaves.
func (a *analyzer) leaves(specs iter.Seq[ports.Spec]) (leaves []*steptree.Step) {
	for spec := range specs {
		leaves = append(leaves, a.tree(spec).Leaves()...)
	}
	return leaves
}

func (a *analyzer) source(file string) document.Source {
	return document.Source{File: file, Lookup: a.lookupEnv, Relocate: a.relocate}
}

func (a *analyzer) env(s *steptree.Step) component.Env {
	env := a.common
	env.Path, env.Step, env.AllNodes, env.MayStream, env.Own = s.Path, s.ID, s.AllNodes, s.MayStream, s.Own
	if env.Own == nil && s.Accepted != 0 {
		env.Own = accepted.Scope(s.Accepted)
	}
	if position := s.Position(); position != "" { // it is in the keys of messages that began with an older format version
		env.Step = s.Root().ID + position
	}
	return env
}

// options reads the options of a step with a Definition.
func (a *analyzer) options(s *steptree.Step) *component.Config {
	options := component.Node{Shape: component.ShapeMapping}
	if !s.Routes {
		options = component.FromYAML(s.Options)
	}
	config := component.Parse(s.Definition.Spec.Options, options, a.common.Dir)
	a.secrets.Add(config.Secrets()...)
	return config
}

// instance builds a step with a Definition, without opening it. The instance is nil if the options are invalid.
func (a *analyzer) instance(s *steptree.Step) (_ *bridge.Instance, faults []error) {
	for key := range document.Pairs(ownNode(s)) {
		if key.Value != s.Type {
			faults = append(faults, a.source(s.File).Fault(key.Line, "%s: unknown key %q beside %s; if it is an option, indent it below the type", s.Kind, key.Value, s.Type).Structural())
		}
	}
	a.work.Builds.Add(1)
	built, err := bridge.Build(*s.Definition, a.options(s), a.env(s))
	if err == nil {
		built.Key, built.External = s.Key, a.types.isExternal(&s.Definition.Spec)
	}
	if err == nil && strings.Contains(scalarsOf(s.Options), "${!") {
		if rows := a.rowsInLoops(s, a.csvOrigin(s)); rows.FromCSV {
			built.ReadColumnsInTemplates(rows)
		}
	}
	if declared := a.declared(s); err == nil && declared.RowOption != "" {
		if rows := a.csvOrigin(s); rows.FromCSV {
			rows.Lenient = declared.LenientRows
			err = built.ReadColumns(declared.RowOption, rows)
		}
	}
	return built, append(faults, optionFaults(a.source(s.File), fmt.Sprintf("%s %s", s.Kind, s.Type), err, s.Node.Line)...)
}

// specimen is an instance that is only asked about its configuration.
type specimen struct {
	instance *bridge.Instance
	faults   []error
}

// specimen is instance for all callers that neither open nor change it. It builds each step once.
func (a *analyzer) specimen(s *steptree.Step) (*bridge.Instance, []error) {
	known, found := a.specimens.Load(s)
	if !found {
		instance, faults := a.instance(s)
		known, _ = a.specimens.LoadOrStore(s, specimen{instance, slices.Clip(faults)})
	}
	made, _ := known.(specimen)
	return made.instance, made.faults
}

// optionFaults gives the errors in the options of a component the name of their file. what names the component.
func optionFaults(source document.Source, what string, err error, line int) (faults []error) {
	for _, wrong := range component.OptionErrors(err, line) {
		fault := source.Fault(wrong.Line, "%s: %s", what, wrong.Message)
		fault.Component, fault.Cause = what, configerr.CauseOf(wrong)
		faults = append(faults, fault)
	}
	return faults
}

// standalone builds a consumer or a producer that needs no stream of Benthos; for any other it returns nil. node is its configuration.
func (a *analyzer) standalone(s *steptree.Step, node *yaml.Node) (*bridge.Instance, error) {
	if s.Definition != nil {
		instance, faults := a.instance(s)
		return instance, errors.Join(faults...)
	}
	of, _ := a.types.nativeType(s.Spec)
	if !of.RunsDirectly(node) {
		return nil, nil
	}
	instance, err := of.Parse(node.Content[1], a.env(s))
	if err != nil {
		return nil, a.source(s.File).Fault(node.Line, "%s: %v", s.Path, err)
	}
	return instance, nil
}

// identity reads the message-id of a consumer's workflow. It returns nil if there is none.
func (a *analyzer) identity(s *steptree.Step) (*benthos.Identity, error) {
	if s.MessageID == nil {
		return nil, nil
	}
	aliases := namesItsMessages(s)
	if aliases && !hasValue(s.Options, "batch", "", "1") && document.Value(s.Options, "records") != nil {
		return nil, a.source(s.File).Fault(s.MessageID.Line, "message-id: it applies to each record, but batch makes one message of several; remove batch")
	}
	identity, err := benthos.ParseIdentity(a.source(s.File), s.MessageID, aliases)
	if err != nil { // an error quotes the expression as it was written
		return identity, err
	}
	return benthos.ParseIdentity(a.source(s.File), a.withColumns(s, s.MessageID, true), aliases)
}

// namesItsMessages reports whether the ids of a consumer must stay its own, so that a message-id becomes an alias.
func namesItsMessages(s *steptree.Step) bool {
	return s.Definition != nil && (s.Definition.Spec.QualifiedIDs || s.Definition.Spec.Capabilities.Redelivers)
}

// isServed reports whether a step needs the shared HTTP server.
func (a *analyzer) isServed(s *steptree.Step) bool {
	return s.Definition == nil && a.servers.shared != nil && a.runtime.Unserved(s.Node)
}

// ownNode returns the configuration of a step without the keys beside its type that the tree implements.
func ownNode(s *steptree.Step) *yaml.Node {
	switch {
	case s.Parent == nil:
		return s.Node
	case s.Preparation() != nil:
		return document.Omit(s.Node, "label", "processors")
	}
	return document.Omit(s.Node, "label")
}

// traits returns the properties of a step that follow from its configuration.
func (a *analyzer) traits(s *steptree.Step) (traits ports.Traits) {
	inside := s.Registered()
	switch {
	case s.Routes:
		// The checks of a switch need the content.
		traits, inside = ports.Traits{Catches: true, Streams: s.Type != steptree.Switch, OnlyResponds: true, Uses: a.files.contents(s.Node)}, s.Branches
	case s.Definition != nil:
		traits = a.declaredTraits(s)
		if s.Kind != profiler.KindConsumer && s.Accepted&ports.RiskUnconfirmed != 0 { // it may change what the step sends; see package accepted
			traits.Uses += " unconfirmed"
		}
	default:
		traits = a.benthosTraits(s)
	}
	if d := s.Definition; d != nil {
		traits.Answers, traits.Responds = d.Spec.Capabilities.Replies, d.Spec.Responds
	}
	traits.KeepsState, traits.Aliases = a.declared(s).KeepsState, s.MessageID != nil && namesItsMessages(s)
	traits.OffersLatest, traits.ChangesIDs = a.declared(s).OffersLatest, a.declared(s).ChangesIDs
	if preparation := s.Preparation(); preparation != nil {
		traits.Streams, traits.Uses = false, traits.Uses+a.traits(preparation).Uses
	}
	for _, child := range inside {
		its := a.traits(child)
		traits.Uses, traits.Answers, traits.Responds = traits.Uses+child.Path+its.Uses, traits.Answers || its.Answers, traits.Responds || its.Responds
		traits.KeepsState = traits.KeepsState || its.KeepsState
		if s.Routes {
			traits.Streams, traits.Catches, traits.OnlyResponds = traits.Streams && its.Streams, traits.Catches && its.Catches, traits.OnlyResponds && its.OnlyResponds
		}
	}
	if s.Chooses() {
		traits.Catches = a.runtime.Catches(s.Node)
	}
	if s.Handled != nil {
		traits.Uses += a.columnsOfOnError(s)
	}
	if s.Errors == ports.ErrorsStrict {
		traits.Catches, traits.Uses = a.handles(s), traits.Uses+fmt.Sprint(" strict ", catchesTry(s), a.onward(s))
	}
	return traits
}

func (a *analyzer) declaredTraits(s *steptree.Step) ports.Traits {
	config, can := a.options(s), s.Definition.Spec.Capabilities
	declared := bridge.TraitsOf(*s.Definition, config)
	return ports.Traits{
		Uses: a.files.contents(s.Node) + a.optionFiles(config), Streams: declared.Streams, Gathers: declared.Gathers, Forgets: can.SenderWaits,
		OnlyResponds: s.Definition.Spec.Responds && s.Kind == profiler.KindProducer,
		Transient:    s.Kind == profiler.KindConsumer && !can.Requeues && !can.SenderWaits,
	}
}

// optionFiles returns the digests of the files that options of the type file name.
func (a *analyzer) optionFiles(config *component.Config) (digests string) {
	for _, name := range optionFileNames(config) {
		digests += a.files.content(name, 1)
	}
	return digests
}

func optionFileNames(config *component.Config) (names []string) {
	config.Walk(func(_ string, option component.Option, owner *component.Config) {
		if option.Type == component.TypeFile && owner.String(option.Name) != "" {
			names = append(names, owner.String(option.Name))
		}
	})
	return names
}

func (a *analyzer) benthosTraits(s *steptree.Step) ports.Traits {
	node := native.ForLinter(ownNode(s), s.Registered())
	traits := ports.Traits{Uses: a.runtime.Uses(node) + a.files.contents(node)}
	if s.Kind == profiler.KindConsumer {
		traits.Forgets, traits.Transient = a.runtime.Forgets(node), a.runtime.Transient(node)
	} else {
		traits.Answers, traits.Catches = a.runtime.Answers(node), a.runtime.Catches(node)
	}
	traits.Waits = a.waitsForJob(s)
	if s.Kind == profiler.KindProducer && !isChosen(s) {
		traits.Gathers = benthos.Gathers(node)
	}
	traits.Streams = s.Kind == profiler.KindProducer && a.acceptsStreams(s)
	if a.runtime.Unserved(node) {
		traits.Uses += a.servers.settings
	}
	return traits
}

// acceptsStreams reports whether a producer without a Definition can read a streamed file. It must run outside of a stream of Benthos.
func (a *analyzer) acceptsStreams(s *steptree.Step) bool {
	of, _ := a.types.nativeType(s.Spec)
	node := ownNode(s)
	if of.Definition.Traits == nil || route.HasFallback(s) || !of.RunsDirectly(node) {
		return false
	}
	config := component.Parse(of.Spec.Options, component.FromYAML(node.Content[1]), a.common.Dir)
	return config.Err() == nil && bridge.TraitsOf(of.Definition, config).Streams
}

// isChosen reports whether a step is a branch of a switch or a fallback. Benthos implements the batching of such an output.
func isChosen(s *steptree.Step) bool { return s.Parent != nil && s.Parent.Chooses() }

// isSelfContained reports whether a service works on the message alone.
func (a *analyzer) isSelfContained(s *steptree.Step) bool {
	if s.Definition != nil {
		return s.Definition.Spec.Capabilities.Pure && !a.declared(s).ReadsOnly // the options can make it a lookup
	}
	return a.runtime.SelfContained(native.ForLinter(s.Node, s.Registered())) &&
		!slices.ContainsFunc(s.Registered(), func(inner *steptree.Step) bool { return !a.isSelfContained(inner) })
}
