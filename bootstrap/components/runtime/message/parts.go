package message

import (
	"context"
	"slices"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// What the engine has to know about single parts is kept in their contexts, which Benthos passes on to everything that it makes of a
// part.

// originKey is the key of a part's index in the batch that a service was given.
type originKey struct{}

// mergedOrigin is the value of originKey for a part that was made of several: the index of the first.
type mergedOrigin int

// placeKey is the key of the place that a part had in its batch before other parts were taken out.
type placeKey struct{}

// classifyKey is the context key of the function that classifies a part's failure. The error itself is not wrapped, because
// error_source_name() and similar functions do not unwrap errors.
type classifyKey struct{}

// failureOf returns the error of a part as the engine gets it; nil if it has none.
func failureOf(m *service.Message) error {
	err := m.GetError()
	if err == nil {
		return nil
	}
	if classify, traced := m.Context().Value(classifyKey{}).(func(error) error); traced {
		return classify(err)
	}
	return err
}

type place struct{ index, total int }

func withValue(m *service.Message, key, value any) *service.Message {
	return m.WithContext(context.WithValue(m.Context(), key, value))
}

// Numbered returns the messages with their indexes on them, for Trace. They are the same messages, and no copies.
func Numbered(messages service.MessageBatch) service.MessageBatch {
	if len(messages) < 2 {
		return messages
	}
	out := make(service.MessageBatch, len(messages))
	for i, m := range messages {
		if out[i] = m; m.Context().Value(originKey{}) != i { // most parts keep their index from step to step
			out[i] = withValue(m, originKey{}, i)
		}
	}
	return out
}

// Merged returns a part with the record that it was made of these parts.
func Merged(m *service.Message, of service.MessageBatch) *service.Message {
	first := IndexOf(m)
	if slices.ContainsFunc(of, func(part *service.Message) bool { return isMerged(part) || IndexOf(part) != first }) {
		return withValue(m, originKey{}, mergedOrigin(first))
	}
	return m
}

func isMerged(m *service.Message) bool {
	_, is := m.Context().Value(originKey{}).(mergedOrigin)
	return is
}

// Trace records, on each failed part of results, which input part it came from, and the classify function that Failures will apply to its
// error. given is the number of Numbered input parts.
func Trace(results []service.MessageBatch, given int, classify func(error) error) {
	dropAmbiguousPlaces(results)
	failed := false
	made := map[int]int{}
	for _, batch := range results {
		for _, m := range batch {
			failed = failed || m.GetError() != nil
		}
	}
	if !failed {
		return
	}
	for _, batch := range results {
		for _, m := range batch {
			made[Origin(m, given)]++
		}
	}
	for _, batch := range results {
		for i, m := range batch {
			if m.GetError() == nil {
				continue
			}
			if from := Origin(m, given); made[from] > 1 {
				m = withValue(m, originKey{}, -1)
			} else if given == 1 || !isMerged(m) {
				m = withValue(m, originKey{}, from)
			}
			batch[i] = withValue(m, classifyKey{}, classify)
		}
	}
}

// dropAmbiguousPlaces removes all places if a service has made several parts of one, or has kept the places of only some parts: a
// receiver would take two parts for the same.
func dropAmbiguousPlaces(results []service.MessageBatch) {
	var seen map[int]bool
	twice, without := false, false
	for _, batch := range results {
		for _, m := range batch {
			p, ok := m.Context().Value(placeKey{}).(place)
			if !ok {
				without = true
				continue
			}
			if seen == nil {
				seen = map[int]bool{}
			}
			twice = twice || seen[p.index]
			seen[p.index] = true
		}
	}
	if seen == nil || !twice && !without {
		return
	}
	for _, batch := range results {
		for i, m := range batch {
			batch[i] = withValue(m, placeKey{}, nil)
		}
	}
}

// Origin returns the index of the Numbered part that a message was made of, or -1 if that is unknown. given is how many there were.
func Origin(m *service.Message, given int) int {
	if given == 1 {
		return 0
	}
	return recordedOrigin(m)
}

func recordedOrigin(m *service.Message) int {
	switch i := m.Context().Value(originKey{}).(type) {
	case int:
		return i
	case mergedOrigin:
		return int(i)
	}
	return -1
}

// IndexOf is the index, in the batch that a service was given, of the part that a message was made of; 0 if that had only one.
func IndexOf(m *service.Message) int { return max(recordedOrigin(m), 0) }

// Failures are those that services have left on the parts.
func (b *Batch) Failures() (all []ports.PartFailure) {
	for i, m := range b.messages {
		if err := failureOf(m); err != nil {
			from, traced := m.Context().Value(originKey{}).(int)
			if !traced {
				from = -1
			}
			all = append(all, ports.PartFailure{Part: i, From: from, Merged: isMerged(m), Err: err})
		}
	}
	return all
}

// Part returns a part as a batch of its own, which can be changed without changing this one.
func (b *Batch) Part(i int) ports.Batch {
	b.shared = true
	return &Batch{messages: service.MessageBatch{withValue(b.messages[i], placeKey{}, nil)}, shared: true}
}

// Replace implements ports.Batch. The other parts keep their places for PlaceOf, and a single new part gets that of the old one. If one
// part has become several, all are counted again.
func (b *Batch) Replace(with map[int][]ports.Batch) {
	parts, removes, splits := map[int]service.MessageBatch{}, false, false
	for i, others := range with {
		for _, other := range others {
			if own, ok := other.(*Batch); ok {
				parts[i] = append(parts[i], own.messages...)
				b.shared = b.shared || own.shared
			}
		}
		removes, splits = removes || len(parts[i]) == 0, splits || len(parts[i]) > 1
	}
	all := make(service.MessageBatch, 0, len(b.messages))
	for i, m := range b.messages {
		at := m.Context().Value(placeKey{})
		if splits {
			at = nil
		} else if removes && at == nil {
			at = place{i, len(b.messages)}
		}
		now := b.messages[i : i+1]
		if _, replaced := with[i]; replaced {
			now = parts[i]
		}
		for _, part := range now {
			if part.Context().Value(placeKey{}) != at {
				part = withValue(part, placeKey{}, at)
			}
			all = append(all, part)
		}
	}
	b.messages = all
}

// Placed returns the messages with their places on them, so that they keep these in a batch with the parts of other messages.
func Placed(messages service.MessageBatch) service.MessageBatch {
	out := make(service.MessageBatch, len(messages))
	for i, m := range messages {
		index, of := PlaceOf(messages, i)
		out[i] = withValue(m, placeKey{}, place{index, of})
	}
	return out
}

// PlaceOf returns a part's index and the original number of parts. Receivers identify the part by these, so they stay the same after other
// parts have been produced.
func PlaceOf(messages service.MessageBatch, i int) (index, of int) {
	if p, ok := messages[i].Context().Value(placeKey{}).(place); ok {
		return p.index, p.total
	}
	return i, len(messages)
}
