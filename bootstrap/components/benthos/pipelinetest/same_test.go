package pipelinetest_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/benthos/pipelinetest"
)

// Benthos's own command comes to the same verdict.
func TestSameAsBenthos(t *testing.T) {
	const upper, message = "target_processors: upper, input_batch: [{content: '{\"a\":1,\"l\":[1,2]}', metadata: {n: 7, s: '7'}}], ", "output_batches: [[{"
	quiet, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer quiet.Close()
	defer func(out, faults *os.File) { os.Stdout, os.Stderr = out, faults }(os.Stdout, os.Stderr)
	os.Stdout, os.Stderr = quiet, quiet
	for _, text := range []string{
		upper + message + `content_equals: '{"A":1,"L":[1,2]}'}]]`, upper + message + `content_equals: 'x'}]]`,
		upper + message + `json_equals: {A: 1, L: [1, 2]}}]]`, upper + message + `json_equals: {A: 1}}]]`, upper + message + `json_equals: {L: [2, 1], A: 1}}]]`,
		upper + message + `json_contains: {A: 1}}]]`, upper + message + `json_contains: {A: 1.0}}]]`, upper + message + `json_contains: {L: [1]}}]]`,
		upper + message + `json_contains: {L: [2]}}]]`, upper + message + `json_contains: '{"A":2}'}]]`,
		upper + message + `metadata_equals: {n: 7}}]]`, upper + message + `metadata_equals: {n: 7.0}}]]`, upper + message + `metadata_equals: {n: '7'}}]]`,
		upper + message + `metadata_equals: {s: 7}}]]`, upper + message + `metadata_equals: {x: 1}}]]`,
		upper + message + `bloblang: this.A == 1}]]`, upper + message + `bloblang: this.A}]]`, upper + message + `bloblang: '@n == 7 && @s == "7"'}]]`,
		upper + message + `content_matches: 'A'}]]`, upper + message + `content_matches: '^A'}]]`,
		upper + "output_batches: [[{}]]", upper + "output_batches: [[]]", upper + "output_batches: []", upper + "output_batches: [[{}, {}]]", upper + "output_batches: [[{}], [{}]]",
		"target_processors: upper, output_batches: []", "target_processors: upper, input_batch: [], output_batches: []",
		"target_processors: upper, input_batches: [[], [{}]], output_batches: [[{}]]",
		"target_processors: upper, input_batches: [[{}]], input_batch: [{}], output_batches: [[{}], [{}]]",
		"target_processors: nobody", "target_processors: /pipeline", "target_processors: /pipeline/processors/1, output_batches: []",
		"mocks: {nobody: {noop: {}}}", `mocks: {ask: {label: other, noop: {}}}, input_batch: [{}], output_batches: [[{}]]`,
		"environment: {PIPELINETEST: x}, target_processors: env, input_batch: [{}], output_batches: [[{content_equals: x x}]]",
	} {
		dir := folder(t, map[string]string{"p.yaml": pipelineFile + `
processor_resources: [{label: env, mapping: 'root = "%v ${PIPELINETEST:none}".format(env("PIPELINETEST"))'}]
tests: [{name: a, ` + text + "}]\n"})
		code, err := service.RunCLIToCode(t.Context(), service.CLIOptSetArgs("benthos", "test", filepath.Join(dir, "p.yaml")))
		if err != nil {
			t.Error(text, err)
		}
		said := run(t, dir, pipelinetest.Options{})
		if passes := said[0] == "a: ok"; passes != (code == 0) {
			t.Errorf("%s: Benthos ends with %d, but here it is\n%s", text, code, strings.Join(said, "\n"))
		}
	}
}
