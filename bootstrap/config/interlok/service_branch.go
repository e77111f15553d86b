package interlok

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// destinations are the services that a branching service can name. steps returns what runs after it has named an id, which may be
// unknown or empty.
type destinations struct {
	ids   []string
	steps func(id string) []step
}

// route names the next service if its check is true, or fails the message with the reason in failure.
type route struct {
	check, target, failure string
	assignments            []string
}

// router translates a branching service into steps that run first, and routes, of which the last always applies.
type router func(s *scope, e *element, ids []string) ([]step, []route)

func routerTable() map[string]router {
	return map[string]router{
		"metadata-value-branching-service":  routeByValue,
		"metadata-exists-branching-service": routeByPresence,
		"jetty-routing-service":             routeByRequest,
		"embedded-scripting-service":        routeByScript,
		"scripting-service":                 routeByScript,
	}
}

func idsOf(items []*element) (ids []string) {
	for _, item := range items {
		ids = append(ids, item.id())
	}
	return ids
}

// mayJump reports whether a service names the next one.
func mayJump(s *scope, e *element) bool {
	if e.kind() == "shared-service" {
		target := s.lookup(e, s.sharedServices)
		if target != nil && target.kind() != "shared-service" && mayJump(s, target) {
			e.gap("a shared service that chooses the next service is not supported; put it here")
		}
		return false
	}
	if strings.HasSuffix(e.kind(), "scripting-service") {
		return strings.Contains(scriptText(s, e), "setNextServiceId")
	}
	return routerTable()[e.kind()] != nil
}

// namesService reports whether a branching service may name an id.
func namesService(e *element, id string) bool {
	return id != "" && (strings.TrimSpace(e.value) == id || e.kind() == "use-key-as-service-id-value-matcher" ||
		strings.HasSuffix(e.kind(), "scripting-service") || slices.ContainsFunc(e.children, func(c *element) bool { return namesService(c, id) }))
}

// refuseJumpOut reports a branching service that runs last within an item of a list, and names one of these ids. Interlok's list would jump there.
func refuseJumpOut(s *scope, item *element, ids []string) {
	seen := map[*element]bool{nil: true}
	for last := lastServices(s, item); len(last) > 0; last = last[1:] {
		e := last[0]
		if seen[e] {
			continue
		}
		seen[e], last = true, append(last, lastServices(s, e)...)
		if routerTable()[e.kind()] == nil || !mayJump(s, e) {
			continue
		}
		for _, id := range ids {
			if namesService(e, id) && (!strings.HasSuffix(e.kind(), "scripting-service") || strings.Contains(scriptText(s, e), id)) {
				e.gap("a jump to the service %q of an outer list is not supported; move this service into that list", id)
			}
		}
	}
}

// lastServices returns the services directly within e after which e can end without resetting the choice of the next service.
func lastServices(s *scope, e *element) (last []*element) {
	switch e.kind() {
	case "service-list":
		items := slices.DeleteFunc(e.child("services").all(), func(item *element) bool { return !item.boolean("enabled", true) })
		return items[max(len(items)-1, 0):]
	case "shared-service":
		return []*element{s.lookup(e, s.sharedServices)}
	}
	for _, body := range e.children {
		if body.name == "then" || body.name == "otherwise" || body.name == "case" {
			last = append(last, body.child("service"))
		}
	}
	return last
}

// routeWithin translates a branching service together with the services that it leads to. Without destinations its choice has no effect.
func routeWithin(s *scope, e *element, to *destinations) []step {
	e.ignore("unique-id", "comments")
	translate := func() []step {
		first, routes := routerTable()[e.kind()](s, e, slices.DeleteFunc(slices.Clone(to.ids), func(id string) bool { return id == "" }))
		var choices []choice
		for i, r := range routes {
			switch {
			case i > 0 && r.check != "true" && r.failure == "" && r.target == routes[i-1].target && slices.Equal(r.assignments, routes[i-1].assignments):
				choices[len(choices)-1].check += " || " + r.check
			case r.failure != "":
				choices = append(choices, choice{r.check, failWith(r.failure)})
			default:
				choices = append(choices, choice{r.check, append(mappingOf(r.assignments...), to.steps(r.target)...)})
			}
		}
		return append(first, firstOf(choices)...)
	}
	if to == nil { // services applies the common options
		to = &destinations{steps: func(string) []step { return nil }}
		return translate()
	}
	if e.boolean("continue-on-fail", false) || !e.boolean("enabled", true) {
		e.gap("continue-on-fail and enabled are not supported for a service that chooses the next one")
	}
	return commonOptions(s, e, translate)
}

// branchingCollection starts at one service, and ends after the first that does not name a next one.
func branchingCollection(s *scope, e *element) []step {
	items, reached := e.child("services").all(), map[*element]bool{}
	var way []string
	to := &destinations{ids: idsOf(items)}
	to.steps = func(id string) []step {
		i := slices.Index(to.ids, id)
		switch {
		case id == "":
			return nil
		case i < 0:
			e.differs("there is no service %q, so a message that is routed to it fails", id)
			return failWith(quote("there is no service " + id))
		case slices.Contains(way, id):
			e.gap("branches that lead back to the service %q are not supported", id)
			return nil
		}
		item := items[i]
		reached[item] = true
		if !mayJump(s, item) || strings.HasSuffix(item.kind(), "scripting-service") && !item.boolean("branching-enabled", false) {
			return services(s, item)
		}
		way = append(way, id)
		defer func() { way = way[:len(way)-1] }()
		others := slices.DeleteFunc(slices.Clone(to.ids), func(other string) bool { return slices.Contains(way, other) })
		return routeWithin(s, item, &destinations{ids: others, steps: to.steps})
	}
	steps := to.steps(e.required("first-service-id").ownText())
	for _, item := range items {
		if !reached[item] {
			item.closed = true
			item.differs("no branch leads to this service, so it is left out")
		}
	}
	return steps
}

// inCollection reports whether a service is an item of a branching collection.
func inCollection(e *element) bool {
	return e.parent != nil && e.parent.parent.kind() == "branching-service-collection"
}

func routeByValue(_ *scope, e *element, ids []string) (_ []step, routes []route) {
	var values []string
	for _, key := range e.each("metadata-key") {
		values = append(values, metadataValue(key.ownText())+`.or("")`)
	}
	value := joinConditions(values, " + ", `""`)
	if len(values) > 1 {
		value = "(" + value + ")"
	}
	equals := func(p pair) string { return value + " == " + quote(p.key) }
	matcher, mappings := e.required("value-matcher"), e.pairs("metadata-to-service-id-mappings")
	check, found := choose(matcher, "value matcher", map[string]func(pair) string{
		"equals-value-matcher":                equals,
		"use-key-as-service-id-value-matcher": equals,
		"ignores-case-value-matcher":          func(p pair) string { return value + ".lowercase() == " + quote(strings.ToLower(p.key)) },
		"regex-value-matcher":                 func(p pair) string { return value + ".re_match(" + quote(regexpAt(p.at, p.key, matchText)) + ")" },
	})
	byName := matcher.kind() == "use-key-as-service-id-value-matcher"
	if byName {
		for _, id := range ids {
			routes = append(routes, route{check: equals(pair{key: id}), target: id})
		}
		unknown := route{check: value + `.trim() != ""`} // a list goes on with its next service
		if inCollection(e) {
			unknown.failure = `"there is no service " + ` + value
		}
		routes = append(routes, unknown)
	}
	for _, p := range mappings {
		if found && !byName {
			routes = append(routes, route{check: check(p), target: p.at.text("value", "")})
		}
	}
	last := route{check: "true", target: e.text("default-service-id", "")}
	if last.target == "" {
		last.failure = `"no service is configured for the value " + ` + value
	}
	return nil, append(routes, last)
}

func routeByPresence(_ *scope, e *element, _ []string) ([]step, []route) {
	var present []string
	for _, key := range e.each("metadata-key") {
		present = append(present, metadataValue(key.ownText())+`.or("") != ""`)
	}
	return nil, []route{
		{check: joinConditions(present, " || ", "false"), target: e.text("metadata-exists-service-id", "")},
		{check: "true", target: e.text("default-service-id", "")},
	}
}

func routeByRequest(_ *scope, e *element, _ []string) (_ []step, routes []route) {
	for _, spec := range e.each("route") {
		holder := spec.child("condition")
		if holder == nil { // before version 3.9
			holder = spec
		}
		check, assignments := requestCondition(holder)
		routes = append(routes, route{check: check, assignments: assignments, target: spec.required("service-id").ownText()})
	}
	return nil, append(routes, route{check: "true", target: e.text("default-service-id", "")})
}

// requestCondition returns the check of a route, and the assignments that store the groups of its pattern.
func requestCondition(e *element) (check string, assignments []string) {
	pattern := regexpAt(e, e.required("url-pattern").ownText(), matchKey)
	check = "@jettyURI.re_match(" + quote(pattern) + ")"
	if method := strings.TrimSpace(e.text("method", "")); method != "" {
		check = "@httpmethod == " + quote(strings.ToUpper(method)) + " && " + check
	}
	keys, groups := e.each("metadata-key"), regexp.MustCompile(pattern).NumSubexp()
	if groups > len(keys) {
		e.gap("the pattern has %d groups, but there are only %d metadata keys", groups, len(keys))
	}
	for i, key := range keys {
		if name := key.ownText(); i < groups {
			assignments = append(assignments, setMetadata(key, name, "$groups.index("+strconv.Itoa(i+1)+")"))
		}
	}
	if len(assignments) > 0 {
		assignments = slices.Insert(assignments, 0, "let groups = @jettyURI.re_find_all_submatch("+quote(pattern)+").index(0)")
	}
	return check, assignments
}
