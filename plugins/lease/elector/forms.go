package elector

import "time"

// formsMemory is how long a silent node counts when the others choose the forms of their data: it may come back with the version that it had.
const formsMemory = time.Hour

// peerForms is the forms that the other nodes understand, by their ids. A node that leaves stays in it.
type peerForms map[string]struct {
	forms uint32
	heard time.Duration
}

// update takes what a node tells. One whose host has not reported yet tells no forms.
func (u peerForms) update(m member, now time.Duration) {
	if m.Forms > 0 {
		told := u[m.Node]
		told.forms, told.heard = m.Forms, now
		u[m.Node] = told
	}
}

// common is the greatest number of forms that all nodes understand, if this one understands own.
func (u peerForms) common(own uint32, now time.Duration) uint32 {
	for _, told := range u {
		if now-told.heard < formsMemory {
			own = min(own, told.forms)
		}
	}
	return own
}
