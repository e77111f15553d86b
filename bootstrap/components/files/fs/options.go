package fs

import (
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Components returns the definitions of the consumer and the producer.
func Components() []component.Definition {
	consumer := component.DefineConsumer(consumerSpec, func(options *component.Config, env component.Env) (component.Consumer, error) {
		config := ReadConsumerConfig(options, env)
		if config.Keep {
			return newKeeper(config), nil
		}
		return NewConsumer(config), nil
	})
	producer := component.DefineProducer(producerSpec, func(options *component.Config, env component.Env) (*Producer, error) {
		return NewProducer(ReadProducerConfig(options, env)), nil
	})
	consumer.Traits, producer.Traits = files.ConsumerTraits, files.ProducerTraits
	return []component.Definition{consumer, producer}
}

var consumerSpec = component.Spec{
	Name: "fs", Summary: "Reads the files of a folder, and deletes, archives or remembers each when its messages are done.",
	Capabilities: component.Capabilities{Redelivers: true, Requeues: true},
	QualifiedIDs: true,
	Options: slices.Concat([]component.Option{
		{Name: "directory", Type: component.TypeString, Required: true, Example: "in", Doc: "The folder."},
	}, files.ConsumerOptions("200ms"), []component.Option{
		{Name: "too-large", Type: component.TypeString, Doc: "A folder on the same file system to which files above `max-size` are moved."},
		{Name: "watch", Type: component.TypeBool, Default: "true", Doc: "Use the system's notifications, so that new files do not wait for the poll. Network file systems send none."},
		{Name: "shared", Type: component.TypeBool, Default: "true", Doc: "The other nodes see the same folder. With `false` the next master does not look there for " +
			"messages in flight, but continues them from the mirror at once."},
		// The default is far longer than a master can keep acting after it has lost its lease.
		{Name: "orphan-after", Type: component.TypeDuration, Default: "1m", Doc: "A claimed file that appears later is recovered when it has been unchanged for this long; " +
			"with `0` only when the folder is opened. If other programs consume the folder too, make it longer than any message takes."},
		{Name: "fsync", Type: component.TypeBool, Default: "false", Doc: "Make each claim durable before the message is delivered; see [traps](#traps)."},
	}),
}

var producerSpec = component.Spec{
	Name: "fs", Summary: "Writes each part of a message to a file, which appears complete or not at all.",
	Capabilities: component.Capabilities{RemovesDuplicates: true, Fences: true},
	Options: slices.Concat([]component.Option{
		{Name: "directory", Type: component.TypeString, Required: true, Example: "out", Doc: "The folder."},
	}, files.ProducerOptions(true), []component.Option{
		{Name: "separator", Type: component.TypeString, Default: "\n", Doc: "What follows each message with `if-exists: append`."},
		{Name: "permissions", Type: component.TypePermissions, Doc: "The mode of files, such as `\"0640\"`; by default as the umask allows."},
		{Name: "folder-permissions", Type: component.TypePermissions, Doc: "The mode of subfolders; by default as the umask allows."},
		{Name: "journal", Type: component.TypeString, Doc: "A file that gets one JSON line for each file really written: `time_unix_nano`, `message_id`, `file`, `term`. " +
			"`create` does not create its folder."},
		{Name: "fsync", Type: component.TypeBool, Default: "true", Doc: "Make the file durable before the message counts as produced."},
	}),
}
