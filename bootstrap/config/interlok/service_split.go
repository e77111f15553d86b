package interlok

import (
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
	pooled := e.has("aggregator") || e.kind() == "pooling-message-splitter-service"
	if e.integer("poolsize", e.integer("max-threads", 10)) > 1 && pooled {
		e.differs("the pieces are processed one after another, in order")
	}
	e.ignore("warm-start", "wait-while-busy")
	split, prepare := splitter(s, e.required("splitter"), "content()")
	warnOfSharedPiece(e)
	before := s.flow.stops
	s.flow.splits++
	steps := append(mappingOf(prepare...), body()...)
	s.flow.splits--
	stops, s.flow.stops = s.flow.stops > before, before
	if e.boolean("ignore-split-message-failures", false) {
		steps = ignoringFailure(steps)
	}
	return fields("split_mapping", "root = "+split, "number_key", "currentSplitCount", "count_key", "splitCount").
		setIf(pooled, "finish_pieces", true).set("processors", steps), stops
}

// warnOfSharedPiece reports the inputs for which Interlok's splitter returns the message itself instead of a copy.
func warnOfSharedPiece(e *element) {
	inputs := map[string]string{"json-array-splitter": "a JSON object", "split-by-metadata": "a message without the list"}
	if e.has("aggregator") {
		inputs["no-op-splitter"] = "every message"
	}
	if input := inputs[e.child("splitter").kind()]; input != "" && e.has("service") {
		e.differs("%s is copied into one piece; in Interlok the services of that piece change the message itself", input)
	}
}

func splitService(s *scope, e *element, body func() []step) []step {
	config, stops := splitConfig(s, e, body)
	if e.has("service") && e.child("splitter").kind() == "no-op-splitter" { // its piece is the message itself
		if stops {
			s.flow.stops++
		}
		config.set("join_mapping", "let piece = @subflow_results.index(0) | {}\nmeta = $piece.metadata | {}\nroot = $piece.content | deleted()")
	}
	return []step{{kind: "subflow", config: config}}
}

func splitJoin(s *scope, e *element) []step {
	const contents = "@subflow_results.map_each(r -> r.content)"
	aggregator, results := e.required("aggregator"), "@subflow_results"
	config, stops := splitConfig(s, e, func() []step { return append(services(s, e.required("service")), pieceFilter(s, aggregator)...) })
	if stops {
		e.gap("stop-processing-service is not supported between a split and its join")
	}
	if handler := e.child("service-error-handler"); handler != nil && handler.kind() != "default-service-exception-handler" {
		handler.unsupported("only default-service-exception-handler is supported")
	}
	older := e.kind() != "pooled-split-join-service" // these join only if there are pieces, and none has failed
	if s.flow.lenient && !older {
		e.differs("if a piece fails, the message continues as it was before the split; Interlok joins the pieces first")
	}
	if e.has("timeout") {
		e.ignore("timeout")
		e.differs("the pieces have no common timeout")
	}
	join, found := choose(aggregator, "aggregator", map[string]func() string{
		"null-message-aggregator":      func() string { results = "[]"; return "" },
		"appending-message-aggregator": func() string { return `content().string() + ` + contents + `.map_each(c -> c.string()).join()` },
		"json-array-aggregator": func() string {
			aggregator.differs("a piece that is not a JSON object fails the message; Interlok leaves it out")
			return `"[%v]".format(` + contents + `.map_each(c -> if c.json_keys() != null { c.json_path("$") }).join(","))`
		},
		"json-array-array-aggregator": func() string {
			aggregator.differs("a piece that is not a JSON object or array fails the message; Interlok leaves it out")
			return `"[%v]".format(` + contents + `.map_each(c -> c.json_items()).flatten().map_each(c -> if c.json_keys() != null { c }).join(","))`
		},
		"ignore-original-xml-document-aggregator": func() string {
			return mergeDocuments(aggregator, quote(aggregator.required("template").ownRef()), contents)
		},
		"replace-with-first-message-aggregator": func() string {
			results = "@subflow_results.slice(0, 1)"
			return contents + ".index(0).or(content())"
		},
		"xml-document-aggregator": func() string { return mergeDocuments(aggregator, "content()", contents) },
	})
	if !found {
		return nil
	}
	var lines []string
	if content := join(); content != "" {
		if older {
			content = "if @subflow_results.length() > 0 { " + content + " }"
		}
		lines = append(lines, "root = "+content)
	}
	if aggregator.boolean("overwrite-metadata", false) {
		lines = append(lines, "meta = "+results+".fold(metadata(), r -> r.tally.assign(r.value.metadata))")
	}
	return []step{{kind: "subflow", config: config.setIf(len(lines) > 0, "join_mapping", strings.Join(lines, "\n"))}}
}

// pieceFilter returns the step that drops the pieces that an aggregator leaves out.
func pieceFilter(s *scope, aggregator *element) []step {
	filter := aggregator.child("filter-condition")
	if filter == nil {
		return nil
	}
	filter.differs("a condition that cannot be evaluated fails the message; Interlok leaves the piece out")
	return withMessageID(mappingOf("root = if !(" + condition(s, filter) + ") { deleted() }"))
}

func mergeDocuments(e *element, original, documents string) string {
	e.only("document-encoding", "UTF-8")
	xpathNamespaces(e)
	merge := e.required("merge-implementation")
	if merge.kind() != "xml-insert-node" {
		merge.unsupported("only xml-insert-node is supported")
		return ""
	}
	e.differs("the result keeps the layout of the document and the pieces; Interlok indents it")
	names := xpathNamespaces(merge)
	return original + ".xml_append(" + names.path(merge.required("xpath-to-parent-node")) + ", " + documents + ", " + names.literal() + ")"
}
