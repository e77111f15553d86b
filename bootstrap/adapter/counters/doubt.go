package counters

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
)

// doubt is the latest event after which the mirror may lack numbers that were given. The zero value means that there was none.
type doubt struct {
	ID     string `json:"id"`
	Reason string `json:"reason"`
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
	mayBeStale := s.Unproven != "" && len(b.counters) > 0
	if mayBeStale && b.doubt.Checked != s.Unproven && !b.hasMarkOf(s.Unproven) {
		text = b.Suspend("a master has stopped before it recorded whether its mirror was complete")
	}
	if s.Incomplete || s.SkippedTerm != 0 && b.doubt.termNumber() <= s.SkippedTerm {
		text = b.Suspend("a master has begun with an incomplete mirror")
	}
	if mayBeStale {
		return b.encodeDoubt()
	}
	return text
}

// hasMarkOf reports whether a term has written a counter, which it does only after the result of Begin.
func (b *Book) hasMarkOf(term string) bool {
	for name, c := range b.counters {
		if slices.ContainsFunc(c.marks, func(id string) bool { return strings.HasPrefix(id, MarkPrefix+name+"/"+term+"/") }) {
			return true
		}
	}
	return false
}

// Suspend makes all counters wait, and returns the Start.Doubt for later terms. reason completes the words "it waits because".
func (b *Book) Suspend(reason string) (text string) {
	b.doubt.ID, b.doubt.Reason = b.newID(), reason
	return b.encodeDoubt()
}

func (b *Book) encodeDoubt() string {
	b.doubt.Checked = b.term
	encoded, _ := json.Marshal(b.doubt) // it has only texts
	return string(encoded)
}
