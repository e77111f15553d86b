package spec

import (
	"strings"
	"testing"
)

// TestUsualCause: the fault of a file that is no YAML names what its author did.
func TestUsualCause(t *testing.T) {
	for text, want := range map[string]string{
		"adapter:\n  filter: *.xml\n":                                `in line 2 a value that begins with * needs quotes: "*.xml"`,
		"adapter:\n  consumer: {cron: {schedule: */5 * * * *}}\n":    `in line 2 a value that begins with * needs quotes: "*/5 * * * *"`,
		"adapter:\n  directory: %TEMP%/in\n":                         `in line 2 a value that begins with % needs quotes: "%TEMP%/in"`,
		"adapter:\n  fs:\n\u00a0\u00a0  create: true\n    in: out\n": "in line 3 there is a no-break space",
		"adapter:\n  id: K\xf6ln\n":                                  "line 2 is not UTF-8",
		"adapter:\n\tid: a\n":                                        "a tab?",
	} {
		_, err := parse("adapter.yaml", []byte(text))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%q: %v; want %s", text, err, want)
		}
	}
}
