package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/internal/property"
)

// newManualCommand prints the manual pages, in the form that man(1) reads.
func (p Process) newManualCommand() *cobra.Command {
	pages := []string{"commands", "properties"}
	return &cobra.Command{
		Use: "manual [PAGE]", Short: "print a manual page, for man -l -", Args: atMostOneArg(), ValidArgs: pages,
		Long: "There are two pages: commands and properties. Packages install them: man 1 understudy and man 5 understudy. Without a package:\n\n" +
			"  bootstrap manual | man -l -\n" +
			"  bootstrap manual properties | man -l -",
		RunE: func(cmd *cobra.Command, args []string) error {
			var page string
			switch {
			case len(args) == 0 || args[0] == pages[0]:
				page = p.commandsPage(cmd.Root())
			case args[0] == pages[1]:
				page = p.propertiesPage()
			default:
				return usageError{fmt.Errorf("there is no page %q; there are: %s", args[0], strings.Join(pages, ", "))}
			}
			_, err := cmd.OutOrStdout().Write([]byte(page))
			return err
		},
	}
}

// commandsPage is the manual page of the program.
func (p Process) commandsPage(root *cobra.Command) string {
	var page roff
	page.title(p.Name, 1, p.Version)
	page.section("NAME")
	page.line(p.Name + ` \- hot standby for message workflows, and for any program that must run once`)
	page.section("SYNOPSIS")
	synopsis := strings.TrimPrefix(Usage, "usage: ")
	page.bold(p.Name)
	page.text(strings.TrimPrefix(synopsis, programName+" "))
	page.section("DESCRIPTION")
	page.text(introduction)
	page.section("OPTIONS")
	for _, o := range startOptions {
		page.item(o.name+o.value, o.meaning)
	}
	page.section("COMMANDS")
	page.text("-D and -cp select the node; give the same values as at its start.")
	page.commands(root)
	page.section("FILES")
	page.item(config.SystemDir, "configuration: bootstrap.properties, profiler.properties, adapter.yaml and the key of the cluster")
	page.item(config.SystemState, "data of the node: votes, mirror, failed messages, reports of takeovers")
	page.item(config.SystemLib, "plugins")
	page.section("ENVIRONMENT")
	page.text(environmentText)
	page.section("EXIT STATUS")
	page.text(strings.TrimPrefix(exitCodesText, "Exit codes: "))
	page.section("SIGNALS")
	page.item("SIGTERM, SIGINT", "clean stop: the work is finished within stop.timeout, and another node takes over; a second signal stops the node at once")
	page.item("SIGHUP", p.named("the same as bootstrap reload"))
	page.section("SEE ALSO")
	page.line(`.BR ` + p.Name + ` (5)`)
	return page.String()
}

// commands describes the subcommands of c, each below its whole line.
func (r *roff) commands(c *cobra.Command) {
	for _, sub := range c.Commands() {
		if sub.Hidden {
			continue
		}
		r.subsection(strings.TrimPrefix(sub.UseLine(), sub.Root().Name()+" "))
		r.text(strings.ToUpper(sub.Short[:1]) + sub.Short[1:] + ".")
		if sub.Long != "" {
			r.text("\n" + sub.Long)
		}
		sub.LocalFlags().VisitAll(func(f *pflag.Flag) {
			kind, usage := pflag.UnquoteUsage(f)
			name := "--" + f.Name
			if f.Shorthand != "" {
				name = "-" + f.Shorthand + ", " + name
			}
			r.item(strings.TrimSpace(name+" "+kind), usage)
		})
		r.commands(sub)
	}
}

// propertiesPage is the manual page of the properties, from their one table.
func (p Process) propertiesPage() string {
	var page roff
	page.title(p.Name, 5, p.Version)
	page.section("NAME")
	page.line(p.Name + ` \- properties of a node`)
	page.section("DESCRIPTION")
	page.text("Properties are set in " + config.SystemDir + "/bootstrap.properties, one key=value a line, or are given as -Dkey=value, which wins. " +
		p.named("bootstrap -configcheck reports errors, with file and line."))
	for _, s := range property.Sections() {
		page.section(strings.ToUpper(s.Title))
		page.text(p.named(plain(s.Text)))
		for _, row := range s.Properties {
			about := row.Form()
			if row.Default != "" {
				about += "; default " + row.Default
			}
			if row.Shared {
				about += "; the same on all nodes"
			}
			page.item(row.Key, p.named(plain(row.Help+" "+row.Note))+" ["+about+"]")
		}
	}
	page.section("SEE ALSO")
	page.line(`.BR ` + p.Name + ` (1)`)
	return page.String()
}

// plain removes Markdown's code marks and link targets from a text.
func plain(text string) string {
	text = strings.ReplaceAll(text, "`", "")
	for {
		before, rest, found := strings.Cut(text, "](")
		_, after, closed := strings.Cut(rest, ")")
		start := strings.LastIndex(before, "[")
		if !found || !closed || start < 0 {
			return strings.TrimSpace(text)
		}
		text = before[:start] + before[start+1:] + after
	}
}

// roff is a manual page in the language of man(7).
type roff struct{ strings.Builder }

// escape keeps text from being taken for requests of the language.
func escape(line string) string {
	line = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", "\\(ga", "^", `\(ha`, "~", `\(ti`).Replace(line)
	if strings.HasPrefix(line, ".") {
		line = `\&` + line
	}
	return line
}

func (r *roff) line(text string) { r.WriteString(text + "\n") }

func (r *roff) title(name string, section int, version string) {
	r.line(fmt.Sprintf(`.TH %s %d "" "%s %s" "Understudy"`, strings.ToUpper(name), section, name, escape(version)))
	r.line(".nh") // words are to be copied
	r.line(".ad l")
}

func (r *roff) section(title string)    { r.line(`.SH "` + escape(title) + `"`) }
func (r *roff) subsection(title string) { r.line(`.SS "` + escape(title) + `"`) }
func (r *roff) bold(text string)        { r.line(".B " + escape(text)) }

// item is a term with its explanation beside or below it.
func (r *roff) item(term, text string) {
	r.line(".TP\n.B " + escape(term))
	r.line(escape(text))
}

// text writes paragraphs that are separated by blank lines. Indented lines are written verbatim.
func (r *roff) text(text string) {
	verbatim := false
	for line := range strings.SplitSeq(text, "\n") {
		if indented := strings.HasPrefix(line, " "); indented != verbatim {
			verbatim = indented
			r.line(map[bool]string{true: ".PP\n.nf", false: ".fi"}[indented])
		}
		if line == "" {
			r.line(".PP")
			continue
		}
		r.line(escape(line))
	}
	if verbatim {
		r.line(".fi")
	}
}
