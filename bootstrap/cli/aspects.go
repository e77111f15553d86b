package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

func newAspectsCommand(dataDir func() (string, error)) *cobra.Command {
	var output outputFlag
	cmd := &cobra.Command{
		Use:   "aspects",
		Short: "show which agents hook which joinpoints",
		Long: "Shows each component of the adapter, and the agents that hook its changes of state (LIFECYCLE), that get its finished steps\n" +
			"or their totals (STEPS), and that are asked ahead of its steps (MESSAGES), in the order in which they are called. A component\n" +
			"without hooks is not wrapped. A second table counts the step events of each agent.",
		Args: argsExactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			answer, err := ask(cmd.Context(), dataDir, askTimeout,
				func(ctx context.Context, c controlv1.ControlServiceClient) (*controlv1.AspectsResponse, error) {
					return c.Aspects(ctx, &controlv1.AspectsRequest{})
				})
			if err != nil {
				return err
			}
			return show(cmd.OutOrStdout(), output, answer, printAspects)
		},
	}
	output.add(cmd)
	return cmd
}

func printAspects(w io.Writer, r *controlv1.AspectsResponse) error {
	fmt.Fprintf(w, "weave file  %s\n", cmp.Or(r.WeaveFile, "none: everything is woven"))
	fmt.Fprintf(w, "aspects     %s\n", names(r.Aspects))
	if len(r.Included) > 0 {
		fmt.Fprintf(w, "include     %s\n", names(r.Included))
	}
	if len(r.Excluded) > 0 {
		fmt.Fprintf(w, "exclude     %s\n", names(r.Excluded))
	}
	if err := printComponents(w, r.Components); err != nil {
		return err
	}
	if len(r.Agents) == 0 {
		return nil
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "\nAGENT\tSTEP EVENTS\tDELIVERED\tDROPPED\tPENDING")
	for _, a := range r.Agents {
		fmt.Fprintf(t, "%s\t%d\t%d\t%d\t%d\n", a.Name, a.Recorded, a.Exported, a.Dropped, a.Pending)
	}
	return t.Flush()
}

func printComponents(w io.Writer, components []*controlv1.WovenComponent) error {
	if len(components) == 0 {
		_, err := fmt.Fprintln(w, "\nthis node has no components: it is a witness")
		return err
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "\nCOMPONENT\tKIND\tTYPE\tLIFECYCLE\tSTEPS\tMESSAGES\tBARE")
	for _, c := range components {
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", c.Path, c.Kind, cmp.Or(c.Type, "-"), names(c.Lifecycle), names(c.Steps), names(c.Messages), c.Bare)
	}
	return t.Flush()
}

// names formats a list for a table cell.
func names(list []string) string { return cmp.Or(strings.Join(list, ", "), "-") }
