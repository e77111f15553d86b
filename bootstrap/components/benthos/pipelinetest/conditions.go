package pipelinetest

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/nsf/jsondiff"
	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/exact"
)

// conditions are what a test wants of an output message.
type conditions struct {
	Bloblang         *string        `yaml:"bloblang"`
	ContentEquals    *string        `yaml:"content_equals"`
	ContentMatches   *string        `yaml:"content_matches"`
	MetadataEquals   map[string]any `yaml:"metadata_equals"`
	FileEquals       *string        `yaml:"file_equals"`
	FileJSONEquals   *string        `yaml:"file_json_equals"`
	FileJSONContains *string        `yaml:"file_json_contains"`
	JSONEquals       yaml.Node      `yaml:"json_equals"`
	JSONContains     yaml.Node      `yaml:"json_contains"`
}

// check returns what is wrong with a message. Files are found from dir.
func (c *conditions) check(dir string, m *service.Message) (wrong []string) {
	content, err := m.AsBytes()
	if err != nil {
		return []string{err.Error()}
	}
	add := func(condition string, err error) {
		if err != nil {
			wrong = append(wrong, condition+": "+err.Error())
		}
	}
	if c.Bloblang != nil {
		add("bloblang", holds(*c.Bloblang, m))
	}
	if c.ContentEquals != nil {
		add("content_equals", same(string(content), *c.ContentEquals))
	}
	if c.ContentMatches != nil {
		add("content_matches", fits(content, *c.ContentMatches))
	}
	if c.FileEquals != nil {
		want, err := os.ReadFile(within(dir, *c.FileEquals))
		if err == nil {
			err = same(string(content), string(want))
		}
		add("file_equals", err)
	}
	add("json_equals", c.compareJSON(content, &c.JSONEquals, false))
	add("json_contains", c.compareJSON(content, &c.JSONContains, true))
	for name, file := range map[string]*string{"file_json_equals": c.FileJSONEquals, "file_json_contains": c.FileJSONContains} {
		if file != nil {
			want, err := os.ReadFile(within(dir, *file))
			if err == nil {
				err = differ(content, want, name == "file_json_contains")
			}
			add(name, err)
		}
	}
	for key, want := range c.MetadataEquals {
		got, found := m.MetaGetMut(key)
		switch {
		case !found:
			add("metadata_equals", fmt.Errorf("there is no %s", key))
		case !equal(got, want):
			add("metadata_equals", fmt.Errorf("%s is %v, want %v", key, got, want))
		}
	}
	slices.Sort(wrong)
	return wrong
}

// holds evaluates a mapping on a message, and requires the result true.
func holds(mapping string, m *service.Message) error {
	executor, err := exact.Parse(mapping)
	if err != nil {
		return err
	}
	answer, err := m.BloblangQuery(executor)
	if err != nil {
		return err
	}
	var result any
	if answer != nil {
		if result, err = answer.AsStructured(); err != nil {
			return err
		}
	}
	if result != true {
		return fmt.Errorf("%s is %v, want true", mapping, result)
	}
	return nil
}

func same(got, want string) error {
	if got == want {
		return nil
	}
	if strings.Contains(got+want, "\n") {
		return fmt.Errorf("got\n%s\nwant\n%s", got, want)
	}
	return fmt.Errorf("got %s, want %s", got, want)
}

func fits(content []byte, pattern string) error {
	expression, err := regexp.Compile(pattern)
	if err != nil {
		return err
	}
	if !expression.Match(content) {
		return fmt.Errorf("%s does not match %s", content, pattern)
	}
	return nil
}

// compareJSON compares a message with the expected value, given as YAML or as JSON text. An absent expectation passes.
func (*conditions) compareJSON(content []byte, want *yaml.Node, contains bool) error {
	if want.IsZero() {
		return nil
	}
	text := []byte(want.Value)
	if want.ShortTag() != "!!str" {
		var err error
		if text, err = asJSON(want); err != nil {
			return err
		}
	}
	return differ(content, text, contains)
}

// differ compares two JSON documents. contains: the message may have more than is wanted.
func differ(content, want []byte, contains bool) error {
	marks := jsondiff.Options{
		Added: jsondiff.Tag{Begin: "(wanted) "}, Removed: jsondiff.Tag{Begin: "(not wanted) "}, Indent: "  ", ChangedSeparator: ", want ",
	}
	switch result, difference := jsondiff.Compare(content, want, &marks); {
	case result == jsondiff.FullMatch, result == jsondiff.SupersetMatch && contains:
		return nil
	case result == jsondiff.SecondArgIsInvalidJson:
		return fmt.Errorf("what is wanted is no JSON: %s", want)
	case result == jsondiff.FirstArgIsInvalidJson, result == jsondiff.BothArgsAreInvalidJson:
		return fmt.Errorf("the message is no JSON: %s", content)
	default:
		return fmt.Errorf("\n%s", difference)
	}
}

// equal compares values that come from a message and from YAML, where numbers have different types.
func equal(got, want any) bool {
	if text, isBytes := got.([]byte); isBytes {
		got = string(text)
	}
	var values [2]any
	for i, value := range []any{got, want} {
		text, err := json.Marshal(value)
		if err != nil || json.Unmarshal(text, &values[i]) != nil {
			return false
		}
	}
	return reflect.DeepEqual(values[0], values[1])
}
