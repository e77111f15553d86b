package worker

import (
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// This file takes the rest of a message back before its last mappings. Filtered parts return too, in case the filter is corrected. They
// get new places and come in the last batches, because file names contain the places of the other parts and the numbers of their batches.

// beforeLastMappings returns the partOriginals without the parts that the saved message has split off; nil if that is not possible.
func (t *task) beforeLastMappings() []ports.Batch {
	c := &t.content
	if c.partOriginals.step == "" || len(c.envelope.Uncaught) > 0 {
		return nil
	}
	originals, err := c.decode(c.partOriginals.snapshot)
	saved, damage := c.savedBatches()
	if err != nil || damage != nil || slices.ContainsFunc(originals, func(b ports.Batch) bool { return b.Err() != nil }) {
		return nil
	}
	if names := namesOf(originals...); len(names) > 1 && slices.Contains(names, 0) { // an earlier format version
		return nil
	}
	remaining, recorded := placesOf(saved), c.term.Table.Splits(t.id).Keys()
	remains := func(name ports.PartName) bool { _, found := remaining[name]; return found }
	var batches, filtered []ports.Batch
	for _, b := range originals {
		gone := map[int][]ports.Batch{}
		for i, name := range namesOf(b) {
			if _, split := recorded[record.PartKey(c.envelope.Occurrence, name)]; (split || c.splitOff[name]) && !remains(name) {
				gone[i] = nil
			}
		}
		b = b.Copy()
		b.Replace(gone)
		if restorePlaces(b, remaining); slices.ContainsFunc(namesOf(b), remains) {
			batches = append(batches, b)
		} else if b.Parts() > 0 {
			filtered = append(filtered, b)
		}
	}
	return append(batches, filtered...)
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
