package host

import (
	"encoding/json"
	"log/slog"
	"math"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// ChangeKind is a kind of change of role.
type ChangeKind string

// The kinds.
const (
	// Promotion: this node became the master, and its workload runs.
	Promotion ChangeKind = "promotion"
	// Demotion: it is no longer the master, and no node was named to follow.
	Demotion ChangeKind = "demotion"
	// HandedOver: it gave the role to another node.
	HandedOver ChangeKind = "handover"
	// Returned is not a change of this node's role: a node that was master while cut off has rejoined, and had finished messages.
	Returned ChangeKind = "return"
)

// Millis is a duration that is written to JSON as milliseconds, to a microsecond.
type Millis time.Duration

// MarshalJSON implements json.Marshaler.
func (m Millis) MarshalJSON() ([]byte, error) {
	return json.Marshal(math.Round(float64(m)/float64(time.Microsecond)) / 1000)
}

// UnmarshalJSON implements json.Unmarshaler.
func (m *Millis) UnmarshalJSON(text []byte) error {
	var ms float64
	if err := json.Unmarshal(text, &ms); err != nil {
		return err
	}
	*m = Millis(ms * float64(time.Millisecond))
	return nil
}

// LogValue implements slog.LogValuer.
func (m Millis) LogValue() slog.Value {
	return slog.Float64Value(math.Round(float64(m)/float64(time.Microsecond)) / 1000)
}

// List is written to JSON as [] when it is empty, so that a program always finds a list.
type List[T any] []T

// MarshalJSON implements json.Marshaler.
func (l List[T]) MarshalJSON() ([]byte, error) { return json.Marshal(append([]T{}, l...)) }

// Change is the report of one change of role. Exactly one of Promoted, Ended and Returned is set. A lease that lapses and is renewed in the
// same term is not a change.
type Change struct {
	What    ChangeKind `json:"what"`
	Node    string     `json:"node"`
	Cluster string     `json:"cluster"`
	// Term is the one that was taken, or that was given up.
	Term string    `json:"term"`
	Time time.Time `json:"time"`
	// Reason is why the previous master was considered down, or why this node stepped down.
	Reason string `json:"reason"`

	Promoted *PromotionReport `json:"promotion"`
	Ended    *EndReport       `json:"end"`
	Returned *ReturnReport    `json:"return"`
}

// PromotionReport describes a takeover. Its durations are consecutive phases.
type PromotionReport struct {
	// After is the term of the previous master; empty if none was seen.
	After string `json:"after"`
	// Heard is the age of the last contact with each other node at the promotion.
	Heard List[HeardReport] `json:"heard"`
	// Detection is from the last sign of life of the last master to the suspicion, Wait from there to the claim, Claim
	// to the promotion, Gate to the opening of the gate (with a quorum: the first lease), Seal to the mirror under
	// the new term, Start to the running workload.
	Detection Millis `json:"detection_ms"`
	Wait      Millis `json:"wait_ms"`
	Claim     Millis `json:"claim_ms"`
	Gate      Millis `json:"gate_ms"`
	Seal      Millis `json:"seal_ms"`
	Start     Millis `json:"start_ms"`
	// InFlight counts the messages in the mirror. Each was replayed (or awaits redelivery by its source), held or dropped.
	InFlight int `json:"in_flight"`
	Replayed int `json:"replayed"`
	Held     int `json:"held"`
	Dropped  int `json:"dropped"`
	// NewlyHeld is the part of Held that had not failed or been held before the promotion. It is not stored.
	NewlyHeld int `json:"-"`
	// MirrorFrom is the node whose more complete mirror was copied; empty if none was.
	MirrorFrom string `json:"mirror_from"`
	// Gap is why messages of the predecessor may be missing. Empty if the mirror was complete.
	Gap string `json:"gap"`
	// Failed is why the workload did not start; empty if it did. The durations of later phases are then zero.
	Failed string `json:"failed"`
}

// ReturnReport lists the messages that a returning node finished while it was a cut-off master. The lists are truncated; the counts are
// not.
type ReturnReport struct {
	// From is the node.
	From string `json:"from"`
	// Dropped were in flight on this node, which had not yet sent them to a receiver and does not process them further.
	Dropped      List[string] `json:"dropped"`
	DroppedCount int          `json:"dropped_count"`
	// Twice were finished here, too, or given to a receiver: possible duplicates.
	Twice      List[string] `json:"possible_duplicates"`
	TwiceCount int          `json:"possible_duplicates_count"`
	// Unknown counts the messages that this node never had. If a source redelivers one, it is acknowledged as done.
	Unknown int `json:"unknown"`
}

// HeardReport is the age of the last contact with a node.
type HeardReport struct {
	Node string `json:"node"`
	Age  Millis `json:"age_ms"`
}

func (h HeardReport) String() string {
	return h.Node + " " + time.Duration(h.Age).Round(time.Millisecond).String()
}

// EndReport describes the end of a term.
type EndReport struct {
	// Drain is how long the drain took, and Missed is set if it timed out. Unfinished lists the messages that are not done, for any reason,
	// and Fate explains what happens to them.
	Drain      Millis       `json:"drain_ms"`
	Missed     bool         `json:"deadline_missed"`
	Unfinished List[string] `json:"unfinished"`
	// UnfinishedCount is the full count; Unfinished is truncated.
	UnfinishedCount int    `json:"unfinished_count"`
	Fate            string `json:"fate"`
	// To is the node that was to follow; empty if none was named.
	To string `json:"to"`
	// Successor is the new master and SuccessorTerm its term; both are empty if none took over in time. Takeover is the time from the
	// resignation until the successor was master.
	Successor     string `json:"successor"`
	SuccessorTerm string `json:"successor_term"`
	Takeover      Millis `json:"takeover_ms"`
}

// maxUnfinishedNames bounds the names in a report.
const maxUnfinishedNames = 100

// maxWaitingReports bounds the takeover reports that wait for a slow disk.
const maxWaitingReports = 32

// reporter creates the reports of changes of role, and passes them to Options.Changed.
type reporter struct {
	opt      *Options
	election *election
	changes  chan Change
}

// promotion begins the report of a promotion from the election's data.
func (r *reporter) promotion(term contract.Term) Change {
	c := r.change(Promotion, term, "")
	p := &PromotionReport{}
	c.Promoted = p
	role, since := r.election.roleSince()
	c.Reason, p.Gate = role.Reason, Millis(since)
	if t := role.Takeover; t != nil && role.Term == term {
		c.Reason = t.Cause
		if !t.After.IsZero() {
			p.After = t.After.String()
		}
		p.Detection, p.Wait, p.Claim = Millis(t.Detection), Millis(t.Wait), Millis(t.Claim)
		for _, h := range t.Heard {
			p.Heard = append(p.Heard, HeardReport{Node: h.NodeID, Age: Millis(h.Age)})
		}
	}
	return c
}

func (r *reporter) change(what ChangeKind, term contract.Term, reason string) Change {
	return Change{
		What: what, Node: r.opt.NodeID, Cluster: r.opt.Cluster, Term: term.String(), Time: r.opt.Now(), Reason: reason,
	}
}

// add logs a change and queues it for Options.Changed. It does not block on that callback.
func (r *reporter) add(c Change) {
	attrs := []any{"what", string(c.What), "term", c.Term, "reason", c.Reason}
	if p := c.Promoted; p != nil {
		attrs = append(attrs, "after", p.After, "heard", p.Heard, "detection_ms", p.Detection, "wait_ms", p.Wait, "claim_ms", p.Claim, "gate_ms", p.Gate,
			"seal_ms", p.Seal, "start_ms", p.Start, "in_flight", p.InFlight, "replayed", p.Replayed, "held", p.Held, "dropped", p.Dropped)
		if p.Gap != "" {
			attrs = append(attrs, "gap", p.Gap)
		}
		if p.Failed != "" {
			attrs = append(attrs, "failed", p.Failed)
		}
	}
	if e := c.Ended; e != nil {
		attrs = append(attrs, "drain_ms", e.Drain, "unfinished", e.UnfinishedCount)
		if e.Successor != "" {
			attrs = append(attrs, "successor", e.Successor, "successor_term", e.SuccessorTerm, "takeover_ms", e.Takeover)
		}
	}
	if back := c.Returned; back != nil {
		attrs = append(attrs, "from", back.From, "dropped", back.DroppedCount, "possible_duplicates", back.TwiceCount, "unknown", back.Unknown)
	}
	r.opt.Log.Info("takeover report", attrs...)
	if r.opt.Changed == nil {
		return
	}
	select {
	case r.changes <- c:
	default:
		r.opt.Log.Warn("a takeover report was not kept: the ones before it are still being written", "term", c.Term, "what", string(c.What))
	}
}

// run passes the queued reports to Options.Changed until changes is closed.
func (r *reporter) run() {
	for c := range r.changes {
		r.opt.Changed(c)
	}
}
