package idtag

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// RuleMemo followed by the id of a workflow is the id of the entry whose payload is the Rule of that workflow.
const RuleMemo = "understudy//memory/remember/"

// RuleProbe is an id whose receipt is Supported in every mirror that applies rules.
const RuleProbe = "understudy//rules"

// Rule is what a workflow now asks of all its ids, including those that were finished earlier. The zero value asks nothing.
type Rule struct {
	// Remember applies if it is longer than the time of an id's Tag.
	Remember time.Duration
	// Waits keeps each tagged id for its time, whatever the limit of ids. At that limit, a reception with Claim gets NoRoom.
	Waits bool
	// Preferred lets the ids of other workflows make room first, when all workflows together have too many.
	Preferred bool
}

const waitsWord, preferredWord = "waits", "preferred"

// String returns the payload of the memo.
func (r Rule) String() string {
	if r == (Rule{}) {
		return ""
	}
	text := strconv.FormatInt(int64(r.Remember/time.Second), 10)
	if r.Waits {
		text += " " + waitsWord
	}
	if r.Preferred {
		text += " " + preferredWord
	}
	return text
}

// ParseRule is the inverse of Rule.String. A damaged rule counts as none.
func ParseRule(text string) Rule {
	number, words, _ := strings.Cut(text, " ")
	seconds, err := strconv.ParseUint(number, 10, 32)
	if err != nil {
		return Rule{}
	}
	flags := strings.Fields(words)
	return Rule{Remember: time.Duration(seconds) * time.Second, Waits: slices.Contains(flags, waitsWord), Preferred: slices.Contains(flags, preferredWord)}
}
