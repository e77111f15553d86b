package election

import "time"

// formsMemory is how long a silent node counts when the others choose the forms of their data: it may come back with the version that it had.
const formsMemory = time.Hour

// peerForms is what another node has told of the forms that it understands.
type peerForms struct {
	newest uint32
	// known: its host has reported since this node first heard it. Before that a node says nothing of its forms, and cannot lead.
	known bool
	// behind: it was reported to understand less than this node.
	behind bool
}

// noteForms takes what a node has just told, and reports once that it is of an older version.
func (m *Machine) noteForms(p *peer) {
	if a := &p.about; !a.CanLead && !a.GateOpen && !a.AtRest {
		return // its host has not reported yet
	}
	p.forms.newest, p.forms.known = p.about.Forms, true
	behind := p.about.Forms < m.host.Forms
	if behind && !p.forms.behind {
		m.do(Report{
			Kind: Disagreement, Peer: p.id, Subject: "version",
			Text: "it is of an older version: messages keep the forms that it understands until it is upgraded, or has been away for an hour",
		})
	}
	p.forms.behind = behind
}

// forms is the greatest number of forms that this node and all others understand.
func (m *Machine) forms() uint32 {
	newest := m.host.Forms
	for _, p := range m.peers {
		if p.forms.known && m.now-p.at < formsMemory {
			newest = min(newest, p.forms.newest)
		}
	}
	return newest
}
