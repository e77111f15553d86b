package csv

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"
)

// input replaces Benthos's input csv, and has the same options and metadata. The original delivers the first cells of a row with a syntax
// error as if they were the whole row, and deletes a file before its rows are acknowledged.
type input struct {
	files          *service.FS
	format         recordFormat
	count          int
	deleteOnFinish bool

	mu sync.Mutex // guards the fields below
	// paths are the files that have not been opened yet. current is nil between two files.
	paths   []string
	current service.BatchScanner
}

func inputSpec() *service.ConfigSpec {
	return service.NewConfigSpec().Fields(
		service.NewStringListField("paths"),
		service.NewBoolField("parse_header_row").Default(true),
		service.NewStringField("delimiter").Default(","),
		service.NewBoolField("lazy_quotes").Default(false),
		LineBreaksField(),
		service.NewBoolField("delete_on_finish").Default(false),
		service.NewIntField("batch_count").Default(1),
		service.NewAutoRetryNacksToggleField(),
	)
}

func newInput(parsed *service.ParsedConfig, resources *service.Resources) (service.BatchInput, error) {
	var errs errorList
	in := &input{
		files: resources.FS(),
		format: recordFormat{
			delimiter:  get(&errs, parsed.FieldString, "delimiter"),
			header:     get(&errs, parsed.FieldBool, "parse_header_row"),
			lazyQuotes: get(&errs, parsed.FieldBool, "lazy_quotes"),
			lineBreaks: get(&errs, parsed.FieldString, "line_breaks"),
			shortRows:  true,
		},
		count:          get(&errs, parsed.FieldInt, "batch_count"),
		deleteOnFinish: get(&errs, parsed.FieldBool, "delete_on_finish"),
	}
	errs.add(checkSeparator("delimiter", in.format.delimiter))
	if in.count < 1 {
		errs.add(errors.New("batch_count must be at least 1"))
	}
	var err error
	if in.paths, err = service.Globs(in.files, get(&errs, parsed.FieldStringList, "paths")...); err == nil && len(in.paths) == 0 {
		err = errors.New("no file matches")
	}
	if err != nil {
		errs.add(fmt.Errorf("paths: %w", err))
	}
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	return service.AutoRetryNacksBatchedToggled(parsed, in)
}

// Connect opens the next file.
func (in *input) Connect(context.Context) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.current != nil {
		return nil
	}
	if len(in.paths) == 0 {
		return service.ErrEndOfInput
	}
	path := in.paths[0]
	source, err := in.files.Open(path)
	if err != nil {
		return err
	}
	info, err := source.Stat()
	if err != nil {
		return errors.Join(err, source.Close())
	}
	s := &scanner{source: source, records: in.format.open(source), name: path, count: in.count, continueOnError: true}
	var header []any
	s.annotate = func(m *service.Message) {
		for _, name := range s.records.names[len(header):] {
			header = append(header, name)
		}
		if header != nil {
			m.MetaSetMut("header", header)
		}
		m.MetaSetMut("path", path)
		m.MetaSetMut("mod_time_unix", info.ModTime().Unix())
		m.MetaSetMut("mod_time", info.ModTime().UTC().Format(time.RFC3339))
	}
	in.paths, in.current = in.paths[1:], service.AutoAggregateBatchScannerAcks(s, func(_ context.Context, failure error) error {
		if failure != nil || !in.deleteOnFinish {
			return nil //nolint:nilerr // the failure has been reported, and the file stays
		}
		_ = source.Close() // Windows cannot remove an open file; it may be closed already
		return in.files.Remove(path)
	})
	return nil
}

// ReadBatch implements service.BatchInput.
func (in *input) ReadBatch(ctx context.Context) (service.MessageBatch, service.AckFunc, error) {
	in.mu.Lock()
	current := in.current
	in.mu.Unlock()
	if current == nil {
		return nil, nil, service.ErrNotConnected
	}
	batch, ack, err := current.NextBatch(ctx)
	if err == nil {
		return batch, ack, nil
	}
	_ = in.Close(ctx) // the file was only read
	if errors.Is(err, io.EOF) {
		err = service.ErrNotConnected // Benthos calls Connect for the next file
	}
	return nil, nil, err
}

// Close closes the current file.
func (in *input) Close(ctx context.Context) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	current := in.current
	if in.current = nil; current == nil {
		return nil
	}
	return current.Close(ctx)
}
