package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var settings = regexp.MustCompile(`unknown key; want (.*)`)

// checkSettings looks for each setting of adapters and workflows on the page about them. The program names them when there is one that it
// does not know.
func (s *stage) checkSettings(t *testing.T, page string) {
	t.Helper()
	file := filepath.Join(s.scratch, "config", "adapter.yaml")
	text := "adapter: {id: a, nonsense: 1, channels: [{nonsense: 1, workflows: [{nonsense: 1, consumer: {stdin: {}}, producer: {drop: {}}}]}]}\n"
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	out, _ := shell(t, s.scratch, "bin/bootstrap -configcheck bootstrap.properties")
	lists := settings.FindAllStringSubmatch(out, -1)
	if len(lists) != 3 {
		t.Fatal("which settings are there?", out)
	}
	for _, list := range lists {
		for name := range strings.SplitSeq(list[1], ", ") {
			if !strings.Contains(page, "`"+name) {
				t.Errorf("docs/reference/adapter-file.md: the setting %s is missing", name)
			}
		}
	}
}

var (
	commandList = regexp.MustCompile(`there are: (.*)`)
	subcommands = regexp.MustCompile(`(?s)Available Commands:\n(.*?)\n\n`)
	// bareFlag matches a line of the help with a flag, and at most its type and its default.
	bareFlag = regexp.MustCompile(`(?m)^ +(?:-\w, )?(--[a-z-]+)(?: \S+)? *(?:\(default .*\))?$`)
)

// checkHelp looks for each command on the page about them, and for a description of each flag in the command's help.
func (s *stage) checkHelp(t *testing.T, page string) {
	t.Helper()
	out, _ := shell(t, s.scratch, "bin/bootstrap no-such-command")
	found := commandList.FindStringSubmatch(out)
	if found == nil {
		t.Fatal("which commands are there?", out)
	}
	for waiting := strings.Split(found[1], ", "); len(waiting) > 0; waiting = waiting[1:] {
		name := waiting[0]
		help, err := shell(t, s.scratch, "bin/bootstrap "+name+" --help")
		if err != nil {
			t.Fatal(err, help)
		}
		if !strings.Contains(page, name) {
			t.Errorf("docs/reference/commands.md: bootstrap %s is missing", name)
		}
		if below := subcommands.FindStringSubmatch(help); below != nil {
			for line := range strings.Lines(below[1]) {
				waiting = append(waiting, name+" "+strings.Fields(line)[0])
			}
		}
		for _, flag := range bareFlag.FindAllStringSubmatch(help, -1) {
			t.Errorf("%s of bootstrap %s has no help text", flag[1], name)
		}
	}
}
