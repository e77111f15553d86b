package csv

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// scannerCreator replaces Benthos's scanner csv, and has the same options and metadata.
type scannerCreator struct {
	format          recordFormat
	continueOnError bool
}

func scannerSpec() *service.ConfigSpec {
	return service.NewConfigSpec().Fields(
		service.NewStringField("custom_delimiter").Default(""),
		service.NewBoolField("parse_header_row").Default(true),
		service.NewBoolField("lazy_quotes").Default(false),
		LineBreaksField(),
		service.NewBoolField("continue_on_error").Default(false),
	)
}

func newScannerCreator(parsed *service.ParsedConfig, _ *service.Resources) (service.BatchScannerCreator, error) {
	var errs errorList
	c := &scannerCreator{
		format: recordFormat{
			delimiter:  cmp.Or(get(&errs, parsed.FieldString, "custom_delimiter"), ","),
			header:     get(&errs, parsed.FieldBool, "parse_header_row"),
			lazyQuotes: get(&errs, parsed.FieldBool, "lazy_quotes"),
			lineBreaks: get(&errs, parsed.FieldString, "line_breaks"),
		},
		continueOnError: get(&errs, parsed.FieldBool, "continue_on_error"),
	}
	errs.add(checkSeparator("custom_delimiter", c.format.delimiter))
	return c, errors.Join(errs...)
}

// Create implements service.BatchScannerCreator.
func (c *scannerCreator) Create(source io.ReadCloser, ack service.AckFunc, details *service.ScannerSourceDetails) (service.BatchScanner, error) {
	row := 0
	s := &scanner{source: source, records: c.format.open(source), count: 1, continueOnError: c.continueOnError}
	s.annotate = func(m *service.Message) {
		m.MetaSetMut("csv_row", row)
		row++
	}
	if details != nil {
		s.name = details.Name()
	}
	return service.AutoAggregateBatchScannerAcks(s, ack), nil
}

// Close implements service.BatchScannerCreator.
func (*scannerCreator) Close(context.Context) error { return nil }

// scanner makes a message of each row of a stream.
type scanner struct {
	source  io.Closer
	records *records
	// name is that of the file, or "".
	name string
	// count is the number of rows in a batch.
	count int
	// A bad row becomes a failed message with the text of the row, and ends the stream unless continueOnError is set.
	continueOnError bool
	// annotate sets the metadata of a row.
	annotate func(*service.Message)
	// err is why the stream has ended.
	err error
}

// NextBatch implements service.SimpleBatchScanner.
func (s *scanner) NextBatch(context.Context) (batch service.MessageBatch, err error) {
	for s.err == nil && len(batch) < s.count {
		if m := s.next(); m != nil {
			s.annotate(m)
			batch = append(batch, m)
		}
	}
	if len(batch) == 0 {
		return nil, s.err
	}
	return batch, nil
}

// next returns the message for the next row, or nil. It sets err if no row can follow.
func (s *scanner) next() *service.Message {
	next, err := s.records.next()
	if err == nil {
		m := service.NewMessage(nil)
		m.SetStructuredMut(s.records.value(next))
		return m
	}
	if errors.Is(err, io.EOF) {
		s.err = io.EOF
		return nil
	}
	err = fmt.Errorf("%s: %w", cmp.Or(s.name, "CSV"), err)
	if !s.continueOnError || !s.records.canResume(err) {
		err = fmt.Errorf("%w; the following rows are not read", err)
		s.err = err
	}
	if _, inRow := errors.AsType[*rowError](err); !inRow {
		return nil
	}
	m := service.NewMessage(bytes.Clone(bytes.TrimRight(s.records.raw, "\r\n")))
	message.MarkUnreadable(m, err)
	return m
}

// Close implements service.SimpleBatchScanner.
func (s *scanner) Close(context.Context) error { return s.source.Close() }
