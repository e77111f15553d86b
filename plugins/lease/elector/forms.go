package elector

import (
	"maps"
	"time"

	"github.com/understudy-ha/understudy/plugins/lease"
)

// formsMemory is how long a silent peer still limits the format version: it may return with its old software.
const formsMemory = time.Hour

// peerForms maps each peer's id to the newest format version that it supports. Unlike the directory, it keeps nodes that have left.
type peerForms map[string]announcedForms

type announcedForms struct {
	forms uint32
	at    time.Duration
}

// update records a peer's format version. A node whose host has not reported yet announces none.
func (f peerForms) update(m member, at time.Duration) {
	if m.Forms > 0 {
		f[m.Node] = announcedForms{forms: m.Forms, at: at}
	}
}

// formatsLocked returns the nodes that limit the format version, including this one. After a start, the role's key stands for each peer
// that has not announced its format yet.
func (c *campaign) formatsLocked() lease.Formats {
	formats, now := lease.Formats{}, c.clock()
	if now-c.began < formsMemory {
		maps.Copy(formats, c.machine.Formats())
	}
	for id, peer := range c.forms {
		if now-peer.at < formsMemory {
			formats[id] = peer.forms
		} else {
			delete(formats, id)
		}
	}
	for _, id := range c.machine.Roster().Removed {
		if _, mayLead := c.peers[id]; !mayLead {
			delete(formats, id)
		}
	}
	formats[c.node] = c.host.report.Forms
	maps.DeleteFunc(formats, func(_ string, forms uint32) bool { return forms == 0 }) // its host has not reported
	return formats
}

// commonFormatLocked returns the newest format version that all nodes support.
func (c *campaign) commonFormatLocked() uint32 {
	common := c.host.report.Forms
	for _, forms := range c.formatsLocked() {
		common = min(common, forms)
	}
	return common
}
