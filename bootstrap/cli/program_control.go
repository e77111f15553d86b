package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-ha/understudy/bootstrap/management/control"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

func newProgramCommand(dataDir func() (string, error)) *cobra.Command {
	program := &cobra.Command{
		Use: "program", Short: "stop, start or restart the program without moving the role",
		Long: "Acts on the program of workload.command on this node. A master keeps its role and its floating addresses meanwhile. After a\n" +
			"takeover or a handover the next master runs its program as usual; bootstrap pause prevents a takeover.",
		Args: cobra.ArbitraryArgs, // no subcommand, or a misspelt one
		RunE: func(*cobra.Command, []string) error {
			return usageError{errors.New("usage: bootstrap program stop | start | restart")}
		},
	}
	program.AddCommand(newProgramAction(dataDir, "stop", "stop the program, and keep it stopped"),
		newProgramAction(dataDir, "start", "start a program that is stopped or has finished"),
		newProgramAction(dataDir, "restart", "stop the program and start it again"))
	return program
}

func newProgramAction(dataDir func() (string, error), action, short string) *cobra.Command {
	var output outputFlag
	var ifTerm termFlag
	cmd := &cobra.Command{
		Use: action, Short: short, Args: argsExactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			node, err := askWhenUp(cmd.Context(), dataDir)
			if err != nil {
				return err
			}
			timeout := control.ProgramTimeout(time.Duration(node.StopTimeoutNanos))
			over := while(cmd.Context(), cmd.ErrOrStderr(), screenOf(cmd.ErrOrStderr()), time.Now().Add(timeout), func(ctx context.Context) string {
				now, err := askStatusOf(ctx, dataDir, false)
				if err != nil {
					return "the node does not report its progress"
				}
				return "the program is " + now.GetProgram().GetState()
			})
			done, err := askOnce(cmd, dataDir, timeout+drainPatience,
				func(ctx context.Context, c controlv1.ControlServiceClient) (*controlv1.ControlProgramResponse, error) {
					return c.ControlProgram(ctx, &controlv1.ControlProgramRequest{Action: action, Who: whoAmI(), Term: ifTerm.term})
				})
			over()
			if err != nil {
				return err
			}
			return show(cmd.OutOrStdout(), output, done, func(w io.Writer, r *controlv1.ControlProgramResponse) error {
				_, err := fmt.Fprintf(w, "the program on %s is %s\n", r.NodeId, r.GetProgram().GetState())
				return err
			})
		},
	}
	output.add(cmd)
	ifTerm.add(cmd)
	addRequestID(cmd)
	return cmd
}
