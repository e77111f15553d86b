package cli

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// runAs runs the program under a name, as somebody who has typed it.
func runAs(t *testing.T, name string, args ...string) (code int, out, errs string) {
	t.Helper()
	var stdout, stderr bytes.Buffer
	code = Main(t.Context(), Process{
		Args: args, Name: name, Version: "1.0", Stdout: &stdout, Stderr: &stderr, Env: func(string) (string, bool) { return "", false },
	})
	return code, stdout.String(), stderr.String()
}

// Each option that help, manual page and completions show can be given.
func TestOptionsOfTheHelp(t *testing.T) {
	samples := map[string]string{
		"-D": "data.dir=x", "-agent:": "audit", "-javaagent:": "lib/audit.jar", "-cp": "config", "-Xmx": "512m", "-plugin-debug": "failover", "--": "sleep",
	}
	for _, o := range startOptions {
		words := []string{o.name + samples[o.name]}
		if takesValue(o.name) {
			words = []string{o.name, samples[o.name]}
		}
		if _, err := Parse(words, ""); err != nil {
			t.Errorf("%s: %v", o.name, err)
		}
		if o.value != "" && samples[o.name] == "" {
			t.Errorf("%s: this test has no value for it", o.name)
		}
	}
}

// help prints what -help does, and help COMMAND what COMMAND --help does.
func TestHelpCommand(t *testing.T) {
	t.Chdir(t.TempDir())
	same := map[string]string{"help": "-help", "help help": "-help", "help --help": "-help", "help handover node-2": "handover --help"}
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		for _, sub := range c.Commands() {
			path := strings.TrimPrefix(sub.CommandPath(), "understudy ")
			same["help "+path] = path + " --help"
			visit(sub)
		}
	}
	visit(Process{Name: "understudy"}.commandTree(Args{}))
	for line, other := range same {
		_, want, _ := runAs(t, "understudy", strings.Fields(other)...)
		code, out, errs := runAs(t, "understudy", strings.Fields(line)...)
		if code != exitOK || out == "" || out != want {
			t.Errorf("%s: exit code %d\n%s%s\nwant:\n%s", line, code, out, errs, want)
		}
	}
	code, _, errs := runAs(t, "", "help", "nothing")
	if code != exitUsage || !strings.Contains(errs, `unknown command "nothing"`) {
		t.Errorf("help nothing: exit code %d: %s", code, errs)
	}
}

// The manual page has every command, and every option of it.
func TestManualIsComplete(t *testing.T) {
	code, page, errs := runAs(t, "understudy", "manual")
	if code != exitOK {
		t.Fatal(errs)
	}
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		for _, sub := range c.Commands() {
			path := strings.TrimPrefix(sub.CommandPath(), "understudy ")
			_, section, found := strings.Cut(page, `.SS "`+escape(path))
			if !found {
				t.Errorf("there is no section on %q", path)
			}
			section, _, _ = strings.Cut(section, ".SS")
			sub.LocalFlags().VisitAll(func(f *pflag.Flag) {
				if !strings.Contains(section, escape("--"+f.Name)) {
					t.Errorf("%s: the option --%s is missing", path, f.Name)
				}
			})
			visit(sub)
		}
	}
	visit(Process{Name: "understudy"}.commandTree(Args{}))
}

// No line of a page is taken for a request that man(7) does not know, and no mark of Markdown is left.
func TestManualIsRoff(t *testing.T) {
	requests := regexp.MustCompile(`^\.(TH|SH|SS|TP|PP|B|BR|nf|fi|nh|ad)\b`)
	for _, name := range []string{"commands", "properties"} {
		code, page, errs := runAs(t, "understudy", "manual", name)
		if code != exitOK {
			t.Fatal(errs)
		}
		for line := range strings.Lines(page) {
			if strings.HasPrefix(line, "'") || strings.HasPrefix(line, ".") && !requests.MatchString(line) || strings.ContainsAny(line, "`") || strings.Contains(line, "](") {
				t.Errorf("%s: %s", name, line)
			}
		}
	}
	if code, _, errs := runAs(t, "", "manual", "nothing"); code != exitUsage || !strings.Contains(errs, "there are: commands, properties") {
		t.Errorf("%d %s", code, errs)
	}
}

// A package calls the program understudy, and the texts then say so.
func TestNameOfTheProgram(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, line := range []string{"-help", "handover --help", "handover a b", "nothing", "failed", "-nothing", "status", "completion --help", "manual"} {
		_, out, errs := runAs(t, "understudy", strings.Fields(line)...)
		if found := regexp.MustCompile(`.*\bbootstrap\b[^./].*`).FindString(out + errs); found != "" {
			t.Errorf("understudy %s: %s", line, found)
		}
		_, out, errs = runAs(t, "", strings.Fields(line)...)
		if !strings.Contains(out+errs, "bootstrap") {
			t.Errorf("bootstrap %s: %s%s", line, out, errs)
		}
	}
}

// So does what a node answers, but not what programs read.
func TestNameInAnswers(t *testing.T) {
	status := fullStatus()
	(&fakeNode{status: status}).serve(t)
	if !status.Election.Paused {
		t.Fatal("the status does not say how to end a pause")
	}
	for _, test := range []struct{ name, line, want, not string }{
		{"understudy", "status", "understudy resume ends the pause", "bootstrap "},
		{"", "status", "bootstrap resume ends the pause", "understudy "},
		{"understudy", "pause", "until understudy resume", "bootstrap "},
		{"understudy", "status -o json", `"paused": true`, "understudy resume"},
	} {
		code, out, errs := runAs(t, test.name, strings.Fields(test.line)...)
		if code != exitOK || !strings.Contains(out, test.want) || strings.Contains(out, test.not) {
			t.Errorf("%s %s: %d\n%s%s", test.name, test.line, code, out, errs)
		}
	}
}
