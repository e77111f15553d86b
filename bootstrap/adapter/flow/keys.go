package flow

import (
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// This file derives the keys of the writes of a message; see ports.KeyScope.

// Identity is how a receiver recognises a write.
type Identity struct {
	Format ports.FormatVersion
	Scope  ports.KeyScope
	// Exact is ports.Call.Exact.
	Exact bool
}

// keys derives the identities of the writes of one message.
type keys struct {
	format   ports.FormatVersion
	scope    ports.KeyScope
	exact    bool
	past     record.Past
	labelled bool
	// lookedUp is the Numbering.Lookup for the next split.
	lookedUp ports.Digest
	// otherProducer is set if the producer is not that of Envelope.Layout.
	otherProducer bool
}

func newKeys(id string, e *record.Envelope, format ports.FormatVersion, exact bool) keys {
	k := keys{format: format, exact: exact, past: e.Past, labelled: e.Labelled}
	for part, is := record.ParsePartID(id); is; part, is = record.ParsePartID(id) {
		id = part.Parent
	}
	if !record.IsPositional(format) {
		k.scope = ports.KeyScope{MessageID: id, Occurrence: e.Occurrence, Edit: e.Edit}
	}
	return k
}

// identity returns that of the step with this index.
func (k keys) identity(route record.Route, index int) Identity {
	id := Identity{Format: k.format, Scope: k.scope, Exact: k.exact}
	if index < len(route.Stations) {
		id.Scope.Step = route.Stations[index].Key
	}
	if edit, passed := k.past.Passed[id.Scope.Step]; passed {
		id.Scope.Edit, id.Exact = edit, false
	}
	return id
}

// naming returns the Naming of the last of these services.
func (k keys) naming(route record.Route, services []Service) payload.Naming {
	if k.scope.IsZero() || !slices.ContainsFunc(services, varies) {
		last := len(services) - 1
		naming := payload.Naming{ByContent: !k.scope.IsZero(), Labels: k.labels(&services[last]), Splits: route.Stations[last].Key == k.past.SplitAt}
		if naming.Labels == payload.EntryLabels {
			naming.UsedLater = services[last].UsedLater
		}
		return naming
	}
	basis := []string{k.scope.Edit}
	for _, s := range services {
		if !s.writes() { // the address of a server may be corrected
			basis = append(basis, s.Digest, s.Logic)
		}
	}
	return payload.Naming{Basis: ports.DigestOf(basis...).String()}
}

func (k keys) labels(s *Service) payload.Labels {
	switch {
	case !k.labelled || k.scope.IsZero():
		return payload.NoLabels
	case s.LabelsParts:
		return payload.AllLabels
	}
	return payload.EntryLabels
}

func varies(s Service) bool { return s.Varies }
