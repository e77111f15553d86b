package elector

import "time"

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

// common returns the newest format version that all nodes support. own is that of this node.
func (f peerForms) common(own uint32, now time.Duration) uint32 {
	for _, peer := range f {
		if now-peer.at < formsMemory {
			own = min(own, peer.forms)
		}
	}
	return own
}
