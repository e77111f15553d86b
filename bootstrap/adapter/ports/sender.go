package ports

import (
	"errors"
	"maps"
	"slices"
	"strconv"
)

// ErrOtherSender is the failure of a delivery that has the id and the content of another sender's message. It was not processed.
var ErrOtherSender = errors.New("the id belongs to a message of another sender")

// Sender identifies the sender of a request. No service runs for a repeat, so this takes the place of the login that a service checks.
// The digests have no salt, and must not be stored as they are.
type Sender struct {
	// Login covers everything that the workflow may take for a login. Only a repeat with the same Login gets the first reply.
	Login Digest
	// Account covers the part of that which a sender does not change between attempts. A repeat with another Account is refused.
	Account Digest
	// Rule stands for the choice of the values in Account. Accounts can be compared only if their rules are equal.
	Rule Digest
	// Anonymous is set if the request has no login and the workflow reads no metadata, so that all senders are alike.
	Anonymous bool
}

// These members of Inspection.Names are not names of metadata.
const (
	// SomeMetadata is set if a component reads metadata at all.
	SomeMetadata = "SOME"
	// AnyMetadata is set if it may also read metadata that its configuration does not name.
	AnyMetadata = "ANY"
)

// Reading describes how a workflow uses a request.
type Reading struct {
	// Names is the union of the Inspection.Names of its steps.
	Names map[string]bool
	// Replies is set if a step or an on-error may reply to the sender.
	Replies bool
	// Digest covers the other fields.
	Digest Digest
}

// NewReading returns a Reading with its Digest.
func NewReading(names map[string]bool, replies bool) Reading {
	texts := append(slices.Sorted(maps.Keys(names)), strconv.FormatBool(replies))
	return Reading{Names: names, Replies: replies, Digest: DigestOf(texts...)}
}
