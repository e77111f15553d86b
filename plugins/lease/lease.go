// Package lease decides who holds a role that is a key of a replicated bucket, and for how long. It does no I/O and has no clock: it is
// told what the key shows and what became of a write, and says what to do next.
//
// The rules that keep two nodes from working at one time:
//
//   - Each write names the revision that it replaces, so that the bucket takes one of two that compete.
//   - The holder counts on its lease from the moment at which it began the write that renewed it.
//   - Another node takes the role when it has seen no new word of the holder for the whole time to live, by its own clock. It saw the last one
//     after the holder had begun to write it, so that the holder's lease, which is shorter, has ended by then. No server's clock counts.
//   - A role that was given up is free at once, but only for a node that saw it held before. A bucket that comes back with old data may show
//     a resignation that was followed by another mastership: a node that cannot know waits for the time to live.
//   - A role whose holder's process was found gone is free when the holder, asked through the key, has not renewed its lease either.
package lease

import (
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// Timing is how long things take in an election.
type Timing struct {
	// Beat is the time between two renewals.
	Beat time.Duration
	// TTL is how long a revision must have stood still before another node takes the role; Valid, which is shorter, is how long its holder
	// counts on it.
	TTL, Valid time.Duration
}

// NewTiming has a lease survive the given number of renewals that fail. drift is by which part any node's clock may run too fast or too slow.
func NewTiming(beat time.Duration, retries int, drift float64) Timing {
	ttl := beat * time.Duration(retries)
	return Timing{Beat: beat, TTL: ttl, Valid: time.Duration(float64(ttl) * (1 - drift) / (1 + drift))}
}

// headStart is the head start that each node gives to a better one.
func (t Timing) headStart() time.Duration { return t.Beat / 4 }

// Host is what the node's host has said last.
type Host struct {
	// At is when it said so. A host that is silent for longer than two beats neither gets the role nor has it renewed.
	At time.Duration
	// CanLead: the work could start here.
	CanLead bool
	// Rank is how many other nodes should lead rather than this one.
	Rank int
	// LatestTerm is the number of the latest term that the host has heard of from anybody.
	LatestTerm uint64
	// Liveness is what the others can watch to notice that its process has ended; zero if there is nothing.
	Liveness cluster.Liveness
	// Set is the in-sync set that its mirror wants recorded while this node leads.
	Set cluster.InSyncSet
}

// Action is what is to be done next.
type Action uint8

// The actions.
const (
	// Wait: nothing, until something happens or the time is over.
	Wait Action = iota
	// Read asks the bucket for the key.
	Read
	// Write replaces the key's value, if its revision is still the expected one.
	Write
)

// Step is an action with what it needs.
type Step struct {
	Action Action
	// For is how long to wait at most.
	For time.Duration
	// Record is to be written over the revision Expect; 0: there is no key.
	Record Record
	Expect uint64
}

// idle is how long to wait when only an event can change anything.
const idle = time.Hour

// State is what the election says of the role.
type State struct {
	// Term is the number of the term that this node leads in; 0 if it does not. Its lease ends at Until, which may have passed: then the role
	// is kept, without work, until another node has it.
	Term  uint64
	Until time.Duration
	// Holder leads in HolderTerm; empty if nobody is known to.
	Holder     string
	HolderTerm uint64
	// KeyRead: the key has been seen. Unreachable: the server does not answer.
	KeyRead, Unreachable bool
	// Recorded is the version of the last in-sync set of Term that the key has.
	Recorded uint64
	// Reason is for people.
	Reason string
	// Takeover tells how this mastership came about.
	Takeover Takeover
}

// Takeover tells how a mastership came about.
type Takeover struct {
	Cause string
	// After and AfterNode are the term before; 0 if there was none.
	After     uint64
	AfterNode string
	// Detection is how long nothing had been heard of the last holder; Claim how long the write took.
	Detection, Claim time.Duration
}

// Machine is one node's part in the election. It is not safe for concurrent use.
type Machine struct {
	timing        Timing
	node, session string
	host          Host

	// The key as it was seen last, and when it was first seen like that. since is when the last word of its holder was seen; followed: this
	// node has seen the word before, too.
	looked      bool
	revision    uint64
	record      Record
	seen, since time.Duration
	followed    bool
	// gone is the last evidence of a holder's death.
	gone evidence
	// older is since when reads have shown a lower revision than was seen; 0 if they do not.
	older time.Duration

	// unsure: the key has to be read before anything is written. retry is when the server may be asked again after a failure.
	unsure bool
	retry  time.Duration
	// away: the server did not answer last time. gap: the key has not been read since it was away; back is when the last gap ended.
	away, gap bool
	back      time.Duration

	// term is that of this node; 0 if it has none. ended is the last one that it has given up or lost.
	term, ended uint64
	// highest is the last term that the key has ever shown: a bucket that comes back with old data must not give it again.
	highest uint64
	until   time.Duration
	// kept is when the key was last seen with this node's name on it.
	kept time.Duration
	// sent is the last write. tried is the last one in this node's own name, and begun when it was begun; writes counts them.
	sent   Record
	tried  writeID
	begun  time.Duration
	writes uint64
	// asked is when the last question to the server was begun, took how long the last answer took.
	asked, took time.Duration
	claiming    Takeover
	takeover    Takeover
	// leaving: the role was given up here, and the bucket does not know it yet.
	leaving   bool
	successor string
	// pausing is a word on promotions that the bucket does not know yet.
	pausing *Pause
	reason  string
}

// New returns the machine of a node. session must be unique to the process.
func New(timing Timing, node, session string) *Machine {
	return &Machine{timing: timing, node: node, session: session, reason: "the key has not been read yet"}
}

// SetHost takes what the host says.
func (m *Machine) SetHost(host Host) { m.host = host }

// Next says what to do now.
func (m *Machine) Next(now time.Duration) Step {
	// A holder that has been cut off for long gives up: the host has kept its work ready for another lease all the time.
	// Nobody would follow it while promotions are paused.
	if m.term != 0 && now >= m.kept+3*m.timing.TTL && !m.record.Pause.On {
		m.lose(fmt.Sprintf("the lease could not be renewed for %s", (now - m.kept).Round(time.Millisecond)))
	}
	switch {
	case now < m.retry:
		return Step{For: m.retry - now}
	case m.unsure || !m.looked:
		return m.ask(now, Step{Action: Read})
	case m.leaving:
		r := m.copied()
		r.Released, r.Successor = true, m.successor
		return m.write(now, r)
	case m.pausing != nil:
		return m.mark(now, func(r *Record) { r.Pause = *m.pausing })
	case now-m.host.At > 2*m.timing.Beat:
		return Step{For: idle} // Its next word changes that.
	case m.term != 0:
		set := m.unrecorded()
		if renew := m.begun + m.timing.Beat; now < renew && m.record.Challenger == "" && set.IsZero() {
			return Step{For: renew - now}
		}
		r := m.copied()
		if !set.IsZero() {
			r.Set = set
		}
		return m.write(now, r)
	case !m.host.CanLead || m.record.Pause.On:
		return Step{For: idle}
	case m.holderDied() && m.record.Challenger == "":
		return m.challenge(now)
	}
	if at := m.vacant(); now < at {
		return Step{For: at - now}
	}
	return m.claim(now)
}

// vacant is when this node may take the role, if the key stays as it is.
func (m *Machine) vacant() time.Duration {
	start := time.Duration(min(m.host.Rank, 4)) * m.timing.headStart()
	if !m.record.Released || !m.followed {
		if m.holderDied() {
			return m.seen + m.challengeTime() + start
		}
		return max(m.since, m.back) + m.ttl() + start
	}
	switch {
	case m.record.Successor == m.node:
		return m.since
	case m.record.Session == m.session: // This node has just given it up: others first.
		return m.since + 2*m.timing.Beat
	case m.record.Successor != "":
		return m.since + m.timing.Beat + start
	}
	return m.since + start
}

// ttl is how long the last word of the holder has to stand.
func (m *Machine) ttl() time.Duration {
	return max(m.timing.TTL, time.Duration(m.record.TTL)*time.Millisecond)
}

func (m *Machine) claim(now time.Duration) Step {
	last := m.record.term(m.revision)
	known := max(m.host.LatestTerm, m.highest)
	r := Record{Node: m.node, Session: m.session, Offset: m.record.Offset, Liveness: m.host.Liveness, Set: m.record.Set, Pause: m.record.Pause}
	// The revision of this write is greater than that of the last one.
	if known > m.revision+r.Offset {
		r.Offset = known - m.revision
	}
	m.claiming = Takeover{After: last, AfterNode: m.record.Node, Detection: now - m.since}
	switch {
	case last == 0:
		m.claiming.Cause = "nobody held the role"
	case m.record.Released:
		m.claiming.Cause = m.record.Node + " has given the role up"
		if m.record.Node == m.node {
			m.claiming.Cause = "this node had given the role up, and no other has taken it"
		}
	case m.holderDied():
		m.claiming.Cause, m.claiming.Detection = "the process of "+m.record.Node+" is gone", now-m.gone.at
	default:
		m.claiming.Cause = fmt.Sprintf("%s has not renewed its lease for %s", m.record.Node, m.claiming.Detection.Round(time.Millisecond))
	}
	return m.write(now, r)
}

// write writes a word of this node's own.
func (m *Machine) write(now time.Duration, r Record) Step {
	m.writes++
	r.Write, r.Challenger, r.TTL = m.writes, "", uint64(m.timing.TTL.Milliseconds())
	m.tried, m.begun = r.writeID(), now
	return m.send(now, r)
}

func (m *Machine) send(now time.Duration, r Record) Step {
	m.sent = r
	return m.ask(now, Step{Action: Write, Record: r, Expect: m.revision})
}

func (m *Machine) ask(now time.Duration, question Step) Step {
	m.asked = now
	return question
}

// Wrote takes the revision of the last write.
func (m *Machine) Wrote(now time.Duration, revision uint64) {
	m.answered(now)
	if revision >= m.revision { // Else the key has been seen in a later state already.
		m.see(now, revision, m.sent)
	}
}

// Refused says that the key had another revision than the one that was to be replaced.
func (m *Machine) Refused(now time.Duration) {
	m.answered(now)
	m.unsure = true
}

// Failed says that the last read or write had no answer in time, or an error. A write may have been done all the same.
func (m *Machine) Failed(now time.Duration) {
	m.Disconnected()
	m.retry = now + m.timing.headStart()
}

// Disconnected says that the server does not answer, or that the connection was lost.
func (m *Machine) Disconnected() { m.away, m.gap, m.unsure = true, true, true }

func (m *Machine) answered(now time.Duration) {
	m.away, m.took = false, now-m.asked
}

// Watched takes a change of the key that the bucket has told of, maybe late.
func (m *Machine) Watched(now time.Duration, revision uint64, r Record) {
	if m.looked && revision > m.revision {
		m.see(now, revision, r)
	}
}

// Found takes what a read has found: revision 0 if there is no key.
func (m *Machine) Found(now time.Duration, revision uint64, r Record) {
	m.answered(now)
	held := m.term != 0 && r.Session == m.session && r.term(revision) == m.term
	if m.looked && revision < m.revision && !held {
		// A replica that lags behind, or a server that has come back with old data: only time tells.
		if m.older == 0 {
			m.older = now
		}
		if lag := now - m.older; lag < m.timing.Beat || m.term != 0 && lag < 3*m.timing.TTL {
			m.unsure, m.retry = true, now+m.timing.headStart()
			return
		}
		m.lose("the servers have come back with old data")
	}
	m.unsure = false
	m.see(now, revision, r)
	if m.gap { // The key may look as before only because the servers have forgotten a claim.
		m.gap, m.back, m.followed = false, now, false
	}
}

// see takes the state of the key.
func (m *Machine) see(now time.Duration, revision uint64, r Record) {
	ordered := m.looked && revision > m.revision
	if changed := !m.looked || revision != m.revision || r.writeID() != m.record.writeID(); changed {
		m.seen = now
		if !ordered || r.Session == "" || r.writeID() != m.record.writeID() {
			m.since, m.followed = now, ordered
		}
	}
	r = m.remembered(r)
	m.looked, m.revision, m.record, m.older = true, revision, r, 0
	term := r.term(revision)
	m.highest = max(m.highest, term)
	if m.pausing != nil && m.pausing.On == r.Pause.On {
		m.pausing = nil
	}
	own := r.Session == m.session && !r.Released
	switch {
	case own && term > m.ended:
		m.hold(now, term)
	case own: // This node has ended that term. If it has not resigned, the others wait for the lease to end, and so does this node.
	default:
		m.leaving = false
		m.lose("the role is free")
		switch {
		case r.Session == "":
			m.reason = fmt.Sprintf("nobody holds the role; a node takes it when that has been so for %s", m.timing.TTL)
		case !r.Released:
			m.reason = r.Node + " leads"
		}
	}
}

// hold notes that the key has this node's name on it. The lease counts from the last write, if that is the one that is seen.
func (m *Machine) hold(now time.Duration, term uint64) {
	if m.term == 0 {
		m.takeover, m.until = m.claiming, 0
		m.takeover.Claim = now - m.begun
		m.reason = m.claiming.Cause
	}
	m.term, m.kept = term, now
	if m.record.writeID() == m.tried {
		m.until = max(m.until, m.begun+m.timing.Valid)
	}
}

func (m *Machine) lose(why string) {
	m.ended, m.term, m.until, m.reason = max(m.ended, m.term), 0, 0, why
}

// Resign gives the role up. Nothing of it may be under way any more. The bucket knows when Leaving is false.
func (m *Machine) Resign(term uint64, successor string) {
	held := term == m.term
	// A lease that has ended may still stand in the bucket, where the others wait for its end.
	stands := m.term == 0 && term == m.ended && m.record.Session == m.session && !m.record.Released
	if term == 0 || !held && !stands {
		return
	}
	m.lose("this node has given the role up")
	m.leaving, m.successor = true, successor
}

// LastHolder is the node that holds the role, or held it last.
func (m *Machine) LastHolder() string { return m.record.Node }

// LatestTerm is the number of the latest term that the key has ever shown to this node.
func (m *Machine) LatestTerm() uint64 { return m.highest }

// Resigning reports whether the others still have to hear of a resignation.
func (m *Machine) Resigning() bool { return m.leaving }

// State says who leads.
func (m *Machine) State(now time.Duration) State {
	s := State{Term: m.term, Until: m.until, KeyRead: m.looked, Unreachable: m.away, Reason: m.reason, Takeover: m.takeover}
	switch {
	case m.term != 0:
		s.Holder, s.HolderTerm = m.node, m.term
		if set := m.record.Set; set.Term == (cluster.Term{Number: m.term, Node: m.node}) {
			s.Recorded = set.Version
		}
	case m.record.Session != "" && m.record.Session != m.session && !m.record.Released && now < m.since+m.ttl():
		s.Holder, s.HolderTerm = m.record.Node, m.record.term(m.revision)
	}
	return s
}
