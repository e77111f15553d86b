package main

import (
	"os"
	"strings"
	"testing"
)

func TestFill(t *testing.T) {
	measured := parse("cpu: Some CPU  \nBenchmarkA/pool=1-2   \t 5\t 64.4 ms\t 4951 max-ms\nBenchmarkB \t 1\t 30249 msgs/s\t 0.1449 ratio\n" +
		"BenchmarkC 1 5 ms\nBenchmarkC 1 9 ms\nBenchmarkC 1 1 ms 0 calls\n" +
		"BenchmarkFailed-2 \t--- FAIL: BenchmarkFailed\n")
	page := func(text string) string {
		return "before\n<!-- make figures: x -->\n" + text + "\n<!-- end -->\nafter\n"
	}
	for template, want := range map[string]string{
		`{{.cpu}}`:                             "Some CPU",
		`{{value "A/pool=1" "ms" | time}}`:     "64 ms",
		`{{value "A/pool=1" "max-ms" | time}}`: "5.0 s",
		`{{value "B" "msgs/s" | number}}`:      "30,000",
		`{{value "B" "ratio" | number}}`:       "0.14",
		`{{value "C" "ms" | time}}`:            "5 ms",
		`{{value "Failed" "ms"}}`:              "",
		`{{value "C" "calls"}}`:                "",
		`{{count "C" "calls"}}`:                "0",
		`{{.version}}`:                         "",
	} {
		got, err := measured.fill(page("old"), `{{define "x"}}`+template+`{{end}}`, "")
		if (err != nil) != (want == "") || err == nil && got != page(want) {
			t.Errorf("%s gives %q and %v, want %q", template, got, err, want)
		}
	}
}

func TestOnlyOneBlock(t *testing.T) {
	page := func(y string) string {
		return "<!-- make figures: x -->\nold\n<!-- end -->\n<!-- make figures: y -->\n" + y + "\n<!-- end -->\n"
	}
	const templates = `{{define "x"}}{{value "Missing" "ms"}}{{end}}{{define "y"}}new{{end}}`
	if got, err := parse("").fill(page("old"), templates, "y"); err != nil || got != page("new") {
		t.Errorf("got %q and %v", got, err)
	}
	if _, err := parse("").fill(page("old"), templates, "z"); err == nil {
		t.Error("a block that the page lacks is accepted")
	}
}

func TestPagesHaveTheirBlocks(t *testing.T) {
	for page, want := range map[string]string{"README.md": "summary", "docs/reference/performance.md": "machine crash lost rates jobs installation state"} {
		text, err := os.ReadFile("../../../" + page)
		var names []string
		for _, block := range marked.FindAllStringSubmatch(string(text), -1) {
			names = append(names, block[2])
		}
		if err != nil || strings.Join(names, " ") != want {
			t.Errorf("%s has the blocks %q, want %s: %v", page, names, want, err)
		}
	}
}
