package worker

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// draft is what a service has made of a message, with the changes that the core has ordered since. Its parts keep their numbers until
// result applies the changes.
type draft struct {
	batches []ports.Batch
	flow.Made
	// origins says where the failed parts are, by their numbers.
	origins map[int]partOrigin
	// changes has the batches that take the place of a part, by its number.
	changes map[int][]ports.Batch
	// given are the batches that the service got, once a failed part has needed them.
	given []ports.Batch
}

// partOrigin is the place of a failed part in the draft and, if from is not negative, in the batches that the service got.
type partOrigin struct{ batch, part, given, from int }

// process runs a service over every batch, or over copies if a snapshot shares the batches. r.Attempt is zero for a pure service.
func process(ctx context.Context, s ports.Service, r flow.Serve, batches []ports.Batch, shared bool) (d draft, err error) {
	defer func() {
		if fault := recover(); fault != nil {
			d, err = draft{}, &component.ContentError{Err: fmt.Errorf("panicked: %v", fault)}
		}
	}()
	total := 0
	for _, b := range batches {
		total += b.Parts()
	}
	before := 0
	for given, b := range batches {
		if shared {
			b = b.Copy()
		}
		parts, names, batchCtx := b.Parts(), namesOf(b), ctx // the service takes the batch over
		if r.Attempt.MessageID != "" {
			batchCtx = ports.WithCall(ctx, func(c *ports.Call) {
				identify(c, r.Identity)
				c.Attempt = r.Attempt
				c.Attempt.Before, c.Attempt.Scope, c.Attempt.Names = r.Attempt.Before+before, r.Identity.Scope, names
			})
		}
		made, err := s.Process(batchCtx, b)
		if err = cmp.Or(err, ctx.Err()); err != nil { // an interrupted service may have turned that into a result, or filtered the message
			return draft{}, err
		}
		nameParts(names, made, s.Merges(), r.Naming)
		for _, b := range made {
			for _, f := range b.Failures() {
				number := d.Parts + f.Part + 1
				origin, index := partOrigin{batch: len(d.batches), part: f.Part, given: given, from: f.From}, before+f.From
				if f.From < 0 || f.From >= parts {
					origin.from, index = -1, total+number-1 // a position that no given part has
				}
				d.addFailed(flow.FailedPart{Number: number, Index: index, Merged: f.Merged, Err: f.Err}, origin)
			}
			d.batches, d.Parts = append(d.batches, b), d.Parts+b.Parts()
		}
		before += parts
	}
	d.Names = namesOf(d.batches...)
	return d, nil
}

func identify(c *ports.Call, id flow.Identity) {
	c.Format, c.Exact = func() ports.FormatVersion { return id.Format }, id.Exact
}

func (d *draft) addFailed(part flow.FailedPart, origin partOrigin) {
	if d.origins == nil {
		d.origins = map[int]partOrigin{}
	}
	d.Failed, d.origins[part.Number] = append(d.Failed, part), origin
}

// failedPart returns a failed part of the draft as a batch of its own: as the service got it if that is known, because the service may
// have changed it before it failed.
func (c *content) failedPart(number int) ports.Batch {
	d, origin := &c.draft, c.draft.origins[number]
	if d.given == nil {
		d.given, _ = c.savedBatches() // without them the part is taken as the service left it
	}
	if origin.from >= 0 && origin.given < len(d.given) && origin.from < d.given[origin.given].Parts() {
		return d.given[origin.given].Part(origin.from)
	}
	part := d.batches[origin.batch].Part(origin.part)
	// A part keeps the error of an earlier service, because its retry would not pass that service again.
	same := func(f ports.PartFailure) bool { return f.Err.Error() == part.Failures()[0].Err.Error() }
	if origin.given >= len(d.given) || !slices.ContainsFunc(d.given[origin.given].Failures(), same) {
		part.ClearErr()
	}
	return part
}

func (d *draft) replace(number int, with []ports.Batch) {
	if d.changes == nil {
		d.changes = map[int][]ports.Batch{}
	}
	d.changes[number] = with
}

// result applies the changes, and returns the batches that have parts left.
func (d *draft) result() []ports.Batch {
	if len(d.changes) == 0 {
		return d.batches
	}
	numbers, before := slices.Sorted(maps.Keys(d.changes)), 0
	for _, b := range d.batches {
		parts, with := b.Parts(), map[int][]ports.Batch{}
		for ; len(numbers) > 0 && numbers[0] <= before+parts; numbers = numbers[1:] {
			with[numbers[0]-1-before] = d.changes[numbers[0]]
		}
		if before += parts; len(with) > 0 {
			b.Replace(with)
		}
	}
	return slices.DeleteFunc(d.batches, func(b ports.Batch) bool { return b.Parts() == 0 })
}
