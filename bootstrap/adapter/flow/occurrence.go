package flow

import (
	"encoding/json"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// This file decides whether a delivery is a new message, or another attempt of one that went back to its source.

// Return is the record of a message that has left the mirror unfinished although it may have had an effect. It gives the next delivery of
// the id the same keys, and the mark. Other versions read it.
type Return struct {
	Format ports.FormatVersion `json:"format"`
	// Digest is Delivery.Digest.
	Digest string `json:"digest,omitempty"`
	// Occurrence, Route, Layout and SplitAt are those of the Envelope.
	Occurrence string `json:"occurrence,omitempty"`
	Route      string `json:"route,omitempty"`
	Layout     string `json:"layout,omitempty"`
	SplitAt    string `json:"splitAt,omitempty"`
	// Whole and Unanswered are those of ports.Writes.
	Whole      ports.WriteState `json:"exposure,omitempty"`
	Unanswered bool             `json:"inDoubt,omitempty"`
	// Unreached is the number of services at the end of Route that no attempt has called.
	Unreached int `json:"unreached,omitempty"`
	// Refused is set if every attempt has ended in a refusal, so that the sender may correct the message.
	Refused bool `json:"refused,omitempty"`
}

// String returns the record as the mirror keeps it.
func (r *Return) String() string {
	text, _ := json.Marshal(r) // it has only strings and numbers
	return string(text)
}

// ParseReturn is the inverse of String, and returns nil for "". A damaged record still marks its message.
func ParseReturn(text string) *Return {
	if text == "" {
		return nil
	}
	r := &Return{}
	if json.Unmarshal([]byte(text), r) != nil {
		return &Return{Format: component.FormatNewest, Whole: ports.MaybeSent}
	}
	return r
}

// Excludes reports whether the id is taken for content with this digest, because a receiver may have other content under it. r may be nil.
func (r *Return) Excludes(digest string) bool {
	return r != nil && !r.Refused && Differ(r.Digest, digest)
}

// inherit applies the record of the earlier attempts to a message with this envelope.
func (m *Message) inherit(earlier *Return, e *Envelope) {
	m.origin.earlier = earlier
	reached := ports.AllServices
	if earlier.Unreached > 0 && earlier.Route == m.policy.Route.text && earlier.Format >= component.FormatReplies && !m.policy.AllNodes {
		reached = len(m.policy.Services) - earlier.Unreached
	}
	m.merge(ports.Writes{Whole: earlier.Whole, Unanswered: earlier.Unanswered, Services: reached})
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
	Earlier *Return
}

// Identify returns the Format, the Envelope and Exact of a delivery.
func (p *Policy) Identify(r *Reception, facts Facts) Content {
	c := Content{Format: facts.Format, Earlier: r.Earlier, Envelope: Envelope{Route: p.Route.String(), Writers: slices.Concat(p.Writers...)}}
	e := &c.Envelope
	if facts.Idempotent {
		e.Layout = p.Layout
	}
	repeat := r.Earlier != nil && !Differ(r.Earlier.Digest, r.Digest)
	if repeat {
		c.Format = min(c.Format, r.Earlier.Format) // the last node may have been upgraded since a receiver got the old keys
	}
	if c.Format < component.FormatKeys || r.Generated {
		return c
	}
	switch {
	case repeat && r.Earlier.Occurrence != "": // even if its sender has put a new time into it
		e.Occurrence = r.Earlier.Occurrence
	case r.Digest == "", r.Amendable, r.Digest == ports.AnyContent && !facts.Unmirrored: // only a mirror can tell a repeat from a reused id
		e.Occurrence = ports.DigestOf(r.Cluster, r.Content().String()).String()
	default:
		e.Occurrence = ports.DigestOf(r.Cluster, r.Digest).String()
	}
	if repeat && r.Earlier.Route != "" {
		route, _, _ := p.Locate(Bookmark{Route: r.Earlier.Route, Failed: true}) // any route can be begun
		e.Route, e.SplitAt = route.String(), r.Earlier.SplitAt
	} else if r.HasSplits {
		e.Route = p.Route.Unrelated(e.Occurrence).String()
	}
	c.Exact = r.Chosen && !repeat && !facts.Unmirrored && !r.Redelivered
	return c
}
