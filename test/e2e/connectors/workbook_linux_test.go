package connectors_test

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/xuri/excelize/v2"
)

func tryWorkbook(r *recipe) {
	check := psql("select * from deliveries order by note")
	r.launch()
	r.deliverWorkbook()
	r.awaitResult(check)
	r.predicts(r.block("result"), "workbook", "sample")
	r.deliverWorkbook("| 12.5", "| unknown", "1200", "1300", "1212.5", "1300")
	r.awaitFailed("unknown")
	r.await(check, r.edited("result", "1200", "1300"))
}

// deliverWorkbook is deliver for a sample that shows the cells of a sheet. Numbers and dates get their types, as if they had been typed.
func (r *recipe) deliverWorkbook(pairs ...string) {
	r.t.Helper()
	file := excelize.NewFile()
	dateStyle, err := file.NewStyle(&excelize.Style{CustomNumFmt: new("dd.mm.yyyy")})
	must(r.t, err)
	for row, line := range strings.Split(r.edited("sample", pairs...), "\n") {
		for column, text := range strings.Split(line, "|") {
			cell, text := string(rune('A'+column))+strconv.Itoa(row+1), strings.TrimSpace(text)
			if number, err := strconv.ParseFloat(text, 64); err == nil {
				must(r.t, file.SetCellValue("Sheet1", cell, number))
			} else if day, err := time.Parse("02.01.2006", text); err == nil {
				must(r.t, errors.Join(file.SetCellValue("Sheet1", cell, day), file.SetCellStyle("Sheet1", cell, cell, dateStyle)))
			} else {
				must(r.t, file.SetCellStr("Sheet1", cell, text))
			}
		}
	}
	content, err := file.WriteToBuffer()
	must(r.t, errors.Join(err, file.Close()))
	must(r.t, os.WriteFile(filepath.Join(r.Nodes[0].Dir, "sample"), content.Bytes(), 0o644))
	r.run("mkdir -p in && cp sample copy && mv copy in")
	r.await("ls in", "")
}
