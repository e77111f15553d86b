package interlok

import "strings"

// kafkaConnection returns the options of a connection, and its configuration element.
func kafkaConnection(component, e *element) (config *object, builder *element) {
	if !needs(e, component, "apache-kafka-connection") {
		return fields(), nil
	}
	builder = e.required("config-builder")
	choose(builder, "configuration", map[string]bool{
		"kafka-simple-config-builder": true, "kafka-basic-consumer-config": true,
	})
	builder.ignore("acks", "retries", "buffer-memory") // records are written in transactions, which need all replicas
	return fields("brokers", builder.required("bootstrap-servers").ownRef()), builder
}

func kafkaConsumer(s *scope, e, connection *element) consumer {
	config, builder := kafkaConnection(e, connection)
	builder.ignore("compression-type")
	e.ignore("additional-debug")
	topics, _ := consumeSource(e, "topics", "")
	topic := strings.TrimSpace(topics.ownRef())
	if strings.Contains(s.resolve(topic), ",") {
		topics.gap("a consumer reads one topic; give each topic a workflow")
	}
	group := builder.required("group-id").ownRef()
	if other := s.claim("kafka", builder.ref("bootstrap-servers", ""), group, topic); other != nil {
		e.gap("the consumer on line %d has the same topic and group, so each record would be read twice; use one pooling-workflow", other.line)
	}
	config.set("topic", topic).set("group", group).set("start", "latest")
	e.differs("only committed records are read, their headers become metadata, and no other application may use the consumer group")
	return consumer{config: fields("kafka", config), metadata: renameMetadata("kafka_", "meta adpkafkatopic = @kafka_topic")}
}

func kafkaProducer(s *scope, e, connection *element, _ bool) producer {
	config, builder := kafkaConnection(e, connection)
	builder.ignore("group-id")
	key, compression := e.required("record-key").ownRef(), strings.ToLower(builder.text("compression-type", "none"))
	config.set("topic", produceTarget(e, "topic").constant(s)).set("key", template(key, expression(s, e, key))).set("metadata", []string{})
	e.differs("the topic must exist, and records are written in transactions")
	return producer{kind: "kafka", config: config.setIf(compression != "none", "compression", compression)}
}
