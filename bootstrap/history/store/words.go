package store

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
)

// Messages that arrive singly have several small blocks each, which a Scan reads slowly. So the index of such a segment has a Bloom filter
// of its words. Filters are stored: never change how they are computed.
const (
	// minFilteredBlocks spares a busy node the work. Its blocks are large, and a Scan reads them quickly.
	minFilteredBlocks = 2000
	// A filter has about 0.25 % of false positives. It stays in memory, so it has at most maxFilter bytes.
	filterBytesPerTerm, filterProbes, maxFilter = 2, 4, 64 << 10
	// idEndSize is how many bytes at the end of an id are in a filter.
	idEndSize = 8
)

type wordFilter []byte

// bit locates one of the bits of a term.
func (f wordFilter) bit(term Term, probe uint64) (index uint64, mask byte) {
	step := (uint64(term) * 0x9e3779b97f4a7c15) >> 32
	n := (uint64(term) + probe*step) % uint64(8*len(f))
	return n / 8, 1 << (n % 8)
}

func (f wordFilter) add(term Term) {
	for probe := range uint64(filterProbes) {
		index, mask := f.bit(term, probe)
		f[index] |= mask
	}
}

func (f wordFilter) lacks(term Term) bool {
	for probe := range uint64(filterProbes) {
		if index, mask := f.bit(term, probe); f[index]&mask == 0 {
			return true
		}
	}
	return false
}

// MayHaveWords reports whether a search with timeline.MatchWords can find a text in the segment.
func (s *Segment) MayHaveWords(text string) bool {
	f := wordFilter(s.index.GetWordFilter())
	return len(f) == 0 || !slices.ContainsFunc(appendWords(nil, text), f.lacks) || !slices.ContainsFunc(appendIDEnd(nil, text), f.lacks)
}

// wordFilterOf returns nil if a segment needs no filter, or cannot be read.
func wordFilterOf(s *Segment) wordFilter {
	if len(s.directory) < minFilteredBlocks {
		return nil
	}
	file, err := readLog(s.path)
	if err != nil {
		return nil
	}
	var terms []Term
	var plain []byte
	for l := range frames(file) {
		if plain, err = decompress(plain, l.block); err != nil {
			return nil
		}
		eachField(plain, func(_ protowire.Number, record []byte) { terms = appendRecord(terms, record) })
	}
	slices.Sort(terms)
	terms = slices.Compact(terms)
	f := make(wordFilter, min(filterBytesPerTerm*len(terms), maxFilter))
	for _, term := range terms {
		f.add(term)
	}
	return f
}

// appendRecord appends the terms that a filter has for an encoded record.
func appendRecord(terms []Term, record []byte) []Term {
	eachField(record, func(number protowire.Number, value []byte) {
		switch number {
		case fieldMessageID:
			terms = appendIDEnd(terms, string(value))
		case fieldFile:
			terms = appendWords(terms, string(value))
		case fieldKeys:
			eachField(value, func(number protowire.Number, value []byte) {
				if number == fieldValues {
					terms = appendWords(terms, string(value))
				}
			})
		}
	})
	return terms
}

func appendWords(terms []Term, name string) []Term {
	for _, word := range timeline.Words(strings.ToLower(name)) {
		terms = append(terms, TextTerm(word))
	}
	return terms
}

// appendIDEnd appends terms for the last bytes of an id, and for the last word in them. A text that matches the end of the id has no others.
func appendIDEnd(terms []Term, id string) []Term {
	end := strings.ToLower(id)
	if len(end) >= idEndSize {
		end = end[len(end)-idEndSize:]
		terms = append(terms, TextTerm(end))
	}
	if words := timeline.Words(end); len(words) > 0 {
		terms = append(terms, TextTerm(words[len(words)-1]))
	}
	return terms
}

func eachField(message []byte, visit func(number protowire.Number, value []byte)) {
	anyField(message, func(number protowire.Number, value []byte) bool {
		visit(number, value)
		return false
	})
}
