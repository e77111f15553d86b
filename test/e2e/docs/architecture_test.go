package docs_test

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// The safety argument names the test of each invariant.
func TestArchitectureNamesExistingTests(t *testing.T) {
	declared, err := exec.CommandContext(t.Context(), "git", "-C", root, "grep", "-h", "^func Test", "--", "*_test.go").Output()
	if err != nil {
		t.Skip("this is no git checkout: ", err)
	}
	for _, name := range regexp.MustCompile("`(Test\\w+)`").FindAllStringSubmatch(read(t, "docs/internals/architecture.md").text, -1) {
		if !strings.Contains(string(declared), "func "+name[1]+"(") {
			t.Errorf("docs/internals/architecture.md names %s, which does not exist", name[1])
		}
	}
}
