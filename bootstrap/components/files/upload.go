package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/understudy-ha/understudy/plugins/component"
)

// A partner may collect a file at any time after its last byte, under any name. So a complete upload that has disappeared may have been
// processed, and is not sent again.

// uploadError is a failure after a whole file has reached a partner's server.
type uploadError struct {
	// temporary is "" if the file has been under name.
	temporary, name string
	err             error
	// vanished is set if the temporary file was gone before its rename.
	vanished bool
}

func (e *uploadError) Error() string {
	if e.vanished {
		return fmt.Sprintf("%s was uploaded completely, but disappeared before it could be renamed. If the server collects each upload at once, "+
			"set rename: false, or a temporary-name that it ignores", e.temporary)
	}
	return e.err.Error()
}

// Is hides fs.ErrNotExist, for which callers create a folder and upload the file again.
func (e *uploadError) Is(target error) bool {
	return target != fs.ErrNotExist && errors.Is(e.err, target)
}

// notRepeated adds what the operator has to do about an upload that has disappeared.
func notRepeated(err error) error {
	return fmt.Errorf("%s. The partner may have the file, so it is not sent again: ask the partner, and then drop the message, or restart the workflow and retry it", err.Error())
}

// produceOnce is produce, unless an earlier attempt of this producer may have delivered the part.
func (o *output) produceOnce(ctx context.Context, part *component.Message) error {
	err := o.resume(ctx, part)
	if upload, is := errors.AsType[*uploadError](err); is && part.Key != "" {
		if o.uploads.Store(part.Key, upload); upload.vanished {
			return component.Content(notRepeated(upload))
		}
	} else if err == nil {
		o.uploads.Delete(part.Key)
	}
	return err
}

// resume sends a part again only if the file of its earlier attempt is still on the server, and is not complete under its name.
func (o *output) resume(ctx context.Context, part *component.Message) error {
	noted, _ := o.uploads.Load(part.Key)
	earlier, is := noted.(*uploadError)
	switch {
	case !is:
		return o.produce(ctx, part)
	case earlier.vanished:
		return earlier
	case earlier.temporary != "":
		if found, err := exists(ctx, o.storage, earlier.temporary); found {
			o.uploads.Delete(part.Key)
			o.discard(ctx, earlier.temporary)
			return o.produce(ctx, part)
		} else if unless(err, fs.ErrPermission) != nil {
			return err
		}
	}
	switch found, err := exists(ctx, o.storage, earlier.name); {
	case unless(err, fs.ErrPermission) != nil:
		return err
	case found:
		same, err := holds(ctx, o.storage, earlier.name, contentOf(part), false)
		if same {
			part.Answer = "file " + earlier.name
			return o.complete(ctx, part, earlier.name)
		}
		if !isGone(err) && !errors.Is(err, fs.ErrNotExist) { // the partner may forbid downloads
			return o.produce(ctx, part)
		}
	}
	if err := o.checkTerm(ctx, part.Term); err != nil {
		return err
	}
	return component.Content(notRepeated(fmt.Errorf("%s was uploaded completely before a failure (%w), and is not on the server now", earlier.name, earlier)))
}

// TemporaryName is a pattern for the name that a file has during its upload.
type TemporaryName string

// The placeholders of a TemporaryName, and the pattern for a producer that neither fences nor has the option.
const (
	namePlaceholder, randomPlaceholder = "{name}", "{random}"

	hiddenName TemporaryName = ".{random}.part"
)

var temporaryNameOption = component.Option{
	Name: "temporary-name", Type: component.TypeString,
	Doc: "The [name during the upload](partners.md#temporary-names), such as `'{name}.part'` or `'../tmp/{random}'`. It turns `fence` off.",
}

func readTemporaryName(options *component.Config, env component.Env, features Features) TemporaryName {
	const option = "temporary-name"
	pattern := TemporaryName(options.String(option))
	dir, base := path.Split(string(pattern))
	rest := strings.NewReplacer(namePlaceholder, "", randomPlaceholder, "").Replace(base)
	switch {
	case pattern == "":
	case rest == base || strings.ContainsAny(dir+rest, "{}*\x00\r\n") || path.Clean(string(pattern)) == namePlaceholder:
		options.Errorf(option, "%q: want a name with {name} or {random} that differs from the final one, such as '{name}.part'", pattern)
	case !features.Rename || options.Has("collect"):
		options.Errorf(option, "cannot be combined with rename: false or collect")
	case !pattern.isUnique() && env.AllNodes:
		options.Errorf(option, "needs {random} with nodes: all, or two nodes could write the same file")
	}
	return pattern
}

func (t TemporaryName) isUnique() bool { return strings.Contains(string(t), randomPlaceholder) }

// of returns the temporary name for a file. That is beside the file, unless the pattern has a folder, which starts at dir.
func (t TemporaryName) of(dir, name string) string {
	filled := strings.NewReplacer(namePlaceholder, path.Base(name), randomPlaceholder, RandomName()).Replace(string(t))
	switch {
	case path.IsAbs(filled):
		return path.Clean(filled)
	case strings.Contains(filled, "/"):
		return path.Join(dir, filled)
	}
	return join(parent(name), filled)
}
