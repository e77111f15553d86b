package adapter

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The table of files in README.md names every file of the package, and no other.
func TestReadmeNamesEveryFile(t *testing.T) {
	text, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	var named []string
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "| `") {
			named = append(named, regexp.MustCompile(`\w+\.go`).FindAllString(line, -1)...)
		}
	}
	slices.Sort(named)
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	files = slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") })
	if !slices.Equal(named, files) {
		t.Errorf("README.md names\n%v\nand the package has\n%v", named, files)
	}
}
