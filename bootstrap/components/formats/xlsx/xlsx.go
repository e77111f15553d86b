// Package xlsx reads and writes Excel workbooks.
//
//   - archive.go and workbook.go open the file within its limits, and find the sheet, its texts and its styles.
//   - elements.go and sheet.go stream the rows of the sheet, and cell.go and dates.go give each cell its value. Package csv finds the table in them.
//   - others.go accounts for the sheets that are not read.
//   - totals.go marks the cells that the workbook declares or calculates as totals.
//   - service.go is the service xlsx, and format.go and writer.go are the service format_xlsx.
//
// excelize writes the workbooks, and converts the names of cells. It does not read the rows: its iterator returns neither the type nor
// the style of a cell, ends silently at a syntax error, and cannot continue at a position.
package xlsx

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/benthos/native"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/csv"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Components returns the definitions of the services xlsx and format_xlsx.
func Components() []component.Definition {
	read := component.Spec{
		Name: "xlsx", Summary: "Reads a sheet of an Excel workbook into JSON objects.", Capabilities: component.Capabilities{Pure: true}, Options: Options(),
	}
	return []component.Definition{native.Define(read, newReadService), native.DefineMerge(formatSpec(), newFormatService)}
}

// Options returns the options of the service xlsx.
func Options() []component.Option {
	docs := map[string]string{
		"header-row":   "The number of the row with the header. The rows above it may contain anything.",
		"if-ambiguous": "As for [CSV](csv.md#ambiguous-files).",
		"columns":      "The names for a sheet without a header, from column A on. Together with `header-row`, they replace the header.",
		"numbers":      "The columns that must have numbers. Text in them is [converted](csv.md#numbers), and an empty cell is `null`.",
		"decimal":      "The decimal mark of text in the columns of `numbers`, `.` or `,`; by default `.`.",
		"trim":         "Removes white space around names and texts.",
	}
	options := []component.Option{{Name: "sheet", Type: component.TypeString, Doc: "The name of the sheet; by default the first one that is not hidden."}}
	for _, option := range csv.GridOptions() {
		if doc, differs := docs[option.Name]; differs {
			option.Doc = doc
		}
		options = append(options, option)
	}
	return options
}

// Splitter reads a sheet row by row. It is safe for concurrent use.
type Splitter struct {
	sheet string
	// columns is the number of names in that option.
	columns int
	table   *csv.GridSplitter
}

// NewSplitter takes the options of the service xlsx.
func NewSplitter(config *component.Config) (*Splitter, error) {
	table, err := csv.NewGridSplitter("xlsx", config)
	return &Splitter{sheet: config.String("sheet"), columns: len(config.Strings("columns")), table: table}, err
}

// Open continues a workbook at a position. It reads the file in a few long runs, and keeps only the texts that the cells share.
func (s *Splitter) Open(file io.ReaderAt, size int64, at csv.Position, log *slog.Logger) (*Rows, error) {
	return s.open(file, size, at, log, func(int64) error { return nil }) // a consumer reads one file at a time, and no message owns its texts
}

func (s *Splitter) open(file io.ReaderAt, size int64, at csv.Position, log *slog.Logger, reserve func(bytes int64) error) (*Rows, error) {
	book, err := openWorkbook(file, size, s.sheet, reserve)
	if err != nil {
		return nil, err
	}
	if at.Line == 0 { // the checksum is at the end, but no row of a damaged file may be delivered
		if err := verify(book.sheet); err != nil {
			return nil, err
		}
	}
	rows, err := s.table.Open(book.rows, at, log)
	if err != nil && s.sheet == "" && len(book.sheetNames) > 1 {
		err = fmt.Errorf("%w; if the table is in another sheet, set sheet to one of %s", err, quoteAll(book.sheetNames))
	}
	if err != nil {
		return nil, fmt.Errorf("sheet %.40q: %w", book.sheetName, err)
	}
	if at.Line > 0 {
		return &Rows{Rows: rows}, nil
	}
	table := shape{header: comparableNames(rows.Header()), width: s.columns}
	note, err := book.describeOthers(table, s.sheet != "")
	if err != nil {
		return nil, err
	}
	if note != "" {
		log.Info("xlsx: other sheets are left out; the history of the first row names them", "sheets", len(book.others))
	}
	return &Rows{Rows: rows, note: note, ifEmpty: func() error { return book.checkAllEmpty(table) }}, nil
}

// Rows is a sheet that is being read.
type Rows struct {
	*csv.Rows
	// note is about the other sheets, and ifEmpty is the check for a sheet without rows. Both are zero after the first row of data.
	note    string
	ifEmpty func() error
}

// Next is that of csv.Rows. The first row also describes the sheets that are left out.
func (r *Rows) Next() (csv.Row, error) {
	row, err := r.Rows.Next()
	switch {
	case r.ifEmpty == nil, row.Omitted:
	case errors.Is(err, io.EOF):
		err = cmp.Or(r.ifEmpty(), err)
	case err == nil:
		row.LeftOut = strings.Trim(r.note+"; "+row.LeftOut, "; ")
		r.note, r.ifEmpty = "", nil
	}
	return row, err
}

// quoteAll lists names in an error.
func quoteAll(names []string) string {
	return strings.Trim(fmt.Sprintf("%.40q", names[:min(len(names), 20)]), "[]")
}
