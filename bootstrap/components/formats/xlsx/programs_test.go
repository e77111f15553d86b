package xlsx

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// python runs a script with openpyxl in a folder, and returns its output.
func python(t *testing.T, dir, script string) string {
	t.Helper()
	if testing.Short() {
		t.Skip("it starts Python")
	}
	for _, program := range []string{"python3", "/usr/bin/python3"} {
		if exec.CommandContext(t.Context(), program, "-c", "import openpyxl").Run() != nil {
			continue
		}
		command := exec.CommandContext(t.Context(), program, "-X", "utf8", "-c", script)
		command.Dir = dir
		out, err := command.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return string(out)
	}
	t.Skip("it needs python3 with openpyxl")
	return ""
}

// convert has LibreOffice save files of a folder in its subfolder saved.
func convert(t *testing.T, dir, filter string, names ...string) {
	t.Helper()
	if _, err := exec.LookPath("soffice"); err != nil || testing.Short() {
		t.Skip("it needs LibreOffice, and is not short")
	}
	arguments := []string{"-env:UserInstallation=file://" + filepath.ToSlash(dir) + "/profile", "--headless", "--convert-to", filter, "--outdir", "saved"}
	command := exec.CommandContext(t.Context(), "soffice", append(arguments, names...)...)
	command.Dir = dir
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

func readFile(path ...string) string { return string(must(os.ReadFile(filepath.Join(path...)))) }

const writeSamples = `
import datetime as d, openpyxl
from openpyxl.utils.datetime import CALENDAR_MAC_1904
for name in "1900", "1904", "iso", "formula", "error":
    book = openpyxl.Workbook(iso_dates=name == "iso")
    if name == "1904":
        book.epoch = CALENDAR_MAC_1904
    sheet = book.active
    sheet.append(["Orders of March"])
    sheet.merge_cells("A1:C1")
    sheet.append([])
    sheet.append(["id", "day", "at", "time", "price", "paid", "note"])
    sheet.append(["00417", d.date(2026, 3, 31), d.datetime(2026, 3, 31, 8, 30), d.time(23, 59, 59), 19.99, True, "Müller\n& 注"])
    sheet.append([418, d.date(1970, 1, 1), d.datetime(2026, 1, 1), d.time(0, 0), {"formula": "=0.5*3", "error": "=1/0"}.get(name, 1.5), False])
    sheet["E4"].number_format = '#,##0.0 "€"'
    sheet["J9"].number_format = "0.00"
    book.create_sheet("Notes")["A1"] = "other"
    book.save(name + ".xlsx")
`

const samples = `[{"at":"2026-03-31T08:30:00","day":"2026-03-31","id":"00417","note":"Müller\n& 注","paid":true,"price":19.99,"time":"23:59:59"},` +
	`{"at":"2026-01-01T00:00:00","day":"1970-01-01","id":418,"note":"","paid":false,"price":1.5,"time":"00:00:00"}]`

func TestFilesOfOpenpyxl(t *testing.T) {
	dir := t.TempDir()
	python(t, dir, writeSamples)
	for name, want := range map[string]string{"1900": samples, "1904": samples, "iso": samples, "formula": failed + "cell E5 has a formula without"} {
		expect(t, name, run(t, "xlsx", "", readFile(dir, name+".xlsx")), want)
	}
}

func TestFilesOfLibreOffice(t *testing.T) {
	dir := t.TempDir()
	python(t, dir, writeSamples)
	must(0, os.WriteFile(filepath.Join(dir, "rich.xlsx"), []byte(run(t, "format_xlsx", "", `{"name":"x"}`)), 0o600))
	python(t, dir, `
import zipfile
with zipfile.ZipFile("rich.xlsx") as old, zipfile.ZipFile("bold.xlsx", "w") as new:
    for name in old.namelist():
        new.writestr(name, old.read(name).replace(b"<t>x</t>", b'<r><t xml:space="preserve">one </t></r><r><rPr><b/></rPr><t>bold</t></r>'))
`)
	convert(t, dir, "xlsx", "1900.xlsx", "1904.xlsx", "formula.xlsx", "error.xlsx", "bold.xlsx")
	convert(t, dir, "xls", "1900.xlsx")
	for name, want := range map[string]string{
		"1900.xlsx": samples, "1904.xlsx": samples, "formula.xlsx": samples, "bold.xlsx": `[{"name":"one bold"}]`,
		"error.xlsx": failed + "cell E5 has the error #DIV/0!", "1900.xls": failed + "old format .xls",
	} {
		expect(t, name, run(t, "xlsx", "", readFile(dir, "saved", name)), want)
	}
}

func writeReport(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	must(0, os.WriteFile(filepath.Join(dir, "report.xlsx"), []byte(run(t, "format_xlsx", reportOptions, report)), 0o600))
	return dir
}

func TestOpenpyxlReadsOurs(t *testing.T) {
	got := python(t, writeReport(t), `
import openpyxl
for row in openpyxl.load_workbook("report.xlsx")["Report"].iter_rows(min_row=2):
    print(*(c.data_type + ":" + str(c.value) for c in row if c.value is not None), sep="|")
`)
	expect(t, "report", strings.ReplaceAll(got, "\r", ""), "s:00417|d:2026-03-31 00:00:00|n:19.99|b:True|s:=1+1\n"+
		"s:1E5|d:2026-03-31 08:30:00|n:-123456789012345|b:False|s: a <b> & 注\nc \n"+
		"s:2026-03-31|n:0.123456789012345|s:@SUM(A1)\n")
}

func TestLibreOfficeReadsOurs(t *testing.T) {
	dir := writeReport(t)
	convert(t, dir, "csv:Text - txt - csv (StarCalc):44,34,76,1,,1033,true", "report.xlsx") // it quotes the cells that are text
	expect(t, "report", readFile(dir, "saved", "report.csv"), `"id","day","price","paid","note"
"00417",2026-03-31,19.99,TRUE,"=1+1"
"1E5",2026-03-31 08:30:00,-123456789012345,FALSE," a <b> & 注
c "
"2026-03-31",,0.123456789012345,,"@SUM(A1)"
`)
}
