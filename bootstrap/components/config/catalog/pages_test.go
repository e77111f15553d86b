package catalog_test

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var example = regexp.MustCompile("```yaml|`\\w+: {")

// A component's page has an example, then its options, then what happens after a failure, and then the special cases.
func TestPagesOfComponentsHaveOneOrder(t *testing.T) {
	overviews := []string{"README.md", "benthos.md", "http-logins.md", "partners.md", "transform.md"}
	for path, page := range pages(t) {
		if filepath.Base(filepath.Dir(path)) != "components" || !strings.Contains(path, "docs") || slices.Contains(overviews, filepath.Base(path)) {
			continue
		}
		if introduction, _, _ := strings.Cut(page, "\n## "); !example.MatchString(introduction) {
			t.Errorf("%s has no example before its first section", path)
		}
		before, after, found := strings.Cut(page, "\n## After a failure\n")
		if !found {
			t.Errorf("%s has no section After a failure", path)
		}
		if !strings.Contains(strings.ToLower(before), "\n| option |") || strings.Contains(strings.ToLower(after), "\n| option |") {
			t.Errorf("%s: want all tables of options before the section After a failure", path)
		}
	}
}

// A table that is written by hand has this head, and would not follow the options.
func TestPagesOfComponentsHaveNoWrittenOptions(t *testing.T) {
	for path, page := range pages(t) {
		if filepath.Base(filepath.Dir(path)) == "components" && strings.Contains(page, "| Default | Meaning |") {
			t.Errorf("%s has a table of options that is not generated", path)
		}
	}
}

// Without an empty line, Markdown shows the paragraph after a table as one of its rows.
func TestTablesEndWithAnEmptyLine(t *testing.T) {
	joined := regexp.MustCompile("(?m)^\\|.*\\|\n([^|`\n].*)")
	for path, page := range pages(t) {
		for _, found := range joined.FindAllStringSubmatch(page, -1) {
			t.Errorf("%s: want an empty line before %q", path, found[1])
		}
	}
}
