package xlsx

import (
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/csv"
	"github.com/understudy-ha/understudy/plugins/component"
)

// readSheets returns the rows of a workbook with two sheets, each with its note, or the error. hidden is the name of a sheet, or "".
func readSheets(options, first, second, hidden string) string {
	parts := partsOf(first)
	parts["xl/b.xml"] = "<worksheet><sheetData>" + second + "</sheetData></worksheet>"
	parts["xl/workbook.xml"] = strings.Replace(parts["xl/workbook.xml"], `name="`+hidden+`"`, `name="`+hidden+`" state="hidden"`, 1)
	file := strings.NewReader(zipOf(parts))
	splitter := must(NewSplitter(component.Parse(Options(), must(component.ParseYAML("{"+options+"}")), "")))
	rows, err := splitter.Open(file, file.Size(), csv.Position{}, slog.New(slog.DiscardHandler))
	var got string
	for err == nil {
		var row csv.Row
		row, err = rows.Next()
		got += string(row.Object) + row.LeftOut
	}
	if !errors.Is(err, io.EOF) {
		return failed + err.Error()
	}
	return got
}

func TestEverySheetHasARecordedEnd(t *testing.T) {
	const (
		a, b      = `{"amount":5,"order":"a"}`, `{"amount":7,"order":"b"}`
		continued = failed + `the sheets "First" and "Second" both have rows with the same columns`
		elsewhere = failed + `the sheet "First" has no rows, but the sheet "Second" has`
		total     = `<row><c t="inlineStr"><is><t>Total</t></is></c><c><f>SUM(B1:B1)</f><v>0</v></c></row>`
	)
	header, first, second := table("order|amount"), table("order|amount", "a|#5"), table("order|amount", "b|#7")
	notes := table("unit|meaning", "kg|kilogram")
	for _, c := range []struct{ name, options, first, second, hidden, want string }{
		{"same header", "", first, second, "", continued},
		{"same header, written differently", "", first, table("South", "", "Amount | ORDER", "#7|b"), "", continued},
		{"same header, replaced", "header-row: 1, columns: [x, y]", first, second, "", continued},
		{"same width", "columns: [order, amount]", table("a|#5"), table("b|#7"), "", continued},
		{"other width", "columns: [order, amount]", table("a|#5"), table("a note"), "", a + `left out sheet "Second" (other columns)`},
		{"other header", "", table("order|amount", "a|#5", "b|#7"), notes, "", a + `left out sheet "Second" (other columns)` + b},
		{"cover", "", table("Orders", "Exported on Monday"), second, "", failed + "may be the cover"},
		{"only a header", "", first, header + total, "", a + `left out sheet "Second" (no rows)`},
		{"empty", "", first, "", "", a + `left out sheet "Second" (no rows)`},
		{"hidden", "", first, second, "Second", a + `left out sheet "Second" (hidden)`},
		{"first is hidden", "", first, second, "First", b + `left out sheet "First" (hidden)`},
		{"chosen", "sheet: second", first, second, "", b + `left out sheet "First" (not the one in the option sheet)`},
		{"rows elsewhere", "", header, notes, "", elsewhere},
		{"rows in a hidden sheet", "", header, second, "Second", elsewhere},
		{"chosen has no rows", "sheet: First", header, second, "", elsewhere},
		{"no rows at all", "", header, header, "", ""},
		{"damaged", "", first, "<row><c>", "", failed + `sheet "Second"`},
	} {
		expect(t, c.name, readSheets(c.options, c.first, c.second, c.hidden), c.want)
	}
}

func TestServiceFailsForRowsInAnotherSheet(t *testing.T) {
	expect(t, "continued", run(t, "xlsx", "", edited(table("other", "a"), "xl/b.xml", "</sheetData>", table("b")+"</sheetData>")), failed+"both have rows")
}

func TestTheLogHasNoNamesOfSheets(t *testing.T) {
	var log strings.Builder
	file := strings.NewReader(zipOf(partsOf(table("order|amount", "a|#5"))))
	splitter := must(NewSplitter(component.Parse(Options(), must(component.ParseYAML("{sheet: First}")), "")))
	must(splitter.Open(file, file.Size(), csv.Position{}, slog.New(slog.NewTextHandler(&log, nil))))
	if got := log.String(); !strings.Contains(got, "sheets=1") || strings.Contains(got, "Second") {
		t.Errorf("the log has %s", got)
	}
}
