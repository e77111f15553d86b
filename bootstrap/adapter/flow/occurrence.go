package flow

import (
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// This file decides whether a delivery is a new message, or another attempt of one that went back to its source.

// inherit applies the record of the earlier attempts to a message with this envelope.
func (m *Message) inherit(earlier *record.Return, e *record.Envelope) {
	m.origin.earlier = earlier
	writes := earlier.Writes(m.policy.Route.String(), len(m.policy.Services))
	if m.policy.AllNodes { // another node may have got further
		writes.Services = ports.AllServices
	}
	m.merge(writes)
	if earlier.Whole > ports.NotSent && (earlier.Occurrence != e.Occurrence || earlier.Layout != e.Layout) { // no receiver recognises the key
		m.expose(ports.MaybeSent)
	}
}

// rememberReturn completes and emits the effect, unless no attempt has had an effect.
func (m *Message) rememberReturn(e RememberReturned) {
	earlier := m.origin.earlier
	if m.writes.Whole == ports.NotSent && !m.at.affected && earlier == nil {
		return
	}
	e.Format, e.Digest, e.Whole, e.Unanswered = m.keys.format, m.entry.receipt.Digest(), m.writes.Whole, m.writes.Unanswered
	e.Refused = e.Refused && !e.Unanswered && (earlier == nil || earlier.Refused)
	e.SentNumbering = freezing{m}.sentNumbering()
	m.emit(e)
}

// Reception is what the keys of a delivery depend on.
type Reception struct {
	// Digest, Amendable and Redelivered are those of the Delivery. Content returns the digest of its parts.
	Digest                 string
	Amendable, Redelivered bool
	Content                func() ports.Digest
	// Generated is set if the id is a UUID, and Chosen if a sender or a message-id has chosen it.
	Generated, Chosen bool
	// HasSplits is set if parts were split off a message with this id.
	HasSplits bool
	Cluster   string
	// Earlier is nil unless the id was returned before.
	Earlier *record.Return
}

// Basis is what the keys of a delivery are derived from.
type Basis struct {
	Format   ports.FormatVersion
	Envelope record.Envelope
	// Exact is set if the message has an id from its sender, and is new here.
	Exact bool
}

// Identify returns the basis of the keys of a delivery.
func (p *Policy) Identify(r *Reception, facts Facts) Basis {
	b := Basis{Format: facts.Format, Envelope: record.Envelope{Route: p.Route.String(), Writers: slices.Concat(p.Writers...)}}
	e := &b.Envelope
	if facts.Idempotent {
		e.Layout = p.Layout
	}
	if e.NotedSends = p.NotedSends; r.Earlier != nil {
		e.NotedSends = r.Earlier.NotedSends
	}
	repeat := r.Earlier != nil && !record.Differ(r.Earlier.Digest, r.Digest)
	e.Labelled = slices.ContainsFunc(p.Services, affects)
	e.NamedByContent = len(p.Services) > 0
	if repeat {
		e.NamedByContent = r.Earlier.NamedByContent
		e.Labelled, e.SentNumbering = r.Earlier.Labelled, r.Earlier.SentNumbering
		b.Format = min(b.Format, r.Earlier.Format) // a receiver may have got its keys before an upgrade
	}
	if record.IsPositional(b.Format) || r.Generated {
		return b
	}
	switch {
	case repeat && r.Earlier.Occurrence != "": // even if its sender has put a new time into it
		e.Occurrence = r.Earlier.Occurrence
	case r.Digest == "", r.Amendable, r.Digest == ports.AnyContent && !facts.Unmirrored: // only a mirror can tell a repeat from a reused id
		e.Occurrence = occurrenceOfContent(r.Cluster, r.Content())
	default:
		e.Occurrence = ports.DigestOf(r.Cluster, r.Digest).String()
	}
	if repeat && r.Earlier.Route != "" {
		route, _, _ := p.Locate(Bookmark{Route: r.Earlier.Route, Failed: true}) // any route can be begun
		e.Route, e.SplitAt = route.String(), r.Earlier.SplitAt
	} else if r.HasSplits {
		e.Route = p.Route.Unrelated(e.Occurrence).String()
	}
	b.Exact = r.Chosen && !repeat && !facts.Unmirrored && !r.Redelivered
	return b
}

func occurrenceOfContent(cluster string, content ports.Digest) string {
	return ports.DigestOf(cluster, content.String()).String()
}
