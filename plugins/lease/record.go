package lease

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// Record is the value of the role's key.
type Record struct {
	// Node is the current or last holder. Session is a random id of the holder's election process.
	Node    string `json:"node"`
	Session string `json:"session"`
	// Claim is the revision at which the node took the role. It is 0 in the claim itself, whose revision is not known before the write.
	Claim uint64 `json:"claim,omitempty"`
	// Offset is added to the claim's revision to give the term number. It is 0 unless a known term exceeded the bucket's revision, as after
	// the loss of the bucket.
	Offset uint64 `json:"offset,omitempty"`
	// Write counts the writes of the session, so that the session can recognise a write whose response was lost.
	Write uint64 `json:"write"`
	// TTL is the holder's TTL in milliseconds. Other nodes wait at least this long for a renewal, even if their own setting is shorter.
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
	// Set is the last in-sync set recorded for a master's mirror. It carries over to the next holder, and determines which nodes may claim.
	Set cluster.InSyncSet `json:"set,omitzero"`
	// Pause and Roster carry over to the next holder.
	Pause  Pause  `json:"pause,omitzero"`
	Roster Roster `json:"roster,omitzero"`
	// Formats has the nodes that limit the cluster's format version, so that a node which starts does not overlook one that is down.
	Formats Formats `json:"formats,omitempty"`
}

// ForeignSession is the Session of a record that stands for a holder which is not a node.
const ForeignSession = "another program"

// writeID identifies a claim, a renewal or a resignation. It stays the same when a node amends the record with a challenge or a pause.
type writeID struct {
	session  string
	count    uint64
	released bool
}

func (r Record) writeID() writeID { return writeID{r.Session, r.Write, r.Released} }

// maxTerm limits the term numbers accepted from the key, so that a value written by another program cannot cause an overflow.
const maxTerm = 1 << 62

// maxTTL is the greatest number of milliseconds that fits in a time.Duration, with a margin.
const maxTTL = 1 << 42

// Encode gives the value of the key.
func (r Record) Encode() []byte {
	text, err := json.Marshal(r)
	if err != nil {
		panic(err) // A Record has only strings, numbers and booleans.
	}
	return text
}

// Decode parses the value of the key. An invalid value gives the zero Record, which has no holder but must expire like a lease.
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
		return Record{}, fmt.Errorf("the value of the role's key is invalid: %w", err)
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
