package payload

import (
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// This file takes a message or a part back before its last mappings, which are services with Result.PerPart.

// partOriginals is a message before its last mappings, and the route that it had then.
type partOriginals struct {
	Snapshot
	route string
	// byName is filled when the first part fails.
	byName map[ports.PartName]ports.Batch
}

// PartBeforeMappings returns a part that is being split off as it was in its parent, before the parent's last mappings.
func (o *Originals) PartBeforeMappings() Snapshot {
	if o.parent == nil {
		return Snapshot{}
	}
	name, parent, before := o.of.batches[0].Name(0), o.parent.of, &o.parent.beforeMappings
	if name == 0 || before.IsEmpty() || before.route != parent.Envelope.Route {
		return Snapshot{}
	}
	if before.byName == nil {
		before.byName = map[ports.PartName]ports.Batch{}
		batches, _ := parent.encoder.decode(before.Snapshot) // without them the part continues at its step
		for _, b := range batches {
			for i := range b.Parts() {
				before.byName[b.Name(i)] = b.Part(i)
			}
		}
	}
	part := before.byName[name]
	if part == nil || part.Err() != nil {
		return Snapshot{}
	}
	return Snapshot{Step: before.Step, batches: []ports.Batch{part}, rebuilt: true}
}

// BeforeMappings returns the message before its last mappings, without the parts that have been split off since, and the route that it had
// then. splitOff has the split-off parts by their record.PartKey.
//
// Filtered parts return too, in case the filter is corrected. They get new places and come in the last batches, because file names contain
// the places of the other parts and the numbers of their batches.
func (o *Originals) BeforeMappings(splitOff map[ports.Digest]record.PartID) (_ Snapshot, route string) {
	originals, saved := o.decodeAroundMappings()
	if originals == nil {
		return Snapshot{}, ""
	}
	remaining := placesOf(saved)
	remains := func(name ports.PartName) bool {
		_, found := remaining[name]
		return found
	}
	var batches, filtered []ports.Batch
	for _, b := range originals {
		removed := map[int][]ports.Batch{}
		for i, name := range NamesOf(b) {
			_, recorded := splitOff[record.PartKey(o.of.Envelope.Occurrence, name)]
			isSplitOff := recorded || o.splitOff[name]
			if isSplitOff && !remains(name) {
				removed[i] = nil
			}
		}
		b = b.Copy()
		b.Replace(removed)
		restorePlaces(b, remaining)
		if slices.ContainsFunc(NamesOf(b), remains) {
			batches = append(batches, b)
		} else if b.Parts() > 0 {
			filtered = append(filtered, b)
		}
	}
	return Snapshot{Step: o.beforeMappings.Step, batches: append(batches, filtered...), rebuilt: true}, o.beforeMappings.route
}

// decodeAroundMappings returns the batches before and after the last mappings; nil if their parts cannot be matched, or have errors.
func (o *Originals) decodeAroundMappings() (before, after []ports.Batch) {
	p := o.of
	if o.beforeMappings.Step == "" || len(p.Envelope.Uncaught) > 0 {
		return nil, nil
	}
	before, err := p.encoder.decode(o.beforeMappings.Snapshot)
	if err != nil || slices.ContainsFunc(before, func(b ports.Batch) bool { return b.Err() != nil }) {
		return nil, nil
	}
	if names := NamesOf(before...); len(names) > 1 && slices.Contains(names, 0) { // an earlier format version
		return nil, nil
	}
	after, err = p.SavedBatches()
	if err != nil {
		return nil, nil
	}
	return before, after
}

func placesOf(batches []ports.Batch) map[ports.PartName]record.Place {
	places := map[ports.PartName]record.Place{}
	for _, b := range batches {
		for i := range b.Parts() {
			index, total := b.Place(i)
			places[b.Name(i)] = record.Place{Index: index, Total: total}
		}
	}
	return places
}

// restorePlaces gives parts their known places, and the others places that no part has had.
func restorePlaces(b ports.Batch, known map[ports.PartName]record.Place) {
	unused := 0
	for i := range b.Parts() {
		_, total := b.Place(i)
		unused = max(unused, total)
	}
	b.SetPlaces(func(i int) (index, total int) {
		if at, found := known[b.Name(i)]; found {
			return at.Index, at.Total
		}
		return unused + i, unused + b.Parts()
	})
}
