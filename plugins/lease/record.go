package lease

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// Record is the value of the key that stands for the role.
type Record struct {
	// Node holds the role, or held it last. Session is drawn at random by each process that takes part.
	Node    string `json:"node"`
	Session string `json:"session"`
	// Claim is the revision at which the node took the role; 0 in the claim itself, which cannot know its own revision.
	Claim uint64 `json:"claim,omitempty"`
	// Offset is added to that revision to make the number of the term. It is 0 unless a later term was known than the bucket's
	// revisions give, as after the bucket was lost.
	Offset uint64 `json:"offset,omitempty"`
	// Write counts the writes of the session, so that it recognises one whose answer was lost.
	Write uint64 `json:"write"`
	// TTL is how many milliseconds the holder expects others to wait for its next write, should their settings differ from its own.
	TTL uint64 `json:"ttl,omitempty"`
	// Released: the node has given the role up. Successor is the node to lead next; empty for the best node.
	Released  bool   `json:"released,omitempty"`
	Successor string `json:"successor,omitempty"`
	// Crashed: the holder's host process has exited, and its election plugin has released the role.
	Crashed bool `json:"crashed,omitempty"`
	// Liveness is the process of the holder's host, which the others watch; zero if they cannot.
	Liveness cluster.Liveness `json:"liveness,omitzero"`
	// Challenger is a node that has found this process dead. A living holder answers with a renewal.
	Challenger string `json:"doubter,omitempty"`
	// Set is the last in-sync set that a master's mirror wanted recorded. It stays when the role changes hands, and says which nodes may claim it.
	Set cluster.InSyncSet `json:"set,omitzero"`
	// Pause stays when the role changes hands.
	Pause Pause `json:"pause,omitzero"`
}

// writeID identifies a claim, a renewal or a resignation. It stays the same when a node amends the record with a challenge or a pause.
type writeID struct {
	session  string
	count    uint64
	released bool
}

func (r Record) writeID() writeID { return writeID{r.Session, r.Write, r.Released} }

// maxTerm leaves room for all terms to come, whatever another program has written to the key.
const maxTerm = 1 << 62

// maxTTL is the greatest number of milliseconds that a time.Duration has room for, with a margin.
const maxTTL = 1 << 42

// Encode gives the value of the key.
func (r Record) Encode() []byte {
	text, err := json.Marshal(r)
	if err != nil {
		panic(err) // It has only texts, numbers and booleans.
	}
	return text
}

// Decode reads the value of the key. An unreadable value gives the zero Record: it has no holder, and is waited out like a lease.
func Decode(value []byte) (Record, error) {
	var r Record
	if len(value) == 0 {
		return r, nil
	}
	err := json.Unmarshal(value, &r)
	if err == nil && max(r.Claim, r.Offset, r.Set.Term.Number) > maxTerm/2 {
		err = errors.New("no term has such a number")
	}
	if err == nil && r.TTL > maxTTL {
		err = errors.New("no lease lasts so long")
	}
	if err != nil {
		return Record{}, fmt.Errorf("the value of the role's key makes no sense: %w", err)
	}
	return r, nil
}

// term is the number of the term that a record at a revision belongs to; 0 if it belongs to none.
func (r Record) term(revision uint64) uint64 {
	switch {
	case r.Session == "":
		return 0
	case r.Claim == 0:
		return revision + r.Offset
	}
	return r.Claim + r.Offset
}
