package csv

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
)

var errNoHeader = errors.New("the file is empty, and so has no header: check the transfer, or set if-ambiguous: fail to read it as no rows")

// checkEvidence refuses a title that may be the header of one column. With if-ambiguous: strict it also requires a sign that the detected
// header, at an index of the sample, is not data.
func (o *options) checkEvidence(rows []sampleRow, at int) error {
	head, below := rows[at], rows[at+1:]
	switch {
	case !o.strict || o.namesNumbers(head.row) || looksLikeNames(head.row, below):
		return nil
	case at > 0 && !head.afterGap && rows[0].filled() == 1 && columnWord.Match(rows[0].at(0).trimmed()):
		return fmt.Errorf("line %d or line %d could be the header: set header-row: %[2]d if the lines above it are a title, or separator: none "+
			"if the file has one column", rows[0].line, head.line)
	case !o.needsEvidence, len(below) == 0 && head.filled() > 2, namesSeries(head.row):
		return nil
	}
	for i, c := range head.cells {
		if !c.blank() && standsOut(c, below, i) {
			return nil
		}
	}
	return fmt.Errorf("line %d could be a header or data (%q): set header-row: %[1]d if it is the header, or columns if the file has none",
		head.line, excerpt(head.String()))
}

var (
	// nameWord matches more names than columnWord, which also has to tell a title from a header.
	nameWord = regexp.MustCompile(`(?i)^\pL$|(name|nummer|code|datum)$|^(first|last|key|value|type|status|state|title|text|notes?|comments?|` +
		`label|order|user|role|group|company|contact|phone|language|currency|unit|location|from|to|source|target|subject|message|question|` +
		`firma|land|stra(ss|ß)e|typ|titel|wert|bemerkung|beschreibung|abteilung|prénom|pays|ciudad|nome|città|plaats)$`)
	// nameStyles set a name apart if no value has the style: lower case, upper case, snake_case and camelCase.
	nameStyles = []*regexp.Regexp{regexp.MustCompile(`^\p{Ll}`), regexp.MustCompile(`^\P{Ll}{4,}$`), regexp.MustCompile(`\pL_\pL|\p{Ll}\p{Ll}\p{Lu}`)}
	// valueStyles set a name apart if most values have the style: figures and addresses, codes such as EUR, and lower case.
	valueStyles = []*regexp.Regexp{regexp.MustCompile(`[\d@]`), regexp.MustCompile(`^\p{Lu}+$`), nameStyles[0]}
)

// standsOut reports whether a cell is a usual name, or is written differently from the column below it.
func standsOut(name cell, below []sampleRow, column int) bool {
	count := func(style *regexp.Regexp) (matching, others int) {
		for _, r := range below {
			if c := r.at(column); style.Match(c.trimmed()) {
				matching++
			} else if !c.blank() {
				others++
			}
		}
		return matching, others
	}
	text := name.trimmed()
	return nameWord.Match(text) && (len(text) > 1 || column == 0) || columnWord.Match(text) ||
		slices.ContainsFunc(nameStyles, func(style *regexp.Regexp) bool {
			matching, others := count(style)
			return style.Match(text) && matching == 0 && (others > 0 || len(below) == 0)
		}) ||
		slices.ContainsFunc(valueStyles, func(style *regexp.Regexp) bool {
			matching, others := count(style)
			return !style.Match(text) && matching > 0 && matching >= others
		})
}

// repeatsHeader reports whether a row equals a header of several names. It may begin with the byte order mark of a second file.
func repeatsHeader(r, header row) bool {
	return header.filled() > 1 && slices.EqualFunc(r.cells, header.cells, func(c, name cell) bool {
		return bytes.Equal(bytes.TrimPrefix(c.trimmed(), []byte("\ufeff")), name.trimmed())
	})
}
