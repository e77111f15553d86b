package election

import (
	"fmt"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/failover/election/quorum"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// Role is what a node is in its cluster.
type Role uint8

// The roles. See transitions for the ways between them.
const (
	// Starting listens and asks.
	Starting Role = iota + 1
	Standby
	// Candidate has claimed a term and waits for the others. To the outside it is still a standby.
	Candidate
	Master
)

// String gives the role in lower case.
func (r Role) String() string {
	switch r {
	case Starting:
		return "starting"
	case Standby:
		return "standby"
	case Candidate:
		return "candidate"
	case Master:
		return "master"
	}
	return "unknown"
}

// Message is what one node tells all others.
type Message struct {
	From string
	// Boot grows with every start of the sender.
	Boot uint64
	// Sequence grows with every message of a boot.
	Sequence uint64
	About    About
	Body     Body
}

// About is the state of the sender; every message carries it.
type About struct {
	Role     Role
	Standing Standing
	// CanLead: the sender's host is alive and could start its workload now.
	CanLead bool
	// Obstacle is why not, for people; in heartbeats and presences only.
	Obstacle string
	// GateOpen: the sender's host may still be working. AtRest: nothing is under way there. Both are false until the host has reported,
	// and while its work begins or ends.
	GateOpen, AtRest bool
	Heard            Heard
	// Hears are the nodes that the sender has heard lately, in the order of their ids; in heartbeats and presences only.
	Hears []Hearing
	Settings
	// AdapterDigest should be the same on all nodes, too.
	AdapterDigest string
	// Pause is the latest pause or resume that the sender knows of.
	Pause Pause
	// Observer: the sender watches and never acts. Witness: it votes and never leads.
	Observer, Witness bool
	// Set is the last in-sync set that the sender's mirror knows, if the sender is a member of it. MirrorKnown: its host has lately reported the
	// state of the mirror, or that there is none. Lacks is a later set whose committed messages the mirror does not hold: see
	// mirrorCheck.missingSet.
	Set         cluster.SetStamp
	MirrorKnown bool
	Lacks       cluster.SetStamp
	// MirrorAddress is where the sender's mirror can be reached; empty if that need not be told.
	MirrorAddress string
	// Forms is the number from the report of the sender's host.
	Forms uint32
	// Address is where the sender alone can be reached; empty if nowhere.
	Address string
	// Voters is the list on the sender's disk; in heartbeats and presences only.
	Voters quorum.Voters
	// Disk identifies the sender's vote file: see quorum.Voters.
	Disk   uint64
	Claims Claims
	// Uptime is how long the sender's process has been running; 0 from a node older than version 0.3.0.
	Uptime time.Duration
	// Site is Config.Site of the sender.
	Site uint64
	// Bound is for how much longer the sender grants no claim, because its previous life may have promised that.
	Bound time.Duration
	// Unheard are nodes that the sender does not hear, because it has heard a later life of them; in heartbeats and presences only.
	Unheard []Unheard
}

// Unheard is a node whose life with the number Boot was last heard Age ago, and that speaks with a smaller number now.
type Unheard struct {
	ID   string
	Boot uint64
	Age  time.Duration
	// Uptime is that of the life with the number Boot when it was last heard; 0 if unknown.
	Uptime time.Duration
}

// Claims tells what has become of a node's claims since its start. A voter that has granted a failed claim is free to follow another master.
type Claims struct {
	// Won is the number of the last term in which the node was elected, Withdrawn that of its last claim that failed. All its claims between
	// the two have failed as well. An election counts even if the host has never worked: otherwise an earlier master could go on with the
	// voters that have not heard of it.
	Won, Withdrawn uint64
}

// Settings should be the same on all nodes.
type Settings struct {
	Delay        time.Duration
	Retries      int
	Members      int
	Preempt      bool
	PreemptDelay time.Duration
	Safety       Safety
}

// Safety holds the settings that other nodes rely on when they count on this node's vote. See Config.
type Safety struct {
	// Known is false if the message did not carry these settings; the other fields are zero then, and are not compared.
	Known             bool
	Evidence, Unclean bool
	Drift             float64
}

// Body is one of Heartbeat, Presence, Claim, Answer, Resignation and Ack.
type Body interface {
	fmt.Stringer
	body()
}

// Heartbeat says that a master lives.
type Heartbeat struct {
	Term     cluster.Term
	Sequence uint64
	// Members are the other nodes, in the order in which they would claim.
	Members []string
	// Liveness is where the life of the master's host can be watched.
	Liveness cluster.Liveness
	// Set is the mirror's in-sync set: a voter keeps it on disk before it acknowledges this heartbeat. Zero if there
	// is none in this term yet.
	Set cluster.InSyncSet
}

// Presence says that a node lives which does not lead.
type Presence struct {
	// Asks: the sender wants to know the master, which answers with a heartbeat at once.
	Asks bool
	// Leaves: the sender ends now.
	Leaves bool
}

// Claim announces that the sender will lead in Term unless another node objects in time.
type Claim struct {
	Term cluster.Term
	// Standing is frozen when the claim is made, so that all compare the same.
	Standing Standing
	// HeardTerm and HeardSequence are the last heartbeat that the claimant knows of.
	HeardTerm     cluster.Term
	HeardSequence uint64
	// Resigned: the master of HeardTerm has resigned.
	Resigned bool
	// Voters is the stamp of the claimant's list of voters.
	Voters quorum.Stamp
	// Set is the last in-sync set that the claimant's mirror knows, if the claimant is a member of it; else zero.
	Set cluster.SetStamp
}

// Verdict is the answer to a claim.
type Verdict uint8

// The verdicts.
const (
	// Grant: the sender misses the master too.
	Grant Verdict = iota + 1
	// Defer: not yet, but the sender knows no more than the claimant.
	Defer
	// Object: the sender has heard a living master that the claimant has not; About.Heard says which.
	Object
)

// String gives the verdict in lower case.
func (v Verdict) String() string {
	switch v {
	case Grant:
		return "grant"
	case Defer:
		return "defer"
	case Object:
		return "object"
	}
	return "unknown"
}

// Answer answers a claim.
type Answer struct {
	Claim cluster.Term
	// Boot is the claimant's boot number: after a restart with another disk it may claim the same term again.
	Boot    uint64
	Verdict Verdict
	// Vote: the sender is a voter, and its grant is on its disk. Without a quorum a grant is only advice.
	Vote bool
	// Highest is the highest number of a term that the sender knows: a claimant that lost its disk goes on above it.
	Highest uint64
	// Set is the in-sync set for which a voter does not grant; zero if that is not the reason.
	Set cluster.InSyncSet
}

// Resignation ends a term: its gate is shut, its work at rest.
type Resignation struct {
	Term cluster.Term
	// Sequence counts on after the heartbeats of the term.
	Sequence uint64
	// Successor is the node that shall lead next; empty if that is left to the order.
	Successor string
	// SupersededBy is a later term that the sender knows of: another node leads in it already. Zero if none.
	SupersededBy cluster.Term
	// Crashed: the host process has exited, and the election plugin resigns for it.
	Crashed bool
}

// Ack is a voter's answer to a heartbeat, to the master alone.
type Ack struct {
	Term     cluster.Term
	Sequence uint64
	// Voters is the stamp of the list that the sender has on disk.
	Voters quorum.Stamp
}

func (Ack) body()         {}
func (Heartbeat) body()   {}
func (Presence) body()    {}
func (Claim) body()       {}
func (Answer) body()      {}
func (Resignation) body() {}

// String gives the form that traces show.
func (h Heartbeat) String() string {
	return fmt.Sprintf("heartbeat %v/%d [%s]", h.Term, h.Sequence, strings.Join(h.Members, " "))
}

// String gives the form that traces show.
func (p Presence) String() string {
	switch {
	case p.Asks:
		return "presence, asks"
	case p.Leaves:
		return "presence, leaves"
	}
	return "presence"
}

// String gives the form that traces show.
func (c Claim) String() string {
	text := fmt.Sprintf("claim %v, heard %v/%d", c.Term, c.HeardTerm, c.HeardSequence)
	if c.Resigned {
		text += " resigned"
	}
	return text
}

// String gives the form that traces show.
func (a Answer) String() string {
	if !a.Set.IsZero() {
		return fmt.Sprintf("%v %v, in sync are %v", a.Verdict, a.Claim, a.Set)
	}
	return fmt.Sprintf("%v %v", a.Verdict, a.Claim)
}

// String gives the form that traces show.
func (r Resignation) String() string {
	text := fmt.Sprintf("resign %v/%d", r.Term, r.Sequence)
	if r.Successor != "" {
		text += " to " + r.Successor
	}
	if r.Crashed {
		text += " after a crash"
	}
	if !r.SupersededBy.IsZero() {
		text += ", superseded by " + r.SupersededBy.String()
	}
	return text
}

// String gives the form that traces show.
func (a Ack) String() string { return fmt.Sprintf("ack %v/%d", a.Term, a.Sequence) }
