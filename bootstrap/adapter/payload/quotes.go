package payload

import (
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// This file sets record.Envelope.MayQuoteCredential. It stays set after a service has removed the copy, because a retry may begin earlier.

// assumeQuotes marks a loaded message that has credentials, unless the results of its services will be searched.
func (p *Payload) assumeQuotes() {
	if p.saved.Step == "" {
		p.Envelope.MayQuoteCredential = false
	}
	hasCredentials := func(b ports.Batch) bool { return b.Meta(MetaCredentials) != "" }
	if p.QuotesCredential == nil && slices.ContainsFunc(p.batches, hasCredentials) {
		p.Envelope.MayQuoteCredential = true
	}
}

// findQuotes searches the result of a service.
func (p *Payload) findQuotes() {
	if p.QuotesCredential != nil && !p.Envelope.MayQuoteCredential {
		p.Envelope.MayQuoteCredential = slices.ContainsFunc(p.batches, p.QuotesCredential)
	}
}
