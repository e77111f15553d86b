package worker

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// This file keeps the state of a message that an operator's retry begins with. The earlier that is, the more a deployment can correct.

// carried returns the original that goes into the snapshot of a flow.Save, or nil.
func (t *task) carried(r flow.Save) []byte {
	c, original := &t.content, t.content.original.encoded
	wanted := !t.loop.Workflow.Config.Legacy.RetriesAtFailedStep && r.Share
	if !wanted || c.forOnError != nil && !bytes.Equal(c.forOnError, original) {
		return nil
	}
	// A service that deletes all metadata leaves nothing for dropUnread to find.
	if c.forOnError == nil && c.batches[0].Meta(metaCredentials) == "" && bytes.Contains(original, []byte(metaCredentials)) {
		return nil
	}
	return original
}

// partOriginals is a message before the flow.Service.PerPart services that it has passed last.
type partOriginals struct {
	snapshot
	step, route string
	// byName is filled when the first part fails.
	byName map[ports.PartName]ports.Batch
}

// originalOf returns a part as the partOriginals have it, or nil.
func (c *content) originalOf(name ports.PartName) ports.Batch {
	o := &c.partOriginals
	if name == 0 || o.none() || o.route != c.envelope.Route {
		return nil
	}
	if o.byName == nil {
		o.byName = map[ports.PartName]ports.Batch{}
		batches, _ := c.decode(o.snapshot) // without them the part continues at its step
		for _, b := range batches {
			for i := range b.Parts() {
				o.byName[b.Name(i)] = b.Part(i)
			}
		}
	}
	return o.byName[name]
}

// allParts is the key in record.Envelope.Uncaught of a message with several parts, as it was before any of them had an error.
const allParts = ^ports.PartName(0)

// firstUncaught returns the last state of the saved message that had no errors, if it has any now.
func (c *content) firstUncaught() (u record.Uncaught, found bool) {
	if u, found = c.envelope.Uncaught[allParts]; !found {
		saved, _ := c.savedBatches() // then there is no such state
		if names := namesOf(saved...); len(names) == 1 {
			u, found = c.envelope.Uncaught[names[0]]
		}
	}
	return u, found
}

// trackUncaught describes the failed parts of a draft. passes says that those which this service has failed continue.
func (c *content) trackUncaught(service string, passes bool) {
	d, failedAt := &c.draft, map[string]string{}
	for _, u := range c.envelope.Uncaught {
		if other, found := failedAt[u.Reason]; found && other != u.Service {
			u.Service = ""
		}
		failedAt[u.Reason] = u.Service
	}
	c.uncaught = map[ports.PartName]record.Uncaught{}
	for i, f := range d.Failed {
		name, reason := d.Names[f.Number-1], fmt.Sprintf("%.100s", f.Err.Error())
		if u, found := c.envelope.Uncaught[name]; found && !f.Merged && (passes || u.Reason == reason) {
			u.Reason, d.Failed[i].Merged = reason, u.Merged
			c.uncaught[name] = u
			continue
		}
		u, given := record.Uncaught{Service: service, Reason: reason}, c.failedPart(f.Number)
		if f.Merged {
			c.uncaught[name] = record.Uncaught{Reason: reason, Merged: true}
			continue
		}
		if given.Err() != nil { // a handler has made this piece of an uncaught part
			u.Service = failedAt[reason]
			given.ClearErr()
		} else if !passes {
			continue
		}
		if name != 0 || d.Parts == 1 {
			c.addUncaught(name, u, given)
		}
	}
	if passes && len(c.uncaught) > 0 && (d.Parts > 1 || d.HasMergedFailure()) {
		c.trackAllParts(service)
	}
}

func (c *content) trackAllParts(service string) {
	if u, found := c.firstUncaught(); found {
		c.uncaught[allParts] = u
	} else {
		c.addUncaught(allParts, record.Uncaught{Service: service}, c.draft.given...)
	}
}

func (c *content) addUncaught(name ports.PartName, u record.Uncaught, given ...ports.Batch) {
	u.Given, _ = c.term.Codec.Marshal(given, c.format) // without it, a retry continues at the failed step
	c.uncaught[name] = u
}

// beforeUncaught returns the message before its first uncaught error, unless a producer that takes such errors has failed for another reason.
func (t *task) beforeUncaught(r *flow.Store) (batches []ports.Batch, step string) {
	w, c := t.loop.Workflow, &t.content
	rewinds := !w.Config.Legacy.RetriesAtFailedStep && r.Failed.ErrorStep != w.Policy.Producer
	for name, u := range c.envelope.Uncaught {
		rewinds = rewinds || name != allParts && strings.Contains(r.Reason, u.Reason)
	}
	u, _ := c.firstUncaught()
	step, found := c.envelope.StepBefore(u.Service)
	if found && rewinds {
		batches, _ = c.decode(snapshot{encoded: u.Given}) // see addUncaught
	}
	return batches, step
}

// retryPoint returns what the store gets of a message, and the last service that this has passed. It adapts the envelope to that.
func (t *task) retryPoint(r *flow.Store, e *record.Envelope) (from snapshot, step string) {
	c := &t.content
	switch {
	case r.AfterServices:
	case !c.original.none():
		return c.original, ""
	case t.retry != nil && t.retry.Order.Stored:
		return snapshot{encoded: t.record.Payload}, t.record.Step
	case len(c.envelope.Uncaught) > 0:
		from.batches, step = t.beforeUncaught(r)
	case t.parent != nil:
		if part := t.parent.content.originalOf(c.batches[0].Name(0)); part != nil && part.Err() == nil {
			from.batches, step = []ports.Batch{part}, t.parent.content.partOriginals.step
		}
	}
	if from.none() {
		if from.batches, step = t.beforeLastMappings(), c.partOriginals.step; from.none() {
			return c.saved, c.step
		}
		*e = t.message.Rewound(*e, c.partOriginals.route, step)
	}
	for _, b := range from.batches {
		b.SetMeta(ports.MetaMessageID, t.id)
		if first := c.batches[0].Meta(record.MetaFirstAttempt); first != "" {
			b.SetMeta(record.MetaFirstAttempt, first)
		}
	}
	return from, step
}

// mirrorRetryPoint lets a retry on another master begin where the stored message does. The commit of the hold covers that. If the mirror
// does not take it, such a retry continues after the last service.
func (t *task) mirrorRetryPoint(f *ports.Failed) {
	term, c, op := t.loop.term, &t.content, ports.Stepped(t.id, f.Step, f.Payload)
	if f.Step == "" { // no change leads an entry back to the start, so its payload gets the original
		original, err := term.Codec.WithoutCredentials(f.Payload)
		if len(c.envelope.Uncaught) > 0 { // the failed service has yet to read them, and the entry has lost them since
			original = f.Payload
		}
		if c.saved.encoded == nil || err != nil || c.forOnError != nil && !bytes.Equal(original, f.Payload) {
			return
		}
		e := c.envelope
		e.OriginalAt = c.step
		op = ports.Stepped(t.id, c.step, c.complete(slices.Clip(c.saved.encoded[:len(c.saved.encoded)-c.saved.appended]), original, e.Encode()))
	}
	if (term.MaxMirrored == 0 || int64(len(op.Payload)) <= term.MaxMirrored) && !bytes.Equal(op.Payload, c.saved.encoded) {
		t.deferred = append(t.deferred, op)
	}
}
