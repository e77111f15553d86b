package docs_test

import (
	"os"
	"os/exec"
	"path"
	"regexp"
	"strings"
	"testing"
)

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ +(.+)$`)
	// notInAnchor is what GitHub leaves out of a heading when it makes the anchor.
	notInAnchor = regexp.MustCompile(`[^\p{L}\p{N}\- _]`)
	inlineLink  = regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)`)
)

// TestLinks: each link of a Markdown file to a file of the project, or to a heading, leads somewhere.
func TestLinks(t *testing.T) {
	out, err := exec.Command("git", "-C", root, "ls-files", "--cached", "--others", "--exclude-standard").Output()
	if err != nil {
		t.Skip("this is no git checkout: ", err)
	}
	files, anchors := map[string]bool{".": true}, map[string]map[string]bool{}
	var pages []page
	for file := range strings.Lines(string(out)) {
		file = strings.TrimSpace(file)
		for folder := file; folder != "."; folder = path.Dir(folder) {
			files[folder] = true
		}
		if _, err := os.Stat(path.Join(root, file)); err == nil && strings.HasSuffix(file, ".md") {
			pages = append(pages, read(t, file))
			anchors[file] = pages[len(pages)-1].anchors()
		}
	}
	for _, page := range pages {
		for _, found := range link.FindAllStringSubmatch(page.prose(), -1) {
			target, anchor, _ := strings.Cut(found[1], "#")
			if strings.Contains(target, "://") {
				continue
			}
			file := page.name
			if target != "" {
				file = path.Join(path.Dir(page.name), target)
			}
			if !files[file] {
				t.Errorf("%s: %s: there is no such file", page.name, found[1])
			} else if anchor != "" && !anchors[file][anchor] {
				t.Errorf("%s: %s: there is no such heading", page.name, found[1])
			}
		}
	}
}

// anchors are the names by which the headings of a page can be linked to.
func (p page) anchors() map[string]bool {
	anchors := map[string]bool{}
	for _, found := range heading.FindAllStringSubmatch(p.prose(), -1) {
		text := inlineLink.ReplaceAllString(found[1], "$1")
		anchors[strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(text), ""), " ", "-")] = true
	}
	return anchors
}
