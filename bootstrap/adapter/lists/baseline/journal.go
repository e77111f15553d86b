package baseline

import (
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"
)

const (
	// pieceBytes is the size at which a piece takes no more entries.
	pieceBytes = 256 << 10
	// A journal is compacted when it has maxPieces, or spareBytes more than three times the size of its keys and ids.
	maxPieces, spareBytes, idBytes = 1024, 64 << 10, 32
)

// Write is a change of the stored pieces. Without Data it is a deletion. Writes must take effect in their order, but a crash may cut them
// off anywhere.
type Write struct {
	Name string
	Data []byte
}

// Journal stores a baseline and its summary as a chain of pieces. A piece is never changed, has a unique name, and names its predecessor.
//
// The mirror adopts the pieces of a master that was cut off. They are not in the chain, and so show which keys that master may have sent.
type Journal struct {
	*Baseline
	Summary Summary

	// writer is part of the names of new pieces.
	writer string
	// chain has the names of the pieces, oldest first, and size their bytes. number is that of the newest.
	chain  []string
	size   int
	number uint64
	// absorbed are the pieces outside the chain, which the next Flush deletes.
	absorbed []string
	// hasRemains is set if a piece has a key that the baseline has no more.
	hasRemains bool
}

// Load reads pieces by their names. No two calls may have the same writer.
func Load(pieces map[string][]byte, writer string) *Journal {
	j := &Journal{Baseline: New(), writer: writer}
	headers, bodies, newest := map[string]header{}, map[string][]byte{}, ""
	for _, name := range slices.Sorted(maps.Keys(pieces)) {
		headers[name], bodies[name] = decodeHeader(pieces[name])
		if h := headers[name]; h.Number > j.number {
			newest, j.number, j.Summary = name, h.Number, h.Summary
		}
	}
	for name := newest; headers[name].Role != ""; {
		previous := headers[name].After
		delete(headers, name)
		j.chain, j.size, name = append(j.chain, name), j.size+len(pieces[name]), previous
	}
	slices.Reverse(j.chain)
	intact := true
	for _, name := range j.chain {
		intact = decodeEntries(bodies[name], j.replay) && intact
	}
	if !intact {
		j.DoubtAll()
	}
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		j.Absorb(name, pieces[name])
	}
	if len(headers) > 0 {
		j.forgetLostIDs()
	}
	return j
}

// forgetLostIDs is for a chain that a second master may have written. A change that was Unknown to it may have ended undelivered under
// the other, and the mirror would then skip its id.
func (j *Journal) forgetLostIDs() {
	for key, e := range j.entries {
		if e.lostID != "" {
			j.doubt(key, e.isJSON)
		}
	}
}

func (j *Journal) replay(key string, e entry) {
	j.set(key, e)
	j.hasRemains = j.hasRemains || e.isGone()
}

// Absorb makes the keys unsure that the writer of a piece outside the chain has changed. If that writer has deleted pieces, or the piece
// cannot be read, those may be all keys.
func (j *Journal) Absorb(name string, data []byte) {
	if slices.Contains(j.chain, name) {
		return
	}
	h, body := decodeHeader(data)
	intact := decodeEntries(body, func(key string, e entry) {
		if !j.Has(key) { // it counts as listed, so that max-removed limits its removal
			j.put(key, entry{digest: e.digest, isJSON: e.isJSON, unsure: true})
		} else if h.Role != roleCopy {
			j.doubt(key, e.isJSON)
		}
	})
	if !intact || h.Role != roleUpdate && h.Role != roleCopy {
		j.DoubtAll()
	}
	j.absorbed, j.number = append(j.absorbed, name), max(j.number, h.Number) // the next Load then continues this chain
}

// IsSaved reports whether no key has changed since the last Flush.
func (j *Journal) IsSaved() bool { return len(j.unsaved)+len(j.absorbed) == 0 }

// HasRemains reports whether Compact would erase keys that were removed.
func (j *Journal) HasRemains() bool { return j.hasRemains }

// Flush returns the writes that store the summary, and the keys that have changed.
func (j *Journal) Flush() []Write {
	writes := append(j.extend(roleUpdate, maps.Keys(j.unsaved)), deletions(j.absorbed)...)
	j.unsaved, j.absorbed = map[string]bool{}, nil
	if len(j.chain) >= maxPieces || j.size > 3*(j.counts.Bytes+idBytes*(j.counts.Pending+j.counts.Unsure))+spareBytes {
		writes = append(writes, j.Compact()...)
	}
	return writes
}

// Compact returns the writes that replace the chain by a copy of the baseline, which must be saved.
func (j *Journal) Compact() []Write {
	old := slices.Clone(j.chain)
	j.size, j.hasRemains = 0, false
	writes := append(j.extend(roleCopy, maps.Keys(j.entries)), j.piece(roleCompacted, nil))
	j.chain = j.chain[len(old):]
	return append(writes, deletions(old)...)
}

// Erase empties the journal, and returns the writes that delete all its pieces.
func (j *Journal) Erase() []Write {
	writes := deletions(append(j.absorbed, j.chain...))
	*j = Journal{Baseline: New(), writer: j.writer, number: j.number}
	return writes
}

// extend appends at least one piece, with the entries of some keys.
func (j *Journal) extend(as role, keys iter.Seq[string]) (writes []Write) {
	var body []byte
	for key := range keys {
		if len(body) >= pieceBytes {
			writes, body = append(writes, j.piece(as, body)), body[:0]
		}
		e := j.get(key)
		body, j.hasRemains = appendEntry(body, key, e), j.hasRemains || e.isGone()
	}
	return append(writes, j.piece(as, body))
}

func (j *Journal) piece(as role, body []byte) Write {
	j.number++
	h := header{Role: as, Number: j.number, Summary: j.Summary}
	if len(j.chain) > 0 {
		h.After = j.chain[len(j.chain)-1]
	}
	line, _ := json.Marshal(h) // it has texts, numbers and times of this era
	w := Write{Name: fmt.Sprintf("%d-%s", j.number, j.writer), Data: slices.Concat(line, []byte("\n"), body)}
	j.chain, j.size = append(j.chain, w.Name), j.size+len(w.Data)
	return w
}

func deletions(names []string) []Write {
	writes := make([]Write, len(names))
	for i, name := range names {
		writes[i].Name = name
	}
	return writes
}
