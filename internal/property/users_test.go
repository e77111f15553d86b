package property_test

import (
	"io/fs"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/internal/property"
)

// TestEveryPropertyIsRead finds a row that no code reads: the manual would promise a setting that does nothing.
func TestEveryPropertyIsRead(t *testing.T) {
	code := productCode(t, "bootstrap", "cachesync", "failover", "plugins")
	for _, p := range property.All() {
		if !strings.Contains(code, strconv.Quote(p.Key)) {
			t.Errorf("no code reads %s: read it where the settings of %s are made, see CONTRIBUTING.md", p.Key, strings.Join(p.Users, " and "))
		}
	}
}

// productCode returns the Go files below some top-level folders as one text, without tests.
func productCode(t *testing.T, folders ...string) string {
	t.Helper()
	root := os.DirFS("../..")
	var code strings.Builder
	for _, folder := range folders {
		err := fs.WalkDir(root, folder, func(path string, _ fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
				return nil
			}
			text, err := fs.ReadFile(root, path)
			code.Write(text)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return code.String()
}
