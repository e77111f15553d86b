package interlok

import (
	"fmt"
	"strings"
)

// splitServices run a producer or services for each piece of a message, and pass the original on.
func splitServices() map[string]service {
	withService := func(s *scope, e *element) []step {
		return splitService(s, e, func() []step { return services(s, e.child("service")) })
	}
	return map[string]service{
		"basic-message-splitter-service": func(s *scope, e *element) []step {
			return splitService(s, e, func() []step { return withMessageID(produceSteps(s, e.child("producer"), e.child("connection"))) })
		},
		"advanced-message-splitter-service": withService,
		"pooling-message-splitter-service":  withService,
		"pooled-split-join-service":         splitJoin,
		"split-join-service":                splitJoin,
		"pooling-split-join-service":        splitJoin,
	}
}

// splitConfig returns the options of a subflow over the pieces of e's splitter, and whether its services can stop a piece.
func splitConfig(s *scope, e *element, body func() []step) (config *object, stops bool) {
	e.only("send-events", "false")
	if e.has("poolsize") && e.integer("poolsize", 1) > 1 || e.has("max-threads") && e.integer("max-threads", 1) > 1 {
		e.differs("the pieces are processed one after another, in order")
	}
	e.ignore("warm-start", "wait-while-busy")
	splitter := e.required("splitter")
	splitter.only("copy-metadata", "true")
	splitter.ignore("copy-object-metadata", "buffer-size")
	split := "[]"
	if translate, found := choose(splitter, "splitter", splitterTable()); found {
		split = translate(splitter)
	}
	before := s.flow.stops
	s.flow.splits++
	steps := body()
	s.flow.splits--
	stops, s.flow.stops = s.flow.stops > before, before
	if e.boolean("ignore-split-message-failures", false) {
		steps = ignoringFailure(steps)
	}
	return fields("split_mapping", "root = "+split, "number_key", "currentSplitCount", "count_key", "splitCount", "processors", steps), stops
}

func splitService(s *scope, e *element, body func() []step) []step {
	config, _ := splitConfig(s, e, body)
	return []step{{kind: "subflow", config: config}}
}

// splitterTable returns, for each splitter, Bloblang for the list of its pieces.
func splitterTable() map[string]func(e *element) string {
	return map[string]func(*element) string{
		"no-op-splitter":      func(*element) string { return "[content()]" },
		"json-array-splitter": func(*element) string { return "content().json_items()" },
		"line-count-splitter": func(e *element) string {
			const defaultLines = 10
			count, header := e.integer("split-on-line", defaultLines), e.integer("keep-header-lines", 0)
			if count < 1 || header < 0 {
				e.gap("split-on-line must be positive, and keep-header-lines not negative")
			}
			return fmt.Sprintf("content().split_lines(count: %d, header: %d, skip_empty: %t)", count, header, e.boolean("ignore-blank-lines", false))
		},
		"xpath-message-splitter": func(e *element) string {
			e.only("encoding", "UTF-8")
			e.differs("a piece keeps the layout that it has in the document; Interlok indents it")
			names := xpathNamespaces(e)
			return "content().xpath_xml(" + names.path(e.required("xpath")) + ", " + names.literal() + ").map_each(x -> " +
				quote(xmlDeclaration) + " + x)"
		},
	}
}

const xmlDeclaration = `<?xml version="1.0" encoding="UTF-8"?>` + "\n"

func splitJoin(s *scope, e *element) []step {
	const contents = "@subflow_results.map_each(r -> r.content)"
	config, stops := splitConfig(s, e, func() []step { return services(s, e.required("service")) })
	if stops {
		e.gap("stop-processing-service is not supported between a split and its join")
	}
	if handler := e.child("service-error-handler"); handler != nil && handler.kind() != "default-service-exception-handler" {
		handler.unsupported("only default-service-exception-handler is supported")
	}
	if e.has("timeout") {
		e.ignore("timeout")
		e.differs("the pieces have no common timeout")
	}
	aggregator, results := e.required("aggregator"), "@subflow_results"
	join, found := choose(aggregator, "aggregator", map[string]func() string{
		"null-message-aggregator":      func() string { results = "[]"; return "" },
		"appending-message-aggregator": func() string { return `content().string() + ` + contents + `.map_each(c -> c.string()).join()` },
		"json-array-aggregator": func() string {
			aggregator.differs("a piece that is not a JSON object fails the message; Interlok leaves it out")
			return `"[%v]".format(` + contents + `.map_each(c -> if c.json_keys() != null { c.json_path("$") }).join(","))`
		},
		"replace-with-first-message-aggregator": func() string {
			results = "@subflow_results.slice(0, 1)"
			return contents + ".index(0).or(content())"
		},
		"xml-document-aggregator": func() string { return mergeDocuments(aggregator, contents) },
	})
	if !found {
		return nil
	}
	var lines []string
	if content := join(); content != "" {
		lines = append(lines, "root = "+content)
	}
	if aggregator.boolean("overwrite-metadata", false) {
		lines = append(lines, "meta = "+results+".fold(metadata(), r -> r.tally.assign(r.value.metadata))")
	}
	return []step{{kind: "subflow", config: config.setIf(len(lines) > 0, "join_mapping", strings.Join(lines, "\n"))}}
}

func mergeDocuments(e *element, documents string) string {
	e.only("document-encoding", "UTF-8")
	xpathNamespaces(e)
	merge := e.required("merge-implementation")
	if merge.kind() != "xml-insert-node" {
		merge.unsupported("only xml-insert-node is supported")
		return ""
	}
	e.differs("the result keeps the layout of the document and the pieces; Interlok indents it")
	names := xpathNamespaces(merge)
	return "content().xml_append(" + names.path(merge.required("xpath-to-parent-node")) + ", " + documents + ", " + names.literal() + ")"
}
