package kafka

import "github.com/understudy-ha/understudy/plugins/component"

func declareConsumer(options *component.Config, _ component.Env) component.Declaration {
	declared := component.Declaration{
		Claim: &component.Claim{
			Kind: "topic and group", Option: "group",
			Servers: options.Strings("brokers"), Names: options.Strings("topic"), Conditions: []string{options.String("group")},
		},
		AvoidsDatabases: true,
		Origin: component.OriginOf([]component.OriginField{
			{Label: "topic ", Metadata: "kafka_topic"}, {Label: ", partition ", Metadata: "kafka_partition"}, {Label: ", offset ", Metadata: "kafka_offset"},
		}),
	}
	if options.String("order") == "partition" {
		declared.OneAtATime = "the consumer kafka delivers the next record of a partition only when the one before is done, " +
			"so each file or batch gets one record of each partition; set order: none on the consumer, and pool: 1 keeps the order"
	}
	return declared
}

func declareProducer(options *component.Config, _ component.Env) component.Declaration {
	declared := component.Declaration{
		AvoidsDatabases: true,
		Receiver:        component.FixedReceiver("kafka", options.String("topic")),
		KeysByPath:      !options.Has("transactional-id"), // the state topic is named after that id
		Notes:           []string{"readers of its topic need isolation.level=read_committed, or they also see the records of aborted transactions"},
	}
	if id := options.String("transactional-id"); id != "" {
		declared.Claim = &component.Claim{
			Kind: "transactional-id", Advice: "so they would abort each other's transactions; give each its own",
			Servers: options.Strings("brokers"), Names: []string{id},
		}
	}
	return declared
}
