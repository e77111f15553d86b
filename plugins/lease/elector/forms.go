package elector

import "time"

// formsMemory is how long a silent node counts when the others choose the forms of their data: it may come back with the version that it had.
const formsMemory = time.Hour

// peerForms has contract.HostReport.Forms of each other node, by its id. Unlike the directory it keeps a node that has left.
type peerForms map[string]announcedForms

type announcedForms struct {
	forms uint32
	at    time.Duration
}

// update takes a node's key. A node whose host has not reported yet announces no forms.
func (f peerForms) update(m member, at time.Duration) {
	if m.Forms > 0 {
		f[m.Node] = announcedForms{forms: m.Forms, at: at}
	}
}

// common is the greatest number of forms that all nodes understand, if this node understands own.
func (f peerForms) common(own uint32, now time.Duration) uint32 {
	for _, peer := range f {
		if now-peer.at < formsMemory {
			own = min(own, peer.forms)
		}
	}
	return own
}
