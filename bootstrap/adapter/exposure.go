package adapter

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strings"
)

// This file limits what passes between an outside sender and the rest of the system: the sender gets no internal error text, and its
// credentials travel no further than the last step that reads them.

// Inspector is a Factory that can tell what a component works with. It is found by assertion.
type Inspector interface {
	Inspect(spec Spec) Inspection
}

// Inspection is what the configuration of a component shows.
type Inspection struct {
	// SelfContained is set if the component works on the message alone, without a server, a database, a cache or a program.
	SelfContained bool
	// Names has, in lower case, every name by which the component may read metadata. For a consumer they are those that its answer reads.
	Names map[string]bool
}

// CredentialCarrier is a Batch whose metadata may contain credentials of its sender. It is found by assertion.
type CredentialCarrier interface {
	// DropCredentials removes all but those with these lower-case names, and reports whether it has removed any.
	DropCredentials(except map[string]bool) bool
}

// CredentialCodec is a Codec of such batches. It is found by assertion.
type CredentialCodec interface {
	// WithoutCredentials returns a payload without the credentials of its sender.
	WithoutCredentials(payload []byte) ([]byte, error)
}

// exposure is the result of inspecting a workflow. It is empty if the workflow has no sender.
type exposure struct {
	// public has the ids of the steps whose errors can contain nothing but what the sender has sent: each is self-contained, and so is every
	// step before it.
	public map[string]bool
	// readFrom[i] has the names that service i or any later step reads; its last element is for the producer. All elements include
	// readOnError, the names that the on-errors and the consumer's answer read.
	readFrom    []map[string]bool
	readOnError map[string]bool
}

func (b *builder) exposure(w *workflow) exposure {
	inspector, able := b.factory.(Inspector)
	if !able || !w.source.waits() {
		return exposure{}
	}
	x := exposure{public: map[string]bool{}, readOnError: map[string]bool{}}
	maps.Copy(x.readOnError, inspector.Inspect(w.cfg.Consumer).Names)
	for _, h := range w.errorPolicy.handlers {
		if h.producer != nil {
			maps.Copy(x.readOnError, inspector.Inspect(h.spec).Names)
		}
	}
	var steps []Spec
	for _, s := range w.cfg.Services {
		steps = append(steps, s.Spec)
	}
	public := true
	for _, spec := range append(steps, w.cfg.Producer) {
		found := inspector.Inspect(spec)
		public = public && found.SelfContained
		x.public[spec.ID] = public
		x.readFrom = append(x.readFrom, maps.Clone(x.readOnError))
		for _, names := range x.readFrom {
			maps.Copy(names, found.Names)
		}
	}
	return x
}

// dropUnread removes the credentials that no step from this index on reads, and reports whether there were any.
func (x *exposure) dropUnread(step int, batches ...Batch) (dropped bool) {
	if x.readFrom == nil {
		return false
	}
	for _, b := range batches {
		dropped = dropCredentials(b, x.readFrom[step]) || dropped
	}
	return dropped
}

// dropCheckedCredentials is called after a service, before its result is saved. The store keeps no credentials, so an operator's retry can
// no longer begin before the step that has checked them.
func (l *loop) dropCheckedCredentials(m *message) {
	if l.workflow.exposure.dropUnread(m.next+1, m.batches...) {
		m.original = snapshot{}
	}
}

func dropCredentials(b Batch, except map[string]bool) bool {
	carrier, is := b.(CredentialCarrier)
	return is && carrier.DropCredentials(except)
}

// storeFailed puts a message into the failed-message store, without the credentials of its sender.
func (r *run) storeFailed(ctx context.Context, f Failed) (err error) {
	if codec, is := r.adapter.codec.(CredentialCodec); is {
		if f.Payload, err = codec.WithoutCredentials(f.Payload); err != nil {
			return err
		}
	}
	return r.options.Failed.Put(ctx, f)
}

// explainedError is a content fault with a reason that its sender may see.
type explainedError struct {
	reason string
	err    error
}

func (e *explainedError) Error() string { return e.err.Error() }
func (e *explainedError) Unwrap() error { return e.err }

// ReasonForSender returns what an outside sender may be told about the failure that Delivery.Settle was given; "" if nothing.
func ReasonForSender(failure error) string {
	if explained, is := errors.AsType[*explainedError](failure); is {
		return explained.reason
	}
	return ""
}

// partError is the failure of a message of which one part has failed. number counts from 1.
type partError struct {
	number int
	err    error
}

func (e *partError) Error() string {
	return fmt.Sprintf("part %d has failed, though the others may have come to their end: %v", e.number, e.err)
}
func (e *partError) Unwrap() error { return e.err }

// maxSenderReason bounds a ReasonForSender, in characters: the mirror keeps it with the id.
const maxSenderReason = 300

// mappingPlace matches the words by which a mapping locates an error in the adapter file.
var mappingPlace = regexp.MustCompile(`failed assignment \(line \d+\): `)

// explain adds the ReasonForSender to a content fault.
func (l *loop) explain(failure error) error {
	if failure == nil || l.workflow.exposure.public == nil || !IsContent(failure) {
		return failure
	}
	var reasons []string
	if part, is := errors.AsType[*partError](failure); is {
		reasons = append(reasons, fmt.Sprintf("part %d has failed, and the other parts may have been delivered", part.number))
	}
	if step, is := errors.AsType[*stepError](failure); is && l.workflow.exposure.public[step.step] && !step.needsRewind && !step.byAgent {
		reasons = append(reasons, fmt.Sprintf("%.*s", maxSenderReason, mappingPlace.ReplaceAllString(step.err.Error(), "")))
	}
	if reasons == nil {
		return failure
	}
	return &explainedError{reason: strings.ToValidUTF8(strings.Join(reasons, ": "), "?"), err: failure}
}
