package cli

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

func newInflightFailCommand(dataDir func() (string, error)) *cobra.Command {
	var output outputFlag
	var timeout timeoutFlag
	var reason, version string
	cmd := &cobra.Command{
		Use: "fail ID...", Short: "move blocking messages to the failed-message store",
		Long: "Cancels the current step of each message and stores it as failed, so that the messages behind it continue. No on-error runs.\n" +
			"Correct and retry it with bootstrap failed. If a receiver has some of its parts, only the others are stored.",
		RunE: func(cmd *cobra.Command, args []string) error {
			ids, err := messageIDs(cmd, args, false, nil)
			if err != nil {
				return err
			}
			limit := time.Duration(timeout) + askTimeout
			return eachMessage(cmd, ids, limit, inflightResolver(dataDir, output).wrap(cmd.Context(), func(id string) error {
				r, err := askOnce(cmd, dataDir, limit, func(ctx context.Context, c controlv1.ControlServiceClient) (*controlv1.FailInflightResponse, error) {
					return c.FailInflight(ctx, &controlv1.FailInflightRequest{
						MessageId: id, Version: version, WaitNanos: int64(timeout), Who: whoAmI(), Reason: reason,
					})
				})
				if err != nil {
					return err
				}
				return show(cmd.OutOrStdout(), output, r, printMoved)
			}))
		},
	}
	output.add(cmd)
	timeout.add(cmd, dropTimeout, "how long to wait for the worker; the move continues after that")
	cmd.Flags().StringVar(&reason, "reason", "", "the reason, which is stored with the message")
	addIfInflightVersion(cmd, &version)
	addRequestID(cmd)
	return cmd
}

func printMoved(w io.Writer, r *controlv1.FailInflightResponse) error {
	parts := ""
	if r.Stored > 1 {
		parts = fmt.Sprintf(", as %d undelivered parts", r.Stored)
	}
	_, err := fmt.Fprintf(w, "message %s: moved to the failed-message store%s\n", r.MessageId, parts)
	return err
}
