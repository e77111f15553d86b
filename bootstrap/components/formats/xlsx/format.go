package xlsx

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redpanda-data/benthos/v4/public/service"
	"github.com/xuri/excelize/v2"

	"github.com/understudy-ha/understudy/bootstrap/components/benthos/native"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/csv"
	"github.com/understudy-ha/understudy/plugins/component"
)

func formatSpec() component.Spec {
	return component.Spec{
		Name: "format_xlsx", Summary: "Writes JSON objects as an Excel workbook.", Capabilities: component.Capabilities{Pure: true},
		Options: append(csv.ColumnOptions(), []component.Option{
			{Name: "dates", Type: component.TypeStrings, Doc: "The columns whose texts, such as `2026-03-31` or `2026-03-31T08:30:00`, become dates."},
			{Name: "sheet", Type: component.TypeString, Default: "Sheet1", Doc: "The name of the sheet."},
			{Name: "header", Type: component.TypeBool, Default: "true", Doc: "`false` writes only the rows."},
		}...),
	}
}

func newFormatService(config *component.Config, _ component.Env) (native.Merge, error) {
	columns, err := csv.NewColumns("format_xlsx", config)
	w := &writer{columns: columns, dates: config.Strings("dates"), sheet: config.String("sheet"), header: config.Bool("header")}
	for _, name := range w.dates {
		if !slices.Contains(config.Strings("columns"), name) {
			err = errors.Join(err, fmt.Errorf("dates: %q is not one of columns; list all columns there", name))
		}
	}
	file := excelize.NewFile()
	if invalid := errors.Join(file.SetSheetName(firstSheet, w.sheet), file.Close()); invalid != nil {
		err = errors.Join(err, fmt.Errorf("sheet: %w", invalid))
	}
	return func(ctx context.Context, parts service.MessageBatch) (*service.Message, error) {
		return csv.MergeRows("format_xlsx", parts, func(rows []any) ([]byte, error) { return w.write(ctx, rows) })
	}, err
}
