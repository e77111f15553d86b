package cluster

import "github.com/understudy-ha/understudy/internal/stabletext"

// The entries by which the host and the mirror agree on the messages that only a returning node has.
const (
	// NotePrefix begins the id of each note; see NoteMemo.
	NotePrefix = "understudy//note/"
	// AdoptedNote is the key of the note that the mirror writes with an adopted message. Its text is the adopting term if that is the only
	// term which may have received later messages, and otherwise AdoptedLate.
	AdoptedNote = "(adopted)"
	AdoptedLate = "late"
	// TransientMemo followed by the id of a workflow is the id of an entry. Its payload is not empty if the source of that workflow may
	// lose a message that was never acknowledged. The mirror then also adopts receptions that were never committed.
	TransientMemo = "understudy//memory/transient/"
)

// NoteMemo returns the id of the entry that holds a note about a message.
func NoteMemo(id, key string) string { return NotePrefix + stabletext.Quote(id) + key }
