package cli

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// programName is the name that all texts use for this program. The packages install it under another name.
const programName = "bootstrap"

const (
	introduction = "Runs one node of a cluster. One node, the master, works; the others stand by with a mirror of every message in\n" +
		"flight, and one of them takes over when the master fails."
	environmentText = "Options can also be set in the environment variable " + ToolOptions + "."
	exitCodesText   = "Exit codes: 0 clean stop, 2 wrong command line or configuration, 1 everything else."
)

// newRoot is the program without its commands. Parse reads its own options, so cobra does not.
func (p Process) newRoot() *cobra.Command {
	root := &cobra.Command{Use: p.Name, SilenceUsage: true, SilenceErrors: true, DisableFlagParsing: true, ValidArgsFunction: completeStart}
	root.CompletionOptions.DisableDefaultCmd = true
	root.SetHelpCommand(&cobra.Command{Hidden: true}) // see helpCommand
	root.SetOut(p.Stdout)
	root.SetErr(p.Stderr)
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError{err} })
	return root
}

// addGroup adds commands that the help shows below a title.
func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, c := range commands {
		c.GroupID = title
		root.AddCommand(c)
	}
}

// helpCommand is not in the command tree, because it describes the options of a start as well.
const helpCommand = "help"

// help describes the command that words name, as its --help does, or else the program.
func (p Process) help(args Args, words []string) error {
	root := p.commandTree(args)
	if len(words) == 0 || words[0] == helpCommand || strings.HasPrefix(words[0], "-") {
		_, err := fmt.Fprint(p.Stdout, p.named(helpText(root)))
		return err
	}
	cmd, _, err := root.Find(words)
	if err != nil || cmd == root {
		return unknownCommand(root, words[0])
	}
	cmd.InitDefaultHelpFlag()
	return cmd.Help()
}

// helpText is what -help prints.
func helpText(root *cobra.Command) string {
	const line = "  %-23s %s\n"
	var b strings.Builder
	b.WriteString(Usage + "\n\n" + introduction + "\n\n")
	for _, o := range startOptions {
		fmt.Fprintf(&b, line, o.name+o.value, o.meaning)
	}
	for _, group := range root.Groups() {
		b.WriteString("\n" + group.Title + ":\n\n")
		for _, c := range root.Commands() {
			if c.GroupID == group.ID {
				fmt.Fprintf(&b, line, c.Use, summary(c))
			}
		}
	}
	b.WriteString("\nhelp COMMAND or COMMAND --help has more; most take -o json.\n" + environmentText + "\n" + exitCodesText + "\n")
	return b.String()
}

// summary says in one line what a command does, and names its subcommands.
func summary(c *cobra.Command) string {
	if !c.HasSubCommands() {
		return c.Short
	}
	var names []string
	for _, sub := range c.Commands() {
		names = append(names, sub.Name())
	}
	return c.Short + " (" + strings.Join(names, ", ") + ")"
}

// nameInText matches the program's name in a text, but not in the name of a folder or a file.
var nameInText = regexp.MustCompile("(^|[\\s'`(])" + programName + " ")

// named replaces "bootstrap" in a text by the name under which the program is installed, such as understudy in a package.
func (p Process) named(text string) string {
	if p.Name == programName {
		return text
	}
	return nameInText.ReplaceAllString(text, "${1}"+p.Name+" ")
}

// namedWriter applies named to everything that is written.
type namedWriter struct {
	io.Writer
	named func(text string) string
}

func (w namedWriter) Write(text []byte) (int, error) {
	if _, err := io.WriteString(w.Writer, w.named(string(text))); err != nil {
		return 0, err
	}
	return len(text), nil
}

// unnamed returns a command's output without the name replacement, for machine-readable output and for querying the terminal.
func unnamed(w io.Writer) io.Writer {
	if named, ok := w.(namedWriter); ok {
		return named.Writer
	}
	return w
}

// nameCommands applies named to the help and the output of a command and its subcommands, except to message content.
func (p Process) nameCommands(c *cobra.Command) {
	c.Short, c.Long = p.named(c.Short), p.named(c.Long)
	if showsContent := slices.Contains([]string{"failed", "inflight", "test"}, c.Name()); p.Name != programName && c.HasParent() && !showsContent && !c.Parent().HasParent() {
		c.SetOut(namedWriter{p.Stdout, p.named})
		c.SetErr(namedWriter{p.Stderr, p.named})
	}
	for _, sub := range c.Commands() {
		p.nameCommands(sub)
	}
}
