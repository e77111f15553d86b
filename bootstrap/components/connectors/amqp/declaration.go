package amqp

import (
	"fmt"

	"github.com/understudy-ha/understudy/plugins/component"
)

func declareConsumer(options *component.Config, _ component.Env) component.Declaration {
	id := component.OriginField{Label: ", message id ", Metadata: "amqp_message_id"}
	declared := component.Declaration{
		AvoidsDatabases: true,
		Origin: component.OriginOf(
			[]component.OriginField{{Label: "queue ", Metadata: "amqp_queue"}, id},
			[]component.OriginField{{Label: "topic ", Metadata: "amqp_topic"}, id},
		),
	}
	if options.String("subscription") == "" {
		declared.NoClaim = "the broker distributes the messages of a queue"
		return declared
	}
	name := fmt.Sprintf("%q %q %q", options.String("subscription"), options.String("subscription-owner"), options.String("client-id"))
	declared.Claim = &component.Claim{
		Kind: "subscription", Option: "subscription", Servers: options.Strings("url"), DefaultPorts: []string{"5672"}, Names: []string{name},
	}
	return declared
}

// declareProducer declares no Receiver, because a broker can route different addresses to one queue.
func declareProducer(*component.Config, component.Env) component.Declaration {
	return component.Declaration{AvoidsDatabases: true}
}
