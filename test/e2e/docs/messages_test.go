package docs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	firstCell = regexp.MustCompile("(?m)^\\| *([^|]*`[^|]*?) *\\|")
	code      = regexp.MustCompile("`([^`]+)`")
	// concatenation joins a text in Go that goes over several lines.
	concatenation = regexp.MustCompile(`" \+\s*"`)
)

// TestMessages: what the tables of the troubleshooting page have in their first column is still said by the program. An ellipsis
// stands for any text.
func TestMessages(t *testing.T) {
	var source strings.Builder
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() && (entry.Name() == "e2e" || strings.HasPrefix(entry.Name(), ".") && path != root) {
			return errorOrSkip(err)
		}
		if strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
			text, err := os.ReadFile(path)
			source.Write(text)
			return err
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	said := concatenation.ReplaceAllString(source.String(), "")
	for _, cell := range firstCell.FindAllStringSubmatch(read(t, "docs/operate/troubleshooting.md").text, -1) {
		for _, message := range code.FindAllStringSubmatch(cell[1], -1) {
			for part := range strings.SplitSeq(message[1], "…") {
				if part = strings.TrimSpace(part); !strings.Contains(said, part) {
					t.Errorf("no program says %q", part)
				}
			}
		}
	}
}

func errorOrSkip(err error) error {
	if err != nil {
		return err
	}
	return fs.SkipDir
}

var property = regexp.MustCompile("`((?:failover|cachesync|workload|hooks|management|trace|metrics|log|stop|cluster|node|data)\\.[a-z.]*[a-z])[=`]")

// TestProperties: each property that a page speaks of is one that the program has.
func TestProperties(t *testing.T) {
	all := read(t, "docs/reference/configuration.md").text
	for _, page := range manual(t) {
		for _, found := range property.FindAllStringSubmatch(page.prose(), -1) {
			if !strings.Contains(all, "`"+found[1]+"`") {
				t.Errorf("%s: there is no property %s", page.name, found[1])
			}
		}
	}
}

var measured = regexp.MustCompile("go test (?:-count=1 -v )?(?:-run TestFaults )?(\\./[\\w/]+)([^`]*)`")

// TestBenchmarks: the commands of the page with figures run something.
func TestBenchmarks(t *testing.T) {
	commands := measured.FindAllStringSubmatch(read(t, "docs/reference/performance.md").text, -1)
	if len(commands) == 0 {
		t.Error("no commands were found")
	}
	for _, command := range commands {
		kind, name := "Benchmark", ""
		if _, after, found := strings.Cut(command[2], "-bench "); found {
			name = strings.Trim(strings.Fields(after)[0], "'$")
		} else if _, after, found := strings.Cut(command[2], "-run "); found {
			kind, name = "Test", strings.Fields(after)[0]
		}
		files, _ := filepath.Glob(filepath.Join(root, command[1], "*_test.go"))
		function := regexp.MustCompile(`func ` + kind + `\w*(` + name + `)`)
		found := false
		for _, file := range files {
			text, err := os.ReadFile(file)
			found = found || err == nil && function.Match(text)
		}
		if !found {
			t.Errorf("docs/reference/performance.md: there is no %s %q in %s", kind, name, command[1])
		}
	}
}
