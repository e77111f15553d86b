package cli

import (
	"os/exec"
	"strings"
	"testing"
	"unicode"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

var awkwardIDs = []string{
	"A", "A ", " A", "A\nFORGED", "\x1b[2J", "ä", "a b", "escaped:A%20", "escaped:A", "A%20", "A+B", "\u202eA", "'\"$(x)`\\", "m!2.3", "'m!2.3'",
	"#1", "a#1", "~", "*", "{a,b}", "a;b", "$HOME", "-1", "--all", "a/b@1",
}

// Whatever bytes an id has, a command takes it as a list shows it.
func TestShownIDIsTakenBack(t *testing.T) {
	known := map[string]bool{}
	for _, id := range awkwardIDs {
		text := shownID(id)
		word, _ := unquoteID(text)
		if got := ports.UnescapeID(word); got != id || known[text] || text[0] == '-' ||
			strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
			t.Errorf("%q is shown as %q, and taken for %q", id, text, got)
		}
		known[text] = true
	}
	if shownID("a/b@1") != "a/b@1" || shownID("m!2.3") != "'m!2.3'" {
		t.Error("an id is harder to read than necessary")
	}
}

// An id can be pasted into bash with history expansion, as in an interactive shell.
func TestShownIDSurvivesBash(t *testing.T) {
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("bash is not installed")
	}
	script := "set -o history -H\n"
	for _, id := range awkwardIDs {
		script += `printf '%s\n' ` + shownID(id) + "\n"
	}
	cmd := exec.CommandContext(t.Context(), bash, "--norc")
	cmd.Stdin, cmd.Env = strings.NewReader(script), []string{"HISTFILE="}
	out, err := cmd.CombinedOutput()
	words := strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")
	if err != nil || len(words) != len(awkwardIDs) {
		t.Fatalf("%v:\n%s", err, out)
	}
	for i, id := range awkwardIDs {
		if got := ports.UnescapeID(words[i]); got != id {
			t.Errorf("%q arrives as %q", id, got)
		}
	}
}
