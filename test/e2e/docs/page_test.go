package docs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// root is the module's folder.
const root = "../../.."

// page is a Markdown file of the project.
type page struct {
	// name is its path below root, with slashes.
	name, text string
}

// block is a fenced example. Behind the three backquotes stand its language and, for some, a name: of the file that it shows, or of
// the setting that its commands need.
type block struct {
	line           int
	language, name string
	text           string
}

// fence begins an example; in a list it is indented.
var fence = regexp.MustCompile("^( *)```(\\w*) *(\\S*)")

// manual returns the pages except the tutorial, in the order in which their examples run on one cluster: the page that sets it up,
// the others by their file names, and the components last. The recipes need servers, and are run by test/e2e/connectors.
func manual(t *testing.T) []page {
	t.Helper()
	names, err := fs.Glob(os.DirFS(root), "docs/*/*.md")
	if err != nil || len(names) == 0 {
		t.Fatal("no pages: ", err)
	}
	slices.SortFunc(names, func(a, b string) int { return strings.Compare(filepath.Base(a), filepath.Base(b)) })
	pages := []page{read(t, "docs/start/getting-started.md"), read(t, "README.md"), read(t, "docs/README.md")}
	var components []page
	for _, name := range names {
		if strings.HasPrefix(name, "docs/components/") {
			components = append(components, read(t, name))
		} else if name != pages[0].name && name != tutorialPage && !strings.HasPrefix(name, "docs/recipes/") {
			pages = append(pages, read(t, name))
		}
	}
	return append(pages, components...)
}

func read(t *testing.T, name string) page {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(name)))
	if err != nil {
		t.Fatal(err)
	}
	return page{name: name, text: string(text)}
}

// blocks returns the examples of a page, in their order and without the indentation of their list.
func (p page) blocks() (blocks []block) {
	var open *block
	indent := ""
	for i, line := range strings.Split(p.text, "\n") {
		begin := fence.FindStringSubmatch(line)
		switch {
		case open == nil && begin != nil:
			open, indent = &block{line: i + 1, language: begin[2], name: begin[3]}, begin[1]
		case open != nil && strings.TrimSpace(line) == "```":
			blocks = append(blocks, *open)
			open = nil
		case open != nil:
			open.text += strings.TrimPrefix(line, indent) + "\n"
		}
	}
	return blocks
}

// block returns the example with a name.
func (p page) block(t *testing.T, name string) block {
	t.Helper()
	blocks := p.blocks()
	i := slices.IndexFunc(blocks, func(b block) bool { return b.name == name })
	if i < 0 {
		t.Fatalf("%s has no example with the name %s", p.name, name)
	}
	return blocks[i]
}

// prose is the page without its examples.
func (p page) prose() string {
	var prose strings.Builder
	inside := false
	for line := range strings.Lines(p.text) {
		if fence.MatchString(line) {
			inside = !inside
		} else if !inside {
			prose.WriteString(line)
		}
	}
	return prose.String()
}
