package bridge

import (
	"strconv"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/files/filename"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// This file records in ports.Call.Claims which names a step has given to its parts. A name that contains the position of
// a part can fall to another part when the message is filtered or split again.

// anyPart is the row with the claims of all parts. It is the lowest, so that the limit of the table never omits it.
const anyPart ports.Digest = 0

// The facts about a name. Their digests are stored.
const claimed, contested = "claimed", "contested"

// KeepsClaims reports whether the message has a table, which the other methods need.
func (h *host) KeepsClaims() bool { return ports.CallOf(h.ctx).Claims != nil }

// ClaimsLast reports whether the claims of earlier attempts are certainly included.
func (h *host) ClaimsLast() bool { return ports.CallOf(h.ctx).Writes.Parts != nil }

// Claim records that a part is about to be written under a name.
func (h *host) Claim(part *component.Message, name string) {
	table := ports.CallOf(h.ctx).Claims
	if h.nameOf(part) == 0 && table.Len() == 0 || h.HasClaimed(part, name) { // an undivided message needs no record
		return
	}
	record := func(fact string) {
		table.Raise(anyPart, h.column(fact, name), ports.Accepted)
		table.Raise(h.row(part), h.column(fact, name), ports.Accepted) // a part that is split off gets only its own row
	}
	if h.isRecorded(anyPart, claimed, name) {
		record(contested)
	}
	if table.Len() < ports.MaxRecordedParts-1 { // a full table would record no writes
		record(claimed)
	}
}

// HasClaimed reports whether a part has had a name in any attempt.
func (h *host) HasClaimed(part *component.Message, name string) bool {
	return h.isRecorded(h.row(part), claimed, name)
}

// IsContested reports whether another part has claimed the name of a part too.
func (h *host) IsContested(part *component.Message, name string) bool {
	return h.isRecorded(anyPart, contested, name) || h.isRecorded(h.row(part), contested, name)
}

// Take is ports.Owners.Take. It needs no table.
func (h *host) Take(name, path string) string { return ports.CallOf(h.ctx).Owners.Take(name, path) }

func (h *host) isRecorded(row ports.Digest, fact, name string) bool {
	table := ports.CallOf(h.ctx).Claims
	return table.Len() > 0 && table.State(row, h.column(fact, name)) == ports.Accepted
}

func (h *host) row(part *component.Message) ports.Digest {
	return ports.CallOf(h.ctx).Claims.Named(h.nameOf(part))
}

// nameOf identifies a part. Before component.FormatKeys it has only the position in its id.
func (h *host) nameOf(part *component.Message) ports.PartName {
	if h.Format() < component.FormatKeys {
		return ports.DigestOf(strconv.Itoa(filename.PositionAtService(part.ID)))
	}
	return message.NameOf(h.messages[part.Origin])
}

func (h *host) column(fact, name string) ports.Digest {
	call := ports.CallOf(h.ctx)
	return ports.DigestOf(fact, call.Claims.Occurrence, call.Attempt.Scope.Step, name)
}
