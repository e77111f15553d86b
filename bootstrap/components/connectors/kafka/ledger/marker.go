package ledger

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Marker is one record of the state topic.
type Marker struct {
	Number int
	Term   component.Term
	// Owner is that of the Ledger.
	Owner string
	// Written and Doubtful are added to the ledger.
	Written, Doubtful []Key
	// Unsure is how many of the latest written keys are doubtful if no marker follows.
	Unsure int
}

const version = 1

// stored is the value of a record. The keys are concatenated.
type stored struct {
	Version  int    `json:"version"`
	Term     string `json:"term"`
	Owner    string `json:"owner,omitempty"`
	Unsure   uint32 `json:"unsure"`
	Written  []byte `json:"written,omitempty"`
	Doubtful []byte `json:"doubtful,omitempty"`
}

// Encode returns the key and the value of the record.
func (m Marker) Encode() (key, value []byte) {
	s := stored{Version: version, Term: m.Term.String(), Owner: m.Owner, Unsure: uint32(m.Unsure), Written: join(m.Written), Doubtful: join(m.Doubtful)}
	value, _ = json.Marshal(s) // these types always encode
	return []byte(strconv.Itoa(m.Number)), value
}

// Decode is the inverse of Encode.
func Decode(key, value []byte) (Marker, error) {
	number, badNumber := strconv.ParseUint(string(key), 10, 31)
	var s stored
	if badNumber != nil || json.Unmarshal(value, &s) != nil || s.Version == 0 {
		return Marker{}, errors.New("the record is not a marker")
	}
	if s.Version != version {
		return Marker{}, fmt.Errorf("the marker has format version %d, which needs a newer release", s.Version)
	}
	term, err := component.ParseTerm(s.Term)
	if err != nil || len(s.Written)%len(Key{}) != 0 || len(s.Doubtful)%len(Key{}) != 0 || s.Unsure >= 1<<31 {
		return Marker{}, errors.New("the marker is damaged")
	}
	return Marker{Number: int(number), Term: term, Owner: s.Owner, Unsure: int(s.Unsure), Written: split(s.Written), Doubtful: split(s.Doubtful)}, nil
}

func join(keys []Key) []byte {
	joined := make([]byte, 0, len(keys)*len(Key{}))
	for _, key := range keys {
		joined = append(joined, key[:]...)
	}
	return joined
}

func split(joined []byte) (keys []Key) {
	for key := range slices.Chunk(joined, len(Key{})) {
		keys = append(keys, Key(key))
	}
	return keys
}
