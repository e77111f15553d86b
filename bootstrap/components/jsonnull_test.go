package components_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components"
)

// The mapping READ stands for a lookup of sql that finds a JSON null for the second part.
func TestMarkOfAJSONNullFollowsTheContent(t *testing.T) {
	const (
		read   = `{mapping: 'meta sql_json_null = if this.id == 2 { "true" } else { deleted() }'}`
		branch = `{request_map: root.id = this.id, processors: [READ], result_map: root.found = this}`
		cached = `{cached: {cache: rows, processors: [READ], key: `
	)
	made := factory(t, components.Options{Resources: parse(t, "cache_resources: [{label: rows, memory: {}}]")})
	for steps, want := range map[string]string{
		`{branch: ` + branch + `}`: "- true",
		`{branch: {processors: [{branch: ` + branch + `}], result_map: this}}`: "- true",
		`{branch: {processors: [{branch: ` + branch + `}]}}`:                   "- -",
		`{workflow: {branches: {b: ` + branch + `}}}`:                          "- true",
		`READ, {archive: {format: json_array}}`:                                "true",
		cached + `'a${! this.id }'}}`:                                          "- true",
		cached + `'b${! this.id }', skip_on: errored()}}`:                      "- true",
		cached + `same}}`: "- -", // the second part gets the cached result of the first
	} {
		step := processor(t, made, "processors: ["+strings.ReplaceAll(steps, "READ", read)+`, {mapping: 'root = @sql_json_null | "-"'}]`)
		for range 2 {
			marks, failures := outcomes(t, step, `{"id":1}`, `{"id":2}`)
			if err := errors.Join(failures...); err != nil || strings.Join(marks, " ") != want {
				t.Errorf("%s: the marks are %q, want %q: %v", steps, marks, want, err)
			}
		}
	}
}
