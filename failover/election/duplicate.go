package election

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// A life is one run of a node's process. Its boot number is its start time, so a later life has a greater number. Of two lives of one node id
// the other nodes accept only the one with the greater number. Two lives meet when two processes use one id, by mistake or after a copy of
// the data folder, and when a node has lost its disk while its clock is behind.
//
// The process that has been running longer keeps the id: it takes a greater boot number at once, and stays master if it is one. The other
// life is then unheard: it must not lead, and it takes a greater number only when the first has been silent for the detection time.

// identity is this node's id and boot number, and what it knows of a later life of that id.
type identity struct {
	id               string
	delay, suspicion time.Duration // as in Config

	// boot is the number of this life, which has had it since that time.
	boot  uint64
	since time.Duration
	// previous is the number to go back to if boot cannot be saved; 0 unless the last event has changed boot.
	previous uint64
	// later is the greatest number that another life of this id has used; laterAt is when that life was last heard.
	later   uint64
	laterAt time.Duration
}

func newIdentity(cfg Config) identity {
	return identity{id: cfg.ID, delay: cfg.Delay, suspicion: cfg.Suspicion(), boot: cfg.Boot, since: cfg.Start, laterAt: never}
}

// origin says which process has sent a message that carries this node's own id.
type origin uint8

const (
	thisProcess    origin = iota // multicast comes back to its sender
	previousLife                 // the message was still under way when this life began
	earlierProcess               // another running process, which has to give way
	laterProcess                 // another running process, to which this one has to give way
)

// originOf judges a message with this node's id by its boot number.
func (i *identity) originOf(boot uint64, now time.Duration) origin {
	switch {
	case boot == i.boot:
		return thisProcess
	case boot > i.boot:
		return laterProcess
	case now-i.since <= 2*i.delay:
		return previousLife
	}
	return earlierProcess
}

// noteLaterLife records that a later life of this id was heard, and reports whether its number is new.
func (i *identity) noteLaterLife(boot uint64, at time.Duration) (isNew bool) {
	isNew = boot > i.later
	i.later, i.laterAt = max(i.later, boot), max(i.laterAt, at)
	return isNew
}

// isUnheard reports whether the other nodes drop this node's messages, because they know a later life of its id.
func (i *identity) isUnheard() bool { return i.later > i.boot }

// laterIsForged reports whether the number of the later life is too great to be a start time. No number above it can be taken.
func (i *identity) laterIsForged() bool { return i.later >= math.MaxInt64 }

// obstacle explains to an operator why an unheard node cannot lead.
func (i *identity) obstacle() string {
	if i.laterIsForged() {
		return "somebody uses the id " + i.id + " with a boot number that no start can have: the others do not hear this node; give it another node.id"
	}
	return fmt.Sprintf("another node uses the id %s, or this one used it before it lost data.dir: "+
		"the others do not hear this one until that has been silent for %v", i.id, i.suspicion)
}

// renewalAt is when this node takes a greater boot number if the later life stays silent; never if it need not, or cannot. notBefore delays
// that after a stall, when messages of the other life may wait unread in the socket, and after a failed write.
func (i *identity) renewalAt(notBefore time.Duration) time.Duration {
	if !i.isUnheard() || i.laterIsForged() {
		return never
	}
	return max(i.laterAt+i.suspicion, notBefore)
}

// renew takes a boot number above that of the later life if that is due, and reports whether it has. Two running processes cannot outbid
// each other more than once per detection time, because each has to miss the other for so long.
func (i *identity) renew(now, notBefore time.Duration) bool {
	if at := i.renewalAt(notBefore); at == never || now < at {
		return false
	}
	i.outbid(now)
	return true
}

// outbid takes a boot number above that of the later life.
func (i *identity) outbid(now time.Duration) { i.previous, i.boot, i.since = i.boot, i.later+1, now }

// commit makes the boot number final: all writes of the last event have succeeded.
func (i *identity) commit() { i.previous = 0 }

// rollBack returns to the previous boot number after a failed write, and reports whether it has. done are the actions that were executed
// before the failure: if the new number was saved by one of them, it stays.
func (i *identity) rollBack(done []Action) bool {
	saved := slices.ContainsFunc(done, func(a Action) bool { save, ok := a.(SaveTerm); return ok && save.Boot == i.boot })
	if i.previous == 0 || saved {
		return false
	}
	i.boot, i.previous = i.previous, 0
	return true
}

// unheardPeers are the other nodes whose messages this node drops, because it knows a later life of their id. It tells them so in its own
// messages: they may have no other way to find out.
type unheardPeers []unheardPeer

type unheardPeer struct {
	id string
	// boot is the number of the later life, at is when that was last heard, and uptime how long it had been running then.
	boot       uint64
	at, uptime time.Duration
	// until is when this node stops telling it.
	until time.Duration
}

// maxUnheard bounds how many unheard peers a message names. Further ones are named when these are heard again.
const maxUnheard = 4

// add adds a peer or renews its entry, and forgets the entries that have expired.
func (u *unheardPeers) add(p unheardPeer, now time.Duration) {
	*u = slices.DeleteFunc(*u, func(other unheardPeer) bool { return other.id == p.id || now >= other.until })
	if len(*u) < maxUnheard {
		*u = append(*u, p)
	}
}

// list returns the entries that have not expired, as a message carries them.
func (u *unheardPeers) list(now time.Duration) (all []Unheard) {
	for _, p := range *u {
		if now < p.until {
			all = append(all, Unheard{ID: p.id, Boot: p.boot, Age: now - p.at, Uptime: p.uptime})
		}
	}
	return all
}

// receiveFromOwnID handles a message that carries this node's own id.
func (m *Machine) receiveFromOwnID(at time.Duration, msg *Message) {
	switch m.self.originOf(msg.Boot, m.now) {
	case thisProcess:
	case previousLife:
		m.report(OldBoot, m.cfg.ID, "a message of this node's last life was dropped")
	case laterProcess:
		if m.keepID(msg.Boot, at, msg.About.Uptime) {
			return
		}
		m.self.noteLaterLife(msg.Boot, at)
		if m.role.is(Master) {
			m.becomeStandby("another node uses the id " + m.cfg.ID)
		}
		m.report(DuplicateID, m.cfg.ID, "another running node uses the same id, and this node stands down; "+duplicateAdvice)
	case earlierProcess:
		m.report(DuplicateID, m.cfg.ID, "another running node uses the same id; "+duplicateAdvice)
	}
}

const duplicateAdvice = "give each node its own node.id, or delete data/node-id on one"

// keepID takes a boot number above that of another life of this id if this process is the older one, and reports whether it has. The other
// life was heard at the time at, with that uptime.
func (m *Machine) keepID(boot uint64, at, uptime time.Duration) bool {
	older := uptime > 0 && uptime < at-m.cfg.Start-m.cfg.Delay
	if !older || m.self.isUnheard() || boot >= math.MaxInt64 || !m.host.speaks(m.now) {
		return false
	}
	if m.role.is(Master) && m.quorum() && m.hearsOldVersion() {
		return false // Such a voter takes the idle clone for the end of this term, and may vote for another master.
	}
	if m.role.is(Candidate) {
		m.becomeStandby("claim withdrawn: another node uses the id " + m.cfg.ID) // Grants are bound to the boot number.
	}
	m.self.noteLaterLife(boot, at)
	m.self.outbid(m.now)
	m.saveBoot()
	m.promise.inherit(m.now + max(m.cfg.Suspicion(), m.vote.Promise)) // The clone may have acknowledged a master in this node's name.
	m.speakUp()
	m.report(DuplicateID, m.cfg.ID, "another running node uses the same id; it was started later, so this node keeps the id; "+duplicateAdvice)
	return true
}

// hearsOldVersion reports whether a live peer is older than version 0.3.0.
func (m *Machine) hearsOldVersion() bool {
	return slices.ContainsFunc(m.peers, func(p *peer) bool { return p.live(m.now) && p.about.Uptime == 0 })
}

// receiveFromOldLife handles a message whose sender has had the greater number boot. Only its list of unheard nodes is read, because two
// nodes may each drop the messages of the other.
func (m *Machine) receiveFromOldLife(at time.Duration, msg *Message, boot uint64) {
	sender := unheardPeer{id: msg.From, boot: boot, at: m.cfg.Start, until: m.now + 2*m.cfg.Delay}
	if p := m.peers.find(msg.From); p != nil {
		sender.at = max(sender.at, p.at)
		if p.boot == boot {
			sender.uptime = p.about.Uptime
		}
	}
	m.receiveUnheard(at, msg.About.Unheard)
	m.unheard.add(sender, m.now)
}

// receiveUnheard looks for this node in another node's list of unheard nodes. So it detects a later life whose messages it does not receive:
// another process on a network without multicast, or its own life before it lost its disk.
func (m *Machine) receiveUnheard(at time.Duration, unheard []Unheard) {
	for _, u := range unheard {
		heardAt := at - max(u.Age, 0)
		if u.ID != m.cfg.ID || m.self.originOf(u.Boot, m.now) != laterProcess || m.keepID(u.Boot, heardAt, u.Uptime) {
			continue
		}
		if m.role.is(Master) {
			m.becomeStandby("the others do not hear this node: they know a later start of " + m.cfg.ID)
		}
		if m.self.noteLaterLife(u.Boot, heardAt) {
			m.report(DuplicateID, m.cfg.ID, "the others do not hear this node: they know a later start of its id. Either another node uses "+
				"that too, or data.dir was lost and the clock is behind; then it is heard again soon")
		}
	}
}

// renewBoot makes an unheard node heard again when the later life is gone.
func (m *Machine) renewBoot() {
	if !m.self.renew(m.now, m.turn.notBefore) {
		return
	}
	m.saveBoot()
	m.presence.next = m.now
	m.report(Revived, m.cfg.ID, "the other node with this id has been silent for %v: this one has taken boot number %d, and the others hear it again",
		m.now-m.self.laterAt, m.self.boot)
}

// saveBoot writes a new boot number to disk before it is used, as after a start.
func (m *Machine) saveBoot() {
	m.saved = max(m.saved, min(m.highest+1, math.MaxInt64))
	m.do(SaveTerm{Number: m.saved, Boot: m.self.boot})
}
