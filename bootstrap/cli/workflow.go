package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

func newWorkflowCommand(dataDir func() (string, error)) *cobra.Command {
	workflow := &cobra.Command{
		Use:   "workflow",
		Short: "list, start and stop workflows",
		Long: "Lists the workflows, and starts and stops them on the running master, one or all of a channel. A workflow stays stopped until\n" +
			"it is started, whichever node leads by then; without cachesync, until this term ends.",
		Args: cobra.ArbitraryArgs, // no subcommand, or a misspelt one
		RunE: func(*cobra.Command, []string) error {
			return usageError{errors.New("usage: bootstrap workflow list | metrics [ID] | position ID | changes ID | start ID | stop ID")}
		},
	}
	workflow.AddCommand(newWorkflowListCommand(dataDir), newWorkflowMetricsCommand(dataDir), newWorkflowPositionCommand(dataDir),
		newWorkflowChangesCommand(dataDir),
		controlCommand(dataDir, false, &cobra.Command{Use: "start [ID]", Short: "start a workflow, or all of a channel"}),
		controlCommand(dataDir, true, &cobra.Command{
			Use: "stop [ID]", Short: "stop a workflow, or all of a channel",
			Long: "The workflow stops receiving. Messages in flight may finish until the timeout; the rest are returned to their source.",
		}))
	return workflow
}

func newWorkflowListCommand(dataDir func() (string, error)) *cobra.Command {
	var output outputFlag
	cmd := &cobra.Command{
		Use: "list", Short: "list the workflows and their state", Args: argsExactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := askWhenUp(cmd.Context(), dataDir)
			if err != nil {
				return err
			}
			return show(cmd.OutOrStdout(), output, &controlv1.ControlWorkflowsResponse{Workflows: s.Workflows}, printControlled)
		},
	}
	output.add(cmd)
	return cmd
}

func newWorkflowMetricsCommand(dataDir func() (string, error)) *cobra.Command {
	var output outputFlag
	cmd := &cobra.Command{
		Use: "metrics [ID]", Short: "show messages per time slice, for workflows with metrics: in the adapter file", Args: atMostOneArg(),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := askWhenUp(cmd.Context(), dataDir)
			if err != nil {
				return err
			}
			answer := &controlv1.ControlWorkflowsResponse{}
			for _, w := range s.Workflows {
				if len(args) == 0 || workflowID(s, args[0]) == w.Id {
					answer.Workflows = append(answer.Workflows, w)
				}
			}
			if len(args) > 0 && len(answer.Workflows) == 0 {
				return fmt.Errorf("no such workflow: %q", args[0])
			}
			return show(cmd.OutOrStdout(), output, answer, printSlices)
		},
	}
	output.add(cmd)
	return cmd
}

// workflowID is the id of a workflow that is named as the lists name it, CHANNEL/WORKFLOW; anything else stays as it is.
func workflowID(s *controlv1.StatusResponse, name string) string {
	for _, w := range s.Workflows {
		if name == w.Channel+"/"+w.Id {
			return w.Id
		}
	}
	return name
}

func printSlices(w io.Writer, r *controlv1.ControlWorkflowsResponse) error {
	if !slices.ContainsFunc(r.Workflows, func(f *controlv1.WorkflowStatus) bool { return len(f.Slices) > 0 }) {
		_, err := fmt.Fprintln(w, "no metrics yet; the master keeps them for workflows with metrics: in the adapter file")
		return err
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "WORKFLOW\tSINCE\tMESSAGES\tFAILED\tBYTES\tAVERAGE\tLONGEST")
	for _, f := range r.Workflows {
		for _, s := range f.Slices {
			fmt.Fprintf(t, "%s\t%s\t%d\t%d\t%d\t%s\t%s\n", f.Id, since(s.StartUnixNano), s.Messages, s.Failed, s.Bytes,
				fine(s.TotalNanos/int64(max(1, s.Messages))), fine(s.LongestNanos))
		}
	}
	return t.Flush()
}

func printControlled(w io.Writer, r *controlv1.ControlWorkflowsResponse) error {
	if len(r.Workflows) == 0 {
		_, err := fmt.Fprintln(w, "there are no workflows")
		return err
	}
	return printWorkflows(w, r.Workflows)
}

func controlCommand(dataDir func() (string, error), stop bool, cmd *cobra.Command) *cobra.Command {
	var output outputFlag
	var timeout timeoutFlag
	var channel channelFilter
	var ifTerm termFlag
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		switch {
		case channel == "":
			return argsExactly(1)(cmd, args)
		case len(args) > 0:
			return usageError{errors.New("give either an ID or --channel, not both")}
		}
		return nil
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		// Ask the node first, because the timeout depends on its configuration.
		node, err := askWhenUp(cmd.Context(), dataDir)
		if err != nil {
			return err
		}
		// In every release, CHANNEL/ names the channel, even if a workflow has the same id.
		id := string(channel) + "/"
		if channel == "" {
			id = workflowID(node, args[0])
		}
		wait := max(time.Duration(timeout), time.Duration(node.StopTimeoutNanos)) + drainPatience
		until := time.Now().Add(cmp.Or(time.Duration(timeout), time.Duration(node.StopTimeoutNanos)))
		over := while(cmd.Context(), cmd.ErrOrStderr(), screenOf(cmd.ErrOrStderr()), until, underWay(dataDir))
		done, err := askOnce(cmd, dataDir, wait,
			func(ctx context.Context, c controlv1.ControlServiceClient) (*controlv1.ControlWorkflowsResponse, error) {
				return c.ControlWorkflows(ctx, &controlv1.ControlWorkflowsRequest{
					Id: id, Stop: stop, TimeoutNanos: int64(timeout), Who: whoAmI(), Term: ifTerm.term,
				})
			})
		over()
		if err != nil {
			return err
		}
		for _, warning := range forPeople(done).Warnings { // on standard error, to be seen beside JSON too
			fmt.Fprintln(cmd.ErrOrStderr(), "warning:", warning)
		}
		return show(cmd.OutOrStdout(), output, done, printControlled)
	}
	output.add(cmd)
	channel.add(cmd, "all workflows of this channel, in place of ID")
	timeout.add(cmd, 0, "how long it may take; default stop.timeout")
	ifTerm.add(cmd)
	addRequestID(cmd)
	return cmd
}
