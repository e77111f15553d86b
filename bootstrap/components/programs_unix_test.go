//go:build unix

package components_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/health"
)

func TestFailingProgramsShowInHealth(t *testing.T) {
	// watched returns a factory, and a function that waits for so many reasons about its workflow.
	watched := func() (*components.Factory, func(int)) {
		board := &health.Board{}
		return factory(t, components.Options{Problems: board}), func(count int) {
			t.Helper()
			(&work{log: &logBuffer{}}).eventually(t, "the health reasons", func() bool {
				reasons := board.Reasons()
				return len(reasons) == count && (count == 0 || reasons[0].Workflow == "work")
			})
		}
	}
	made, await := watched()
	input := consumer(t, made, "subprocess: {name: sh, args: [-c, exit 3]}")
	must(t, input.Open(t.Context()))
	await(1)
	must(t, input.Close(within(t)))
	await(0)

	output := producer(t, made, "subprocess: {name: sh, args: [-c, read line; exit 3]}")
	must(t, output.Open(t.Context()))
	must(t, output.Produce(within(t), batch("order")))
	await(1)
	must(t, output.Close(within(t)))

	made, await = watched()
	_, err := processor(t, made, "subprocess: {name: sh, args: [-c, echo banner; cat]}").Process(within(t), batch("order"))
	must(t, err)
	await(1)
}

func TestCommandGetsKeyAndMark(t *testing.T) {
	step := processor(t, factory(t, components.Options{}),
		`command: {name: sh, args_mapping: '["-c", "echo $UNDERSTUDY_KEY $UNDERSTUDY_POSSIBLE_DUPLICATE"]'}`)
	attempt := func(repeated bool) []string {
		made, err := step.Process(ports.Attempt{MessageID: "m", Step: "it", Repeated: repeated}.In(within(t)), batch("same", "same"))
		must(t, err)
		return strings.Fields(strings.Join(contents(t, made[0]), ""))
	}
	first, second := attempt(false), attempt(true)
	if len(first) != 4 || first[0] == first[2] || first[1] != "false" || !slices.Equal(second, []string{first[0], "true", first[2], "true"}) {
		t.Errorf("the first attempt got %q, and the second %q", first, second)
	}
}
