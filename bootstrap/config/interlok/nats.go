package interlok

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"strings"
)

// natsStream returns the options for a stream that records a subject. Interlok uses NATS without JetStream, which would lose the messages that
// are published during a takeover. Like such a subject, a stream with interest retention keeps nothing for absent subscribers.
func natsStream(s *scope, component, e *element, subject string) *object {
	if !needs(e, component, "nats-server-basic-connection") {
		return fields()
	}
	e.ignore("connection-attempts", "connection-retry-interval", "connection-error-handler")
	stream := natsName(printable(s.resolve(subject)))
	component.differs("the server needs JetStream, and gets the stream %s for the subject, which then cannot serve requests; "+
		"if subjects overlap or are in a stream already, name one stream for all of them in the environment variable NATS_STREAM", stream)
	return fields("url", strings.TrimSpace(e.ref("url", "nats://localhost:4222")), "subject", subject, "stream", reference("NATS_STREAM:"+stream),
		"create-stream", true, "stream-subjects", []string{subject}, "stream-retention", "interest")
}

// natsName returns a valid name. Its checksum separates texts that differ only in other characters.
func natsName(text string) string {
	return fmt.Sprintf("%s-%08x", notInAnchor.ReplaceAllString(text, "_"), crc32.ChecksumIEEE([]byte(text)))
}

func natsConsumer(s *scope, e, connection *element) consumer {
	at, _ := consumeSource(e, "subject", "")
	subject, group := strings.TrimSpace(at.ownRef()), strings.TrimSpace(e.text("queue-group", ""))
	if group != "" {
		e.differs("this workflow gets every message, so the queue group must have no other member")
		if other := s.claim("nats", connection.id(), subject, group); other != nil {
			e.gap("the consumer on line %d has the same subject and queue group; use one pooling-workflow", other.line)
		}
	}
	if s.mentions("natsReplyTo") || s.mentions("natsSubscriptionID") {
		e.gap("the metadata natsReplyTo and natsSubscriptionID are not supported")
	}
	durable := natsName(cmp.Or(group, s.workflowID+"@"+s.adapterID) + " " + printable(s.resolve(subject)))
	config := natsStream(s, e, connection, subject).set("durable", durable).set("deliver", "new")
	return consumer{config: fields("jetstream", config), metadata: onlyLocation("natsSubject", "@jetstream_subject")}
}

func natsProducer(s *scope, e, connection *element, _ bool) producer {
	return producer{kind: "jetstream", config: natsStream(s, e, connection, produceTarget(e, "subject").constant(s)).set("metadata", []string{})}
}
