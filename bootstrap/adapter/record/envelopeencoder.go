package record

import (
	"bytes"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/understudy-ha/understudy/plugins/component"
)

// EnvelopeEncoder encodes the envelopes of one workflow. Most of them differ only in their occurrence, so it keeps the encoding of the rest.
// The zero value is ready, and safe for concurrent use.
type EnvelopeEncoder struct {
	// The latest templates for envelopes without and with HasOriginal. A message with a service has one of each.
	received, result atomic.Pointer[envelopeTemplate]
}

// envelopeTemplate is the encoding of an envelope before and after its occurrence.
type envelopeTemplate struct {
	of            Envelope
	before, after []byte
}

// Encode returns the same as Envelope.Encode.
func (c *EnvelopeEncoder) Encode(e *Envelope) []byte {
	if !e.isUsual() {
		return e.Encode()
	}
	latest := &c.received
	if e.HasOriginal {
		latest = &c.result
	}
	t := latest.Load()
	if t == nil || !t.fits(e) {
		t = newEnvelopeTemplate(e)
		latest.Store(t)
	}
	encoded := make([]byte, 0, len(t.before)+len(e.Occurrence)+len(t.after))
	return append(append(append(encoded, t.before...), e.Occurrence...), t.after...)
}

// isUsual reports whether the envelope has an occurrence that JSON does not escape, and otherwise only fields that fits compares.
// TestEnvelopeEncoderKnowsEveryField fails for a field that neither has.
func (e *Envelope) isUsual() bool {
	needsEscape := strings.ContainsFunc(e.Occurrence, func(r rune) bool { return (r < '0' || r > '9') && (r < 'a' || r > 'f') })
	hasOwnOrigin := e.Requests != nil || e.EqualsRecent || e.Fault != "" || e.Trace != component.TraceContext{} || e.Ticket != Ticket{}
	hasOwnContent := e.Tracked != nil || e.MayQuoteCredential || e.Uncaught != nil
	isSplit := e.IsInput || e.Part != 0 || e.Lacks != nil
	wasStored := e.Stored != nil || e.Revision != Revision{} || e.OriginalAt != "" || e.ResendAfter != nil
	wasEdited := e.Edit != "" || e.EditedAfter != "" || e.FirstOccurrence != nil
	hasChoices := e.Choices.Count != 0 || e.Choices.Restarts != 0 || e.Choices.Earlier != nil || e.Choices.Directives != nil
	hasPast := e.Passed != nil || e.SplitAt != "" || e.SentNumbering != Numbering{} || e.Written != nil || e.Frozen != NotFrozen
	return !needsEscape && !hasOwnOrigin && !hasOwnContent && !isSplit && !wasStored && !wasEdited && !hasChoices && !hasPast
}

func (t *envelopeTemplate) fits(e *Envelope) bool {
	sameWorkflow := e.Route == t.of.Route && slices.Equal(e.Writers, t.of.Writers) && e.Layout == t.of.Layout && e.NotedSends == t.of.NotedSends
	sameNaming := e.Labelled == t.of.Labelled && e.NamedByContent == t.of.NamedByContent
	return sameWorkflow && sameNaming && len(e.Occurrence) == len(t.of.Occurrence)
}

func newEnvelopeTemplate(e *Envelope) *envelopeTemplate {
	t := &envelopeTemplate{of: *e, before: e.Encode()}
	t.of.Writers = slices.Clone(e.Writers)
	if e.Occurrence != "" {
		const key = `"occurrence":"` // inside a string, its quotes would be escaped
		at := bytes.Index(t.before, []byte(key)) + len(key)
		t.before, t.after = t.before[:at], t.before[at+len(e.Occurrence):]
	}
	return t
}
