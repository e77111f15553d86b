package catalog_test

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/config/catalog"
	"github.com/understudy-ha/understudy/plugins/component"
)

var (
	// writtenTable matches a table of options that is not generated. The pages on HTTP have these, to put related options into one row.
	writtenTable = regexp.MustCompile(`(?m)^\| Option \| Default \| Meaning \|\n.*\n((?:\|.*\n)+)`)
	quotedName   = regexp.MustCompile("`([\\w-]+)`")
	example      = regexp.MustCompile("```yaml|`\\w+: {")
)

// optionRow is a row of a writtenTable.
type optionRow struct {
	names    []string
	defaults string
	text     string
}

func optionRows(page string) (rows []optionRow) {
	for _, table := range writtenTable.FindAllStringSubmatch(page, -1) {
		for line := range strings.Lines(table[1]) {
			cells := strings.Split(line, "|")
			row := optionRow{defaults: cells[2], text: line}
			for _, name := range quotedName.FindAllStringSubmatch(cells[1], -1) {
				row.names = append(row.names, name[1])
			}
			rows = append(rows, row)
		}
	}
	return rows
}

// describes reports whether the row is that of the option, and has its default.
func (r optionRow) describes(option component.Option) bool {
	if !slices.Contains(r.names, option.Name) {
		return false
	}
	return option.Type == component.TypeObject || strings.Contains(r.defaults, catalog.Default(option))
}

// Each option of an HTTP component has a row with its default, its inner options are named, and no row has an option that does not exist.
func TestTablesOfHTTPMatchTheOptions(t *testing.T) {
	entries, err := factory(t).Catalog()
	must(t, err)
	all, folder := pages(t), filepath.Join(root, "docs", "components")
	logins := optionRows(all[filepath.Join(folder, "http-logins.md")])
	inLogins := map[string]bool{}
	for page, components := range map[string][]string{
		"http.md": {"producer http", "service http", "consumer http_client"}, "http-consumer.md": {"consumer http"}, "http_file.md": {"consumer http_file"},
	} {
		own, exists := optionRows(all[filepath.Join(folder, page)]), map[string]bool{}
		for _, entry := range entries {
			if !slices.Contains(components, string(entry.Kind)+" "+entry.Name) {
				continue
			}
			for _, option := range entry.Options {
				checkRow(t, page, option, slices.Concat(own, logins))
			}
			for _, option := range catalog.Flatten(entry.Options) {
				exists[innerName(option)], inLogins[innerName(option)] = true, true
			}
		}
		checkNames(t, page, own, exists)
	}
	checkNames(t, "http-logins.md", logins, inLogins)
}

// innerName returns the name of a flattened option without those of its objects.
func innerName(option component.Option) string {
	return option.Name[strings.LastIndex(option.Name, ".")+1:]
}

func checkRow(t *testing.T, page string, option component.Option, rows []optionRow) {
	t.Helper()
	if !slices.ContainsFunc(rows, func(r optionRow) bool { return r.describes(option) }) {
		t.Errorf("%s has no row for %s with the default %q", page, option.Name, catalog.Default(option))
	}
	if slices.Contains([]string{"csv", "xlsx", "fixed", "edi"}, option.Name) { // their services have the tables
		return
	}
	for _, inner := range catalog.Flatten(option.Options) {
		named := regexp.MustCompile("[`{ ]" + innerName(inner) + "[`:,}]")
		if !slices.ContainsFunc(rows, func(r optionRow) bool { return named.MatchString(r.text) }) {
			t.Errorf("%s does not name %s.%s", page, option.Name, inner.Name)
		}
	}
}

func checkNames(t *testing.T, page string, rows []optionRow, exists map[string]bool) {
	t.Helper()
	for _, row := range rows {
		for _, name := range row.names {
			if !exists[name] {
				t.Errorf("%s has a row for %s, which is no option", page, name)
			}
		}
	}
}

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
