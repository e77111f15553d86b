package jobs_test

import (
	"bytes"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// baseline writes the files of another program into dir, and returns the command that prints the result of the job.
type baseline func(b *testing.B, run baselineRun) (command []string)

type baselineRun struct {
	programs programs
	job      job
	dir      string
	content  []byte
}

const toStdout = "{stdout: {codec: append}}"

func benthos(processors, output string) baseline {
	return func(b *testing.B, run baselineRun) []string {
		scanner := "to_the_end"
		if run.job.each {
			scanner = "lines"
		}
		writeFile(b, filepath.Join(run.dir, "benthos.yaml"), fmt.Appendf(nil, `http: {enabled: false}
logger: {level: none}
input: {file: {paths: [input], scanner: {%s: {}}}}
pipeline: {threads: 1, processors: [%s]}
output: %s`, scanner, processors, output))
		return tool(run.programs.benthos, "-c", "benthos.yaml")(b, run)
	}
}

// tool is a program that reads the file input.
func tool(command ...string) baseline {
	return func(b *testing.B, run baselineRun) []string {
		writeFile(b, filepath.Join(run.dir, "input"), run.content)
		return command
	}
}

// toolWithFileForEachLine is a program that takes its files as further arguments.
func toolWithFileForEachLine(command ...string) baseline {
	return func(b *testing.B, run baselineRun) []string {
		var files []string
		for line := range bytes.Lines(run.content) {
			name := fmt.Sprint("input-", len(files))
			writeFile(b, filepath.Join(run.dir, name), line)
			files = append(files, name)
		}
		return slices.Concat(command, files)
	}
}

// measureBaseline returns the processor time of the baseline without its start, which is the shortest of three runs with one record.
func (j job) measureBaseline(b *testing.B, programs programs, dir string) time.Duration {
	measure := func(records int) time.Duration {
		output, used := runProgram(b, dir, j.baseline(b, baselineRun{programs: programs, job: j, dir: dir, content: j.input(b, records)}))
		j.checkOutputs(b, records, output)
		return used
	}
	return measure(j.records) - min(measure(1), measure(1), measure(1))
}

func runProgram(b *testing.B, dir string, command []string) (output []byte, used time.Duration) {
	if _, err := exec.LookPath(command[0]); err != nil {
		b.Skipf("the baseline needs %s", command[0])
	}
	var errorText strings.Builder
	program := exec.CommandContext(b.Context(), command[0], command[1:]...)
	program.Dir, program.Stderr = dir, &errorText
	output, err := program.Output()
	if err != nil {
		b.Fatalf("%s: %v: %.500s", command[0], err, &errorText)
	}
	return output, program.ProcessState.UserTime() + program.ProcessState.SystemTime()
}
