package counters

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/internal/cluster/reunion"
)

// cause is an event after which the mirror may lack numbers that were given. The zero value means that there was none.
type cause struct {
	ID     string `json:"id"`
	Reason string `json:"reason"`
	// Settled has the ids of later causes that Settle has ended. A raise during one of them covers this cause too.
	Settled []string `json:"settled,omitempty"`
}

// isLiftedBy reports whether a counter that was raised after these causes need not wait for this one.
func (c *cause) isLiftedBy(raisedIn []string) bool {
	return slices.ContainsFunc(raisedIn, func(id string) bool { return id == c.ID || slices.Contains(c.Settled, id) })
}

// doubt has the latest cause.
type doubt struct {
	cause
	// Previous is the cause that applies again after Settle. It is nil if only a raise can end the doubt.
	Previous *cause `json:"previous,omitempty"`
	// Missing is the Start.MissingTerm that Settle needs evidence of.
	Missing uint64 `json:"missing,omitempty"`
	// Setbacks has each Start.Setback that has caused a doubt.
	Setbacks []string `json:"setbacks,omitempty"`
	// Checked is the latest term that has recorded the result of Begin.
	Checked string `json:"checked,omitempty"`
}

// termNumber returns that of the term in which the doubt arose, or 0.
func (d *doubt) termNumber() uint64 {
	text, _, _ := strings.Cut(d.ID, ":")
	number, _ := strconv.ParseUint(text, 10, 64) // a node without an election has no number
	return number
}

// Start is what a master has found when its term began.
type Start struct {
	// Doubt is the latest text that Begin or Suspend has returned, or "".
	Doubt string
	// Incomplete is set if the mirror may lack what the previous master has committed.
	Incomplete bool
	// MissingTerm is 0, or the number of that master's term if the mirror has nothing of it.
	MissingTerm uint64
	// Completed is the argument of Settle if the mirror has that evidence already.
	Completed reunion.Evidence
	// Setback identifies the latest restore or recovery of the cluster. It is "" if there was none.
	Setback string
	// Unproven is the previous term if its master may have begun with an incomplete mirror. It is "" if the election rules that out.
	Unproven string
	// SkippedTerm is 0, or the number of a term whose commits the mirror lacks. A doubt of a later term covers that.
	SkippedTerm uint64
}

// Begin decides whether the counters have to wait. Unless its result is "", that has to be committed before a counter is used.
func (b *Book) Begin(s Start) (text string) {
	if s.Doubt != "" && json.Unmarshal([]byte(s.Doubt), &b.doubt) != nil {
		text = b.Suspend("the record of the counters in the mirror is damaged")
	}
	if s.Setback != "" && !slices.Contains(b.doubt.Setbacks, s.Setback) {
		b.doubt.Setbacks = append(b.doubt.Setbacks, s.Setback)
		text = b.Suspend("the cluster was restored or recovered")
	}
	text = cmp.Or(b.Settle(s.Completed), text) // the doubt of an earlier term
	mayBeStale := s.Unproven != "" && len(b.counters) > 0
	if mayBeStale && b.doubt.Checked != s.Unproven && !b.hasMemoOf(s.Unproven) {
		text = b.Suspend("a master has stopped before it recorded whether its mirror was complete")
	}
	const incomplete = "a master has begun with an incomplete mirror"
	if s.SkippedTerm != 0 && b.doubt.termNumber() <= s.SkippedTerm {
		text = b.Suspend(incomplete)
	}
	if s.Incomplete {
		previous := b.doubt.cause
		b.Suspend(incomplete)
		b.doubt.Previous, b.doubt.Missing = &previous, s.MissingTerm
		text = b.encodeDoubt()
	}
	text = cmp.Or(b.Settle(s.Completed), text)
	if mayBeStale {
		return b.encodeDoubt()
	}
	return text
}

// hasMemoOf reports whether a term has written a counter, which it does only after the result of Begin.
func (b *Book) hasMemoOf(term string) bool {
	for name, c := range b.counters {
		if slices.ContainsFunc(c.memos, func(id string) bool { return strings.HasPrefix(id, MemoPrefix+name+"/"+term+"/") }) {
			return true
		}
	}
	return false
}

// Suspend makes all counters wait, and returns the Start.Doubt for later terms. reason completes the words "it waits because".
func (b *Book) Suspend(reason string) (text string) {
	b.doubt.cause, b.doubt.Previous = cause{ID: b.newID(), Reason: reason}, nil
	return b.encodeDoubt()
}

// Settle ends the doubt that Start.Incomplete has caused in a term, and takes over that of the previous master. The caller has passed all memos
// that this term lacked to the book. It returns the Start.Doubt for later terms, or "" if nothing has changed.
func (b *Book) Settle(evidence reunion.Evidence) (text string) {
	previous := b.doubt.Previous
	if previous == nil || !strings.HasPrefix(b.doubt.ID, evidence.Term+"/") || evidence.Through < b.doubt.Missing {
		return ""
	}
	var inherited cause
	if evidence.Doubt != "" && json.Unmarshal([]byte(evidence.Doubt), &inherited) != nil {
		return ""
	}
	if inherited.ID != "" {
		if previous.ID != "" && previous.ID != inherited.ID { // only a raise covers both
			return ""
		}
		previous = &inherited
	}
	if previous.ID != "" {
		previous.Settled = append(previous.Settled, b.doubt.ID)
	}
	b.doubt.cause, b.doubt.Previous = *previous, nil
	return b.encodeDoubt()
}

func (b *Book) encodeDoubt() string {
	b.doubt.Checked = b.term
	encoded, _ := json.Marshal(b.doubt) // it has only texts
	return string(encoded)
}

// Writer returns the term that has recorded a Start.Doubt, or "" if that is unknown.
func Writer(text string) string {
	var d doubt
	_ = json.Unmarshal([]byte(text), &d) // Begin detects damage
	return d.Checked
}
