package health

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// MostRefusals in a row lock a known sender out.
	MostRefusals = 5
	// LongestRefusal is the time after its first refusal from which any further one does.
	LongestRefusal = 10 * time.Minute
	// ReportRefusalsFor is how long a lockout is reported after the last refusal.
	ReportRefusalsFor = time.Hour
)

// Request is a request to an HTTP port, or a connection that has failed before its first request. The digests identify the sender, who
// can forge some of them, so they decide nothing but alarms.
type Request struct {
	// Port names the port in the same way on all nodes. Workflow is the one whose path the request has, or empty.
	Port, Workflow string
	// Address is a digest of the peer's address, and Sender one of the client's address and program. Query also covers the method and the
	// beginning of the path. A failed connection has only an Address.
	Address, Sender, Query uint32
	// IsQuery is set for a request that only reads. Anonymous is set for one that also needs no credentials. Scanners send those too, so it
	// makes only its Query known.
	IsQuery, Anonymous bool
}

// streak is the requests of one sender that have been refused since its last accepted one. One with a Count of 0 has ended at Last, and is
// kept so that an older copy cannot bring it back.
type streak struct {
	Count int       `json:"count,omitempty"`
	First time.Time `json:"first,omitzero"`
	Last  time.Time `json:"last"`
	// The remaining fields describe the last request. Invalid is set if the workflow has answered that its content is invalid.
	Port     string `json:"port,omitempty"`
	Workflow string `json:"workflow,omitempty"`
	Cause    string `json:"cause,omitempty"`
	Invalid  bool   `json:"invalid,omitempty"`
}

// isLockout needs more evidence for invalid requests, because their sender gets the reason and may be about to correct them.
func (s streak) isLockout() bool {
	many, long := s.Count >= MostRefusals, s.Count > 1 && s.Last.Sub(s.First) >= LongestRefusal
	if s.Invalid {
		return many && long
	}
	return many || long
}

// next returns the time for a change that replaces s on every node, even if the clock of the previous master was ahead.
func (s streak) next(now time.Time) time.Time {
	if now.After(s.Last) {
		return now.Round(0)
	}
	return s.Last.Add(time.Nanosecond)
}

// RequestRecords are the known senders of ports and workflows, and their streaks. Both maps have the same keys, which are called scopes.
// A scope has at most maxSenders, and only a known sender has a streak, so strangers take no memory.
type RequestRecords struct {
	Known   KnownSenders                 `json:"known,omitempty"`
	Streaks map[string]map[uint32]streak `json:"streaks,omitempty"`
}

// identity is a sender within a scope.
type identity struct {
	scope  string
	sender uint32
}

const workflowScope = "workflow "

func (r Request) atWorkflow() identity { return identity{workflowScope + r.Workflow, r.Sender} }
func (r Request) atPort() identity     { return identity{"senders of " + r.Port, r.Sender} }
func (r Request) asReader() identity   { return identity{"readers of " + r.Port, r.Sender} }
func (r Request) asQuery() identity    { return identity{"queries of " + r.Port, r.Query} }
func (r Request) asAddress() identity  { return identity{"addresses of " + r.Port, r.Address} }

// Refusal is what Requests has concluded from a refused request.
type Refusal struct {
	// Known is set if the sender has been accepted before, and LocksOut if this request has begun its lockout.
	Known, LocksOut bool
}

// Requests counts the requests that the ports of a node turn away, and finds the known senders that are always refused. The monitor shares
// its records with the other nodes and stores them. The zero value is empty. It is safe for concurrent use.
//
// A workflow that has accepted a sender follows that sender alone, so that success at another workflow does not hide a lockout. All other
// refusals of a sender form one streak for the port, which any accepted request ends.
type Requests struct {
	mu      sync.Mutex // guards the following
	records RequestRecords
	// turnedAway is keyed by the workflow, which is empty for the requests that have reached none.
	turnedAway map[string]uint64
}

// Accept makes the sender of a request known, and ends its streaks.
func (q *Requests) Accept(r Request, now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	known := []identity{r.atWorkflow(), r.atPort(), r.asAddress()}
	if r.Anonymous {
		known = []identity{r.asQuery()}
	} else if r.IsQuery {
		known = append(known, r.asReader())
	}
	for _, id := range known {
		q.records.Known.add(id.scope, id.sender, dayOf(now))
	}
	q.endStreaksLocked(r, now)
}

// Answer ends the streaks of a sender that has got a workflow's own negative reply, such as a 404. That does not make a sender known.
func (q *Requests) Answer(r Request, now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.endStreaksLocked(r, now)
}

func (q *Requests) endStreaksLocked(r Request, now time.Time) {
	if len(q.records.Streaks) == 0 {
		return
	}
	for _, id := range []identity{r.atWorkflow(), r.atPort(), r.asReader(), r.asQuery(), r.asAddress()} {
		if s := q.records.Streaks[id.scope][id.sender]; s.Count > 0 {
			q.setLocked(id, streak{Last: s.next(now)})
		}
	}
}

// Count counts a request that is turned away, without following its sender.
func (q *Requests) Count(r Request) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.turnedAway == nil {
		q.turnedAway = map[string]uint64{}
	}
	q.turnedAway[r.Workflow]++
}

// TurnAway counts a request that is turned away, and extends the streak of its sender. cause must not quote the request.
func (q *Requests) TurnAway(r Request, cause string, now time.Time) Refusal {
	q.Count(r)
	s := streak{Port: r.Port, Workflow: r.Workflow, Cause: cause}
	if r.IsQuery && r.Workflow == "" { // a sender of messages may also ask for a page such as /health
		return q.extend(s, now, r.asReader(), r.asQuery())
	}
	return q.extend(s, now, r.atWorkflow(), r.atPort(), r.asQuery())
}

// TurnAwayConnection is TurnAway for a connection that has failed before its sender could be identified.
func (q *Requests) TurnAwayConnection(r Request, cause string, now time.Time) Refusal {
	q.Count(r)
	return q.extend(streak{Port: r.Port, Cause: cause}, now, r.asAddress())
}

// Invalid extends the streak of a sender whose request a workflow has answered as invalid. Such a request has not been turned away.
func (q *Requests) Invalid(r Request, cause string, now time.Time) Refusal {
	return q.extend(streak{Port: r.Port, Workflow: r.Workflow, Cause: cause, Invalid: true}, now, r.atWorkflow(), r.atPort())
}

// extend adds a refusal to the streak of the first identity that is known.
func (q *Requests) extend(s streak, now time.Time, identities ...identity) Refusal {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, id := range identities {
		if _, known := q.records.Known[id.scope][id.sender]; !known {
			continue
		}
		old := q.records.Streaks[id.scope][id.sender]
		s.Count, s.Last = old.Count+1, old.next(now)
		s.First = cmp.Or(old.First, s.Last)
		if s.Workflow == "" {
			s.Workflow = q.onlyWorkflowLocked(id.sender)
		}
		q.setLocked(id, s)
		return Refusal{Known: true, LocksOut: s.isLockout() && !old.isLockout()}
	}
	return Refusal{}
}

// onlyWorkflowLocked returns the workflow that has accepted a sender, or "" if there is none or more than one.
func (q *Requests) onlyWorkflowLocked(sender uint32) (only string) {
	for scope, days := range q.records.Known {
		workflow, isWorkflow := strings.CutPrefix(scope, workflowScope)
		if _, known := days[sender]; !known || !isWorkflow {
			continue
		}
		if only != "" {
			return ""
		}
		only = workflow
	}
	return only
}

func (q *Requests) setLocked(id identity, s streak) {
	if q.records.Streaks == nil {
		q.records.Streaks = map[string]map[uint32]streak{}
	}
	if q.records.Streaks[id.scope] == nil {
		q.records.Streaks[id.scope] = map[uint32]streak{}
	}
	q.records.Streaks[id.scope][id.sender] = s
}

// TurnedAway returns how many requests this node has turned away for a workflow, or with "" those that have reached none.
func (q *Requests) TurnedAway(workflow string) uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.turnedAway[workflow]
}

// Merge adds the result of Records on another node. Of two streaks it keeps the newer.
func (q *Requests) Merge(other RequestRecords) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.records.Known.merge(other.Known)
	for scope, streaks := range other.Streaks {
		for sender, s := range streaks {
			if s.Last.After(q.records.Streaks[scope][sender].Last) {
				q.setLocked(identity{scope, sender}, s)
			}
		}
	}
	q.pruneLocked()
}

// pruneLocked removes the streaks of senders that are no longer known, or that have been accepted on a later day.
func (q *Requests) pruneLocked() {
	for scope, streaks := range q.records.Streaks {
		maps.DeleteFunc(streaks, func(sender uint32, s streak) bool {
			accepted, known := q.records.Known[scope][sender]
			return !known || accepted > dayOf(s.Last)
		})
		if len(streaks) == 0 {
			delete(q.records.Streaks, scope)
		}
	}
}

// Records forgets the senders that have long been absent, and returns a copy of the rest.
func (q *Requests) Records(now time.Time) (copied RequestRecords) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if known := q.records.Known.recent(now); len(known) > 0 {
		copied.Known = known
	}
	q.pruneLocked()
	if len(q.records.Streaks) > 0 {
		copied.Streaks = map[string]map[uint32]streak{}
	}
	for scope, streaks := range q.records.Streaks {
		copied.Streaks[scope] = maps.Clone(streaks)
	}
	return copied
}

// Lockout is a known sender whose requests are all refused. It has no digest of the sender.
type Lockout struct {
	// Workflow refuses the requests or, if they reach none, used to accept them. It may be empty.
	Port, Workflow, Cause string
	// Invalid is set if the workflow answers that their content is invalid. Otherwise they are turned away.
	Invalid bool
	Since   time.Time
}

// Lockouts returns the current ones, the oldest first.
func (q *Requests) Lockouts(now time.Time) (all []Lockout) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, streaks := range q.records.Streaks {
		for _, s := range streaks {
			if s.isLockout() && now.Sub(s.Last) <= ReportRefusalsFor {
				all = append(all, Lockout{Port: s.Port, Workflow: s.Workflow, Cause: s.Cause, Invalid: s.Invalid, Since: s.First})
			}
		}
	}
	slices.SortFunc(all, func(a, b Lockout) int { return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Cause, b.Cause)) })
	return all
}
