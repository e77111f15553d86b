package docs_test

import (
	"regexp"
	"strings"
	"testing"
)

// TestExceptionsAreListed: the list of exceptions has each deviation that the engine's simulation accepts.
func TestExceptionsAreListed(t *testing.T) {
	listed := strings.Join(strings.Fields(read(t, "docs/reference/exceptions.md").text), " ")
	source := read(t, "bootstrap/adapter/simulation/excuses_test.go").text
	excuses := regexp.MustCompile(`excuse = "[^:]+: (.+)"`).FindAllStringSubmatch(source, -1)
	if len(excuses) == 0 {
		t.Fatal("the simulation has no excuses")
	}
	for _, found := range excuses {
		if !strings.Contains(listed, found[1]) {
			t.Errorf("docs/reference/exceptions.md lacks the exception %q", found[1])
		}
	}
}
