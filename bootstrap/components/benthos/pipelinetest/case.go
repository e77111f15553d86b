package pipelinetest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"
)

// definition is a file with tests: the pipeline itself, or one beside it.
type definition struct {
	Tests []testCase           `yaml:"tests"`
	Rest  map[string]yaml.Node `yaml:",inline"`
}

// testCase is one test as Benthos defines it.
type testCase struct {
	Name        string            `yaml:"name"`
	Environment map[string]string `yaml:"environment"`
	// TargetProcessors names what is tested: a label, a JSON pointer, or FILE#POINTER.
	TargetProcessors string `yaml:"target_processors"`
	// TargetMapping is a file with a mapping that is tested instead.
	TargetMapping string `yaml:"target_mapping"`
	// Mocks replace processors, by label or JSON pointer.
	Mocks         map[string]yaml.Node `yaml:"mocks"`
	InputBatch    []input              `yaml:"input_batch"`
	InputBatches  [][]input            `yaml:"input_batches"`
	OutputBatches [][]conditions       `yaml:"output_batches"`

	line int
}

// input is a message that a test begins with.
type input struct {
	Content     string         `yaml:"content"`
	JSONContent yaml.Node      `yaml:"json_content"`
	FileContent string         `yaml:"file_content"`
	Metadata    map[string]any `yaml:"metadata"`
}

// readCases reads the tests of a file. An unknown option is an error.
func readCases(file string) ([]testCase, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var found definition
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(&found); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s: %s", file, plain(err))
	}
	var lines struct {
		Tests []yaml.Node `yaml:"tests"`
	}
	if err := yaml.Unmarshal(text, &lines); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	for i := range found.Tests {
		found.Tests[i].line = lines.Tests[i].Line
	}
	return found.Tests, nil
}

// plain takes Go's types out of the errors of the YAML library.
func plain(err error) string {
	text := strings.TrimPrefix(err.Error(), "yaml: unmarshal errors:\n  ")
	return strings.NewReplacer(" in type pipelinetest.testCase", " in a test", " in type pipelinetest.input", " in an input message",
		" in type pipelinetest.conditions", " in the conditions for an output message", "not found", "is not known").Replace(text)
}

// message builds the test's input message. File paths are relative to dir.
func (i *input) message(dir string) (*service.Message, error) {
	content := []byte(i.Content)
	var err error
	switch {
	case i.FileContent != "":
		content, err = os.ReadFile(within(dir, i.FileContent))
	case !i.JSONContent.IsZero():
		content, err = asJSON(&i.JSONContent)
	}
	if err != nil {
		return nil, err
	}
	m := service.NewMessage(content)
	for key, value := range i.Metadata {
		m.MetaSetMut(key, value)
	}
	return m, nil
}

// asJSON is a YAML value as JSON.
func asJSON(node *yaml.Node) ([]byte, error) {
	var value any
	if err := node.Decode(&value); err != nil {
		return nil, fmt.Errorf("line %d: %w", node.Line, err)
	}
	text, err := json.Marshal(value)
	if err != nil {
		return nil, fmt.Errorf("line %d: %w", node.Line, err)
	}
	return text, nil
}

func within(dir, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}
