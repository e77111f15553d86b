package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-ha/understudy/bootstrap/management/control"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

func newDeployCommand(asked target) *cobra.Command {
	var r reloader
	cmd := &cobra.Command{
		Use:   "deploy",
		Short: "send this node's adapter file and mappings to the cluster",
		Long: "Reads the adapter file of this node and the mappings, schemas, stylesheets and scripts that it refers to. Every running node\n" +
			"checks this release with its own variables. The standbys then activate it, and the master last; if one cannot, all go back.\n" +
			"A node that is down fetches the release before it may lead. All nodes need the cluster key and adapter.deploy=true.\n" +
			"With --url, the files of this machine are sent to any node that has management.deploy=true.",
		Args: argsExactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			running, err := requireUp(asked.status(cmd.Context(), false))
			if err != nil {
				return err
			}
			// Each node may check, activate and go back.
			requests := 3 * time.Duration(1+len(running.GetElection().GetPeers()))
			timeout := control.ReloadCheckTimeout + control.ReloadTimeout(len(running.Workflows), time.Duration(running.StopTimeoutNanos))
			done, err := asked.deploy(cmd.Context(), requests*timeout, &controlv1.DeployRequest{DryRun: r.dryRun, Previous: r.previous, Force: r.force})
			if err != nil {
				return err
			}
			return cmp.Or(show(cmd.OutOrStdout(), r.output, done, r.printDeployment), clusterError(done.Nodes, done.Fault))
		},
	}
	r.addFlags(cmd)
	asked.addFlags(cmd)
	return cmd
}

func (r *reloader) printDeployment(w io.Writer, done *controlv1.DeployResponse) error {
	fmt.Fprintf(w, "release %.12s: %s\n", done.Digest, strings.Join(append([]string{"the adapter file"}, done.Files...), ", "))
	for _, warning := range done.Warnings {
		fmt.Fprintln(w, "warning:", warning)
	}
	for _, node := range done.Nodes {
		for _, fault := range node.Reload.GetFaults() {
			fmt.Fprintf(w, "warning: %s: %s\n", node.NodeId, fault)
		}
	}
	return r.printCluster(w, done.Nodes, done.Fault, map[string]string{
		control.NodeStopped: "stopped; it catches up when it starts", control.NodeUnreachable: "unreachable; it catches up when it returns",
	})
}
