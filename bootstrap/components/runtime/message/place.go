package message

import (
	"context"
	"slices"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/redact"
)

// Place implements ports.Batch.
func (b *Batch) Place(i int) (index, total int) { return PlaceOf(b.messages, i) }

// SetPlaces implements ports.Batch.
func (b *Batch) SetPlaces(of func(i int) (index, total int)) {
	placed := slices.Clone(b.messages)
	for i, m := range placed {
		index, total := of(i)
		if was, n := b.Place(i); was != index || n != total {
			placed[i] = withValue(m, placeKey{}, place{index, total})
		}
	}
	b.messages = placed
}

// The keys of a part's ports.PartName and ports.KeyScope.
type (
	nameKey  struct{}
	scopeKey struct{}
)

// NameOf returns what SetNames has set for a part.
func NameOf(m *service.Message) ports.PartName {
	name, _ := m.Context().Value(nameKey{}).(ports.PartName)
	return name
}

// ScopeOf returns what SetKeyScope has set for a part.
func ScopeOf(m *service.Message) ports.KeyScope {
	scope, _ := m.Context().Value(scopeKey{}).(ports.KeyScope)
	return scope
}

// Name implements ports.Batch.
func (b *Batch) Name(i int) ports.PartName { return NameOf(b.messages[i]) }

// SetNames implements ports.Batch.
func (b *Batch) SetNames(names []ports.PartName) {
	b.attach(nameKey{}, func(i int) any { return names[i] })
}

// SetKeyScope implements ports.Batch.
func (b *Batch) SetKeyScope(scope ports.KeyScope) {
	var shared any
	if !scope.IsZero() {
		shared = scope
	}
	b.attach(scopeKey{}, func(int) any { return shared })
}

// divertedKey is the key of the diverted of a part in an on-error.
type divertedKey struct{}

type diverted struct{ workflow, details string }

// SetFailure implements ports.FailedBatch.
func (b *Batch) SetFailure(workflow, details string) {
	b.attach(divertedKey{}, func(int) any { return diverted{workflow, details} })
}

// fallbackKey is the key of the error with which the previous branch of a fallback has failed.
type fallbackKey struct{}

// MetaFallbackError has that error, as in Benthos. Producers pass metadata on, so it has no values.
const MetaFallbackError = "fallback_error"

// WithoutFallbackValues moves the values of the MetaFallbackError that Benthos has set to where only error_details() finds them.
func WithoutFallbackValues(part *service.Message) *service.Message {
	details, _ := part.MetaGet(MetaFallbackError)
	part.MetaSetMut(MetaFallbackError, redact.Shorten(redact.TextWithoutValues(details), redact.MaxError))
	return withValue(part, fallbackKey{}, redact.Shorten(details, redact.MaxError))
}

// SetFallbackDetails records the error of the previous branch for each part, with its values.
func (b *Batch) SetFallbackDetails(details []string) {
	b.attach(fallbackKey{}, func(i int) any { return details[i] })
}

// FailedIn returns the workflow of SetFailure from the context of a part, or "".
func FailedIn(part context.Context) string {
	failure, _ := part.Value(divertedKey{}).(diverted)
	return failure.workflow
}

func (b *Batch) attach(key any, value func(i int) any) {
	b.messages = slices.Clone(b.messages) // the old list may be that of a snapshot
	for i, m := range b.messages {
		if v := value(i); m.Context().Value(key) != v {
			b.messages[i] = withValue(m, key, v)
		}
	}
}

// Digest implements ports.Batch.
func (b *Batch) Digest(i int) ports.Digest {
	m := b.messages[i]
	if !m.HasBytes() {
		m = m.Copy() // or it would keep the bytes beside the parsed content
	}
	content, _ := m.AsBytes() // Benthos never returns an error
	return ports.DigestOfContent(content)
}

// FailureDetails returns the error, with its values, because of which a part is in an on-error or in a later branch of a fallback.
func FailureDetails(part context.Context) (text string, failed bool) {
	if failure, isDiverted := part.Value(divertedKey{}).(diverted); isDiverted {
		return failure.details, true
	}
	text, failed = part.Value(fallbackKey{}).(string)
	return text, failed
}
