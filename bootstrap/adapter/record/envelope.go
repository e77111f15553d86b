package record

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Envelope is what the engine records with the payload of a message, in the mirror and in the failed-message store. No service can change it.
type Envelope struct {
	// Route is the Route that the recorded step belongs to.
	Route string `json:"route,omitempty"`
	// Writers are the steps that sent keys to a receiver when the workflow received the message.
	Writers []ports.Writer `json:"writers,omitempty"`
	// Layout is the ports.Inspection.Layout of the producer at that time, if it removed duplicates. Only that producer may get the message
	// without a record.
	Layout string `json:"layout,omitempty"`
	// NotedSends is that of the workflow at that time, unless an earlier delivery may have written without a SendsNote.
	NotedSends string `json:"notedSends,omitempty"`
	// Occurrence distinguishes messages with the same id, and Edit the versions that operators have made of one. Both are in its keys.
	Occurrence string `json:"occurrence,omitempty"`
	Edit       string `json:"edit,omitempty"`
	// FirstOccurrence is the Occurrence before a retry with --resend has changed it, or nil.
	FirstOccurrence *string `json:"firstOccurrence,omitempty"`
	// Labelled is set if the names of its parts include payload.Labels. It is decided at reception, so an upgrade changes no key.
	Labelled bool `json:"labelled,omitempty"`
	// NamedByContent is set if its parts are never named by their places after a lookup, and if the pieces inside a step have keys of their
	// own. It is decided at reception too.
	NamedByContent bool `json:"namedByContent,omitempty"`
	// ResendAfter is the earliest step after which a stored message had the content that it has now; nil if that is its own step.
	ResendAfter *string `json:"resendAfter,omitempty"`
	Choices     Choices `json:"choices,omitzero"`
	// IsInput is set for a split-off part that is as its failed step got it. Versions up to 0.6.0 also split off the pieces of a nested step.
	IsInput bool `json:"isInput,omitempty"`
	// EditedAfter is the last service that had finished before that edit.
	EditedAfter string `json:"editedAfter,omitempty"`
	// Stored has the digests that the parts had when the message was stored. They reveal an edit.
	Stored []ports.Digest `json:"stored,omitempty"`
	// Requests has the digests by which package recent compares a request without an id.
	Requests []ports.Digest `json:"requests,omitempty"`
	// EqualsRecent is set for a request without an id that equals a recent one. All its writes are marked, although none is in doubt.
	EqualsRecent bool `json:"equalsRecent,omitempty"`
	// Fault is the text of a Delivery.Fault that no source would report again.
	Fault string `json:"fault,omitempty"`
	// Trace is the trace context of the sender.
	Trace component.TraceContext `json:"trace,omitzero"`
	// Tracked has the ports.ErasureHash of the first business keys. A service may remove them from the content, and a failed message may
	// outlive its history.
	Tracked []uint64 `json:"tracked,omitempty"`
	// MayQuoteCredential is set if a service may have copied a credential of the sender into the content or into other metadata.
	MayQuoteCredential bool `json:"mayQuoteCredential,omitempty"`
	// Revision identifies the copy of the failed message from which a retry has made the payload.
	Revision Revision `json:"revision,omitzero"`
	// OriginalAt is the step at which the message was stored as it was received. The payload then contains that original.
	OriginalAt string `json:"originalAt,omitempty"`
	// HasOriginal is set if the payload of an unfinished message contains the original, in case it fails on another master. A
	// frozen message keeps it in the store too.
	HasOriginal bool `json:"hasOriginal,omitempty"`
	// Uncaught has the parts that are on their way from a failure to a handler.
	Uncaught map[ports.PartName]Uncaught `json:"uncaught,omitempty"`
	// Part is the PartKey that a split-off part had in its parent. Versions up to 0.4.0 do not record it.
	Part ports.Digest `json:"part,omitempty"`
	// Lacks has the numbers of the steps whose split-off parts are not in the payload, although it is from before those steps.
	Lacks []int `json:"lacks,omitempty"`
	// Ticket is the place of the message in a workflow with order-by.
	Ticket Ticket `json:"ticket,omitzero"`
	Past
}

// Uncaught is a part that a service has failed and passed on. It skips all steps but handlers. If none of those removes the error, it is
// stored as that service got it, because no retry of a later step could succeed.
type Uncaught struct {
	// Service is the Station.Name of that service, and Reason the beginning of the error.
	Service string `json:"service"`
	Reason  string `json:"reason"`
	// Given is the encoded part, with the credentials that the service reads. So only the mirror may have it.
	Given []byte `json:"given"`
	// Merged is set if the service has made the part of several. Such a part has neither Service nor Given.
	Merged bool `json:"merged,omitempty"`
}

// WithoutUncaught returns the envelope without Uncaught.
func (e Envelope) WithoutUncaught() Envelope {
	e.Uncaught = nil
	return e
}

// StepBefore returns the last finished service of a message that is about to pass the one with a Station.Name.
func (e Envelope) StepBefore(name string) (step string, found bool) {
	route, _ := ParseRoute(e.Route) // a damaged one has no such service
	for _, s := range route.Stations {
		if s.Name == name {
			return step, true
		}
		step = s.ID
	}
	return "", false
}

// Revision orders the copies of a failed message. Versions up to 0.4.0 ignore it, and do not pass it on.
type Revision struct {
	// Edited identifies the last edit by its time, in Unix nanoseconds. Attempts counts the failures.
	Edited   int64 `json:"edited,omitempty"`
	Attempts int   `json:"attempts,omitempty"`
}

// Past is what the earlier attempts of a message have done. A retry that begins before those steps needs it to find the same keys.
type Past struct {
	// Passed has the Edit with which the message first passed a service, by Station.Key. The service has had its effect, so no later edit
	// changes its key.
	Passed map[string]string `json:"passed,omitempty"`
	// SplitAt is the Station.Key of the service that has split the undivided message.
	SplitAt string `json:"splitAt,omitempty"`
	// SentNumbering is set if the message had to start over although a receiver may have its parts.
	SentNumbering Numbering `json:"sentNumbering,omitzero"`
	Written       Written   `json:"written,omitempty"`
	Frozen        Frozen    `json:"frozen,omitempty"`
}

// Numbering describes a split after a lookup, in the encoding of version 0.6.0.
type Numbering struct {
	// At is the Station.Name of a service, or "" if there was no such split.
	At string `json:"at"`
	// Unnamed is set if the parts have unequal content. They are then ambiguous only if they differ in metadata that their keys lack.
	Unnamed  bool `json:"unnamed,omitempty"`
	Metadata struct {
		Differing ports.Digest `json:"differing,omitempty"`
	} `json:"metadata,omitzero"`
}

// IsAmbiguous reports whether a new part could get the key of one that a receiver has.
func (n Numbering) IsAmbiguous() bool { return n.At != "" && (!n.Unnamed || n.Metadata.Differing != 0) }

// With adds what only a later attempt has done.
func (p Past) With(later Past) Past {
	passed := map[string]string{}
	maps.Copy(passed, later.Passed)
	maps.Copy(passed, p.Passed)
	return Past{
		Passed: passed, SplitAt: cmp.Or(p.SplitAt, later.SplitAt), SentNumbering: cmp.Or(p.SentNumbering, later.SentNumbering),
		Written: p.Written.Merge(later.Written), Frozen: max(p.Frozen, later.Frozen),
	}
}

// PastAfter returns the Past of the message if its attempt ends after this service of its route.
func (e Envelope) PastAfter(step string) Past {
	route, _ := ParseRoute(e.Route) // a retry reports both errors
	done, _ := route.After(step)
	passed := map[string]string{}
	for _, s := range route.Stations[:done] {
		passed[s.Key] = e.Edit
	}
	return e.With(Past{Passed: passed})
}

// ApplyEdit reports whether the digests of the parts differ from those that were stored after a step. If so, it gives the message a new
// Edit, and the changed parts new names.
func (e *Envelope) ApplyEdit(step string, stored, now []ports.Digest, names []ports.PartName) bool {
	if slices.Equal(now, stored) {
		return false
	}
	e.Edit, e.EditedAfter = ports.DigestOf(e.Edit, Combine(now).String()).String(), step
	e.SentNumbering, e.Choices.Directives = Numbering{}, nil // these belong to the keys before the edit
	for i, name := range names {
		changed := i >= len(stored) || now[i] != stored[i]
		if changed && name != 0 {
			names[i] = ports.DigestOf(name.String(), now[i].String())
		}
	}
	return true
}

// Combine returns one digest for several.
func Combine(digests []ports.Digest) ports.Digest {
	if len(digests) == 1 {
		return digests[0]
	}
	var all ports.Digest
	for _, d := range digests {
		all = ports.DigestOf(all.String(), d.String())
	}
	return all
}

// ParseEnvelope is the inverse of Envelope.Encode. Versions up to 0.3.0 record none.
func ParseEnvelope(data []byte) (e Envelope, err error) {
	if len(data) > 0 && json.Unmarshal(data, &e) != nil {
		return e, errors.New("the envelope of the message is damaged, so its keys are not known")
	}
	return e, nil
}

// RequestsOf returns the Envelope.Requests of an encoded message. It parses only envelopes that have some.
func RequestsOf(codec ports.Codec, payload []byte) []ports.Digest {
	data := codec.Envelope(payload)
	if !bytes.Contains(data, []byte(`"requests":`)) {
		return nil
	}
	e, _ := ParseEnvelope(data) // damage is reported when the message is loaded
	return e.Requests
}

// Encode returns the envelope as it is recorded.
func (e Envelope) Encode() []byte {
	data, _ := json.Marshal(e) // it has only strings and numbers
	return data
}
