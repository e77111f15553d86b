package fs

import (
	"github.com/understudy-ha/understudy/plugins/component"
)

// Components returns the definitions of the consumer and the producer.
func Components() []component.Definition {
	return []component.Definition{
		component.DefineConsumer(consumerSpec, func(options *component.Config, env component.Env) (*Consumer, error) {
			return NewConsumer(ReadConsumerConfig(options, env)), nil
		}),
		component.DefineProducer(producerSpec, func(options *component.Config, env component.Env) (*Producer, error) {
			return NewProducer(ReadProducerConfig(options, env)), nil
		}),
	}
}

var consumerSpec = component.Spec{
	Name: "fs", Summary: "Takes each file of a folder as a message, and deletes the file when the message is done.",
	Capabilities: component.Capabilities{Redelivers: true, Requeues: true},
	QualifiedIDs: true,
	Options: []component.Option{
		{Name: "directory", Type: component.TypeString, Required: true, Example: "in", Doc: "The folder. Hidden files and folders are ignored."},
		{Name: "filter", Type: component.TypeStrings, Doc: "The files to take, by default all: `*.json`, `['*.xml', '*.csv']`, `regexp:^a[0-9]+$`. " +
			"A pattern with a `/` matches the path below the folder (`sub/**/*.xml`). Files that no filter takes are reported."},
		{Name: "exclude", Type: component.TypeStrings, Doc: "The files to leave, written like `filter`."},
		{Name: "recursive", Type: component.TypeBool, Default: "false", Doc: "Also take files in subfolders. Links to folders are not followed, and folders are not deleted."},
		{Name: "order", Type: component.TypeString, Default: string(OrderName), Choices: []string{string(OrderName), string(OrderTime), string(OrderSize)},
			Doc: "Which file is taken first. With `time` it is the oldest, with `size` the smallest."},
		{Name: "direction", Type: component.TypeString, Default: "up", Choices: []string{"up", "down"}, Doc: "`down` reverses the order."},
		{Name: "quiet", Type: component.TypeDuration, Default: "3s", Doc: "How long a file must be unchanged; see [when a file is complete](#when-is-a-file-complete). " +
			"`0` takes it at once, which is safe only if all files are renamed into the folder."},
		// The default leaves room for the metadata: the mirror takes messages of up to 64 MiB in total.
		{Name: "max-size", Type: component.TypeSize, Default: "60MiB", Doc: "Larger files are reported and left in place. With a mirror at most `63MiB` works; see [limits](../limits.md)."},
		{Name: "too-large", Type: component.TypeString, Doc: "A folder on the same file system to which larger files are moved."},
		{Name: "poll", Type: component.TypeDuration, Default: "200ms", Min: "1ms", Doc: "How often the folder is listed while there is no work."},
		{Name: "watch", Type: component.TypeBool, Default: "true", Doc: "Use the system's notifications, so that new files do not wait for the poll. Network file systems send none."},
		{Name: "shared", Type: component.TypeBool, Default: "true", Doc: "The other nodes see the same folder. With `false` the next master does not look there for " +
			"messages in flight, but continues them from the mirror at once."},
		// The default is far above what a master that has lost its lease may still do.
		{Name: "orphan-after", Type: component.TypeDuration, Default: "1m", Doc: "A claimed file that appears later is recovered when it has been unchanged for this long; " +
			"with `0` only when the folder is opened. If other programs consume the folder too, make it longer than any message takes."},
		{Name: "charset", Type: component.TypeString, Doc: "Convert the content from this [encoding](charset.md) to UTF-8. Without it, content stays byte for byte."},
		{Name: "charset-fallback", Type: component.TypeString, Doc: "The fallback [encoding](charset.md) for `charset: auto`."},
		{Name: "fsync", Type: component.TypeBool, Default: "false", Doc: "Make each claim durable before the message is delivered; see [traps](#traps)."},
		{Name: "create", Type: component.TypeBool, Default: "false", Doc: "Create the folder if it is missing."},
	},
}

var producerSpec = component.Spec{
	Name: "fs", Summary: "Writes each part of a message to a file, which appears complete or not at all.",
	Capabilities: component.Capabilities{RemovesDuplicates: true, Fences: true},
	Options: []component.Option{
		{Name: "directory", Type: component.TypeString, Required: true, Example: "out", Doc: "The folder."},
		// Without NotNull, all messages that lack a value would get one name.
		{Name: "name", Type: component.TypeTemplate, NotNull: true, Doc: "The file name; by default the message id, `-` and `fs_name`. If a value in `${! ... }` is missing, " +
			"the message fails; `meta(\"x\").or(\"none\")` has a default. The parts of a batch get `-1`, `-2`, even if their names differ: before the extension if the " +
			"name contains the message id, otherwise at the very end (`order.xml-2`). They get `!%2F1`, `!%2F2` after an id that comes from `message-id`, because " +
			"`1001-2` and `1001/2` may be other messages."},
		{Name: "subfolders", Type: component.TypeBool, Default: "false", Doc: "Allow `/` in `name`, as in `${! meta(\"fs_rel_path\") }`, and create the folders. " +
			"A name cannot lead out of `directory`."},
		{Name: "if-exists", Type: component.TypeString, Default: string(ExistsFail),
			Choices: []string{string(ExistsFail), string(ExistsWait), string(ExistsReplace), string(ExistsAppend)},
			Doc: "What happens if the name is taken. `fail`: a content failure. `wait`: the message is retried until the name is free. " +
				"`replace`: the new file replaces the old one atomically. `append`: the message and `separator` are written to its end."},
		{Name: "separator", Type: component.TypeString, Default: "\n", Doc: "What follows each appended message."},
		{Name: "permissions", Type: component.TypePermissions, Doc: "The mode of files, such as `\"0640\"`; by default as the umask allows."},
		{Name: "folder-permissions", Type: component.TypePermissions, Doc: "The mode of subfolders; by default as the umask allows."},
		{Name: "journal", Type: component.TypeString, Doc: "A file that gets one JSON line for each file really written: `time_unix_nano`, `message_id`, `file`, `term`."},
		{Name: "fsync", Type: component.TypeBool, Default: "true", Doc: "Make the file durable before the message counts as produced."},
		{Name: "create", Type: component.TypeBool, Default: "false", Doc: "Create the folder if it is missing, but not that of the `journal`."},
	},
}
