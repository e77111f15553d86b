package components_test

import (
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
)

// A variable holds a list where it would in Benthos, which replaces it before the YAML is read.
func TestListsInVariables(t *testing.T) {
	t.Setenv("ITEMS", "a, b")
	t.Setenv("LIST", "[a, b]")
	for paths, want := range map[string][]string{
		"${LIST}":       {"a", "b"},
		"[${ITEMS}]":    {"a", "b"},
		"[c, ${ITEMS}]": {"c", "a", "b"},
		"[${NONE:a,b}]": {"a", "b"},
		"['${ITEMS}']":  {"a, b"},
	} {
		cfg, _, err := configure(t, t.TempDir(), workflow("consumer: {file: {paths: "+paths+"}}", "producer: {drop: {}}"), components.Options{})
		must(t, err)
		node, faults := document.Source{Lookup: os.LookupEnv}.Resolve(cfg.Channels[0].Workflows[0].Consumer.Node)
		var got struct{ File struct{ Paths []string } }
		must(t, errors.Join(append(faults, node.Decode(&got))...))
		if !slices.Equal(got.File.Paths, want) {
			t.Errorf("%s: %q, want %q", paths, got.File.Paths, want)
		}
	}
}
