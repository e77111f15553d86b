package election

import "time"

// formatVersionMemory is how long a silent peer still limits the format version: it may return with its old software.
const formatVersionMemory = time.Hour

// peerFormatVersion is the newest format version that a peer supports.
type peerFormatVersion struct {
	newest uint32
	// known is true once the peer's host has reported. Until then the peer advertises no format version and cannot lead.
	known bool
	// behind is true if the peer has been reported as supporting an older format version than this node.
	behind bool
}

// noteFormatVersion records a peer's format version, and reports once if it is older than this node's.
func (m *Machine) noteFormatVersion(p *peer) {
	if a := &p.about; !a.CanLead && !a.GateOpen && !a.AtRest {
		return // its host has not reported yet
	}
	p.forms.newest, p.forms.known = p.about.Forms, true
	behind := p.about.Forms < m.host.Forms
	if behind && !p.forms.behind {
		m.do(Report{
			Kind: Disagreement, Peer: p.id, Subject: "version",
			Text: "it runs an older version: the cluster keeps its format version until that node is upgraded, or has been down for an hour",
		})
	}
	p.forms.behind = behind
}

// forms returns the newest format version that this node and all its peers support.
func (m *Machine) forms() uint32 {
	newest := m.host.Forms
	for _, p := range m.peers {
		if p.forms.known && m.now-p.at < formatVersionMemory && (p.live(m.now) || !m.Removed(p.id)) {
			newest = min(newest, p.forms.newest)
		}
	}
	if m.cfg.Format == nil || m.now-m.cfg.Start >= formatVersionMemory {
		return newest
	}
	for _, id := range m.cfg.Nodes {
		if p := m.peers.find(id); id != m.cfg.ID && !m.Removed(id) && (p == nil || !p.forms.known) {
			return min(newest, *m.cfg.Format)
		}
	}
	return newest
}
