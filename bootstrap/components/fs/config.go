package fs

import (
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/charset"
	"github.com/understudy-ha/understudy/plugins/component"
)

// ConsumerConfig is what an fs consumer is made from.
type ConsumerConfig struct {
	// MaxMirrored is the size of the largest file that the mirror takes; 0 without a mirror.
	MaxMirrored int64
	// Path is the component's place in the adapter.
	Path string
	// Directory is absolute.
	Directory string
	// Filter says which files are taken. The zero value is all.
	Filter Filter
	// Recursive: files of sub-folders, too.
	Recursive bool
	// Poll is how long to wait before the folder is listed again.
	Poll time.Duration
	// Quiet is how long a file must not have changed before it is claimed.
	Quiet time.Duration
	// Closed: where the system knows which files are open for writing, that counts in place of Quiet: a file is claimed when its writer
	// has closed it.
	Closed bool
	// MaxSize in bytes is the largest file that is taken.
	MaxSize int64
	// TooLarge is where larger files are moved, an absolute path on the same file system; "" leaves them.
	TooLarge string
	// Order is which file is taken first.
	Order Order
	// Descending turns Order around.
	Descending bool
	// Watch: the system tells of new files, so that they need not wait for the next poll.
	Watch bool
	// OrphanAfter is how long a claimed file that nobody in this process has may stay as it is before it is
	// taken for one of a dead process; 0 is for ever.
	OrphanAfter time.Duration
	// Claims are shared by all consumers of the process; nil for a consumer that shares its folder with none.
	Claims *Claims
	// Shared: the other nodes see the same folder.
	Shared bool
	// Create makes the folder if it is missing.
	Create bool
	// Sync makes each claim durable, so that a power cut does not undo it.
	Sync bool
	// Charset turns texts into UTF-8; nil leaves content as it is.
	Charset *charset.Decoder
	Logger  *slog.Logger
}

// ReadConsumerConfig converts the options, and reports their errors to them.
func ReadConsumerConfig(options *component.Config, env component.Env) ConsumerConfig {
	dir := env.Dir
	config := ConsumerConfig{
		Path: env.Path, Logger: env.Logger, MaxMirrored: env.MaxContent, Claims: component.Shared(env.Process, NewClaims),
		Directory: readDirectory(options, dir, "directory", options.String("directory")),
		Filter:    Filter{Include: readPatterns(options, "filter"), Exclude: readPatterns(options, "exclude")},
		Recursive: options.Bool("recursive"),
		Poll:      options.Duration("poll"),
		Quiet:     options.Duration("quiet"),
		MaxSize:   options.Size("max-size"),
		Order:     Order(options.String("order")),
		Watch:     options.Bool("watch"),
		Shared:    options.Bool("shared"),
		Sync:      options.Bool("fsync"),
		Create:    options.Bool("create"),
	}
	config.Closed = !options.Has("quiet")
	config.Descending = options.String("direction") == "down"
	config.OrphanAfter = options.Duration("orphan-after")
	if path := options.String("too-large"); path != "" {
		config.TooLarge = readDirectory(options, dir, "too-large", path)
		if within(config.Directory, config.TooLarge) && (config.Recursive || config.TooLarge == config.Directory) {
			options.Errorf("too-large", "%s is a part of what is consumed; want a folder elsewhere", config.TooLarge)
		}
	}
	fallback := options.String("charset-fallback")
	if name := options.String("charset"); name != "" {
		decoder, err := charset.NewDecoder(name, fallback)
		if err != nil {
			options.Errorf("charset", "%v", err)
		}
		config.Charset = decoder
	} else if fallback != "" {
		options.Errorf("charset-fallback", "is for charset: auto")
	}
	if !config.Recursive && config.Filter.byPath() {
		options.Errorf("filter", "a pattern with / is for paths below the folder, which only recursive: true looks at")
	}
	return config
}

// within says whether path is dir or below it.
func within(dir, path string) bool {
	relative, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(relative)
}

// Order is the order in which files are taken.
type Order string

// The orders. Files that are equal in it are taken by name.
const (
	OrderName Order = "name"
	OrderTime Order = "time"
	OrderSize Order = "size"
)

// ProducerConfig is what an fs producer is made from.
type ProducerConfig struct {
	// Path is the component's place in the adapter.
	Path string
	// Directory is absolute.
	Directory string
	// StateDir is a folder that the node creates for itself.
	StateDir string
	// Named: the option name is set. Otherwise a file is named after the message id and the file that it came from.
	Named bool
	// Idempotent: the option name gives a message the same name each time, and no other message that name.
	Idempotent bool
	// Journal is an absolute path, or "".
	Journal string
	// Sync makes each file durable before the produce is over.
	Sync bool
	// Create makes the folder if it is missing.
	Create bool
	// Subfolders: a name may have folders in it, which are made if they are missing.
	Subfolders bool
	// IfExists says what happens if the name is taken, by whatever it is.
	IfExists IfExists
	// Separator is written after each message that is appended.
	Separator string
	// Permissions and FolderPermissions are those of what is made; 0 leaves them to the system (umask).
	Permissions, FolderPermissions fs.FileMode
	Logger                         *slog.Logger
}

// IfExists is what the producer does with a name that is taken.
type IfExists string

// The ways. The zero value is fail.
const (
	// ExistsFail: a repeat of the same message writes nothing, if the name tells that it is one; any other message is a content fault.
	ExistsFail IfExists = "fail"
	// ExistsWait is ExistsFail for a name that a collector frees: the failure is temporary, so the workflow retries the message.
	ExistsWait IfExists = "wait"
	// ExistsReplace puts the new file in the old one's place, in one step.
	ExistsReplace IfExists = "replace"
	// ExistsAppend writes to the end of the file. A crash can leave a half of it, and a repeat writes it again.
	ExistsAppend IfExists = "append"
)

// ReadProducerConfig converts the options, and reports their errors to them.
func ReadProducerConfig(options *component.Config, env component.Env) ProducerConfig {
	dir := env.Dir
	config := ProducerConfig{
		Path: env.Path, Logger: env.Logger, StateDir: env.StateDir,
		Permissions: options.Permissions("permissions"), FolderPermissions: options.Permissions("folder-permissions"),
		Directory:  readDirectory(options, dir, "directory", options.String("directory")),
		Idempotent: true,
		Sync:       options.Bool("fsync"),
		Create:     options.Bool("create"),
		Subfolders: options.Bool("subfolders"),
		IfExists:   IfExists(options.String("if-exists")),
		Separator:  options.String("separator"),
	}
	if journal := options.String("journal"); journal != "" {
		config.Journal = readDirectory(options, dir, "journal", journal)
	}
	if name := options.String("name"); name != "" {
		config.Named, config.Idempotent = true, stable(name)
	} else if config.IfExists == ExistsAppend {
		options.Errorf("if-exists", "append wants a name, say name: 'log-${! now().ts_format(\"2006-01-02\") }.txt'; "+
			"without one each message has a file of its own")
	}
	config.Idempotent = config.Idempotent && (config.IfExists == ExistsFail || config.IfExists == ExistsWait)
	return config
}

func readDirectory(options *component.Config, base, key, path string) string {
	result, err := absolute(base, path)
	if err == nil {
		err = misread(path, result)
	}
	if err != nil {
		options.Errorf(key, "%v", err)
	}
	return result
}

var (
	interpolation = regexp.MustCompile(`\$\{!([^}]*)\}`)
	reference     = regexp.MustCompile(`^(?:(?:meta|metadata)\("([^"\\]+)"\)|@"([^"\\]+)"|@(\w+))$`)
)

// stable says whether a name surely contains the message id and is the same each time that the message is
// produced. Only names that are made of text, the id and what the fs consumer says of the file can be known to be so: the
// term is another one after a takeover, and nobody knows where other metadata comes from.
func stable(name string) bool {
	hasID := false
	for _, match := range interpolation.FindAllStringSubmatch(name, -1) {
		found := reference.FindStringSubmatch(strings.TrimSpace(match[1]))
		if found == nil {
			return false
		}
		switch key := found[1] + found[2] + found[3]; {
		case key == component.MetaMessageID:
			hasID = true
		case !strings.HasPrefix(key, "fs_"):
			return false
		}
	}
	return hasID
}

// wrap adds the component's place to an error.
func wrap(path string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", path, err)
}
