package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// retryTimeout is how long a retry is waited for by default.
const retryTimeout = 30 * time.Second

func newFailedCommand(dataDir func() (string, error)) *cobra.Command {
	failed := &cobra.Command{
		Use:   "failed",
		Short: "the messages that wait for an operator",
		Long: "Messages that have failed for good (on-error: store, or an on-error that failed itself), and those that are held because they\n" +
			"cannot go on. Each node keeps what has failed on it, in data.dir/failed; with cachesync the mirror has it as well, so that\n" +
			"the next master has them all. Lists are complete on the master. It retries and drops as well; any other node of a cluster\n" +
			"with keys (failover.key.file) has it do that.\n\n" +
			"ID is the id of a message, a unique prefix of it, or the name of the file that the message came from.",
		Args: cobra.ArbitraryArgs, // no subcommand, or a misspelt one
		RunE: func(*cobra.Command, []string) error {
			return usageError{errors.New("usage: bootstrap failed list | show ID | retry ID... | drop ID... (or --all)")}
		},
	}
	failed.AddCommand(newFailedListCommand(dataDir), newFailedShowCommand(dataDir), newFailedRetryCommand(dataDir),
		newFailedDropCommand(dataDir))
	return failed
}

func listFailed(ctx context.Context, dataDir func() (string, error), ofMaster bool) (*controlv1.ListFailedResponse, error) {
	return ask(ctx, dataDir, retryTimeout, func(ctx context.Context, c controlv1.ControlServiceClient) (*controlv1.ListFailedResponse, error) {
		return c.ListFailed(ctx, &controlv1.ListFailedRequest{OfMaster: ofMaster})
	})
}

func newFailedListCommand(dataDir func() (string, error)) *cobra.Command {
	var output outputFlag
	cmd := &cobra.Command{
		Use: "list", Short: "which messages wait, and why", Args: argsExactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			list, err := listFailed(cmd.Context(), dataDir, !output.json()) // scripts ask each node for its own
			if err != nil {
				return err
			}
			return show(cmd.OutOrStdout(), output, list, printFailed)
		},
	}
	output.add(cmd)
	return cmd
}

func printFailed(w io.Writer, list *controlv1.ListFailedResponse) error {
	switch {
	case list.Master:
		fmt.Fprintf(w, "node %s, which leads; its store is %s\n", list.NodeId, list.Store)
	case list.MasterId == list.NodeId:
		fmt.Fprintf(w, "node %s, which leads, and is just beginning or finishing its work: the list may not be complete; its store is %s\n", list.NodeId, list.Store)
	case list.MasterId != "":
		fmt.Fprintf(w, "node %s, which does not lead: the list may be out of date, ask %s; its store is %s\n", list.NodeId, list.MasterId, list.Store)
	default:
		fmt.Fprintf(w, "node %s, which does not work: the list may be out of date; its store is %s\n", list.NodeId, list.Store)
	}
	switch {
	case len(list.Messages) == 0 && list.Master:
		fmt.Fprintln(w, "no message waits")
	case len(list.Messages) == 0:
		fmt.Fprintf(w, "its store is empty, but other nodes may have messages; %s\n", whereToAsk(list.NodeId, list.MasterId, "failed list"))
	default:
		t := table{titles: []string{"MESSAGE", "WORKFLOW", "STATE", "SINCE", "TRIES", "KEPT IN", "FROM", "WHY"}, heads: 1}
		for _, m := range list.Messages {
			t.add(m.MessageId, m.Workflow, failedState(m), since(m.FailedUnixNano), m.Attempts, keptIn(m), filepath.Base(cmp.Or(m.Source, "-")), short(why(m)))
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

func failedState(m *controlv1.FailedMessage) string {
	if m.Held {
		return "held"
	}
	return "failed"
}

// keptIn says what would have to be lost for the message to be lost.
func keptIn(m *controlv1.FailedMessage) string {
	switch {
	case m.Folder == "":
		return "mirror"
	case m.Mirrored:
		return "node, mirror"
	}
	return "node only"
}

func why(m *controlv1.FailedMessage) string {
	if m.ErrorStep == "" {
		return m.Error
	}
	return m.ErrorStep + ": " + m.Error
}

// short is the first line of a text, cut to what fits on a screen. An error begins with where it happened, and ends with the reason.
func short(text string) string {
	text, _, _ = strings.Cut(text, "\n")
	const head, tail, leastCut = 60, 100, 40
	if len(text) <= head+tail+leastCut {
		return text
	}
	first, last := text[:head], text[len(text)-tail:]
	if end := strings.LastIndexByte(first, ' '); end >= head/2 {
		first = first[:end+1]
	}
	if start := strings.IndexByte(last, ' '); start >= 0 && start < tail/4 {
		last = last[start:]
	}
	return strings.ToValidUTF8(first, "") + "..." + strings.ToValidUTF8(last, "")
}

func since(unixNano int64) string {
	if unixNano == 0 {
		return "-"
	}
	return clock(time.Unix(0, unixNano))
}

// clock is a time as the log has it, with the zone of this machine.
func clock(t time.Time) string { return t.Local().Format("2006-01-02T15:04:05.000Z07:00") }

func newFailedShowCommand(dataDir func() (string, error)) *cobra.Command {
	var output outputFlag
	cmd := &cobra.Command{
		Use: "show ID", Short: "one message with its metadata and its content", Args: argsExactly(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return failedResolver(dataDir, output).wrap(cmd.Context(), func(id string) error {
				m, err := ask(cmd.Context(), dataDir, retryTimeout,
					func(ctx context.Context, c controlv1.ControlServiceClient) (*controlv1.ShowFailedResponse, error) {
						return c.ShowFailed(ctx, &controlv1.ShowFailedRequest{MessageId: id, OfMaster: !output.json()})
					})
				if err != nil {
					return err
				}
				return show(cmd.OutOrStdout(), output, m, printFailedMessage)
			})(ports.UnescapeID(args[0]))
		},
	}
	output.add(cmd)
	return cmd
}

func printFailedMessage(w io.Writer, r *controlv1.ShowFailedResponse) error {
	m := r.Message
	from := "from the start"
	if m.Step != "" {
		from = "after service " + m.Step
	}
	err := printRows(w, [][2]string{
		{"message", m.MessageId},
		{"said by", strings.TrimSpace("node " + r.NodeId)},
		{"workflow", m.Workflow},
		{"state", failedState(m)},
		{"received", since(m.ReceivedUnixNano)},
		{"since", since(m.FailedUnixNano)},
		{"tries", fmt.Sprint(m.Attempts)},
		{"kept in", keptIn(m)},
		{"folder", m.Folder},
		{"came from", m.Source},
		{"a retry begins", from},
		{"a receiver may have it", fmt.Sprint(m.PossibleDuplicate)},
		{"why", why(m)},
	})
	if err != nil {
		return err
	}
	return printParts(w, r.Parts, r.Truncated, "the folder has it", "the folder has it whole")
}

func newFailedRetryCommand(dataDir func() (string, error)) *cobra.Command {
	var output outputFlag
	var timeout timeoutFlag
	var all bool
	cmd := &cobra.Command{
		Use: "retry ID...", Short: "send messages through their workflow again",
		Long: "Sends each message through its workflow again, with its id and its metadata, one after the other, and waits for its end.\n" +
			"Exit code 1 if one has not come to its end. Content and metadata may have been mended in the folder of the message before.",
		RunE: func(cmd *cobra.Command, args []string) error {
			ids, err := messageIDs(cmd, args, all, failedIDs(dataDir, cmd.ErrOrStderr(), "failed retry --all"))
			if err != nil {
				return err
			}
			resolve := failedResolver(dataDir, output)
			resolve.exact = resolve.exact || all
			return eachMessage(cmd, ids, time.Duration(timeout)+askTimeout, resolve.wrap(cmd.Context(), func(id string) error {
				r, err := ask(cmd.Context(), dataDir, time.Duration(timeout)+askTimeout,
					func(ctx context.Context, c controlv1.ControlServiceClient) (*controlv1.RetryFailedResponse, error) {
						return c.RetryFailed(ctx, &controlv1.RetryFailedRequest{MessageId: id, TimeoutNanos: int64(timeout), Who: whoAmI()})
					})
				if err != nil {
					return err
				}
				return printRetry(cmd.OutOrStdout(), output, id, r)
			}))
		},
	}
	output.add(cmd)
	timeout.add(cmd, retryTimeout, "how long to wait for the end of each; it goes on after that")
	cmd.Flags().BoolVar(&all, "all", false, "all that there are")
	return cmd
}

// printRetry returns an error if the message has not come to its end.
func printRetry(w io.Writer, output outputFlag, id string, r *controlv1.RetryFailedResponse) error {
	state := adapter.RetryState(r.Outcome)
	if output.json() {
		if err := writeJSON(w, r); err != nil {
			return err
		}
	}
	if state == adapter.RetryDone || state == adapter.RetryDoneBefore {
		if output.json() {
			return nil
		}
		_, err := fmt.Fprintf(w, "message %s: %s\n", shownID(id), r.Outcome)
		return err
	}
	if r.Error != "" {
		return fmt.Errorf("message %s: %s: %s", shownID(id), r.Outcome, r.Error)
	}
	return fmt.Errorf("message %s: %s", shownID(id), r.Outcome)
}

func newFailedDropCommand(dataDir func() (string, error)) *cobra.Command {
	var output outputFlag
	var all bool
	cmd := &cobra.Command{
		Use: "drop ID...", Short: "forget messages for good",
		RunE: func(cmd *cobra.Command, args []string) error {
			ids, err := messageIDs(cmd, args, all, failedIDs(dataDir, io.Discard, "failed drop --all"))
			if err != nil {
				return err
			}
			resolve := failedResolver(dataDir, output).forDrop()
			resolve.exact = resolve.exact || all
			return eachMessage(cmd, ids, askTimeout, resolve.wrap(cmd.Context(), func(id string) error {
				r, err := ask(cmd.Context(), dataDir, askTimeout,
					func(ctx context.Context, c controlv1.ControlServiceClient) (*controlv1.DropFailedResponse, error) {
						return c.DropFailed(ctx, &controlv1.DropFailedRequest{MessageId: id, Who: whoAmI()})
					})
				if err != nil {
					return err
				}
				return show(cmd.OutOrStdout(), output, r, func(w io.Writer, _ *controlv1.DropFailedResponse) error {
					_, err := fmt.Fprintf(w, "message %s: dropped\n", shownID(id))
					return err
				})
			}))
		},
	}
	output.add(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "all that there are")
	return cmd
}

// failedIDs are the messages that wait, on the master, where command is to be run. What the master warns of goes to warnings.
func failedIDs(dataDir func() (string, error), warnings io.Writer, command string) func(context.Context) ([]string, error) {
	return func(ctx context.Context) ([]string, error) {
		list, err := listFailed(ctx, dataDir, true)
		if err != nil {
			return nil, err
		}
		if !list.Master {
			return nil, askMaster(list.NodeId, list.MasterId, command)
		}
		for _, fault := range list.Faults {
			fmt.Fprintln(warnings, "warning:", fault)
		}
		ids := make([]string, 0, len(list.Messages))
		for _, m := range list.Messages {
			ids = append(ids, m.MessageId)
		}
		return ids, nil
	}
}
