package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-ha/understudy/bootstrap/management/control"
	"github.com/understudy-ha/understudy/bootstrap/node"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	failoverv1 "github.com/understudy-ha/understudy/proto/gen/understudy/failover/v1"
)

func newPauseCommand(dataDir func() (string, error)) *cobra.Command {
	return pauseCommand(dataDir, true, &cobra.Command{
		Use:   "pause",
		Short: "suspend automatic failover in the whole cluster",
		Long: "No node is promoted, even if the master fails; the current master continues. The pause survives restarts, and ends with\n" +
			"bootstrap resume. Run it on any node. The exit code is also 1 if a known node has not confirmed the pause within twice\n" +
			"failover.delay. Such nodes are listed, and receive the pause as soon as they reach another node.",
	})
}

func newResumeCommand(dataDir func() (string, error)) *cobra.Command {
	return pauseCommand(dataDir, false, &cobra.Command{
		Use:   "resume",
		Short: "resume automatic failover",
		Long: "Ends the pause in the whole cluster. Run it on any node. The exit code is also 1 if a known node has not confirmed\n" +
			"it, as with bootstrap pause.",
	})
}

func pauseCommand(dataDir func() (string, error), on bool, cmd *cobra.Command) *cobra.Command {
	var output outputFlag
	var ifTerm termFlag
	cmd.Args = argsExactly(0)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		node, err := askWhenUp(cmd.Context(), dataDir)
		if err != nil {
			return err
		}
		answer, err := askOnce(cmd, dataDir, askTimeout+2*time.Duration(node.DelayNanos),
			func(ctx context.Context, c controlv1.ControlServiceClient) (*controlv1.PauseResponse, error) {
				return c.Pause(ctx, &controlv1.PauseRequest{On: on, Who: whoAmI(), Term: ifTerm.term})
			})
		if err != nil {
			return err
		}
		if err := show(cmd.OutOrStdout(), output, answer, printPause); err != nil {
			return err
		}
		if answer.Paused != on {
			return overruled(answer)
		}
		return unconfirmed(answer, node.PatienceNanos)
	}
	output.add(cmd)
	ifTerm.add(cmd)
	addRequestID(cmd)
	return cmd
}

// overruled returns the error for a pause or resume that a concurrent, opposite command has overridden.
func overruled(r *controlv1.PauseResponse) error {
	if r.Paused {
		return fmt.Errorf("bootstrap pause was run on %s meanwhile, and takes precedence", r.PausedBy)
	}
	return errors.New("bootstrap resume was run meanwhile, and takes precedence")
}

// unconfirmed lists the nodes that have not confirmed a pause or resume, and explains the consequence.
func unconfirmed(r *controlv1.PauseResponse, patience int64) error {
	if len(r.Unconfirmed) == 0 {
		return nil
	}
	var text strings.Builder
	for _, node := range r.Unconfirmed {
		fmt.Fprintf(&text, "%s has not confirmed it: %s\n", node.NodeId, lastHeard(node, patience))
	}
	if r.Paused {
		text.WriteString("a running node that reaches no other node may still promote itself; it receives the pause when it reaches one")
	} else {
		text.WriteString("a node that reaches no other node stays paused; it resumes when it reaches one")
	}
	return errors.New(text.String())
}

func lastHeard(heard *failoverv1.HeardAge, patience int64) string {
	if control.HeardLately(heard.AgeNanos, patience) {
		return "last seen " + node.Age(heard.AgeNanos) + " ago"
	}
	return "unreachable for " + node.Age(heard.AgeNanos)
}

func printPause(w io.Writer, r *controlv1.PauseResponse) error {
	text := "the cluster is no longer paused: an eligible node may be promoted"
	if r.Paused {
		nobody := "nobody"
		if len(r.Unconfirmed) > 0 {
			nobody = "of those that have confirmed it nobody"
		}
		text = "THE CLUSTER IS PAUSED (by " + r.PausedBy + "): " + nobody + " is promoted, whatever happens, until bootstrap resume"
	}
	_, err := fmt.Fprintln(w, text)
	return err
}
