package interlok

import (
	"fmt"
	"strings"
)

func jmsConsumer(s *scope, e, connection *element) consumer {
	b, option := jmsConnection(s, e, connection), destinationOption(e)
	at, selector := consumeSource(e, option, "message-selector")
	d := parseDestination(s, at, option, strings.TrimSpace(at.ownRef()))
	subscription := d.take("subscriptionId", e.text("subscription-id", ""))
	d.refuseOthers(at)
	e.ignore("acknowledge-mode", "durable") // a message is acknowledged when it is done
	correlation(e)
	if byVendor := e.boolean("defer-consumer-creation-to-vendor", false); !byVendor && option == "endpoint" && d.sort == "topic" &&
		subscription != "" && selector.ownRef() != "" {
		selector.gap("Interlok ignores the selector of this subscription, and the broker would delete its messages if it got one; " +
			"remove the selector, or set defer-consumer-creation-to-vendor")
	}
	subscribe(s, e, b, d, subscription)
	b.config.setIf(selector.ownRef() != "", "selector", selector.ownRef())
	e.differs("the message's id is not taken from the property messageuniqueid, which stays in the metadata")
	check := mapping(`root = if !["text", "bytes", "none"].contains(@amqp_body) { throw("a JMS message of the type %v is not supported".format(@amqp_body)) }`)
	check.id = "text-or-bytes"
	return consumer{config: fields("amqp", b.config), content: []step{check}, metadata: jmsMetadata(e.child("message-translator"), d)}
}

// subscribe adds the options that name the source of a consumer.
func subscribe(s *scope, e *element, b broker, d jmsDestination, subscription string) {
	switch {
	case d.sort == "queue":
		b.config.set("queue", d.name)
	case subscription == "":
		b.config.set("topic", d.name).set("subscription", s.workflowID).set("subscription-owner", strings.ReplaceAll(s.adapterID, "|", "-"))
		e.differs("the subscription is durable, so the broker keeps messages while the workflow is stopped; it is named after the workflow, " +
			"the channel and, on Artemis, the adapter, so another subscriber needs other ids")
	case b.artemis:
		escaped := strings.NewReplacer(`\`, `\\`, ".", `\.`)
		b.config.set("queue", d.name+"::"+escaped.Replace(b.clientID)+"."+escaped.Replace(subscription))
		e.differs("the subscription must exist on the broker")
	default:
		b.config.set("topic", d.name).set("subscription", subscription).setIf(b.clientID != "", "client-id", b.clientID)
		e.differs("on Artemis this is a new subscription; let Interlok empty the old one first")
		if other := s.claim("jms", fmt.Sprint(b.config.get("url")), b.clientID); other != nil && b.clientID != "" {
			e.gap("the subscription on line %d has the same client-id, but each needs a connection here; "+
				"give this one a connection with another client-id, and let Interlok empty the old subscription first", other.line)
		}
	}
}

// jmsMetadata returns the step that turns the properties and headers of a message into Interlok's metadata. Empty properties are left out.
func jmsMetadata(translator *element, d jmsDestination) []step {
	bodyType(translator)
	lines := []string{
		"meta JMSXGroupID = @amqp_group_id | deleted()",
		`meta = @.filter(m -> m.value != null && m.value != "").map_each(m -> m.value.string())`,
	}
	if filter := translator.child("metadata-filter"); filter != nil { // it is for the sender's properties only
		own := `m.key.has_prefix("amqp_") && !m.key.has_prefix("amqp_escaped_") || @"error-step" != null && ["error", "error-step"].contains(m.key)`
		lines = append(lines, "meta = @.filter(m -> "+own+" || "+filterCondition(filter)+")")
	}
	if translator == nil || translator.kind() == "auto-convert-message-translator" {
		lines = append(lines, `meta adpmessagetype = if @amqp_body != "none" { @amqp_body.capitalize() }`)
	}
	if movesHeaders(translator) {
		translator.differs("JMSDeliveryMode, JMSExpiration and JMSRedelivered are not set")
		lines = append(lines,
			"meta JMSMessageID = @amqp_message_id | deleted()", "meta JMSCorrelationID = @amqp_correlation_id | deleted()",
			"meta JMSType = @amqp_subject | deleted()", `meta JMSPriority = @amqp_priority | "4"`, `meta JMSReplyTo = @amqp_reply_to | ""`,
			`meta JMSTimestamp = @amqp_timestamp.ts_unix_milli().string().catch("0")`, "meta JMSDestination = "+quote(d.name),
			consumeLocation("@JMSDestination"))
	}
	// An escaped property, such as term, gets its name again in a JMS producer.
	return mappingOf(append(lines, `meta = @.filter(m -> !m.key.has_prefix("amqp_") || m.key.has_prefix("amqp_escaped_"))`)...)
}

func movesHeaders(translator *element) bool { return translator.boolean("move-jms-headers", false) }
