package guard

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	adapterfile "github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/branches"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/native"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/exact"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/nested"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/uncaught"
)

// The names in a rewritten configuration: {understudy_guard: {guard: 0, guarded: {mapping: ...}}}.
const (
	pluginName   = "understudy_guard"
	guardField   = "guard"
	guardedField = "guarded"
)

// Hide removes the guards from the component paths in a text, so that they are the paths of the user's file.
func Hide(text string) string { return hidden.Replace(text) }

var hidden = strings.NewReplacer(
	"."+pluginName+"."+guardedField, "", ".0."+bodyName+"."+guardedField, "", "."+failoverName+"."+guardedField, "",
	branches.Name, "workflow", "."+branches.RequestField+".branch", "", ".0."+branches.ExchangeName, "")

// Rewriter puts guards into checked configurations, whose aliases have been resolved. Benthos builds the components inside of another one
// itself, so a guard has to be a component in between. A Rewriter returns copies, and is safe for concurrent use.
type Rewriter struct {
	files    fs.FS
	handlers uncaught.Finder
	// isTolerant returns uncaught.Role.Tolerant for a processor.
	isTolerant func(*yaml.Node) bool

	mu     sync.Mutex
	guards []*Guard // by the number in the configuration; guarded by mu
}

// NewRewriter returns a Rewriter for configurations that are built in this environment, and registers its plugins there. files has the
// mappings that expressions import.
func NewRewriter(environment *service.Environment, files fs.FS, handlers uncaught.Finder, isTolerant func(*yaml.Node) bool) (*Rewriter, error) {
	r := &Rewriter{files: files, handlers: handlers, isTolerant: isTolerant}
	spec := service.NewConfigSpec().Fields(service.NewIntField(guardField), service.NewProcessorField(guardedField))
	return r, errors.Join(environment.RegisterBatchProcessor(pluginName, spec, r.newProcessor), registerBody(environment),
		registerFailover(environment), registerScanners(environment), branches.Register(environment))
}

// position is a component's position in the configuration, which its guard needs.
type position struct {
	afterInput, beforeOutput, inOutput bool
	// strict is set in an input or an output to which the rule of package uncaught applies, except inside of the outputs in forFailed.
	strict    bool
	forFailed []*yaml.Node
	// bodies are those of the nearest processor.
	bodies map[*yaml.Node]uncaught.Body
	// try is the list of the nearest try, or nil.
	try *yaml.Node
}

// Processor guards the processors inside of a processor, but not that one: its caller uses Guard.
func (r *Rewriter) Processor(node *yaml.Node) *yaml.Node {
	return r.rewrite("", node, position{bodies: uncaught.Bodies(node)})
}

// Guard returns the guard of a processor.
func (r *Rewriter) Guard(marked *yaml.Node) *Guard {
	node := unmarked(marked)
	g := ForProcessor(node, r.files)
	kind, _ := typeOf(node)
	g.Role = uncaught.Role{Handles: r.handlers.Handles(marked), IsTry: kind == "try", Tolerant: r.isTolerant(marked)}
	for _, body := range uncaught.Bodies(node) {
		g.collects = g.collects || body.Exits
	}
	return g
}

// unmarked returns a processor without the fields that are meant for its guard.
func unmarked(node *yaml.Node) *yaml.Node {
	return document.Omit(node, native.StepField, native.KeyField, native.OnceField, uncaught.HandlesField, uncaught.PureField)
}

// Resource guards a processor resource and the processors inside of it.
func (r *Rewriter) Resource(node *yaml.Node) *yaml.Node {
	out := r.wrap(r.Processor(node), r.Guard(node))
	out.Content = append(out.Content, scalar("label"), document.Value(node, "label"))
	return out
}

// Input guards the processors and scanners of an input. strict applies the rule of package uncaught.
func (r *Rewriter) Input(node *yaml.Node, strict bool) *yaml.Node {
	return r.rewrite("", guardScanners("", node), position{afterInput: true, strict: strict})
}

// Output returns a copy of an output's configuration with a Guard around its processors, which fails parts whose content Benthos would
// corrupt. Such parts are not written, unless catches is set because the output handles failed parts itself.
func (r *Rewriter) Output(node *yaml.Node, catches bool) *yaml.Node {
	return r.rewrite("", node, position{beforeOutput: !catches, inOutput: true})
}

// StrictOutput is Output under the rule of package uncaught, which does not apply inside of the outputs in forFailed.
func (r *Rewriter) StrictOutput(node *yaml.Node, catches bool, forFailed ...*yaml.Node) *yaml.Node {
	return r.rewrite("", node, position{beforeOutput: !catches, inOutput: true, strict: true, forFailed: forFailed})
}

// Interpolations returns the configuration of an output with checks of the values that it interpolates, for an output that does not run in
// Benthos and so has no processors.
func Interpolations(node *yaml.Node) *yaml.Node {
	r := &Rewriter{isTolerant: func(*yaml.Node) bool { return false }}
	return r.rewrite("", node, position{})
}

// literalKeys are options that may have "${!" in them without being interpolated.
var literalKeys = []string{"args", "query", "schema", "expressions", "init_values", "env", "password", "secret", "code", "spec"}

// rewrite rewrites the value of a key.
func (r *Rewriter) rewrite(key string, node *yaml.Node, at position) *yaml.Node {
	if slices.Contains(literalKeys, key) && document.Value(node, "processors") == nil { // a branch of a workflow may have any name
		return node
	}
	at.strict = at.strict && !slices.Contains(at.forFailed, node)
	out := *node
	if node.Kind == yaml.ScalarNode && isMappingKey(key) {
		out.Value = exact.DialectOf(node).Mapping(node.Value)
	} else if node.Kind == yaml.ScalarNode {
		out.Value = exact.DialectOf(node).Template(node.Value)
	}
	if isProcessorList(key, node) {
		if key == "try" {
			at.try = node
		}
		return r.list(node, at, false)
	}
	out.Content = slices.Clone(node.Content)
	i := 0
	for inner, child := range children(key, node) {
		if node.Kind == yaml.MappingNode {
			i++
		}
		if inner == "processors" && isProcessorList(inner, child) {
			out.Content[i] = r.processorsOf(node, child, at)
		} else {
			out.Content[i] = r.rewrite(inner, child, at)
		}
		i++
	}
	if key == "fallback" && node.Kind == yaml.SequenceNode && at.inOutput {
		return withFailovers(&out)
	}
	return r.correct(key, node, &out)
}

// correct changes the rewritten options of the components that would lose a part or an error.
func (r *Rewriter) correct(key string, node, out *yaml.Node) *yaml.Node {
	switch check := document.Value(out, "check"); {
	case key == "while" && check != nil: // the guard checks the input, and later rounds may get other content
		check.Value = exact.WithOptionalColumns(check.Value)
	case key == "" && isWorkflow(node):
		return withOwnWorkflow(out)
	case key == "cached" && document.Value(node, "cache") != nil && document.Value(node, "processors") != nil:
		return skippingUncacheable(out)
	case key == "switch" && node.Kind == yaml.SequenceNode && len(node.Content) > 0: // a part that falls through the last case would vanish
		last := len(out.Content) - 1
		out.Content[last] = document.Omit(out.Content[last], "fallthrough")
	case key == "read_until" && check != nil && document.Value(out, "input") != nil:
		g := &Guard{files: r.files, afterInput: true, judgesFirst: true}
		g.addScalar("check", document.Value(node, "check"))
		g.choices = []choice{{checkOf(node, noVerdict)}}
		return withValue(out, "input", withLastProcessor(document.Value(out, "input"), r.wrap(mapping("noop", mapping()), g)))
	}
	return out
}

// withLastProcessor returns a copy of an input with one more processor.
func withLastProcessor(input, processor *yaml.Node) *yaml.Node {
	list := &yaml.Node{Kind: yaml.SequenceNode, Line: input.Line}
	if own := document.Value(input, "processors"); own != nil {
		list.Content = slices.Clone(own.Content)
	}
	list.Content = append(list.Content, processor)
	return withValue(input, "processors", list)
}

// withValue returns a copy of a YAML mapping in which a key has this value.
func withValue(node *yaml.Node, key string, value *yaml.Node) *yaml.Node {
	out := document.Omit(node, key)
	out.Content = append(out.Content, scalar(key), value)
	return out
}

// WithholdName is the processor that takes the failed parts out of an output which would repeat them for ever. It stays the last of its
// list, so that it also gets the parts that a guard fails.
const WithholdName = "understudy_withhold"

// processorsOf rewrites the option processors of a component. The component's own expressions may read what the last processor has made,
// so they get a guard at the end of the list.
func (r *Rewriter) processorsOf(component, list *yaml.Node, at position) *yaml.Node {
	out := r.list(list, at, document.Value(component, "request_map") != nil)
	last := &Guard{files: r.files, beforeOutput: at.beforeOutput}
	if resultMap := document.Value(component, "result_map"); resultMap != nil {
		last.addScalar("mapping", resultMap)
		last.around = runBranchEnd
	} else if kind, options := typeOf(component); at.beforeOutput && isOutputOnly(kind) {
		options = withResources(kind, options, r.handlers, sharedRows)
		last.addOutput(kind, options, false)
		last.choices = choicesOfOutput(kind, options)
	}
	if len(last.expressions) > 0 {
		end := len(out.Content)
		if n := len(list.Content); n > 0 && document.Value(list.Content[n-1], WithholdName) != nil {
			end--
		}
		out.Content = slices.Insert(out.Content, end, r.wrap(mapping("noop", mapping()), last))
	}
	return out
}

// isOutputOnly reports whether the first key beside an option processors is the type of an output, not another option of a processor or of
// a batching policy.
func isOutputOnly(key string) bool {
	return slices.Contains([]string{"broker", "cache", "drop_on", "fallback", "file", "http_client", "reject", "reject_errored", "resource", "retry", "switch"}, key)
}

// list rewrites a list of processors. unchecked says that the first one gets parts whose values no guard has checked.
func (r *Rewriter) list(list *yaml.Node, at position, unchecked bool) *yaml.Node {
	out, body := *list, at.bodies[list]
	out.Content = make([]*yaml.Node, len(list.Content))
	for i, marked := range list.Content {
		node, g := unmarked(marked), r.Guard(marked)
		if step := document.Value(marked, native.StepField); step != nil {
			g.Role.ID = step.Value
		}
		if key := document.Value(marked, native.KeyField); key != nil {
			g.key, g.once = key.Value, document.Value(marked, native.OnceField) != nil
		}
		g.afterInput, g.beforeOutput, g.checksInput = at.afterInput, at.beforeOutput, unchecked && i == 0
		g.copiesInput = at.inOutput && i == 0
		g.Role.InTry = list == at.try
		if exact.DialectOf(list) == exact.Benthos { // in an input or an output, the handler may be outside of the component
			g.Role.BeforeHandler = at.strict || slices.ContainsFunc(list.Content[i+1:], r.handlers.Handles)
		} else if i > 0 {
			g.Role.CatchesTry = adapterfile.CatchesTry(list.Content[i-1], marked)
		}
		g.enforces, at.bodies = at.strict, uncaught.Bodies(node)
		out.Content[i] = r.wrap(r.rewrite("", node, at), g)
	}
	if body != (uncaught.Body{}) {
		return inBody(&out, body)
	}
	return &out
}

// wrap returns the configuration of a processor inside of its guard.
func (r *Rewriter) wrap(node *yaml.Node, g *Guard) *yaml.Node {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.guards = append(r.guards, g)
	number := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!int", Value: strconv.Itoa(len(r.guards) - 1)}
	out := mapping(pluginName, mapping(guardField, number, guardedField, node))
	out.Line = node.Line
	return out
}

func (r *Rewriter) newProcessor(parsed *service.ParsedConfig, _ *service.Resources) (service.BatchProcessor, error) {
	number, err := parsed.FieldInt(guardField)
	if err != nil {
		return nil, err
	}
	guarded, err := parsed.FieldProcessor(guardedField)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return &processor{guard: r.guards[number], guarded: guarded}, nil
}

// processor is a processor inside of its guard.
type processor struct {
	guard   *Guard
	guarded *service.OwnedProcessor
}

// ProcessBatch implements service.BatchProcessor.
func (p *processor) ProcessBatch(ctx context.Context, batch service.MessageBatch) ([]service.MessageBatch, error) {
	if err := ctx.Err(); err != nil { // Benthos checks only after a processor has had its effect
		return nil, err
	}
	if attempt := ports.CallOf(ctx).Attempt; p.guard.key != "" && !attempt.Scope.IsZero() {
		attempt.Scope = attempt.Scope.Within(p.guard.key)
		ctx = attempt.In(ctx)
	}
	if p.guard.once {
		ctx = native.WithOnce(ctx)
	}
	if p.guard.enforces {
		ctx = uncaught.Enforce(ctx)
	}
	return p.guard.Role.Run(ctx, batch, func(ctx context.Context, parts service.MessageBatch) ([]service.MessageBatch, error) {
		return nested.Run(ctx, p.guard.Role.ID, parts, p.runObserved) // an observer does not see a step that is skipped
	})
}

// Close implements service.BatchProcessor.
func (p *processor) Close(ctx context.Context) error { return p.guarded.Close(ctx) }

func scalar(text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
}

// mapping returns a YAML mapping of keys, which are strings, and values, which are strings or nodes.
func mapping(pairs ...any) *yaml.Node {
	out := &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map"}
	for _, item := range pairs {
		node, isNode := item.(*yaml.Node)
		if text, isText := item.(string); !isNode && isText {
			node = scalar(text)
		}
		out.Content = append(out.Content, node)
	}
	return out
}
