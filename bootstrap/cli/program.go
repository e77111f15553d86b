package cli

import (
	"fmt"
	"strconv"
	"strings"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// printProgram prints the state of the workload's program.
func printProgram(t *rows, p *controlv1.ProgramStatus) {
	words := make([]string, len(p.Command))
	for i, word := range p.Command {
		words[i] = word
		if word == "" || strings.ContainsAny(word, " \t\n\"'") {
			words[i] = strconv.Quote(word)
		}
	}
	t.row("program", "%s", strings.Join(words, " "))
	line := p.State
	if p.Pid > 0 {
		line += fmt.Sprintf(", pid %d", p.Pid)
	}
	line += fmt.Sprintf(", %d restarts in this term", p.Restarts)
	if p.LastExit != "" {
		line += ", last " + p.LastExit
	}
	t.row("", "%s", line)
	t.row("", "shim %d, contained by %s", p.ShimPid, p.ContainedBy)
}
