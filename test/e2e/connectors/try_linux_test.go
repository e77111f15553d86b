package connectors_test

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

// triedStep is a step in the output of bootstrap try.
type triedStep struct {
	Kind   string
	Steps  []triedStep
	Writes []struct {
		Content string
		To      map[string]string
	}
}

// written returns the rows as psql prints them, and the content of other writes.
func (s triedStep) written() (lines []string) {
	for _, inner := range s.Steps {
		lines = append(lines, inner.written()...)
	}
	for _, write := range s.Writes {
		if s.Kind == "producer" {
			lines = append(lines, cmp.Or(strings.NewReplacer(", ", "|", `"`, "").Replace(write.To["values"]), write.Content))
		}
	}
	return lines
}

// predicts requires bootstrap try to show the writes that the nodes have made of some files.
func (e *example) predicts(want, workflow string, files ...string) {
	e.t.Helper()
	binaries, err := built()
	must(e.t, err)
	var got []string
	for _, file := range files {
		var report struct{ Messages []triedStep }
		out := e.run(strings.Join([]string{binaries.Bootstrap, "try -o json", workflow, file, "|| [ $? = 1 ]"}, " "))
		must(e.t, json.Unmarshal([]byte(out), &report))
		got = append(got, triedStep{Steps: report.Messages}.written()...)
	}
	if !slices.Equal(got, strings.Split(want, "\n")) {
		e.t.Errorf("try shows\n%s\nand the nodes have written\n%s", strings.Join(got, "\n"), want)
	}
}
