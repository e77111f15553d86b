package interlok

import (
	"strings"
)

// producer is a translated producer.
type producer struct {
	kind   string
	config *object
	// before are steps that prepare the message for it. With private, their changes are only for the producer.
	before  []step
	private bool
	// asService means that it must run as a service even at the end of a workflow, so that it is opened with the first message.
	asService bool
}

// producerTable has an entry for each producer. connection is nil if there is none, and final is true at the end of a workflow.
func producerTable() map[string]func(s *scope, e, connection *element, final bool) producer {
	return map[string]func(*scope, *element, *element, bool) producer{
		"fs-producer": fsProducer, "large-fs-producer": fsProducer,
		"ftp-producer": ftpProducer, "relaxed-ftp-producer": ftpProducer,
		"nats-standard-producer": natsProducer, "rabbitmq-message-producer": rabbitProducer,
		"standard-http-producer": httpProducer, "apache-http-producer": httpProducer, okHTTP: httpProducer,
		"jetty-standard-response-producer": responseProducer,
		"jms-producer":                     jmsProducer, "jms-queue-producer": jmsProducer, "jms-topic-producer": jmsProducer,
		"jms-async-producer":             jmsProducer,
		"standard-apache-kafka-producer": kafkaProducer,
		"null-message-producer": func(s *scope, e, connection *element, _ bool) producer {
			e.ignore("destination")
			s.release(connection)
			return producer{}
		},
	}
}

// transportServices has the services that call a producer or use HTTP.
func transportServices() map[string]service {
	return map[string]service{
		"standalone-producer": func(s *scope, e *element) []step {
			return withID(e, produceSteps(s, e.child("producer"), e.child("connection")))
		},
		"rabbitmq-publish-to-default-exchange": rabbitService,
		"standalone-requestor":                 requestor,
		"http-request-service":                 requestService, "apache-http-request-service": requestService,
		"jetty-response-service": responseService,
		"jetty-commit-response":  commitResponse,
		"amazon-s3-service":      s3Service, "aws2-amazon-s3-service": s3Service,
	}
}

// withID gives the id of a service to the first of its steps.
func withID(e *element, steps []step) []step {
	if len(steps) > 0 {
		steps[0].id = e.id()
	}
	return steps
}

func translateProducer(s *scope, e, connection *element, final bool) producer {
	translate, found := choose(e, "producer", producerTable())
	if !found {
		s.release(connection)
		return producer{}
	}
	messageFactory(e)
	checkEngineKeys(s, e)
	return translate(s, e, connection, final)
}

// produceSteps returns steps that give the message to a producer, and pass it on.
func produceSteps(s *scope, e, connection *element) []step {
	return translateProducer(s, e, s.connection(connection), false).steps(s)
}

func (p producer) steps(s *scope) []step {
	call := step{kind: p.kind, config: p.config}
	switch p.kind {
	case "":
		return p.before
	case "reply":
		return needingID(append(p.before, call))
	case "http": // as a service it replaces the content
		p.private = true
	default:
		call = step{kind: "produce", config: fields(p.kind, p.config)}
	}
	s.keeps = true
	steps := needingID(append(p.before, call))
	if p.private {
		return []step{{kind: "branch", config: fields("processors", steps)}}
	}
	return steps
}

// finalProducer returns the producer of a workflow or an error handler, and the steps before it.
func finalProducer(s *scope, e, connection *element) ([]step, *object) {
	p := translateProducer(s, e, connection, true)
	if p.kind == "" || p.asService || p.kind == "reply" && s.consumer.kind() != jettyConsumer {
		return p.steps(s), drop()
	}
	s.keeps = true
	steps := needingID(append(p.before, step{kind: p.kind, config: p.config}))
	return steps[:len(steps)-1], fields(p.kind, p.config)
}

// replyLast makes a reply at the end of the steps the producer, if there is no other. The sender then gets it when the message is done.
func replyLast(s *scope, steps []step, out *object) ([]step, *object) {
	if n := len(steps) - 1; n >= 0 && steps[n].kind == "reply" && out.keys[0] == "drop" && s.consumer.kind() == jettyConsumer {
		return steps[:n], fields("reply", steps[n].config)
	}
	return steps, out
}

func drop() *object { return fields("drop", fields()) }

const (
	// producerMessageID is the message's UUID in a producer, and serviceMessageID the same after the service message_id.
	producerMessageID = `meta("message-id").uuid_v5("url")`
	serviceMessageID  = "@understudy_uuid"
)

// needingID puts the service that provides the message's UUID before steps that use it.
func needingID(steps []step) []step {
	text, _ := render(fields("steps", steps)) // an error recurs when the whole file is printed
	if strings.Contains(string(text), serviceMessageID) {
		return append([]step{{kind: "message_id", config: fields()}}, steps...)
	}
	return steps
}

// target is the destination of a producer.
type target struct {
	at *element
	// text may contain expressions. If keys is set, the destination is their values instead, concatenated.
	text string
	keys []string
}

// produceTarget reads the destination of a producer, in the syntax of version 3 or in the later one.
func produceTarget(e *element, name string) target {
	destination := e.child("destination")
	switch destination.kind() {
	case "":
		at := e.required(name)
		return target{at: at, text: strings.TrimSpace(at.ownRef())}
	case "configured-produce-destination", "configured-destination":
		at := destination.required("destination")
		return target{at: at, text: strings.TrimSpace(at.ownRef())}
	case "metadata-destination":
		t := target{at: destination}
		destination.required("key")
		for _, key := range destination.each("key") {
			t.keys = append(t.keys, key.ownText())
		}
		return t
	}
	destination.unsupported("this destination is not supported")
	return target{}
}

// expression returns the destination as Bloblang.
func (t target) expression(s *scope) string {
	if len(t.keys) == 0 {
		return expression(s, t.at, t.text)
	}
	var values []string
	for _, key := range t.keys {
		values = append(values, metadataOr(key, ""))
	}
	return "(" + strings.Join(values, " + ") + ").not_empty()"
}

// constant returns the destination for a component that has only one. Anything else is a gap.
func (t target) constant(s *scope) string {
	t.text = withConstants(t.at, t.text, (*element).ownRef)
	if t.expression(s) != quote(t.text) {
		t.at.gap("a destination that depends on the message is not supported for this component")
	}
	return t.text
}

// metadataOr returns Bloblang for the value of a key, or the fallback if that is missing or empty.
func metadataOr(key, fallback string) string {
	value := "meta(" + quote(key) + ")"
	if strings.HasPrefix(key, "$$") {
		value = metadataValue(key)
	}
	if fallback == "" {
		return value + `.or("")`
	}
	return value + ".not_empty().catch(" + quote(fallback) + ")"
}

// template returns a field with one interpolation, or the plain text if the expression is only its literal.
func template(text, bloblang string) string {
	if bloblang == quote(text) {
		return literal(text)
	}
	return interpolate(bloblang)
}

// secret reads a password. One from the environment stays a reference.
func secret(e *element) string {
	text := e.ownRef()
	if e == nil {
		return ""
	}
	if name, found := strings.CutPrefix(text, "%env{"); found && environmentName.MatchString(strings.TrimSuffix(name, "}")) {
		return reference(strings.TrimSuffix(name, "}"))
	}
	for _, prefix := range []string{"PW:", "ALTPW:", "AES_GCM:", "MSCAPI:", "SEED:", "%env{", "%sysprop{", "%message{"} {
		if strings.HasPrefix(e.value, prefix) {
			e.gap("a password that begins with %s cannot be read; write %%env{NAME}, and set that environment variable", prefix)
			return ""
		}
	}
	return text
}
