package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/management/control"
	"github.com/understudy-ha/understudy/bootstrap/node"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// dropTimeout is the default time to wait for a worker to release a dropped message.
const dropTimeout = 10 * time.Second

// listTimeout is the timeout for fetching a list, or a message of the mirror's maximum size.
const listTimeout = 30 * time.Second

func newInflightCommand(dataDir func() (string, error)) *cobra.Command {
	inflight := &cobra.Command{
		Use:   "inflight",
		Short: "list, release, fail and drop the messages in flight",
		Long: "Manages messages that have been received and are not yet done. The master shows the progress of each; a standby shows what its\n" +
			"mirror would resume. Held messages (on-takeover: hold; a source that did not redeliver; a step or workflow that the adapter\n" +
			"file lacks) wait for release or drop. Only the master releases and drops. In a cluster with a key (failover.key.file), the\n" +
			"other nodes forward these commands to the master.\n\nID is the id of a message, or a unique prefix of it.",
		Args: cobra.ArbitraryArgs, // no subcommand, or a misspelt one
		RunE: func(*cobra.Command, []string) error {
			return usageError{errors.New("usage: bootstrap inflight list | show ID | fail ID... | drop ID... | release ID... (or --all)")}
		},
	}
	inflight.AddCommand(newInflightListCommand(dataDir), newInflightShowCommand(dataDir), newInflightReleaseCommand(dataDir),
		newInflightFailCommand(dataDir), newInflightDropCommand(dataDir))
	return inflight
}

func listInflight(ctx context.Context, dataDir func() (string, error), ofMaster bool) (*controlv1.ListInflightResponse, error) {
	return ask(ctx, dataDir, listTimeout, func(ctx context.Context, c controlv1.ControlServiceClient) (*controlv1.ListInflightResponse, error) {
		return c.ListInflight(ctx, &controlv1.ListInflightRequest{OfMaster: ofMaster})
	})
}

func newInflightListCommand(dataDir func() (string, error)) *cobra.Command {
	var output outputFlag
	cmd := &cobra.Command{
		Use: "list", Short: "list the messages in flight, with their step and age", Args: argsExactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			list, err := listInflight(cmd.Context(), dataDir, !output.json()) // scripts ask each node for its own
			if err != nil {
				return err
			}
			return show(cmd.OutOrStdout(), output, list, printInflight)
		},
	}
	output.add(cmd)
	return cmd
}

func printInflight(w io.Writer, list *controlv1.ListInflightResponse) error {
	fmt.Fprintln(w, inflightSource(list))
	switch {
	case len(list.Messages) == 0 && (list.Master || list.InSync):
		fmt.Fprintln(w, "no message is in flight")
	case len(list.Messages) == 0:
		fmt.Fprintf(w, "its mirror has no message, but lacks what is new; %s\n", whereToAsk(list.NodeId, list.MasterId, "inflight list"))
	default:
		t := table{titles: []string{"MESSAGE", "WORKFLOW", "STATE", "AGE", "UNCHANGED", "BYTES", "TERM", "NODE", "WHY"}, heads: 1}
		now := time.Now()
		for _, m := range list.Messages {
			t.add(m.MessageId, dashed(m.Workflow), inflightState(m), ageOf(now, m.ReceivedUnixNano), ageOf(now, m.ChangedUnixNano), m.Bytes,
				dashed(m.Term), dashed(m.NodeId), short(m.Reason))
		}
		if err := t.print(w, screenOf(w)); err != nil {
			return err
		}
	}
	for _, fault := range list.Faults {
		fmt.Fprintln(w, "warning:", fault)
	}
	return nil
}

// inflightSource describes which node a list comes from, and how reliable it is.
func inflightSource(list *controlv1.ListInflightResponse) string {
	mirror := "it has no mirror"
	if list.Mirror {
		sync := "NOT in sync"
		switch {
		case list.InSync:
			sync = "in sync"
		case list.Master:
			sync = "not all committed yet"
		}
		mirror = "its mirror is at index " + strconv.FormatUint(list.Position.GetIndex(), 10)
		if term := termText(list.Position.GetTerm()); term != "" {
			mirror += " of term " + term
		}
		mirror += ", " + sync
	}
	switch {
	case list.Master:
		return fmt.Sprintf("node %s, which works; %s", list.NodeId, mirror)
	case list.MasterId == list.NodeId:
		return fmt.Sprintf("node %s, which leads, and is just beginning or finishing its work; %s", list.NodeId, mirror)
	case list.MasterId != "":
		return fmt.Sprintf("node %s, which does not work: this is what its mirror has, %s has the details; %s", list.NodeId, list.MasterId, mirror)
	}
	return fmt.Sprintf("node %s, which does not work: this is what its mirror has; %s", list.NodeId, mirror)
}

// inflightState describes the state of a message.
func inflightState(m *controlv1.InflightMessage) string {
	switch {
	case m.State != control.MessageReceived:
		return m.State
	case m.At != "":
		return "at step " + m.At
	case m.Step != "":
		return "after step " + m.Step
	}
	return m.State
}

func dashed(text string) string {
	if text == "" {
		return "-"
	}
	return text
}

// ageOf returns the age of a timestamp, by the clock of the machine that recorded it.
func ageOf(now time.Time, unixNano int64) string {
	if unixNano == 0 {
		return "-"
	}
	return node.Age(max(0, now.UnixNano()-unixNano))
}

func newInflightShowCommand(dataDir func() (string, error)) *cobra.Command {
	var output outputFlag
	var whole bool
	cmd := &cobra.Command{
		Use: "show ID", Short: "show one message with its steps, metadata and content", Args: argsExactly(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return inflightResolver(dataDir, output).wrap(cmd.Context(), func(id string) error {
				m, err := ask(cmd.Context(), dataDir, listTimeout,
					func(ctx context.Context, c controlv1.ControlServiceClient) (*controlv1.ShowInflightResponse, error) {
						return c.ShowInflight(ctx, &controlv1.ShowInflightRequest{MessageId: id, Whole: whole, OfMaster: !output.json()})
					})
				if err != nil {
					return err
				}
				return show(cmd.OutOrStdout(), output, m, printInflightMessage)
			})(ports.UnescapeID(args[0]))
		},
	}
	output.add(cmd)
	cmd.Flags().BoolVar(&whole, "payload", false, fmt.Sprintf("the whole content, not only its first %d bytes", control.ShownBeginning))
	return cmd
}

func printInflightMessage(w io.Writer, r *controlv1.ShowInflightResponse) error {
	m := r.Message
	source := "node " + r.NodeId + ", which works"
	if !r.Master {
		source = "node " + r.NodeId + ", as its mirror has it"
	}
	state := inflightState(m)
	if m.Activity != "" {
		state += ", " + m.Activity
	}
	err := printRows(w, [][2]string{
		{"message", m.MessageId},
		{"said by", source},
		{"workflow", strings.Trim(m.Channel+"/"+m.Workflow, "/")},
		{"state", state},
		{"why", m.Reason},
		{"received", since(m.ReceivedUnixNano)},
		{"last change", since(m.ChangedUnixNano)},
		{"term", m.Term},
		{"node", m.NodeId},
		{"bytes", strconv.FormatInt(m.Bytes, 10)},
		{"a receiver may have it", strconv.FormatBool(m.PossibleDuplicate)},
		{"in the mirror", strconv.FormatBool(m.Mirrored)},
		{"version", m.Version},
	})
	if err != nil {
		return err
	}
	if len(r.Steps) > 0 {
		fmt.Fprintln(w)
		t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
		fmt.Fprintln(t, "STEP\tTYPE\tSTATE")
		for _, s := range r.Steps {
			fmt.Fprintf(t, "%s\t%s\t%s\n", s.Id, s.Type, dashed(s.State))
		}
		if err := t.Flush(); err != nil {
			return err
		}
	}
	if err := printParts(w, r.Parts, r.Truncated, "-o json has it in base64", "--payload shows all of it"); err != nil {
		return err
	}
	if r.Fault != "" {
		fmt.Fprintln(w, "warning:", r.Fault)
	}
	return nil
}

func newInflightReleaseCommand(dataDir func() (string, error)) *cobra.Command {
	var output outputFlag
	var wait timeoutFlag
	var all bool
	var version string
	cmd := &cobra.Command{
		Use: "release ID...", Short: "resume held messages at their step",
		Long: "Resumes each held message after its last mirrored step, one at a time, as soon as a worker is free. The message is held again\n" +
			"if it fails and no on-error accepts it, or if its workflow stops or another node takes over before a worker\n" +
			"has it. For the member of a queue, the command closes its open group, which is then delivered.",
		RunE: func(cmd *cobra.Command, args []string) error {
			ids, err := messageIDs(cmd, args, all, heldIDs(dataDir))
			if err != nil {
				return err
			}
			resolve := inflightResolver(dataDir, output)
			resolve.exact = resolve.exact || all
			return eachMessage(cmd, ids, control.ReleaseTimeout+time.Duration(wait)+askTimeout, resolve.wrap(cmd.Context(), func(id string) error {
				retrier{cmd: cmd, dataDir: dataDir, choice: &controlv1.RetryChoice{}}.announce(id, true)
				r, err := askOnce(cmd, dataDir, control.ReleaseTimeout+time.Duration(wait)+askTimeout,
					func(ctx context.Context, c controlv1.ControlServiceClient) (*controlv1.ReleaseInflightResponse, error) {
						return c.ReleaseInflight(ctx, &controlv1.ReleaseInflightRequest{MessageId: id, Version: version, WaitNanos: int64(wait), Who: whoAmI()})
					})
				if err != nil {
					return err
				}
				return printRelease(cmd.OutOrStdout(), output, id, r, wait > 0)
			}))
		},
	}
	output.add(cmd)
	cmd.Flags().Var(&wait, "wait", "how long to wait for each result, such as 30s; by default the command does not wait")
	cmd.Flags().BoolVar(&all, "all", false, "all held messages")
	addIfVersion(cmd, &version)
	addRequestID(cmd)
	return cmd
}

// heldIDs returns the ids of the held messages. A mirror that is in sync has the same list as its master.
func heldIDs(dataDir func() (string, error)) func(context.Context) ([]string, error) {
	return func(ctx context.Context) ([]string, error) {
		list, err := listInflight(ctx, dataDir, true)
		switch {
		case err != nil:
			return nil, err
		case !list.Master && (list.MasterId == "" || !list.InSync):
			return nil, askMaster(list.NodeId, list.MasterId, "inflight release --all")
		}
		var ids []string
		for _, m := range list.Messages {
			if m.State == control.MessageHeld && m.Activity == "" { // else it has been released, and waits for a worker
				ids = append(ids, m.MessageId)
			}
		}
		return ids, nil
	}
}

// printRelease returns an error if the message has failed, or has not finished within the requested wait.
func printRelease(w io.Writer, output outputFlag, id string, r *controlv1.ReleaseInflightResponse, waited bool) error {
	if output.json() {
		if err := writeJSON(w, r); err != nil {
			return err
		}
	}
	var said string
	switch state := adapter.RetryState(r.Outcome); {
	case state == adapter.RetryDone, state == adapter.RetryDoneBefore, state == adapter.RetryGroupClosed:
		said = r.Outcome
	case state == adapter.RetryUnderWay && !waited:
		said = "goes on"
	case r.Error != "":
		return fmt.Errorf("message %s: %s: %s", shownID(id), r.Outcome, r.Error)
	default:
		return fmt.Errorf("message %s: %s", shownID(id), r.Outcome)
	}
	if output.json() {
		return nil
	}
	_, err := fmt.Fprintf(w, "message %s: %s\n", shownID(id), said)
	return err
}

func newInflightDropCommand(dataDir func() (string, error)) *cobra.Command {
	var output outputFlag
	var timeout timeoutFlag
	var force bool
	var reason, version string
	cmd := &cobra.Command{
		Use: "drop ID...", Short: "discard messages permanently",
		Long: "Discards each message permanently: it counts as done, and its source is acknowledged. The log records the operator and --reason.\n" +
			"A message that a worker is processing is refused. With --force the running service or write is cancelled, and the worker drops\n" +
			"the message unless it finishes first. A receiver may have the message nevertheless; the output then includes a warning.",
		RunE: func(cmd *cobra.Command, args []string) error {
			ids, err := messageIDs(cmd, args, false, nil)
			if err != nil {
				return err
			}
			resolve := inflightResolver(dataDir, output).forDrop()
			return eachMessage(cmd, ids, time.Duration(timeout)+askTimeout, resolve.wrap(cmd.Context(), func(id string) error {
				r, err := askOnce(cmd, dataDir, time.Duration(timeout)+askTimeout,
					func(ctx context.Context, c controlv1.ControlServiceClient) (*controlv1.DropInflightResponse, error) {
						return c.DropInflight(ctx, &controlv1.DropInflightRequest{
							MessageId: id, Version: version, Force: force, WaitNanos: int64(timeout), Who: whoAmI(), Reason: reason,
						})
					})
				if err != nil {
					return err
				}
				return printDrop(cmd.OutOrStdout(), output, id, r)
			}))
		},
	}
	output.add(cmd)
	timeout.add(cmd, dropTimeout, "how long to wait for a worker that has the message; the drop continues after that")
	cmd.Flags().BoolVar(&force, "force", false, "also a message that is being worked on")
	cmd.Flags().StringVar(&reason, "reason", "", "the reason, for the log")
	addIfInflightVersion(cmd, &version)
	addRequestID(cmd)
	return cmd
}

// printDrop returns an error if the message is not dropped yet.
func printDrop(w io.Writer, output outputFlag, id string, r *controlv1.DropInflightResponse) error {
	if output.json() {
		if err := writeJSON(w, r); err != nil {
			return err
		}
	}
	switch {
	case !r.Dropped:
		return fmt.Errorf("message %s: its worker has not released it yet; it is dropped when it does, unless this node steps down first", shownID(id))
	case output.json():
		return nil
	case r.PossibleDuplicate:
		_, err := fmt.Fprintf(w, "message %s: dropped; a receiver may have it\n", shownID(id))
		return err
	}
	_, err := fmt.Fprintf(w, "message %s: dropped\n", shownID(id))
	return err
}

// whoAmI returns the user's name for the node's log. The node cannot verify it, but only its own user and root can open the socket.
func whoAmI() string {
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return "uid " + strconv.Itoa(os.Getuid())
}
