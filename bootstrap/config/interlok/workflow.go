package interlok

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// workflow is a translated workflow.
type workflow struct {
	at       *element
	id       string
	scope    *scope
	settings *object
	findings []Finding
}

// workflowTable has an entry for each kind of workflow, which adds its settings.
func workflowTable() map[string]func(e *element, settings *object) {
	standard := func(*element, *object) {}
	pooling := func(e *element, settings *object) {
		e.ignore("min-idle", "max-idle", "init-wait-time", "thread-keep-alive", "shutdown-wait-time", "thread-priority", "additional-debug",
			"add-current-thread-name")
		settings.set("pool", poolSize(e))
	}
	return map[string]func(*element, *object){
		"standard-workflow": standard, "large-message-workflow": standard, "pooling-workflow": pooling, "thread-context-workflow": pooling,
		transactedWorkflow: func(e *element, _ *object) { e.ignore("wait-period-after-rollback") },
	}
}

// poolSize returns how many messages a workflow with a pool processes at a time.
func poolSize(e *element) int {
	size, serves := e.integer("pool-size", 10), e.child("consumer").kind() == jettyConsumer
	if e.kind() == "thread-context-workflow" {
		if !serves { // it runs in the threads of its consumer, and only Jetty has several
			return 1
		}
		return size
	}
	if size > 1 && strings.HasSuffix(e.child("producer").kind(), "-http-producer") {
		e.differs("the producer sends up to %d requests at a time; Interlok sends one", size)
	}
	if serves && !e.has("jetty-pooling-workflow-interceptor") {
		e.differs("the sender waits for the result; without jetty-pooling-workflow-interceptor, Interlok answers 200 at once")
	}
	return size
}

const transactedWorkflow = "jms-transacted-workflow"

var numbered = regexp.MustCompile(`^service-\d+$`)

func translateWorkflow(s *scope, e *element, id, channelID string) *workflow {
	w := &workflow{at: e, id: id, scope: s, settings: fields("id", id).at(e)}
	addSettings, found := choose(e, "workflow", workflowTable())
	if !found {
		return w
	}
	addSettings(e, w.settings)
	e.ignore("send-events", "disable-default-message-count", "channel-unavailable-wait-interval", "message-logger", "log-payload")
	produceExceptionHandler(e.child("produce-exception-handler"))
	for _, interceptor := range e.take(func(c *element) bool { return strings.Contains(c.kind(), "interceptor") }) {
		if translate, found := choose(interceptor, "interceptor", interceptorTable()); found {
			translate(interceptor, w.settings)
		}
	}

	channel := e.parent.parent
	s.workflow, s.workflowID, s.consumer = e, id+"@"+channelID, e.child("consumer")
	s.handler = nearestHandler(s, e)
	in := translateConsumer(s, s.consumer, s.connection(channel.child("consume-connection")))
	if in.throttle != nil {
		setThrottle(s.consumer, w.settings, in.throttle)
	}
	steps := services(s, e.child("service-collection"))
	last, out := finalProducer(s, e.child("producer"), s.connection(channel.child("produce-connection")))
	if steps, out = replyLast(s, append(steps, last...), out); len(steps) > 0 || readsMetadata(out) {
		steps = append(in.metadata, steps...)
	}
	if steps = append(in.content, steps...); in.waits && !s.replies {
		w.settings.set("acknowledge", "late")
	}
	endToken(s)
	onError := errorHandling(s, w.settings, in)
	endToken(s)
	w.settings.set("consumer", in.config.at(s.consumer).describe(s.consumer))
	w.settings.setIf(len(steps) > 0, "services", topLevel(e, steps))
	w.settings.set("producer", out.at(e.child("producer")).describe(e.child("producer"))).set("on-error", onError)
	return w
}

// readsMetadata reports whether a producer may need Interlok's metadata. Without that, a workflow that only moves files has no service.
func readsMetadata(producer *object) bool {
	if !slices.Contains([]string{"fs", "sftp", "ftp", "drop"}, producer.keys[0]) {
		return true
	}
	text, _ := render(producer) // an error recurs when the whole file is printed
	rest := strings.ReplaceAll(string(text), interpolate(producerMessageID), "")
	return strings.Contains(rest, "${!")
}

// topLevel returns steps as the services of a workflow or an error handler, which have ids. They get the line of their element within parent.
func topLevel(parent *element, steps []step) []*object {
	elements := map[string]*element{}
	parent.walk(func(e *element) {
		if e.name == "unique-id" {
			elements[strings.TrimSpace(e.value)] = e.parent
		}
	})
	taken := ids{"consumer": true, "producer": true, "on-error": true}
	var services []*object
	for _, st := range steps {
		o := fields().at(elements[st.id])
		if o.comment = st.comment; st.id != "" {
			id := st.id
			if numbered.MatchString(id) { // the form of the default ids
				id += "."
			}
			o.set("id", taken.add(id))
		}
		if st.name != st.id {
			o.comment = joinLines(st.comment, nameComment(st.name))
		}
		services = append(services, o.set(st.kind, st.config))
	}
	return services
}

func setThrottle(e *element, settings, throttle *object) {
	if settings.get("throttle") != nil {
		e.gap("a workflow can have only one limit of its rate")
	}
	settings.set("throttle", throttle)
}

func produceExceptionHandler(e *element) {
	switch e.kind() {
	case "", "null-produce-exception-handler":
	case "restart-produce-exception-handler", "channel-restart-produce-exception-handler":
		e.differs("a producer reconnects without a restart, and the workflow restarts after ten failed messages in a row")
	default:
		e.unsupported("this handler is not supported")
	}
}

// interceptorTable has an entry for each interceptor, which adds settings to its workflow.
func interceptorTable() map[string]func(e *element, settings *object) {
	// A workflow always counts its messages in flight, keeps a sender waiting, and logs with the ids of workflow and message.
	builtIn := func(*element, *object) {}
	return map[string]func(*element, *object){
		"in-flight-workflow-interceptor": builtIn, "jetty-pooling-workflow-interceptor": builtIn,
		"logging-context-workflow-interceptor": func(e *element, _ *object) {
			e.closed = true
			e.differs("log lines have the ids of the workflow and the message, and no other context")
		},
		"message-metrics-interceptor": func(e *element, settings *object) {
			const maxSlices = 10_000
			length, count := e.duration("timeslice-duration", 10*time.Second), e.integer("timeslice-history-count", 100)
			if length < time.Second || count > maxSlices || settings.get("metrics") != nil {
				e.differs("only a workflow's last interceptor of this kind counts, with at most %d slices of at least a second", maxSlices)
			}
			settings.set("metrics", fields("slice", max(length, time.Second), "slices", min(max(count, 1), maxSlices)))
		},
		"throttling-interceptor": func(e *element, settings *object) {
			e.ignore("cache-name")
			if provider := e.child("cache-provider"); provider != nil {
				inactive(provider, "time-slice-default-cache-provider")
			}
			if count := e.integer("maximum-messages", 0); e.has("maximum-messages") {
				setThrottle(e, settings, fields("count", count, "per", e.duration("time-slice-interval", 5*time.Second), "burst", count))
				e.differs("the limit is an average rate for this workflow alone, even if others have the same cache-name")
			}
		},
	}
}
