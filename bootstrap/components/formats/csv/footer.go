package csv

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strconv"
)

var totalLabel = regexp.MustCompile(`(?i)^(grand |sub-?)?(totals?|totale|totaal|sum|summe|gesamt|gesamtsumme|gesamtbetrag|insgesamt|somme|suma)($|[\s:(])`)

// plainLabel matches a label without further words. "Total Fitness" may be a customer.
var plainLabel = regexp.MustCompile(`(?i)^(grand |sub-?)?\pL+\s*($|[:(])`)

// likeness is how much a row looks like a total.
type likeness uint8

const (
	noTotal likeness = iota
	// partialRow has a label and a number that is no sum, and lacks a cell that all other rows have.
	partialRow
	// doubtfulTotal has a label and a sum, which may be a coincidence.
	doubtfulTotal
	clearTotal
)

// isFooter decides about the last row if the option footer is not a number of rows. regular is set if all rows above are complete.
func (t *table) isFooter(last row, regular bool) (bool, error) {
	total, err := t.totalLikeness(last, regular)
	switch {
	case err != nil:
		return false, err
	case t.footer == footerTotal && total == doubtfulTotal:
		return false, fmt.Errorf("line %d could be a total or data (%q): set footer: 1 to leave out the last row of every file, or "+
			"footer: none if it is data", last.line, excerpt(last.String()))
	case t.footer == footerTotal:
		return total == clearTotal, nil
	case total != noTotal:
		return false, fmt.Errorf("line %d looks like a total (%q): set footer: 1 to leave out the last row of every file, footer: total to "+
			"leave it out if it looks like this, or footer: none if it is data", last.line, excerpt(last.String()))
	case regular && len(last.cells) == 1 && len(t.names) > 1:
		return false, fmt.Errorf("line %d, the last row, has one column instead of %d (%q): set footer: 1 if it is a footer, or footer: none "+
			"if it is data", last.line, len(t.names), excerpt(last.String()))
	}
	return false, nil
}

// totalLikeness compares the last row with the sums of the rows above it.
func (t *table) totalLikeness(last row, regular bool) (likeness, error) {
	label := slices.IndexFunc(last.cells, func(c cell) bool { return !c.blank() })
	if label < 0 || !totalLabel.Match(last.cells[label].trimmed()) {
		return noTotal, nil
	}
	// The sums are computed with both decimal marks, since the option is often not set if no column is converted.
	formats := [2]numberFormat{{decimal: '.'}, {decimal: ','}}
	sums, filled, rows := make([][2]float64, len(t.names)), make([]int, len(t.names)), 0
	err := t.eachBodyRow(func(r row) error {
		if r.line == last.line {
			return io.EOF
		}
		if r.filled() > 0 {
			rows++
		}
		for i, c := range r.cells[:min(len(r.cells), len(sums))] {
			if c.blank() {
				continue
			}
			filled[i]++
			if last.at(i).blank() || i == label {
				continue
			}
			for k, format := range formats {
				value, _ := format.float(c)
				sums[i][k] += value
			}
		}
		return nil
	})
	if err != nil || rows == 0 {
		return noTotal, err
	}
	var sum, zero, other, gap bool // what the cells of the row are: a sum other than 0, the sum 0, another number, missing
	for i := range sums {
		gap = gap || regular && filled[i] == rows && last.at(i).blank()
		number, matches := false, false
		for k, format := range formats {
			value, ok := format.float(last.at(i))
			if ok && math.Abs(value-sums[i][k]) <= 0.011+math.Abs(value)*1e-9 { // a total may be rounded
				matches, sum, zero = true, sum || value != 0, zero || value == 0
			}
			number = number || ok
		}
		other = other || number && !matches
	}
	switch plain := plainLabel.Match(last.cells[label].trimmed()); {
	case plain && (sum || zero && !other), sum && !other && rows > 1:
		return clearTotal, nil
	case sum || zero:
		return doubtfulTotal, nil
	case other && gap:
		return partialRow, nil
	}
	return noTotal, nil
}

func (f numberFormat) float(c cell) (value float64, ok bool) {
	text, err := f.append(nil, bytes.Trim(c.trimmed(), unitSigns))
	if err == nil {
		value, err = strconv.ParseFloat(string(text), 64)
	}
	return value, err == nil
}
