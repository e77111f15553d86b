package interlok

import "time"

// maxRetries is the most that a workflow's retry allows.
const maxRetries = 1000

// nearestHandler returns the error handler of the workflow, else of its channel, else of the adapter; nil if that one does nothing.
// Those further out run after it if they have always-handle-exception.
func nearestHandler(s *scope, workflow *element) *element {
	var chain []*element
	inner := false
	for e := workflow; e != nil; e = e.parent {
		handler := e.child("message-error-handler")
		if always := handler.boolean("always-handle-exception", false); handler == nil || inner && !always {
			continue
		}
		s.use(handler)
		if handler.ignore("unique-id"); handler.kind() != "null-processing-exception-handler" {
			chain = append(chain, handler)
		}
		inner = true
	}
	if len(chain) == 0 {
		return nil
	}
	s.outerHandlers = chain[1:]
	return chain[0]
}

// handlerTable has an entry for each error handler, which returns the workflow's retry.
func handlerTable() map[string]func(e *element) *object {
	return map[string]func(*element) *object{
		"standard-processing-exception-handler": func(*element) *object { return fields("max", 0) },
		"retry-message-error-handler": func(e *element) *object {
			e.ignore("lock-timeout")
			limit := e.integer("retry-limit", 10)
			if limit <= 0 || limit > maxRetries {
				limit = maxRetries
				e.differs("a message is retried at most %d times", maxRetries)
			}
			e.differs("only the failed step is retried, later messages wait behind it, and errors in the content, such as status 400, are not retried")
			return fields("max", limit, "delay", max(e.duration("retry-interval", 10*time.Minute), time.Millisecond), "factor", 1, "steps", "all")
		},
	}
}

// errorHandling sets the workflow's retry, and returns its on-error. Where Interlok would discard a message, it goes to the store.
func errorHandling(s *scope, settings *object, in consumer) any {
	e := s.handler
	if s.workflow.kind() == transactedWorkflow {
		if strict := s.workflow.boolean("strict", true); strict && e == nil {
			s.workflow.differs("a message that fails is delivered again without a limit, regardless of wait-period-after-rollback, " +
				"and never reaches the broker's dead letter queue")
			return "source"
		} else if strict {
			s.workflow.gap("a message cannot both go to an error handler and be rolled back; set strict to false, or remove the handler")
		}
	}
	retry, found := choose(e, "error handler", handlerTable())
	if !found {
		return "store"
	}
	settings.set("retry", retry(e))
	checkEngineKeys(s, e)
	if s.workflow.kind() == "large-message-workflow" && s.flow.services > 1 {
		s.workflow.differs("the error handler gets the original message; Interlok passes it as the services have left it")
	}
	chain := []*element{e.child("processing-exception-service")}
	for _, outer := range s.outerHandlers {
		if outer.ignore("comments"); outer.kind() != "standard-processing-exception-handler" {
			outer.gap("always-handle-exception is supported only for a standard-processing-exception-handler")
		}
		outer.differs("if an inner handler fails, the message goes to the store of failed messages instead of this handler")
		chain = append(chain, outer.child("processing-exception-service"))
	}
	steps, out := handlerSteps(s, chain)
	if len(steps) == 0 && out.keys[0] == "drop" {
		return "store"
	}
	if !s.keeps {
		if steps, out = replyLast(s, steps, out); out.keys[0] == "drop" {
			out = fields("reject", interpolate("@error"))
			out.comment = "The handler writes the message nowhere, so it goes to the store of failed messages."
		}
	}
	if len(steps) > 0 || readsMetadata(out) {
		steps = append(in.metadata[:len(in.metadata):len(in.metadata)], steps...)
	}
	if s.mentions("workflowId") {
		steps = append([]step{mapping("meta workflowId = " + quote(s.workflowID))}, steps...)
	}
	if s.mentions("previousGuid") {
		steps = append(needingID(mappingOf("meta previousGuid = "+uniqueID)), steps...)
	}
	steps = append(in.original[:len(in.original):len(in.original)], steps...)
	return fields("original", true).setIf(len(steps) > 0, "services", topLevel(e, steps)).set("producer", out).at(e)
}

// handlerSteps translates the services of a chain of handlers. A handler that only calls a producer gets it as its own.
func handlerSteps(s *scope, chain []*element) ([]step, *object) {
	// The handler gets the message without the metadata that services have added.
	deferred := s.flow.deferred
	s.keeps, s.flow.deferred, s.flow.inHandler = false, nil, true
	defer func() { s.flow.deferred, s.flow.inHandler = deferred, false }()
	e := chain[0]
	if only := soleService(e); len(chain) == 1 && only.kind() == "standalone-producer" && !only.has("continue-on-fail") {
		e.ignore("unique-id")
		e.child("services").all()
		only.ignore("unique-id")
		return finalProducer(s, only.child("producer"), s.connection(only.child("connection")))
	}
	var steps []step
	for _, service := range chain {
		steps = append(steps, services(s, service)...)
	}
	return steps, drop()
}

// soleService returns e, or its only service if e is a list without options.
func soleService(e *element) *element {
	if e.kind() != "service-list" {
		return e
	}
	for _, c := range e.children {
		if c.name != "unique-id" && c.name != "services" {
			return e
		}
	}
	if list := e.child("services"); list != nil && len(list.children) == 1 {
		return list.children[0]
	}
	return e
}
