package components

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/guard"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/native"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/nested"
	"github.com/understudy-ha/understudy/bootstrap/components/steps/route"
	"github.com/understudy-ha/understudy/profiler"
)

// This file finds what a second attempt of a step has to expect: its writes, and the results that can vary before them.

var (
	// silentTypes put nothing into the message that a write could depend on.
	silentTypes = []string{"log", "metric", "sleep", "noop", "rate_limit", "reply", "sync_response"}
	// splittingTypes make several parts of one. Other services may do so too, which only shows when they run.
	splittingTypes = []string{"unarchive", "csv", "xlsx", "fixed", "edi", "hl7"}
	// separatingTypes run their services for each part alone.
	separatingTypes = []string{"try", "catch", "for_each", "parallel", "subflow", "retry"}
	mappingTypes    = []string{"mapping", "mutation", "bloblang"}
	// nowOfJQ matches the function now, but not a field or a variable of that name.
	nowOfJQ = regexp.MustCompile(`(^|[^.$"\w])now\b`)
)

// conduct returns ports.Inspection.Conduct.
func (a *analyzer) conduct(s *steptree.Step) (c ports.Conduct) {
	if known, found := a.conducts.Load(s); found {
		return known.(ports.Conduct)
	}
	switch s.Kind {
	case profiler.KindService:
		c = a.serviceConduct(s)
	case profiler.KindProducer:
		c = a.producerConduct(s)
	}
	a.conducts.Store(s, c)
	return c
}

func (a *analyzer) serviceConduct(root *steptree.Step) ports.Conduct {
	all := a.withResources(root)
	c := ports.Conduct{
		Steady:     !slices.ContainsFunc(all, a.varies),
		NoReceiver: !slices.ContainsFunc(all, a.writes),
		Nested:     slices.ContainsFunc(all, func(s *steptree.Step) bool { return len(s.Services) > 0 }),
		Splits:     slices.ContainsFunc(all, splits),
		Counters:   a.counters(all),
	}
	joinsParts := func(s *steptree.Step) bool { return a.joins(s) && !isInside(s, separatingTypes...) }
	c.Indivisible = c.Nested && (c.Splits || !c.NoReceiver) && slices.ContainsFunc(all, joinsParts)
	for _, s := range units(root) {
		if a.role(s) == nested.Writing {
			c.Inner = append(c.Inner, writingStep(s))
		}
	}
	return c
}

func (a *analyzer) producerConduct(root *steptree.Step) ports.Conduct {
	c := ports.Conduct{NoReceiver: !slices.ContainsFunc(root.Leaves(), hasReceiver), Routes: a.runtime.Contains(root.Node, "switch", "fallback") != ""}
	for _, leaf := range root.Leaves() {
		c.Spreads = c.Spreads || route.HasOwnKeys(leaf) || a.runtime.Contains(leaf.Node, "broker", "continue") != "" || a.runtime.Has(leaf.Node, "unarchive")
		c.Routes = c.Routes || leaf.HasComputedTarget()
		c.Keyless = c.Keyless || a.isKeyless(leaf)
		if root.Routes && hasReceiver(leaf) {
			c.Inner = append(c.Inner, writingStep(leaf))
		}
	}
	return c
}

func hasReceiver(leaf *steptree.Step) bool {
	return !slices.Contains([]string{"drop", "reject", "reply", "sync_response"}, leaf.Type)
}

// removes reports whether a part that ends at a leaf counts as filtered. That is so for a drop or a reply beside a leaf that does more.
// A producer that can only drop is the intended end of its workflow.
func (a *analyzer) removes(leaf *steptree.Step) bool {
	const drops, replies, delivers = 0, 1, 2
	rank := func(s *steptree.Step) int {
		switch {
		case hasReceiver(s), slices.ContainsFunc(slices.Collect(s.All), func(inner *steptree.Step) bool { return inner.Kind == profiler.KindService && a.writes(inner) }):
			return delivers
		case s.Type == "reply", s.Type == "sync_response":
			return replies
		}
		return drops
	}
	own, root := rank(leaf), leaf
	for root.Parent != nil && root.Parent.Kind == profiler.KindProducer {
		root = root.Parent
	}
	return own < delivers && slices.ContainsFunc(root.Leaves(), func(other *steptree.Step) bool { return rank(other) > own })
}

func writingStep(s *steptree.Step) ports.WritingStep {
	w := ports.WritingStep{Name: s.Name, Label: s.ID}
	if s.Label == "" {
		w.Label = fmt.Sprintf("%s (%s, line %d)", s.Root().ID, s.Type, s.Node.Line)
	}
	w.KeyedByContent = s.Kind == profiler.KindService && native.IsKeyedByContent(s)
	return w
}

// withResources returns a service and those inside it in the order of the file, with the services of each resource after its first use.
func (a *analyzer) withResources(root *steptree.Step) (all []*steptree.Step) {
	unused := a.runtime.Handlers()
	var add func(*steptree.Step)
	add = func(outer *steptree.Step) {
		for s := range outer.All {
			all = append(all, s)
			if s.Type != "resource" && s.Type != "workflow" {
				continue
			}
			for _, node := range a.runtime.WithResources(s.Node)[1:] {
				label := document.Value(node, "label")
				if label != nil && unused[label.Value] == node {
					delete(unused, label.Value)
					add(steptree.ParseResource(s, node, a.types.definition))
				}
			}
		}
	}
	add(root)
	return all
}

// earlierServices returns the services of a workflow before one of its steps, at any depth and in the order of the file.
func (a *analyzer) earlierServices(step ports.Spec) (earlier []*steptree.Step) {
	for spec := step.Previous; spec != nil && spec.Kind == profiler.KindService && spec.Node != nil; spec = spec.Previous {
		earlier = append(a.withResources(a.tree(*spec).Step), earlier...)
	}
	return earlier
}

// units returns the services inside a step whose results the journal records as a whole.
func units(outer *steptree.Step) (found []*steptree.Step) {
	for _, s := range outer.Services {
		if len(s.Services) == 0 || s.Type == "cached" {
			found = append(found, s)
		} else {
			found = append(found, units(s)...)
		}
	}
	return found
}

// journaled describes the units of a step. It returns nil unless one of them writes, or needs the names of pieces to number them.
func (a *analyzer) journaled(root *steptree.Step) nested.Services {
	if c := a.conduct(root); len(c.Inner) == 0 && len(c.Counters) == 0 {
		return nil
	}
	services, inner, handlers := nested.Services{}, units(root), a.runtime.Handlers()
	writeFollows, handlerFollows := false, false
	for _, s := range slices.Backward(slices.Collect(root.All)) {
		if slices.Contains(inner, s) {
			inFileOrder := !isInside(s, "while", "retry", "workflow")
			unit := nested.Service{
				Role: a.role(s), Name: s.Name, Identity: a.resultIdentity(s, inner), Caught: handlerFollows && s.Closest(retriesByTime) == nil,
				KeepsInput: s.Type != typeHTTP && s.Type != "command" || a.declared(s).SetsField, OneToOne: slices.Contains(perPartTypes, s.Type),
			}
			writeFollows = writeFollows || unit.Role == nested.Writing
			if unit.Role == nested.Varying && !writeFollows && inFileOrder {
				unit.Role = nested.Plain
			}
			services[s.ID] = unit
		}
		handlerFollows = handlerFollows || handlers.Handles(s.Node)
	}
	return services
}

// retriesByTime reports whether the clock ends the rounds of a loop, so that a repeat could not reproduce its failures.
func retriesByTime(s *steptree.Step) bool {
	return s.Type == "retry" && hasValue(s.Options, "max_retries", "", "0")
}

// resultIdentity returns nested.Service.Identity. The Key of a mapping changes when a deployment adds a second one, such as a correction.
func (a *analyzer) resultIdentity(unit *steptree.Step, all []*steptree.Step) string {
	isRival := func(s *steptree.Step) bool { return s != unit && s.Type == unit.Type && a.varies(s) }
	if slices.Contains(mappingTypes, unit.Type) && unit.Label == "" && !slices.ContainsFunc(all, isRival) {
		return unit.Type
	}
	return unit.Key
}

func (a *analyzer) role(unit *steptree.Step) nested.Role {
	all := a.withResources(unit)
	switch {
	case slices.ContainsFunc(all, a.writes):
		return nested.Writing
	case slices.ContainsFunc(all, a.mayDiffer):
		return nested.Varying
	}
	return nested.Plain
}

// calls reports whether a service itself gets a result from a server, a cache or a program. Filling a cache is repeated in every attempt.
func (a *analyzer) calls(s *steptree.Step) bool {
	fillsCache := s.Type == "cache" && hasValue(s.Options, "operator", "set", "delete") ||
		s.Type == "memory_cache" && hasValue(s.Options, "operation", "set", "delete")
	delegates := len(s.Services) > 0 || s.Type == "resource" || s.Type == "workflow"
	return !delegates && !fillsCache && !slices.Contains(silentTypes, s.Type) && !a.isSelfContained(s)
}

func (a *analyzer) writes(s *steptree.Step) bool {
	return a.calls(s) && s.Type != "memory_cache" && !a.onlyReads(s)
}

func (a *analyzer) mayDiffer(s *steptree.Step) bool { return a.calls(s) || a.varies(s) }

// varies reports whether a service itself reads the clock, a counter or a random source. Scripts and stylesheets are searched as text.
func (a *analyzer) varies(s *steptree.Step) bool {
	switch {
	case slices.Contains(silentTypes, s.Type):
		return false
	case s.Type == "jq":
		query := document.Value(s.Options, "query")
		return query != nil && nowOfJQ.MatchString(query.Value)
	case len(s.Services) > 0, slices.Contains(mappingTypes, s.Type):
		return guard.Varies(s.Node, a.runtime.Files())
	case !a.isSelfContained(s):
		return false
	}
	logic, _ := a.files.logic(s.Node, true)
	return ports.MayVary.MatchString(logic)
}

func splits(s *steptree.Step) bool {
	return slices.Contains(splittingTypes, s.Type) || hasOption(s, "split_mapping") || hasValue(s.Options, "operator", "split")
}

func (a *analyzer) joins(s *steptree.Step) bool {
	return len(s.Services) == 0 && (a.runtime.Merges(s.Node) || s.Definition != nil && s.Definition.Spec.Merges)
}

func isInside(s *steptree.Step, types ...string) bool {
	return s.Parent.Closest(func(outer *steptree.Step) bool { return slices.Contains(types, outer.Type) }) != nil
}
