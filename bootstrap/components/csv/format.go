package csv

import (
	"context"
	"errors"
	"fmt"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

// formatService is the service format_csv. It turns all parts of a message into one file.
type formatService struct{ writer writer }

func formatSpec() *service.ConfigSpec {
	return service.NewConfigSpec().Summary("Writes JSON objects as a CSV file.").Fields(
		service.NewStringListField("columns").Default([]any{}).
			Description("The columns and their order; by default the keys of all rows, sorted. Set it if the receiver expects fixed "+
				"columns, or a header in a file without rows."),
		service.NewStringField("separator").Default(",").Description("`tab`, or any character."),
		service.NewBoolField("header").Default(true).Description("`false` writes only the rows."),
		service.NewStringField("line-ending").Default("lf").Description("`lf` or `crlf`. The last row has one, too."),
		service.NewStringField("decimal").Default(".").Description("The decimal mark for numbers, `.` or `,`."),
		service.NewBoolField("quote-all").Default(false).
			Description("`true` quotes every cell. Otherwise only cells with the separator, a quote, a line break or surrounding spaces are quoted."),
		service.NewBoolField("escape-formulas").Default(false).
			Description("`true` puts `'` before a string that begins with `=`, `+`, `-`, `@`, a tab or a line break, unless it is a number. "+
				"Set it if people open the file in a spreadsheet."),
		service.NewBoolField("ignore-other-keys").Default(false).
			Description("`true` leaves out the keys that are not in `columns`."),
	)
}

func newFormatService(parsed *service.ParsedConfig, _ *service.Resources) (service.BatchProcessor, error) {
	var errs errorList
	w := writer{
		columns:         get(&errs, parsed.FieldStringList, "columns"),
		separator:       get(&errs, parsed.FieldString, "separator"),
		header:          get(&errs, parsed.FieldBool, "header"),
		lineEnding:      get(&errs, parsed.FieldString, "line-ending"),
		decimal:         get(&errs, parsed.FieldString, "decimal"),
		quoteAll:        get(&errs, parsed.FieldBool, "quote-all"),
		escapeFormulas:  get(&errs, parsed.FieldBool, "escape-formulas"),
		ignoreOtherKeys: get(&errs, parsed.FieldBool, "ignore-other-keys"),
		spell:           func(option string) string { return option },
	}
	errs.add(w.prepare())
	return &formatService{writer: w}, errors.Join(errs...)
}

// ProcessBatch implements service.BatchProcessor. One bad row fails all parts, so that no file lacks a row. The file has the metadata of
// the first part, and the first error that a part has from an earlier step.
func (s *formatService) ProcessBatch(_ context.Context, parts service.MessageBatch) ([]service.MessageBatch, error) {
	if len(parts) == 0 {
		return nil, nil
	}
	file := parts[0].Copy()
	var rows []any
	for i, part := range parts {
		value, err := message.Structured(part)
		if err != nil {
			return nil, fmt.Errorf("format_csv: part %d is not JSON: %w", i+1, err)
		}
		if rows = appendRows(rows, value); file.GetError() == nil && part.GetError() != nil {
			file.SetError(part.GetError())
		}
	}
	content, err := s.writer.write(rows)
	if err != nil {
		return nil, fmt.Errorf("format_csv: %w", err)
	}
	file.SetBytes(content)
	return []service.MessageBatch{{file}}, nil
}

// Close implements service.BatchProcessor.
func (*formatService) Close(context.Context) error { return nil }
