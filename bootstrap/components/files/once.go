package files

import (
	"context"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/files/published"
	"github.com/understudy-ha/understudy/plugins/component"
)

// This file keeps a local file from being written again after its recipient has taken it; see package published. For servers, see track.

// logged describes the file of a part for the log. A name that follows from the message id need not be stored.
func (o *output) logged(part *component.Message, staged, name string) published.File {
	file := published.File{Key: part.Key, Content: part.Content, Staged: staged}
	if !o.config.Idempotent {
		file.Name = strings.TrimPrefix(name, o.dir+"/")
	}
	return file
}

// produceUnlogged is produce, unless the log shows that an earlier attempt has published the file.
func (o *output) produceUnlogged(ctx context.Context, part *component.Message, name string) error {
	earlier, found := o.log.Find(part.Key, part.Content)
	if !found || !o.isRepeat(ctx, part, earlier) || o.hasMoved(ctx, earlier, name) {
		return o.produce(ctx, part, name)
	}
	if earlier.Name != "" {
		name = join(o.dir, earlier.Name)
	}
	err := o.checkTerm(ctx, part.Term)
	if err == nil {
		err = o.completeEarlier(ctx, part, name)
	}
	if err == nil {
		err = o.repeat(ctx, part, name)
		part.Answer = "file " + name + part.Answer
	}
	return err
}

// hasMoved reports whether a part has a new position, and nothing keeps another part from replacing its earlier file.
func (o *output) hasMoved(ctx context.Context, earlier published.Earlier, name string) bool {
	if claims := claimsOf(ctx); o.config.IfExists != ExistsReplace || claims != nil && claims.ClaimsLast() {
		return false
	}
	return o.config.StableName && !o.config.PlainNames && earlier.Name != "" && join(o.dir, earlier.Name) != name
}

// completeEarlier is complete for a file that the recipient may have taken. It looks for the marker first, which the recipient removes last.
func (o *output) completeEarlier(ctx context.Context, part *component.Message, name string) error {
	if marked, err := o.hasMarker(ctx, name); marked || err != nil {
		return err
	}
	if waits, err := exists(ctx, o.storage, name); !waits {
		return err
	}
	return o.complete(ctx, part, name)
}

// isRepeat distinguishes another attempt from a message that its source has offered again under the same key. The engine marks an attempt
// only for a producer that does not remove duplicates. Its content may differ, as in a timestamp.
func (o *output) isRepeat(ctx context.Context, part *component.Message, earlier published.Earlier) bool {
	host := component.HostFrom(ctx)
	verifier, can := host.(component.Verifier)
	same := earlier.SameContent || host.Format() >= component.FormatKeys && !part.Term.IsZero()
	switch {
	case can && verifier.Exact():
		return earlier.SameContent && (part.PossibleDuplicate || earlier.Fresh && o.config.removesDuplicates())
	case part.PossibleDuplicate:
		return same
	}
	return o.config.removesDuplicates() && (earlier.Last && same || earlier.Fresh && earlier.SameContent)
}

// writeRecorder is a host that keeps the writes of a message until that has finished. It serves all storages, and a retry at any later time.
type writeRecorder interface {
	WasWritten(part *component.Message, target string) bool
	RecordWritten(part *component.Message, target string)
}

// recorder returns nil unless the producer has to drop the repeat of a key, even if a new mapping has changed the content.
func (o *output) recorder(ctx context.Context) writeRecorder {
	if host, can := component.HostFrom(ctx).(writeRecorder); can && o.config.removesDuplicates() {
		return host
	}
	return nil
}

// unnumbered returns the address of a part's file without the position of the part, which a retry may change.
func (o *output) unnumbered(part *component.Message) string {
	name := part.Meta(MetaName)
	if o.config.Named {
		name, _ = part.Text("name") // claimName has reported the error
	}
	return o.address(join(o.dir, name))
}

// recordWritten records the successes among the results of writeRun.
func (o *output) recordWritten(run []namedPart, results []error) {
	for i, err := range results {
		if host := o.recorder(run[i].ctx); host != nil && err == nil {
			host.RecordWritten(run[i].Message, o.unnumbered(run[i].Message))
		}
	}
}
