package files

import (
	"cmp"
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
	// id is set for the upload of a Resumer.
	id  string
	err error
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

// produceOnce is produce, unless an earlier attempt may have delivered the part.
func (o *output) produceOnce(ctx context.Context, part *component.Message, target string) error {
	if host := o.recorder(ctx); host != nil && host.WasWritten(part, o.unnumbered(part)) {
		part.Answer = "file " + target + ", written before"
		return nil
	}
	if o.log != nil && part.Key != "" {
		return o.produceUnlogged(ctx, part, target)
	}
	if !o.remote || part.Key == "" {
		return o.produce(ctx, part, target)
	}
	track := o.trackOf(ctx, part)
	err := o.resume(ctx, part, target, track)
	switch failure, is := errors.AsType[*uploadError](err); {
	case err == nil:
		track.confirm(part.Answer)
	case is && failure.vanished:
		return track.report(upload{Name: []byte(failure.name)}, failure.Error())
	case is:
		track.remember(upload{Name: []byte(failure.name), Temporary: []byte(failure.temporary), ID: failure.id, Size: contentOf(part).Size})
	}
	return err
}

// resume sends a part again only if its earlier upload has certainly not arrived, or an operator has decided so.
func (o *output) resume(ctx context.Context, part *component.Message, target string, track track) error {
	earlier, err := track.load()
	switch {
	case err != nil:
		return err
	case earlier.Answer != "":
		part.Answer = earlier.Answer
		return nil
	case len(earlier.Name) == 0:
		return o.produce(ctx, part, target)
	}
	if completed, err := o.resumeOpen(ctx, part, earlier); completed || err != nil {
		return err
	}
	name := string(earlier.Name)
	switch result, err := o.investigate(ctx, part, string(earlier.Temporary), name); {
	case err != nil:
		return err
	case result == arrived:
		part.Answer = "file " + name + ", written before"
		return o.complete(ctx, part, name)
	case result == notArrived && earlier.Reported == "", track.isOverruled(earlier):
		if err := track.forget(); err != nil {
			return err
		}
		return o.produce(ctx, part, target)
	}
	if err := o.checkTerm(ctx, part.Term); err != nil {
		return err
	}
	return track.report(earlier, "the upload of "+name+" was interrupted at its last step, and cannot be found on the server now")
}

// arrival is what the server shows about an upload that was not confirmed.
type arrival int

const (
	mayHaveArrived arrival = iota
	arrived
	notArrived
)

// investigate looks for an upload under its temporary name, if it had one, and then under its name.
func (o *output) investigate(ctx context.Context, part *component.Message, temporary, name string) (arrival, error) {
	content := contentOf(part)
	if temporary != "" {
		if withdrawn, err := o.withdraw(ctx, part.Term, temporary, content); withdrawn || unlessHidden(err) != nil {
			return notArrived, err
		}
	}
	file, err := o.storage.Stat(ctx, name)
	if err != nil {
		return mayHaveArrived, unlessHidden(err)
	}
	partial := o.inPlace() && file.Size < content.Size
	if o.config.Idempotent && !partial {
		return arrived, o.verify(ctx, part, name)
	}
	switch same, err := holds(ctx, o.storage, name, content, partial); {
	case same && !partial:
		return arrived, nil
	case isGone(err), errors.Is(err, fs.ErrNotExist):
		return mayHaveArrived, nil
	case same, o.config.Idempotent, o.config.IfExists == ExistsReplace, !o.config.Track:
		return notArrived, nil
	default: // the partner may have collected the upload before another file got its name
		return mayHaveArrived, unlessHidden(err)
	}
}

// unlessHidden returns nil for the error about a file that is missing, or that the account may not look at.
func unlessHidden(err error) error { return unless(unless(err, fs.ErrNotExist), fs.ErrPermission) }

// withdraw reports whether a temporary file has not been renamed, and removes it so that an old master cannot rename it later.
func (p *publisher) withdraw(ctx context.Context, term component.Term, temporary string, content *component.Stream) (bool, error) {
	if p.fence != nil {
		if _, err := p.fence.enter(ctx, term); err != nil {
			return false, err
		}
		if _, taken := p.fence.taken.Load(path.Base(temporary)); taken {
			return true, nil
		}
	}
	if !cmp.Or(p.temporary, hiddenName).isUnique() { // it may be another message's; put removes it
		return holds(ctx, p.storage, temporary, content, true)
	}
	if found, err := exists(ctx, p.storage, temporary); !found {
		return false, err
	}
	return !errors.Is(p.storage.Remove(ctx, Entry{Name: temporary}), fs.ErrNotExist), nil // a partner may forbid removals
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
