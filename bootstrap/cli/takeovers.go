package cli

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/understudy-ha/understudy/bootstrap/node"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
)

func newTakeoversCommand(dataDir func() (string, error)) *cobra.Command {
	var output outputFlag
	cmd := &cobra.Command{
		Use:   "takeovers",
		Short: "list this node's changes of role, with their timing",
		Long: "Lists the reports in data.dir/takeovers, the oldest first: one for each change of role of this node. The node need not\n" +
			"run.",
		Args: argsExactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, err := dataDir()
			if err != nil {
				return usageError{err}
			}
			changes, warnings, err := node.TakeoversOf(dir).List()
			if err != nil {
				return err
			}
			for _, warning := range warnings {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning:", warning)
			}
			if output.json() {
				encoder := json.NewEncoder(unnamed(cmd.OutOrStdout()))
				encoder.SetIndent("", "  ")
				return encoder.Encode(append([]host.Change{}, changes...))
			}
			return printTakeovers(cmd.OutOrStdout(), changes, screenOf(cmd.OutOrStdout()))
		},
	}
	output.add(cmd)
	return cmd
}

// printTakeovers prints a row for each change of role.
func printTakeovers(w io.Writer, changes []host.Change, s screen) error {
	if len(changes) == 0 {
		_, err := fmt.Fprintln(w, "this node has not changed its role yet")
		return err
	}
	t := table{titles: []string{"TIME", "WHAT", "TERM", "TOOK", "MESSAGES", "WHY"}, heads: 3}
	for _, c := range changes {
		took, messages := changeFigures(c)
		t.add(clock(c.Time), c.What, c.Term, took, messages, visible(c.Reason, ""))
	}
	return t.print(w, s)
}

// changeFigures reports how long the parts of a change of role took, and what became of the messages.
func changeFigures(c host.Change) (took, messages string) {
	took, messages = "-", "-"
	switch {
	case c.Promoted != nil:
		p := c.Promoted
		took = fmt.Sprintf("detect %s, wait %s, claim %s, gate %s, seal %s, start %s", fine(int64(p.Detection)), fine(int64(p.Wait)),
			fine(int64(p.Claim)), fine(int64(p.Gate)), fine(int64(p.Seal)), fine(int64(p.Start)))
		messages = fmt.Sprintf("%d replayed, %d held, %d dropped", p.Replayed, p.Held, p.Dropped)
		if p.Gap != "" {
			messages += "; SOME MAY BE MISSING"
		}
		if p.Failed != "" {
			messages = "does not run: " + p.Failed
		}
	case c.Ended != nil:
		e := c.Ended
		took = "drain " + fine(int64(e.Drain))
		if e.Successor != "" {
			took += fmt.Sprintf(", %s led after %s", e.Successor, fine(int64(e.Takeover)))
		}
		messages = fmt.Sprintf("%d unfinished", e.UnfinishedCount)
	case c.Returned != nil:
		r := c.Returned
		messages = fmt.Sprintf("%d dropped, as %s had finished them; %d possible duplicates", r.DroppedCount, r.From, r.TwiceCount)
	}
	return visible(took, ""), visible(messages, "")
}
