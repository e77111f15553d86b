package interlok

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// maxServices bounds the services of a workflow, because branches that meet again are written out for each way to them.
const maxServices = 5000

// service translates one of Interlok's services into steps.
type service func(s *scope, e *element) []step

// flowState is what the translation of a workflow's services has seen so far.
type flowState struct {
	// deferred has the configured values with %message{} that each metadata key may hold; see withDeferred.
	deferred map[string][]string
	// resolving are the deferred values that are being resolved, and expansions counts all that have been.
	resolving  []string
	expansions int
	// services counts the translated services, and stops those among them that stop the processing.
	services, stops int
	// depth is the number of services around the current one, not counting lists.
	depth int
	// splits is the number of splitters around it.
	splits int
	// locations has, for each step of the workflow, the name under which Interlok reports a failure in it.
	locations []pair
	inHandler bool
	// token is the OAuth token that the latest service has asked for, or nil.
	token *token
	// lenient is set within a service that has continue-on-fail.
	lenient bool
	// outerCatch is a service whose continue-on-fail is applied by the list around it.
	outerCatch *element
}

// serviceTable has an entry for each service.
func serviceTable() map[string]service {
	table := transportServices()
	for _, group := range []map[string]service{
		controlServices(), splitServices(), metadataServices(), valueServices(), payloadServices(), xmlServices(), jsonServices(),
		scriptServices(), diagnosticServices(), databaseServices(), cacheServices(), conversionServices(), pgpServices(), tokenServices(),
	} {
		maps.Copy(table, group)
	}
	for kind := range routerTable() {
		if table[kind] == nil {
			table[kind] = func(s *scope, e *element) []step { return routeWithin(s, e, nil) }
		}
	}
	return table
}

// services translates the service e, which may be a list or absent.
func services(s *scope, e *element) []step {
	translate, found := choose(e, "service", serviceTable())
	if !found {
		return nil
	}
	return commonOptions(s, e, func() []step { return translate(s, e) })
}

// commonOptions applies the options that every service has.
func commonOptions(s *scope, e *element, translate func() []step) []step {
	e.ignore("is-tracking-endpoint", "restart-affected-service-on-exception", "out-of-state-handler", "metadata-logger")
	e.only("is-confirmation", "false")
	if e.kind() != "shared-service" {
		e.ignore("lookup-name")
	}
	if !itemOption(e, "enabled", true) {
		e.closed = true
		return nil
	}
	if s.flow.services++; s.flow.services > maxServices {
		e.unsupported("the workflow has more than %d services, once its branches are written out", maxServices)
		return nil
	}
	catches, continues := s.flow.outerCatch != e, itemOption(e, "continue-on-fail", false)
	isList, depth := e.has("services"), s.flow.depth
	if !isList {
		s.flow.depth++
	}
	lenient := s.flow.lenient
	s.flow.lenient = lenient || continues
	steps := withMessageID(translate())
	s.flow.depth, s.flow.lenient = depth, lenient
	if continues && catches {
		steps = ignoringFailure(steps)
	}
	if s.imported && len(steps) > 0 {
		steps = arrange(s, e, steps)
	}
	if !isList {
		nameSteps(e.id(), steps)
	}
	if len(steps) > 0 && (!isList || steps[0].id == "") {
		steps[0].id = e.id()
	}
	if !isList && depth == 0 && !s.flow.inHandler {
		recordLocations(s, e, steps)
	}
	return steps
}

// nameSteps gives the name of a service to the step that does its work. The id stays with the first step, even if that only prepares the
// work, because messages in flight refer to it.
func nameSteps(id string, steps []step) {
	if id == "" || len(steps) < 2 {
		return
	}
	main := slices.IndexFunc(steps, func(one step) bool { return one.kind != "message_id" && one.kind != "mapping" })
	if main < 0 {
		main = max(0, slices.IndexFunc(steps, func(one step) bool { return one.kind == "mapping" }))
	}
	for i := range steps {
		switch one := &steps[i]; {
		case one.name != "" || i > 0 && one.id != "" && one.id != id: // it belongs to a service inside of this one
		case i == main:
			one.name = id
		default:
			one.name = fmt.Sprintf("%s-%d", id, i+1)
		}
	}
}

// itemOption reads a switch that the list around a service applies. Elsewhere it has no effect.
func itemOption(e *element, name string, fallback bool) bool {
	value := e.boolean(name, fallback)
	if isItem := e.parent.name == "services" && e.parent.parent.name != "shared-components"; !isItem && value != fallback {
		e.differs("as in Interlok, %s has no effect, because this service is not an item of a list", name)
		return fallback
	}
	return value
}

// mappingOf is mapping as a list, which is empty without lines.
func mappingOf(lines ...string) []step {
	if len(lines) == 0 {
		return nil
	}
	return []step{mapping(lines...)}
}

// inParts returns the mapping of a service that stores one result after another. A mapping that fails stores nothing, so where the
// workflow goes on after a failure, each part is a mapping of its own.
func inParts(s *scope, parts [][]string) (steps []step) {
	if !s.flow.lenient {
		return mappingOf(slices.Concat(parts...)...)
	}
	for _, lines := range parts {
		steps = append(steps, mapping(lines...))
	}
	return steps
}

// failWith returns a step that fails the message. reason is Bloblang.
func failWith(reason string) []step { return mappingOf("root = throw(" + reason + ")") }

// untilFailure returns steps for a list of processors, which by itself would go on after a failure.
func untilFailure(steps []step) []step {
	if len(steps) <= 1 {
		return steps
	}
	return []step{{kind: "try", config: steps}}
}

// ignoringFailure returns a step that logs a failure of the steps, and goes on with the message as they have left it.
func ignoringFailure(steps []step) []step {
	if len(steps) == 0 {
		return nil
	}
	warn := step{kind: "log", config: fields("level", "WARN", "message", "continuing after a failure: "+interpolate("error()"))}
	return []step{{kind: "processors", config: append(untilFailure(steps), step{kind: "catch", config: []step{warn}})}}
}

// withMessageID adds the step that sets @understudy_uuid, if one of the steps reads it. Nested steps have been through this already.
func withMessageID(steps []step) []step {
	for _, one := range steps {
		if one.kind == "message_id" {
			break
		}
		if mentions(one.config, uniqueID) {
			return slices.Concat([]step{{kind: "message_id"}}, steps)
		}
	}
	return steps
}

func mentions(config any, text string) bool {
	switch config := config.(type) {
	case []step:
		return false
	case *object:
		return config != nil && slices.ContainsFunc(config.values, func(value any) bool { return mentions(value, text) })
	case []*object:
		return slices.ContainsFunc(config, func(value *object) bool { return mentions(value, text) })
	}
	return strings.Contains(fmt.Sprint(config), text)
}

// containsStep reports whether a configuration has a step of one of these kinds, at any depth.
func containsStep(config any, kinds ...string) bool {
	switch config := config.(type) {
	case []step:
		return slices.ContainsFunc(config, func(one step) bool { return slices.Contains(kinds, one.kind) || containsStep(one.config, kinds...) })
	case *object:
		return config != nil && slices.ContainsFunc(config.values, func(value any) bool { return containsStep(value, kinds...) })
	case []*object:
		return slices.ContainsFunc(config, func(value *object) bool { return containsStep(value, kinds...) })
	}
	return false
}
