package catalog_test

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/xeipuuv/gojsonschema"
	"gopkg.in/yaml.v3"

	adapterfile "github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/config/catalog"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpserver"
)

var update = flag.Bool("update", false, "rewrite the generated tables of the manual")

const root = "../../../.."

func factory(t *testing.T) *components.Factory {
	t.Helper()
	made, err := components.New(components.Options{})
	must(t, err)
	t.Cleanup(func() { must(t, made.Close(context.Background())) })
	return made
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// pages returns the text of each page of the manual by its path.
func pages(t *testing.T) map[string]string {
	t.Helper()
	found := map[string]string{}
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/*/*.md"} {
		paths, err := filepath.Glob(filepath.Join(root, pattern))
		must(t, err)
		for _, path := range paths {
			text, err := os.ReadFile(path)
			must(t, err)
			found[path] = string(text)
		}
	}
	return found
}

func TestManualIsCurrent(t *testing.T) {
	entries, err := factory(t).Catalog()
	must(t, err)
	var all strings.Builder
	for path, page := range pages(t) {
		fresh, err := catalog.Refresh(page, entries, httpserver.Options)
		all.WriteString(fresh)
		switch {
		case err != nil:
			t.Errorf("%s: %v", path, err)
		case fresh != page && *update:
			must(t, os.WriteFile(path, []byte(fresh), 0o644))
		case fresh != page:
			t.Errorf("%s is out of date; run go test ./bootstrap/components/config/catalog -run TestManualIsCurrent -update", path)
		}
	}
	for _, definition := range components.Builtin() {
		options := catalog.ManualOptions(definition.Spec.Options)
		if definition.Spec.Name == "http" { // its pages have the logins, to which those of other components refer
			options = definition.Spec.Options
		}
		for _, option := range catalog.Flatten(options) {
			if option.Doc == "" || !strings.Contains(all.String(), strings.ReplaceAll(option.Doc, "|", `\|`)) {
				t.Errorf("%s %s: the manual does not describe %s", definition.Spec.Kind, definition.Spec.Name, option.Name)
			}
		}
	}
}

// validator returns a function that lists what an independent validator finds wrong with an adapter file.
func validator(t *testing.T) func(file any) string {
	t.Helper()
	described, err := factory(t).Schema()
	must(t, err)
	loader := gojsonschema.NewSchemaLoader()
	loader.Validate = true // against the built-in schema of draft 7
	schema, err := loader.Compile(gojsonschema.NewGoLoader(described))
	must(t, err)
	return func(file any) string {
		result, err := schema.Validate(gojsonschema.NewGoLoader(file))
		must(t, err)
		var found []string
		for _, wrong := range result.Errors() {
			found = append(found, wrong.String())
		}
		return strings.Join(found, "\n")
	}
}

// adapterFile completes an example that is a list of services, a list of workflows, or a part of a workflow. It returns nil for any other YAML.
func adapterFile(example any) any {
	workflow := map[string]any{"consumer": map[string]any{"stdin": map[string]any{}}, "producer": map[string]any{"drop": map[string]any{}}}
	switch example := example.(type) {
	case []any:
		if len(example) > 0 {
			if first, _ := example[0].(map[string]any); first["consumer"] != nil {
				return withWorkflows(example)
			}
		}
		workflow["services"] = example
	case map[string]any:
		if example["adapter"] != nil {
			return example
		}
		if example["consumer"] == nil && example["services"] == nil && example["producer"] == nil {
			return nil
		}
		maps.Copy(workflow, example)
	default:
		return nil
	}
	return withWorkflows([]any{workflow})
}

func withWorkflows(workflows []any) any {
	return map[string]any{"adapter": map[string]any{"id": "a", "channels": []any{map[string]any{"workflows": workflows}}}}
}

var fence = regexp.MustCompile("(?ms)^ *```yaml[^\n]*\n(.*?)^ *```")

func TestSchemaAcceptsTheManual(t *testing.T) {
	validate, checked := validator(t), 0
	for path, page := range pages(t) {
		for _, block := range fence.FindAllStringSubmatch(page, -1) {
			if strings.HasSuffix(block[1], "- workflows:\n") { // the head of a file, to which a recipe is appended
				block[1] += "        - {consumer: {stdin: {}}, producer: {drop: {}}}\n"
			}
			var example any
			must(t, yaml.Unmarshal([]byte(block[1]), &example))
			if file := adapterFile(example); file != nil {
				if wrong := validate(file); wrong != "" {
					t.Errorf("%s:\n%s\n%s", path, block[1], wrong)
				}
				checked++
			}
		}
	}
	if t.Logf("%d examples", checked); checked < 20 {
		t.Errorf("only %d examples were found", checked)
	}
}

func TestSchemaFindsMistakes(t *testing.T) {
	validate := validator(t)
	for text, want := range map[string]string{
		`consumer: {fs: {directory: in, poll: "${POLL}", recursive: "${R:true}"}}`: "",
		"consumer: {fs: {directory: in, pol: 1s}}":                                 "pol is not allowed",
		"consumer: {fs: {directory: in, poll: soon}}":                              "fs.poll",
		"consumer: {fs: {}}":                                                                  "directory is required",
		"consumer: {fs: {directory: in}, stdin: {}}":                                          "one and only one",
		"consumer: {fss: {}}":                                                                 "fss is not allowed",
		"producer: {fs: {directory: out, if-exists: keep}}":                                   "if-exists",
		"producer: {all: [{drop: {}}, {sql: {statement: s}}]}":                                "url is required",
		"producer: {all: [{drop: {}}, {sql: {url: u}}]}":                                      "statement is required",
		"producer: {broker: {outputs: [{fs: {directory: out}}]}}":                             "fs is not allowed",
		"producer: {http: {url: u, timeot: 1s}}":                                              "timeot is not allowed",
		"services: [{try: [{xml: {cast: 3}}]}]":                                               "xml.cast",
		"producer: {http: {use: erp, timeot: 1s}}":                                            "timeot is not allowed",
		"producer: {http: {use: [a, b]}}":                                                     "http.use",
		"producer: {http: {url: u, tls: {use: a}}}":                                           "use is not allowed",
		"{use: a, throttle: {use: b}, consumer: {use: c}, on-error: {use: d}}":                "",
		"services: [{use: a}, {sql: {use: b}}, {try: [{use: c}]}, {produce: {fs: {use: d}}}]": "",
		"producer: {all: [{use: a}, {fs: {use: b}}]}":                                         "",
		"{services: [], pool: 0}":                                                             "pool",
	} {
		var example any
		must(t, yaml.Unmarshal([]byte(text), &example))
		if got := validate(adapterFile(example)); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

// The engine lists the keys of a mapping when it meets an unknown one.
func TestSchemaHasTheKeysOfTheEngine(t *testing.T) {
	file := filepath.Join(t.TempDir(), "adapter.yaml")
	must(t, os.WriteFile(file, []byte(`adapter: {zzzzzz: 1, failed: {zzzzzz: 1}, channels: [{zzzzzz: 1, workflows: [
  {zzzzzz: 1, retry: {zzzzzz: 1}, restart: {zzzzzz: 1}, throttle: {zzzzzz: 1}, metrics: {zzzzzz: 1}}]}]}`), 0o600))
	_, err := adapterfile.Load(file)
	lists := regexp.MustCompile(`(\w+?)(?:s\[0\])?\.zzzzzz: unknown key; want (.*)`).FindAllStringSubmatch(fmt.Sprint(err), -1)
	if len(lists) != 8 {
		t.Fatal(err)
	}
	schema, err := factory(t).Schema()
	must(t, err)
	at := func(value any, keys ...string) map[string]any {
		found, _ := value.(map[string]any)
		for _, key := range keys {
			found, _ = found[key].(map[string]any)
		}
		return found
	}
	for _, list := range lists {
		name, want := list[1], strings.Split(list[2], ", ")
		got := slices.Collect(maps.Keys(at(schema, "definitions", name, "properties")))
		for _, parent := range []string{"adapter", "workflow"} {
			got = slices.AppendSeq(got, maps.Keys(at(schema, "definitions", parent, "properties", name, "properties")))
		}
		got = slices.DeleteFunc(got, func(key string) bool { return key == "use" }) // it is replaced before the engine reads the keys
		slices.Sort(want)
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%s: the engine reads %q, but file.go describes %q", name, want, got)
		}
	}
}
