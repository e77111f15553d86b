package xml

import (
	"strings"
	"testing"
)

func TestSplitDoesNotSkipAnElementBecauseOfItsPrefix(t *testing.T) {
	const document = `<r xmlns="u" xmlns:p="u" xmlns:q="v"><o/><p:o/><q:o/><a/><q:a/></r>`
	got := run(t, "xml: {operator: split, path: /r/o}", document)
	if len(got) != 1 || !strings.Contains(got[0], `matches <o> but not <p:o>, which is in the same namespace; set namespaces: {"": "u"}`) {
		t.Errorf("got %q", got)
	}
	for options, want := range map[string]int{`path: /r/o, namespaces: {"": u}`: 2, `path: /r/*`: 5, `path: /r/a`: 1} {
		if got := run(t, "xml: {operator: split, "+options+"}", document); len(got) != want || strings.HasPrefix(got[0], "error") {
			t.Errorf("%s: %q, want %d parts", options, got, want)
		}
	}
}
