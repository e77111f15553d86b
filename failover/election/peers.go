package election

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/failover/election/quorum"
)

// peer is another node as it was last heard.
type peer struct {
	id             string
	boot, sequence uint64
	at             time.Duration
	suspicion      time.Duration // its own S, as it last told
	// behindOthersUntil keeps a node whose mastership has just ended from being waited for, unless it stays.
	behindOthersUntil time.Duration
	stays             bool
	// left: it has said that it ends, and nothing since.
	left  bool
	about About
	// compared are the settings that were looked at last.
	compared Settings
	// ownAdapter and otherAdapter are the digests that were reported to differ; empty while they do not.
	ownAdapter, otherAdapter string
	voters                   quorum.Voters // as it last told
	// abstains is why it does not vote, as this master has reported.
	abstains string
	forms    peerForms
}

// peer is another node by its id; nil if that was never heard. There are few, and to go through them is faster than a map.
func (m *Machine) peer(id string) *peer {
	for _, p := range m.peers {
		if p.id == id {
			return p
		}
	}
	return nil
}

// live reports whether a peer was heard lately.
func (m *Machine) live(p *peer) bool { return m.now-p.at < m.patience(p) }

// patience is how long another node may be silent: S, or its own S if that is longer, as it is while the settings are changed
// node by node. For a node that was never heard it is S.
func (m *Machine) patience(p *peer) time.Duration {
	if p == nil {
		return m.cfg.Suspicion()
	}
	return max(m.cfg.Suspicion(), p.suspicion)
}

// putBehindOthers gives the others precedence over a node whose mastership has just ended.
func (m *Machine) putBehindOthers(p *peer) {
	p.behindOthersUntil, p.stays = m.now+m.cfg.Suspicion(), false
}

// isAwaited reports whether a claim waits for the answer of a node.
func (m *Machine) isAwaited(p *peer) bool {
	return m.live(p) && (m.now >= p.behindOthersUntil || p.stays)
}

// noteSender takes in how the sender of a message is. It returns nil if the message must be dropped, and whether the message is the latest
// of its sender, since one may overtake another on the way.
func (m *Machine) noteSender(at time.Duration, msg *Message) (p *peer, latest bool) {
	if msg.From == m.cfg.ID {
		m.receiveFromOwnID(at, msg.Boot)
		return nil, false
	}
	p = m.peer(msg.From)
	if p == nil {
		if len(m.peers) >= MaxPeers && !m.evictSilentPeer() {
			m.report(Crowded, msg.From, "ignored: %d other nodes are known already; are they all of this cluster?", MaxPeers)
			return nil, false
		}
		p = &peer{id: msg.From, boot: msg.Boot, at: never, behindOthersUntil: never}
		i, _ := slices.BinarySearchFunc(m.peers, p.id, func(p *peer, id string) int { return strings.Compare(p.id, id) })
		m.peers = slices.Insert(m.peers, i, p)
		m.keepNode(msg.From)
	}
	switch {
	case msg.Boot < p.boot:
		m.report(OldBoot, msg.From, "a message of an earlier start of the node was dropped")
		m.receiveFromOldLife(at, msg, p.boot)
		return nil, false
	case msg.Boot > p.boot:
		p.boot, p.sequence, p.behindOthersUntil = msg.Boot, 0, never
	}
	p.at = max(p.at, at)
	if msg.Sequence <= p.sequence {
		return p, false
	}
	presence, _ := msg.Body.(Presence)
	p.left = presence.Leaves
	hears, obstacle := p.about.Hears, p.about.Obstacle
	p.sequence, p.about = msg.Sequence, msg.About
	p.suspicion = p.about.Delay * time.Duration(p.about.Retries)
	switch msg.Body.(type) {
	case Heartbeat, Presence:
	default:
		p.about.Hears = hears
		if !p.about.CanLead {
			p.about.Obstacle = obstacle
		}
	}
	m.compareSettings(p)
	m.compareAdapters(p)
	m.noteForms(p)
	m.noteAbstention(p)
	return p, true
}

// evictSilentPeer makes room for another peer by dropping the one that has been silent longest, if that counts as gone.
func (m *Machine) evictSilentPeer() bool {
	var oldest *peer
	for _, p := range m.peers {
		if oldest == nil || p.at < oldest.at || p.at == oldest.at && p.id < oldest.id {
			oldest = p
		}
	}
	if oldest == nil || m.live(oldest) {
		return false
	}
	m.peers = slices.DeleteFunc(m.peers, func(p *peer) bool { return p == oldest })
	return true
}

// keepNode writes the id of a node to disk, for the next start.
func (m *Machine) keepNode(id string) {
	if slices.Contains(m.known, id) || len(m.known) >= MaxPeers {
		return
	}
	m.known = append(m.known, id)
	slices.Sort(m.known)
	m.do(SaveNodes{Nodes: slices.Clone(m.known)})
}

// Difference is a setting that another node has otherwise. There and Here are its values.
type Difference struct{ Setting, There, Here string }

// compareSettings reports each difference once, and again when the other node has been started with other settings.
func (m *Machine) compareSettings(p *peer) {
	if p.about.Settings == p.compared {
		return
	}
	p.compared = p.about.Settings
	for _, d := range m.differences(p.compared) {
		m.do(Report{
			Kind: Disagreement, Peer: p.id, Subject: d.Setting,
			Text: fmt.Sprintf("it has %s=%s, this node %s: make them equal", d.Setting, d.There, d.Here),
		})
	}
}

// differences compares another node's settings with this one's. Drift and evidence matter where a vote is counted on; and
// that the safety differs where only one of both has a quorum goes without saying.
func (m *Machine) differences(theirs Settings) (all []Difference) {
	ours := m.settings
	if theirs == ours {
		return nil
	}
	compare := func(setting string, there, here any) {
		if there != here {
			all = append(all, Difference{Setting: setting, There: fmt.Sprint(there), Here: fmt.Sprint(here)})
		}
	}
	compare("failover.delay", theirs.Delay, ours.Delay)
	compare("failover.retries", theirs.Retries, ours.Retries)
	compare("failover.members", theirs.Members, ours.Members)
	compare("failover.preempt", theirs.Preempt, ours.Preempt)
	compare("failover.preempt.delay", theirs.PreemptDelay, ours.PreemptDelay)
	if !theirs.Safety.Told || theirs.Members != ours.Members {
		return all
	}
	compare("failover.unclean", theirs.Safety.Unclean, ours.Safety.Unclean)
	if m.quorum() {
		compare("failover.evidence", theirs.Safety.Evidence, ours.Safety.Evidence)
		compare("failover.drift", theirs.Safety.Drift, ours.Safety.Drift)
	}
	return all
}

func (m *Machine) adapterDigest() string { return cmp.Or(m.host.AdapterDigest, m.cfg.AdapterDigest) }

// compareAdapters reports each difference once; files change while nodes run.
func (m *Machine) compareAdapters(p *peer) {
	own, other := m.adapterDigest(), p.about.AdapterDigest
	if own == "" || other == "" || own == other {
		own, other = "", ""
	}
	if p.ownAdapter == own && p.otherAdapter == other {
		return
	}
	p.ownAdapter, p.otherAdapter = own, other
	if own != "" {
		m.do(Report{
			Kind: Disagreement, Peer: p.id, Subject: "adapter",
			Text: fmt.Sprintf("it has another adapter file (%.8s, this node has %.8s): what is in flight may not be resumed there", other, own),
		})
	}
}

// asked are the nodes whose answers a claim waits for: those heard lately, and those that the last master listed and this node has never
// heard.
func (m *Machine) asked() map[string]bool {
	ids := make(map[string]bool)
	for _, p := range m.peers {
		if m.isAwaited(p) {
			ids[p.id] = true
		}
	}
	for _, id := range m.unheardMembers() {
		ids[id] = true
	}
	return ids
}

// position counts the nodes that should claim before this one. A node that was listed and never heard is among them: nothing is known
// against it.
func (m *Machine) position() int {
	ahead := len(m.unheardMembers())
	for _, p := range m.peers {
		if m.live(p) && m.now >= p.behindOthersUntil && p.about.CanLead &&
			(m.now < m.turn.yieldUntil || outranks(p.about.Standing, p.id, m.standing(), m.cfg.ID)) {
			ahead++
		}
	}
	return ahead
}

func (m *Machine) unheardMembers() []string {
	var ids []string
	for _, id := range m.leader.members {
		if id != m.cfg.ID && id != m.leader.term.Node && m.peer(id) == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// order lists the live peers as they would claim: those that can lead, best first, but the one that has just led last of them; then the others.
func (m *Machine) order() []string {
	ids := make([]string, 0, len(m.peers))
	for _, h := range m.hears() {
		ids = append(ids, h.NodeID)
	}
	slices.SortStableFunc(ids, func(a, b string) int {
		pa, pb := m.peer(a), m.peer(b)
		switch {
		case pa.about.CanLead != pb.about.CanLead:
			if pa.about.CanLead {
				return -1
			}
			return 1
		case (m.now < pa.behindOthersUntil) != (m.now < pb.behindOthersUntil):
			if m.now < pb.behindOthersUntil {
				return -1
			}
			return 1
		case outranks(pa.about.Standing, a, pb.about.Standing, b):
			return -1
		}
		return 1
	})
	return ids
}
