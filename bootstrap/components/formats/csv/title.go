package csv

import (
	"bytes"
	"regexp"
	"slices"
)

// mayBeOneColumn reports whether a supposed title and header may instead be the header and the first values of a single column, of which
// later values contain the separator.
func mayBeOneColumn(above []sampleRow, head sampleRow, below []sampleRow) bool {
	if !isBare(above[0]) || len(below) == 0 {
		return false
	}
	next := below[0].at(0).trimmed()
	if isSimilarCode(head.at(0).trimmed(), next) {
		return true
	}
	values, word := false, false
	for _, r := range above[1:] {
		if !isBare(r) {
			continue
		}
		text := r.at(0).trimmed()
		if isSimilarCode(text, next) || isSimilarCode(text, head.at(0).trimmed()) {
			return true
		}
		values, word = true, word || !bytes.Contains(text, []byte(" "))
	}
	if !values || len(textOverFigures(head.row, below)) > 1 {
		return false
	}
	// Ordinary titles often have one of these signs, but seldom two.
	narrow, attached := head.filled() == 2, !isSetApart(head, below)
	return word && (narrow || attached) || narrow && attached
}

// isBare reports whether a row has only a first cell, which is neither a comment nor a label such as "Date: today".
func isBare(r sampleRow) bool {
	text := r.at(0).trimmed()
	return r.filled() == 1 && !bytes.HasPrefix(text, []byte("# ")) && !bytes.Contains(text, []byte(": "))
}

var letterRun = regexp.MustCompile(`\pL+`)

// isSimilarCode reports whether two words have letters and digits in the same order, as A100 and BX20 do.
func isSimilarCode(a, b []byte) bool {
	letter := []byte("A")
	return letterRun.Match(a) && !slices.Contains(a, ' ') && isSameCode(letterRun.ReplaceAll(a, letter), letterRun.ReplaceAll(b, letter))
}
