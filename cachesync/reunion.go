package cachesync

import (
	"slices"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/logentry"
	"github.com/understudy-ha/understudy/internal/cluster/reunion"
)

// inquiry collects the evidence that a term which has begun out of sync has become complete. The previous term is the latest one of which
// any node has a table or an in-sync set. All of these must hold:
//
//   - The master of the previous term has returned with that term's log, and no node has more of it or a newer set.
//   - All members of the in-sync sets of that term, as far as any node reports them, and all other known nodes have returned.
//   - This master has adopted what only they had.
//   - That log continues every other term of which a node has a table or a set.
type inquiry struct {
	term cluster.Term
	// answers has the latest answer of each node. That of this node describes the table with which its term began.
	answers map[string]Answer
	// doubts has the reunion.Doubt of each node that has another one than this node had.
	doubts map[string]string
	// returned has the nodes of which this master has everything.
	returned map[string]bool
}

func newInquiry(term cluster.Term, sealed cluster.Position, set Record) *inquiry {
	return &inquiry{
		term: term, answers: map[string]Answer{term.Node: {Position: sealed, Record: set}},
		doubts: map[string]string{}, returned: map[string]bool{term.Node: true},
	}
}

// examine takes a node's answer to a hello.
func (q *inquiry) examine(node string, answer Answer) {
	if q != nil && !q.returned[node] {
		q.answers[node] = Answer{Position: answer.Position, Record: answer.Record, Summary: answer.Summary}
	}
}

// examineEntry takes an entry that a node has outside this master's log.
func (q *inquiry) examineEntry(node string, e *cluster.Entry) {
	if q != nil && e.MessageID == reunion.Doubt {
		q.doubts[node] = string(e.Payload)
	}
}

// earlierTerms returns those of the answers, in ascending order.
func (q *inquiry) earlierTerms() (terms []cluster.Term) {
	for _, answer := range q.answers {
		terms = append(terms, answer.Position.Term, answer.Record.Term)
	}
	terms = slices.DeleteFunc(terms, func(t cluster.Term) bool { return t.IsZero() || t == q.term })
	slices.SortFunc(terms, cluster.Term.Compare)
	return terms
}

// evidence reports whether all of it is there. known are the other nodes that this master knows.
func (q *inquiry) evidence(known []string) (_ reunion.Evidence, isComplete bool) {
	terms := q.earlierTerms()
	if len(terms) == 0 {
		return reunion.Evidence{}, false
	}
	previous := terms[len(terms)-1]
	master := q.answers[previous.Node]
	if master.Summary == nil || master.Position.Term != previous { // this node has no Summary: it cannot vouch for its own table
		return reunion.Evidence{}, false
	}
	awaited := slices.Clone(known)
	for node, answer := range q.answers {
		awaited = append(awaited, node)
		if answer.Record.Term == previous {
			awaited = append(awaited, answer.Record.Members...)
		}
		hasMore := answer.Position.Term == previous && answer.Position.Index > master.Position.Index
		if hasMore || answer.Record.Term == previous && master.Record.Less(answer.Record) {
			return reunion.Evidence{}, false
		}
	}
	isMissing := func(node string) bool { return !q.returned[node] }
	isSeparate := func(t cluster.Term) bool { return !master.Summary.Log.Holds(cluster.Position{Term: t, Index: 1}) }
	found := reunion.Evidence{Term: q.term.String(), Through: previous.Number, Doubt: q.doubts[previous.Node]}
	return found, !slices.ContainsFunc(awaited, isMissing) && !slices.ContainsFunc(terms, isSeparate)
}

// noteReturnLocked records that this master has all that the standby had. With the last evidence it writes the memo for the host, which
// receives it after the adopted entries.
func (k *link) noteReturnLocked() {
	r, g := k.r, k.masterState
	if g.inquiry == nil || r.masterState != g {
		return
	}
	g.inquiry.returned[k.peer] = true
	var known []string
	for _, peer := range r.membersLocked() {
		known = append(known, peer.ID)
	}
	evidence, isComplete := g.inquiry.evidence(known)
	if !isComplete {
		return
	}
	g.inquiry = nil
	op := cluster.Op{Kind: cluster.OpReceived, MessageID: reunion.Memo, Payload: evidence.Payload()}
	if _, exists := r.table.Entry(reunion.Memo); exists {
		op.Kind, op.Step = cluster.OpStepped, "written"
	}
	index := r.table.Position().Index + 1
	r.writeOwnLocked(g, func(outcomes []logentry.Outcome) {
		if outcomes[0].Result == cluster.Committed {
			r.notifyAdopted(g, index, reunion.Memo)
		}
	}, op)
	for _, other := range g.links {
		other.wakeUp()
	}
	r.journal.goLocked()
}
