package timeline

import (
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// The parts of one content, and the bytes of all contents, that a timeline shows.
const maxShownParts, maxShownBytes = 20, 1 << 20

// AttachContents gives each event the contents of its attempt, and takes these over. events and records have been through Merge. If value is
// that of a business key, a content shows the parts with that value, if it has any.
func AttachContents(events []*historyv1.Event, contents, records []*historyv1.Record, value string) {
	byAttempt := map[attempt]*historyv1.Event{}
	for _, e := range events {
		if is(e, ports.EventStarted) || is(e, ports.EventService) || is(e, ports.EventProduce) {
			byAttempt[attempt{e.Node, e.Step, e.UnixNano - e.TookNanos}] = e
		}
	}
	_, names := partsWith(records, "", value)
	slices.Sort(names)
	isOther := func(part *historyv1.ContentPart) bool {
		_, found := slices.BinarySearch(names, part.Name)
		return !found
	}
	for _, r := range contents {
		kept := r.Chunk.StepContent
		e := byAttempt[attempt{r.Node, kept.Step, kept.BeganUnixNano}]
		if e == nil {
			continue
		}
		if own := slices.DeleteFunc(slices.Clone(kept.Content.Parts), isOther); len(own) > 0 {
			kept.Content.Parts = own
		}
		kept.Content.Parts = firstParts(kept.Content.Parts, maxShownBytes/len(contents))
		e.Contents = append(e.Contents, kept.Content)
	}
}

// firstParts returns the parts that fit into room bytes. It may truncate the last one.
func firstParts(parts []*historyv1.ContentPart, room int) []*historyv1.ContentPart {
	parts = parts[:min(len(parts), maxShownParts)]
	for i, part := range parts {
		if len(part.Content) > room {
			part.Content, part.Truncated = part.Content[:room], true
			return parts[:i+1]
		}
		room -= len(part.Content)
	}
	return parts
}
