package jetstream

import (
	"fmt"

	"github.com/understudy-ha/understudy/plugins/component"
)

func declareConsumer(options *component.Config, _ component.Env) component.Declaration {
	var name string
	for _, option := range []string{"stream", "durable", "domain", "user", "credentials-file", "nkey-file"} { // another login may lead to another account
		name += fmt.Sprintf("%q", options.String(option))
	}
	return component.Declaration{
		Claim:           &component.Claim{Kind: "durable", Option: "durable", Servers: options.Strings("url"), DefaultPorts: []string{"4222"}, Names: []string{name}},
		AvoidsDatabases: true,
		Origin: component.OriginOf([]component.OriginField{
			{Label: "stream ", Metadata: "jetstream_stream"}, {Label: ", subject ", Metadata: "jetstream_subject"}, {Label: ", sequence ", Metadata: "jetstream_sequence"},
		}),
	}
}

func declareProducer(options *component.Config, _ component.Env) component.Declaration {
	return component.Declaration{AvoidsDatabases: true, Receiver: component.FixedReceiver("jetstream", options.String("stream"))}
}
