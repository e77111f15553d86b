package csv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
)

// init registers the methods in the global Bloblang environment, because interpolations with ${! } use no other.
func init() {
	text, flag := bloblang.NewStringParam, bloblang.NewBoolParam
	parse := bloblang.NewPluginSpec().
		Param(flag("parse_header_row").Default(true)).
		Param(text("delimiter").Default(",")).
		Param(flag("lazy_quotes").Default(false)).
		Param(flag("short_rows").Default(false)).
		Param(text("line_breaks").Default(breaksKeep))
	format := bloblang.NewPluginSpec().
		Param(bloblang.NewAnyParam("columns").Default([]any{})).
		Param(text("separator").Default(",")).
		Param(flag("header").Default(true)).
		Param(text("line_ending").Default("lf")).
		Param(text("decimal").Default(".")).
		Param(flag("quote_all").Default(false)).
		Param(flag("escape_formulas").Default(false)).
		Param(flag("ignore_other_keys").Default(false)).
		Param(text("absent_columns").Default(absentEmpty))
	builtins.ReplaceMethod("parse_csv", parse, newParseMethod)
	builtins.AddMethod("format_csv", format, newFormatMethod)
}

// admitMaps refuses rows whose maps would need more than four times the limit for a result. Short rows need over 100 times their size.
func admitMaps(rows, width int) error {
	const perRow, perCell = 350, 70 // bytes
	return budget.CheckParsed(int64(rows) * int64(perRow+perCell*width))
}

// newParseMethod replaces Benthos's parse_csv.
func newParseMethod(args *bloblang.ParsedParams) (bloblang.Method, error) {
	var errs errorList
	format := recordFormat{
		delimiter:  argument(&errs, args.GetString, "delimiter"),
		header:     argument(&errs, args.GetBool, "parse_header_row"),
		lazyQuotes: argument(&errs, args.GetBool, "lazy_quotes"),
		shortRows:  argument(&errs, args.GetBool, "short_rows"),
		lineBreaks: cmp.Or(argument(&errs, args.GetString, "line_breaks"), breaksKeep),
	}
	if format.lineBreaks != breaksKeep && format.lineBreaks != breaksLF {
		errs.add(fmt.Errorf("line_breaks: unknown value %q; use %s or %s", format.lineBreaks, breaksKeep, breaksLF))
	}
	errs.add(checkSeparator("delimiter", format.delimiter))
	return bloblang.BytesMethod(func(content []byte) (any, error) {
		rows := []any{}
		empty, err := format.each(context.Background(), content, admitMaps, func(r *records, next row) error {
			rows = append(rows, r.value(next))
			return nil
		})
		if err == nil && empty {
			err = errors.New("zero records were parsed")
		}
		if err != nil {
			return nil, fmt.Errorf("parse_csv: %w", err)
		}
		return rows, nil
	}), errors.Join(errs...)
}

func newFormatMethod(args *bloblang.ParsedParams) (bloblang.Method, error) {
	var errs errorList
	w := writer{
		separator:       argument(&errs, args.GetString, "separator"),
		header:          argument(&errs, args.GetBool, "header"),
		lineEnding:      argument(&errs, args.GetString, "line_ending"),
		decimal:         argument(&errs, args.GetString, "decimal"),
		quoteAll:        argument(&errs, args.GetBool, "quote_all"),
		escapeFormulas:  argument(&errs, args.GetBool, "escape_formulas"),
		ignoreOtherKeys: argument(&errs, args.GetBool, "ignore_other_keys"),
		absentColumns:   cmp.Or(argument(&errs, args.GetString, "absent_columns"), absentEmpty),
		spell:           func(option string) string { return strings.ReplaceAll(option, "-", "_") },
	}
	columns, valid := argument(&errs, args.Get, "columns").([]any)
	for _, column := range columns {
		name, isText := column.(string)
		w.columns, valid = append(w.columns, name), valid && isText
	}
	if !valid {
		errs.add(errors.New(`columns must be an array of names, such as ["id", "price"]`))
	}
	if w.absentColumns != absentEmpty && w.absentColumns != absentFail {
		errs.add(fmt.Errorf("absent_columns: unknown value %q; use %s or %s", w.absentColumns, absentEmpty, absentFail))
	}
	errs.add(w.prepare())
	return func(value any) (any, error) {
		text, err := w.write(appendRows(nil, value))
		if err != nil {
			return nil, fmt.Errorf("format_csv: %w", err)
		}
		return string(text), nil
	}, errors.Join(errs...)
}
