package csv

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/charset"
	"github.com/understudy-ha/understudy/plugins/component"
)

const (
	// firstHead is how much of a stream is read to find the separator and the header. It grows while the sample is incomplete.
	firstHead = 1 << 20
	// maxLookAhead bounds the rows that are read to find out whether a row is among the last ones.
	maxLookAhead = 100_000
)

// Options returns the options of the service csv.
func Options() []component.Option { return slices.Clone(serviceSpec.Options) }

// Splitter reads a stream row by row, and gives the objects that the service csv gives for the whole text.
type Splitter struct{ options *options }

// NewSplitter takes the options of the service csv.
func NewSplitter(config *component.Config) (*Splitter, error) {
	o, err := readOptions(config)
	return &Splitter{o}, err
}

// Position is a place between two rows. The zero value is the beginning.
type Position struct {
	Offset int64 `json:"offset"`
	Line   int   `json:"line"`
	// Ending is reader.ending.
	Ending byte `json:"ending"`
	// Rows counts the rows below the header that are not blank. Irregular is set if one of them was short.
	Rows      int  `json:"rows"`
	Irregular bool `json:"irregular,omitempty"`
}

// Row is a row of data.
type Row struct {
	// Object is the JSON object or, with a Fault, the text of the row.
	Object []byte
	Fault  error
	Line   int
	After  Position
}

// Rows is a stream that is being read.
type Rows struct {
	table   *table
	objects *objectWriter
	reader  *reader
	// offset is that of the reader, and at the position behind the last row that Next has handled.
	offset int64
	at     Position
	// ahead are the rows that have been read, filled counts those that are not blank, and err is why there are no more.
	ahead  []rowAhead
	filled int
	err    error
	log    *slog.Logger
}

type rowAhead struct {
	row
	raw   []byte
	after Position
}

// Open continues at a position. from returns the text, as UTF-8 without a byte order mark, from an offset on; the reader that it has
// returned before is not used any more.
func (s *Splitter) Open(from func(offset int64) io.Reader, at Position, log *slog.Logger) (*Rows, error) {
	source := from(0)
	t, head, whole, err := s.detect(source)
	if err != nil {
		return nil, err
	}
	start := int64(cap(head) - cap(t.file.text))
	if whole {
		head = head[:start+int64(len(t.file.text))] // without a closing code fence
	} else {
		t.file.source = func() io.Reader { return from(start) }
	}
	if !utf8.Valid(head[:start]) {
		return nil, notUTF8(1, head[:start])
	}
	if at.Line == 0 {
		at = Position{Offset: start, Line: t.file.line}
	}
	if at.Offset > int64(len(head)) {
		source = from(at.Offset)
	} else {
		source = io.MultiReader(bytes.NewReader(head[at.Offset:]), source)
	}
	r := &Rows{table: t, objects: t.newObjectWriter(), reader: newReader(source, t.dialect), offset: at.Offset, at: at, log: log}
	r.reader.line, r.reader.ending = at.Line, at.Ending
	for _, above := range t.sample {
		if above.line > t.header.line {
			break
		}
		if !utf8.ValidString(above.String()) {
			return nil, notUTF8(above.line, []byte(above.String()))
		}
		if above.line < t.header.line {
			t.left.add(above.line, "above the header", metaTitle, above.String())
		}
	}
	if len(t.names) == 0 {
		r.err = io.EOF
	}
	return r, nil
}

// detect finds the table in the beginning of a text. whole is set if head is all of it.
func (s *Splitter) detect(source io.Reader) (t *table, head []byte, whole bool, err error) {
	var buffer bytes.Buffer
	for size := int64(firstHead); ; size *= 4 {
		_, err := io.CopyN(&buffer, source, size-int64(buffer.Len()))
		if whole = errors.Is(err, io.EOF); err != nil && !whole {
			return nil, nil, false, err
		}
		head, t = buffer.Bytes(), &table{options: s.options}
		text := head
		if !whole {
			text = head[:bytes.LastIndexAny(head, "\r\n")+1]
		}
		var extent extent
		if err = t.detect(text); err == nil {
			extent, _ = t.measure() // an error in a row is found again when its turn comes
			err = t.nameColumns(extent.width)
		}
		_, inRow := errors.AsType[*rowError](err)
		switch {
		case whole, err == nil && extent.rows > len(t.sample), err != nil && !inRow && bytes.Count(text, []byte("\n")) > 10*sampleRows:
		case size < maxRowSize:
			continue
		case err == nil && len(t.names) == 0:
			err = fmt.Errorf("there is no row in the first %d bytes", size)
		}
		return t, head, whole, err
	}
}

func notUTF8(line int, text []byte) error {
	return rowErrorf(line, "cannot be read: %s; set charset on the consumer", cmp.Or(charset.Describe(text), "it is not UTF-8"))
}

// Title returns the metadata with the lines above the header, or nil.
func (r *Rows) Title() map[string]string {
	if lines := r.table.left.texts(metaTitle); len(lines) > 0 {
		return map[string]string{metaTitle: strings.Join(lines, "\n")}
	}
	return nil
}

// Next returns the next row of data, or io.EOF. After any other error, the rest cannot be split into rows.
func (r *Rows) Next() (Row, error) {
	t := r.table
	for {
		next, following, err := r.advance()
		if err != nil {
			return Row{}, r.end(err)
		}
		blank := next.filled() == 0
		if !blank {
			r.at.Rows++
		}
		units, footer := 0, following < t.footer
		if t.unitsRow {
			units = 1
		}
		if !blank && following == 0 && r.at.Rows > units+1 && t.footer < 0 {
			if footer, err = t.isFooter(next.row, !r.at.Irregular); err != nil {
				return Row{}, err
			}
		}
		switch {
		case (footer || r.at.Rows <= units) && !utf8.Valid(next.raw):
			return Row{}, notUTF8(next.line, next.raw)
		case blank && footer:
			t.left.addEmpty(next.line)
		case !blank && r.at.Rows <= units:
			t.left.add(next.line, "units", metaNotes, next.String())
		case footer && !errors.Is(r.err, io.EOF):
			return Row{}, r.err
		case footer:
			t.left.add(next.line, "footer", metaNotes, next.String())
		default:
			return r.convert(next), nil
		}
	}
}

func (r *Rows) convert(next rowAhead) Row {
	r.at.Offset, r.at.Line, r.at.Ending = next.after.Offset, next.after.Line, next.after.Ending
	r.at.Irregular = r.at.Irregular || len(next.cells) < len(r.table.names)
	row := Row{Line: next.line, After: r.at}
	if utf8.Valid(next.raw) {
		row.Object, row.Fault = r.objects.append(make([]byte, 0, len(next.raw)+r.objects.format.overhead), next.row)
	} else {
		row.Fault = notUTF8(next.line, next.raw)
	}
	if row.Fault != nil {
		row.Object = bytes.TrimRight(next.raw, "\r\n")
	}
	return row
}

// advance returns the next row below the header that may be data. following counts the rows behind it that are not blank, as far as the
// option footer needs that. A row with a syntax error counts as one.
func (r *Rows) advance() (next rowAhead, following int, err error) {
	t := r.table
	for r.err == nil && (len(r.ahead) == 0 || r.following() < max(t.footer, min(-t.footer, 1))) {
		var read row
		read, r.err = r.reader.read()
		r.offset += int64(len(r.reader.raw))
		switch blank := read.filled() == 0; {
		case r.err != nil, read.line == t.header.line, read.line < t.header.line && !blank:
		case blank && (read.line < t.header.line || !t.isEmptyRecord(read)):
			t.left.addEmpty(read.line)
		case len(r.ahead) == maxLookAhead:
			r.err = rowErrorf(read.line, "follows more than %d rows that may be the end of the table: set footer: none", maxLookAhead)
		default:
			after := Position{Offset: r.offset, Line: r.reader.line, Ending: r.reader.ending}
			if r.ahead = append(r.ahead, rowAhead{read.clone(), bytes.Clone(r.reader.raw), after}); !blank {
				r.filled++
			}
		}
	}
	if len(r.ahead) == 0 {
		return next, 0, r.err
	}
	next, following = r.ahead[0], r.following()
	r.ahead[0], r.ahead, r.filled = rowAhead{}, r.ahead[1:], following
	if _, inRow := errors.AsType[*rowError](r.err); inRow {
		following++
	} else if r.err != nil && !errors.Is(r.err, io.EOF) && following < max(t.footer, 1) && t.footer != 0 {
		return next, 0, r.err // it is unknown whether rows follow
	}
	return next, following, nil
}

func (r *Rows) following() int {
	if r.ahead[0].filled() > 0 {
		return r.filled - 1
	}
	return r.filled
}

// end logs the rows that were left out.
func (r *Rows) end(err error) error {
	t := r.table
	if !errors.Is(err, io.EOF) {
		return err
	}
	rows := r.at.Rows
	if t.unitsRow {
		rows = max(rows-1, 0)
	}
	if len(t.names) > 0 && rows < t.footer {
		return fmt.Errorf("footer is %d, but the table has only %d rows", t.footer, rows)
	}
	t.left.log(r.log)
	t.left = leftOut{}
	return err
}
