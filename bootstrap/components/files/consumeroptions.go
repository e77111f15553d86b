package files

import (
	"cmp"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files/records"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/changes"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/problem"
	"github.com/understudy-ha/understudy/bootstrap/replicated"
	"github.com/understudy-ha/understudy/internal/charset"
	"github.com/understudy-ha/understudy/plugins/component"
)

// ConsumerConfig is what a consumer is made from.
type ConsumerConfig struct {
	// Path is the component's place in the adapter.
	Path   string
	Filter Filter
	// Recursive: files of subfolders, too.
	Recursive bool
	// Order is which file is taken first. Descending turns it around.
	Order      Order
	Descending bool
	// NumbersByValue compares the numbers in names by their values.
	NumbersByValue bool
	// Poll is how long to wait before the folder is listed again.
	Poll time.Duration
	// Schedule is nil if files are taken at any time.
	Schedule Schedule
	// Quiet is how long a file must not have changed before it is taken.
	Quiet time.Duration
	// MinAge is how old the modification time of a file must be; 0 for any.
	MinAge time.Duration
	// UnknownZone is set if MinAge must not take a time with Entry.LocalTime for UTC.
	UnknownZone bool
	// MaxSize in bytes is the largest file that is read into memory.
	MaxSize int64
	// StreamLarger streams the files that are larger than MaxSize, instead of refusing them.
	StreamLarger bool
	// Create makes the folder if it is missing.
	Create bool
	// Charset turns texts into UTF-8; nil leaves content as it is.
	Charset *charset.Decoder
	// Changes is nil unless each file is a list, of which only the changes are delivered.
	Changes *changes.Settings
	Handling
	Logger   *slog.Logger
	Problems problem.Reporter
	// Neighbours is nil for a consumer that shares its folder with none.
	Neighbours *Neighbours
}

// Handling says how a file is read, and what happens to it afterwards. With the zero value it is one message, and is deleted.
type Handling struct {
	// Marker is the suffix of the marker that signals a complete file, or "".
	Marker string
	// Keep leaves files where they are, and remembers them.
	Keep    bool
	Archive ArchiveConfig
	// Stream delivers the content by reference.
	Stream bool
	// Records is nil if a file is one message. Batch is the number of records in a message.
	Records records.Format
	Batch   int
	// LastLine is the option last-line, but never wait. AwaitsLastLine is set if that value applies.
	LastLine       string
	AwaitsLastLine bool
	// Rereads is set if a kept file that has grown is delivered from its first record.
	Rereads bool
	// StateDir is a folder that the node creates for itself, or "".
	StateDir string
	// Values is the set that the Memory belongs to. It may be nil.
	Values *replicated.Set
}

// streams reports whether the producer reads a file of this size from its source.
func (c *ConsumerConfig) streams(size int64) bool {
	return c.Stream || c.StreamLarger && size > c.MaxSize
}

// byReference reports whether a file of this size is not read into memory.
func (c *ConsumerConfig) byReference(size int64) bool { return c.streams(size) || c.Records != nil }

// MessageID returns the id of the message for a file with this id and size. A streamed file has another one, so that a node that reads it
// whole does not continue it from the mirror, which lacks its content.
func (c *ConsumerConfig) MessageID(fileID string, size int64) string {
	if c.streams(size) {
		return streamID(fileID)
	}
	return fileID
}

func streamID(fileID string) string { return digest(fileID, "stream") }

// Order is the order in which files are taken.
type Order string

// The orders. Files that are equal in it are taken by name.
const (
	OrderName Order = "name"
	OrderTime Order = "time"
	OrderSize Order = "size"
)

// The values of the option after.
const (
	afterDelete  = "delete"
	afterArchive = "archive"
	afterKeep    = "keep"
)

// datedFolders has the time layout for each value of the option archive-folders.
var datedFolders = map[string]string{"day": "2006-01-02", "month": "2006-01", "year/month/day": "2006/01/02", "none": ""}

// ConsumerOptions returns the options that all consumers of files have. poll is the default of that option.
func ConsumerOptions(poll string) []component.Option {
	return slices.Concat([]component.Option{
		{Name: "filter", Type: component.TypeStrings, Doc: "The files to take, by default all: `*.json`, `['*.xml', '*.csv']`, `regexp:^a[0-9]+$`. " +
			"A pattern with a `/` matches the path below the folder (`sub/**/*.xml`)."},
		{Name: "exclude", Type: component.TypeStrings, Doc: "The files to leave, written like `filter`."},
		{Name: "hidden", Type: component.TypeBool, Default: "false", Doc: "Also take files whose names begin with a dot. Hidden folders are always ignored."},
		{Name: "recursive", Type: component.TypeBool, Default: "false", Doc: "Also take files in subfolders. Links to folders are not followed, and folders are not deleted."},
		{Name: "order", Type: component.TypeString, Default: string(OrderName), Choices: []string{string(OrderName), string(OrderTime), string(OrderSize)},
			Doc: "Which file is taken first. With `time` it is the oldest, with `size` the smallest."},
		{Name: "numbers-in-names", Type: component.TypeString, Default: "value", Choices: []string{"value", "text"},
			Doc: "`value` puts `prices-9.csv` before `prices-10.csv`. `text` compares character by character, which suits hexadecimal numbers."},
		{Name: "direction", Type: component.TypeString, Default: "up", Choices: []string{"up", "down"}, Doc: "`down` reverses the order."},
		{Name: "poll", Type: component.TypeDuration, Default: poll, Min: "1ms", Doc: "How often the folder is listed while there is no work."},
		{Name: "schedule", Type: component.TypeString, Doc: "Take files only [at these times](files.md#read-on-a-schedule), such as `0 6 * * MON-FRI`."},
		{Name: "timezone", Type: component.TypeString, Doc: "The time zone of `schedule`, such as `Europe/Berlin`; by default the node's."},
		{Name: "quiet", Type: component.TypeDuration, Default: "3s", Doc: "How long a file must be unchanged; see [complete files](files.md#complete-files-only). " +
			"On an SFTP or FTP server the default is `1m`. " +
			"`0` takes it at once, which is safe only if all files are renamed into the folder."},
		{Name: "min-age", Type: component.TypeDuration, Doc: "Take a file only when its modification time is at least this old."},
		{Name: "marker", Type: component.TypeString, Doc: "A suffix such as `.done`: `order.csv` is taken when `order.csv.done` exists."},
		{Name: "temporary", Type: component.TypeStrings, Doc: "Suffixes such as `.part`, which files have while they are written. Other files are taken at once, unless `quiet` is set."},
		{Name: "after", Type: component.TypeString, Choices: []string{afterDelete, afterArchive, afterKeep},
			Doc: "What happens to a file [after reading](files.md#after-reading). The default is `delete`, or `archive` if that option is set."},
		{Name: "archive", Type: component.TypeString, Doc: "The folder to which finished files are moved. It is created if it is missing."},
		{Name: "archive-folders", Type: component.TypeString, Default: "day", Choices: []string{"day", "month", "year/month/day", "none"},
			Doc: "The dated subfolders of the archive, in UTC: `2026-03-31`, `2026-03` or `2026/03/31`."},
		{Name: "retention", Type: component.TypeDuration, Min: "1s", Doc: "How long archived files are kept, such as `720h`; by default for ever."},
		// The default leaves room for the metadata: the mirror takes messages of up to 64 MiB in total.
		{Name: "max-size", Type: component.TypeSize, Default: "60MiB", Doc: "A file above this size is reported and left in place. " +
			"If you do not set the option, a workflow that only [moves files](files.md#move-files-of-any-size) streams such a file instead. " +
			"With `records` the limit applies to each record, and with `stream: true` there is no limit. " +
			"A cluster with a mirror supports at most `63MiB`; see [limits](../reference/limits.md)."},
		{Name: "stream", Type: component.TypeBool, Doc: "`true` [streams](files.md#move-files-of-any-size) every file, and `false` none. By default only large ones are streamed."},
	}, records.Options(), []component.Option{
		{Name: "last-line", Type: component.TypeString, Choices: []string{lastLineAuto, lastLineWait, lastLineFail, lastLineDeliver},
			Doc: "With `records`: what happens to a last line that has [no line break](files.md#files-that-change), and so may be unfinished. " +
				"`auto` delivers the line, but fails it if the file is kept (`after: keep`) and has grown after it was read with a line break at its end. " +
				"`wait` is `auto`, but a file that is not kept may first [wait for a minute](files.md#files-without-a-last-line-break). " +
				"The default is `fail` for kept files without `marker` or `temporary`, and `wait` for `lines`, `csv` and `fixed` in files that are not kept. " +
				"Otherwise, and on S3, it is `auto`."},
		{Name: "if-grown", Type: component.TypeString, Default: grownAsk, Choices: []string{grownContinue, grownReread, grownAsk},
			Doc: "For `after: keep` with `records`: what is delivered when a file that was already read [has grown](files.md#files-that-change): only its new records (`continue`), or all of them " +
				"(`reread`). With `ask`, the adapter file is refused until you choose one of the two."},
		{Name: "batch", Type: component.TypeInt, Default: "1", Min: "1", Max: "10000", Doc: "How many records become the parts of one message."},
		{Name: "charset", Type: component.TypeString, Doc: "Convert the content from this [encoding](charset.md) to UTF-8. Without it, content stays byte for byte."},
		{Name: "charset-fallback", Type: component.TypeString, Doc: "The fallback [encoding](charset.md) for `charset: auto`."},
		{Name: "create", Type: component.TypeBool, Default: "false", Doc: "Create the folder if it is missing. A running `fs` consumer " +
			"does so only [where that is safe](fs.md#special-cases); otherwise restore the folder, or stop and start the workflow."},
	})
}

// ConsumerTraits implements [component.Definition.Traits].
func ConsumerTraits(options *component.Config) component.Traits {
	return component.Traits{Streams: options.Bool("stream")}
}

// ReadConsumerConfig converts the options, and reports their errors to them. The directory of the archive is as it was written.
func ReadConsumerConfig(options *component.Config, env component.Env) ConsumerConfig {
	refuseTemplates(options)
	config := readCommonConfig(options, env)
	config.Neighbours = component.Shared(env.Process, func() *Neighbours { return &Neighbours{} })
	config.Filter = Filter{Include: readPatterns(options, "filter"), Exclude: readPatterns(options, "exclude"), Hidden: options.Bool("hidden")}
	config.Recursive, config.Create, config.Marker = options.Bool("recursive"), options.Bool("create"), options.String("marker")
	config.Order, config.Descending = Order(options.String("order")), options.String("direction") == "down"
	config.NumbersByValue = options.String("numbers-in-names") == "value"
	config.Schedule, config.Quiet, config.MinAge = readSchedule(options), options.Duration("quiet"), options.Duration("min-age")
	if !config.Recursive && config.Filter.byPath() {
		options.Errorf("filter", "a pattern with / is for paths below the folder, which only recursive: true looks at")
	}
	for _, suffix := range options.Strings("temporary") {
		checkSuffix(options, "temporary", suffix)
		if config.Filter.Ignored = append(config.Filter.Ignored, suffix); !options.Has("quiet") {
			config.Quiet = 0
		}
	}
	if config.Marker != "" {
		checkSuffix(options, "marker", config.Marker)
		config.Filter.Ignored = append(config.Filter.Ignored, config.Marker)
	}
	config.readAfter(options)
	config.Changes = changes.For(env)
	if config.Changes != nil {
		config.checkChanges(options)
	} else {
		config.readIfGrown(options)
	}
	config.readLastLine(options)
	return config
}

// readCommonConfig reads the options that a Latest has too.
func readCommonConfig(options *component.Config, env component.Env) ConsumerConfig {
	config := ConsumerConfig{
		Path: env.Path, Logger: env.Logger, Problems: problem.For(env),
		Poll: options.Duration("poll"), MaxSize: options.Size("max-size"), Charset: readCharset(options),
		Handling: Handling{Stream: options.Bool("stream"), Batch: options.Int("batch"), StateDir: env.StateDir, Values: replicated.SetOf(env)},
	}
	config.Values.Declare(replicated.Standby{File: config.memoryFile(), Memo: config.Path, Ahead: keepsMore})
	config.Records = records.Read(options, config.Charset, config.MaxSize)
	config.StreamLarger = env.MayStream && !options.Has("max-size") && !options.Has("stream") && config.Records == nil && config.Charset == nil
	switch {
	case config.Records == nil && options.Has("batch"):
		options.Errorf("batch", "is for records")
	case config.Stream && (config.Records != nil || config.Charset != nil):
		options.Errorf("stream", "moves a file unchanged, so it cannot be combined with records or charset")
	}
	return config
}

func readCharset(options *component.Config) *charset.Decoder {
	name, fallback := options.String("charset"), options.String("charset-fallback")
	if name == "" {
		if fallback != "" {
			options.Errorf("charset-fallback", "is for charset: auto")
		}
		return nil
	}
	decoder, err := charset.NewDecoder(name, fallback)
	if err != nil {
		options.Errorf("charset", "%v", err)
	}
	return decoder
}

func (h *Handling) readAfter(options *component.Config) {
	after := options.String("after")
	h.Keep = after == afterKeep
	h.Archive = ArchiveConfig{
		Directory: options.String("archive"), Layout: datedFolders[options.String("archive-folders")], Retention: options.Duration("retention"),
	}
	if h.Archive.Directory != "" {
		if after != "" && after != afterArchive {
			options.Errorf("archive", "cannot be combined with after: %s; remove one of them", after)
		}
		return
	}
	if after == afterArchive {
		options.Errorf("after", "archive needs a folder, such as archive: done")
	}
	for _, name := range []string{"archive-folders", "retention"} {
		if options.Has(name) {
			options.Errorf(name, "is for an archive; set archive to its folder")
		}
	}
}

// The values of the option if-grown.
const (
	grownContinue = "continue"
	grownReread   = "reread"
	grownAsk      = "ask"
)

// readIfGrown needs Keep and Records. Records that are not kept are always continued, so only reread is an error for them.
func (h *Handling) readIfGrown(options *component.Config) {
	choice, keepsRecords := options.String("if-grown"), h.Keep && h.Records != nil
	h.Rereads = keepsRecords && choice == grownReread
	isHarmless := choice != grownReread && options.Has("records")
	switch {
	case keepsRecords && choice == grownAsk:
		options.Errorf("if-grown", "choose what a kept file delivers when records are added at its end: if-grown: continue delivers only the "+
			"new records, as for a log or a day's payments; if-grown: reread delivers all records again, as for a price list that replaces the last one")
	case !keepsRecords && options.Has("if-grown") && !isHarmless:
		options.Errorf("if-grown", "is for after: keep with records")
	}
}

// CheckArchive reports an archive whose files would be consumed again from this directory.
func (c *ConsumerConfig) CheckArchive(options *component.Config, directory string) {
	below, err := filepath.Rel(directory, c.Archive.Directory)
	if err == nil && filepath.IsLocal(below) && (below == "." || c.Recursive && !hidden(filepath.ToSlash(below))) {
		options.Errorf("archive", "%s is among the folders that the consumer reads; choose a folder elsewhere, or a hidden one", c.Archive.Directory)
	}
}

// maxSuffix is the length of the longest marker.
const maxSuffix = 32

func checkSuffix(options *component.Config, option, suffix string) {
	if suffix == "" || len(suffix) > maxSuffix || strings.ContainsAny(suffix, `/\*?{}`) || strings.HasSuffix(suffix, ClaimSuffix) {
		options.Errorf(option, "%q must be the end of a file name, such as .done or .part, without wildcards; %s is reserved", suffix, ClaimSuffix)
	}
}

// maxBehindUTC is the offset of the westernmost time zone.
const maxBehindUTC = 12 * time.Hour

var serverTimeOption = component.Option{
	Name: "server-time", Type: component.TypeString, Default: "unknown", Choices: []string{"utc", "unknown"},
	Doc: "The time zone of the file times that a server lists if it lacks the command `MLSD`. " +
		"With `unknown`, `min-age` waits until a file is old enough in every zone, or has been seen unchanged for that long.",
}

// tooYoung reports whether a file may not have reached min-age. It is at least as old as it has been seen unchanged, whatever the server's
// clock shows.
func (c *ConsumerConfig) tooYoung(file Entry, unchanged time.Duration) bool {
	age := time.Since(file.ModTime)
	if file.LocalTime && c.UnknownZone {
		age -= maxBehindUTC
	}
	return max(age, unchanged) < c.MinAge
}

// compare is the order in which files are taken.
func (c *ConsumerConfig) compare(a, b Entry) (order int) {
	switch c.Order {
	case OrderTime:
		order = a.ModTime.Compare(b.ModTime)
	case OrderSize:
		order = cmp.Compare(a.Size, b.Size)
	case OrderName:
	}
	if order == 0 && c.NumbersByValue {
		order = compareByValue(a.Name, b.Name)
	}
	if order = cmp.Or(order, strings.Compare(a.Name, b.Name)); c.Descending {
		return -order
	}
	return order
}

// refuseTemplates reports ${! } in the options that are not evaluated for each message.
func refuseTemplates(options *component.Config) {
	options.Walk(func(_ string, option component.Option, owner *component.Config) {
		var text string
		switch option.Type {
		case component.TypeString, component.TypeFile:
			text = owner.String(option.Name)
		case component.TypeStrings:
			text = strings.Join(owner.Strings(option.Name), " ")
		default:
		}
		if !option.Secret && strings.Contains(text, "${!") {
			owner.Errorf(option.Name, "${! } is not evaluated here; for a folder that depends on the message, use a producer's name with subfolders: true")
		}
	})
}

// hidden reports whether a path has an element that begins with a dot.
func hidden(name string) bool { return strings.Contains("/"+name, "/.") }
