// Package reunion defines the entry by which the mirror reports to the host that it has become complete.
//
// A master that was not in sync may lack commits of its predecessors. The mirror writes the entry once it has adopted those commits, and all
// nodes that it has a record of have reported that no other master has written since.
package reunion

import (
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/internal/cluster"
)

const (
	// Memo is the id of the entry. Its payload is an Evidence.
	Memo = "understudy//reunion"
	// Doubt is the id of the entry in which a master records that its mirror may lack commits.
	Doubt = "understudy//memory/counters/doubt"
)

// Evidence says that a term has become complete.
type Evidence struct {
	// Term is that term, and Through the number of the latest one whose commits it has adopted.
	Term    string
	Through uint64
	// Doubt is the payload of that entry in the table of the latest term. It is empty if Term has begun with the same one.
	Doubt string
}

// Payload returns that of Memo.
func (e Evidence) Payload() []byte {
	return []byte(e.Term + "\n" + strconv.FormatUint(e.Through, 10) + "\n" + e.Doubt)
}

// In returns the zero value for any entry but Memo.
func In(e *cluster.Entry) Evidence {
	if e.MessageID != Memo {
		return Evidence{}
	}
	term, rest, _ := strings.Cut(string(e.Payload), "\n")
	number, doubt, _ := strings.Cut(rest, "\n")
	through, _ := strconv.ParseUint(number, 10, 64) // 0 covers no missing term
	return Evidence{Term: term, Through: through, Doubt: doubt}
}
