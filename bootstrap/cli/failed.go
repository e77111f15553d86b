package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

func newFailedCommand(dataDir func() (string, error)) *cobra.Command {
	failed := &cobra.Command{
		Use:   "failed",
		Short: "list, retry and drop the messages that wait for an operator",
		Long: "Manages messages that have failed permanently (on-error: store, or an on-error that failed too), and held messages. Each node\n" +
			"stores its failed messages in data.dir/failed. With cachesync the mirror has them too, so the next master has them all.\n" +
			"Only the master's list is complete, and only the master retries and drops. In a cluster with a key (failover.key.file),\n" +
			"the other nodes forward these commands to the master.\n\n" +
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

func failedState(m *controlv1.FailedMessage) string {
	if m.Held {
		return "held"
	}
	return "failed"
}

// keptIn lists where copies of the message are stored.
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

// short is the first line of a text, cut to what fits on a screen. An error begins with where it happened, and ends with the reason,
// or with a remedy after the reason. So the head is long enough for a place and a reason.
func short(text string) string {
	text, _, _ = strings.Cut(text, "\n")
	const head, tail, leastCut = 160, 100, 40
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
		Use: "show ID", Short: "show one message with its metadata and content", Args: argsExactly(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return failedResolver(dataDir, output).wrap(cmd.Context(), func(id string) error {
				m, err := ask(cmd.Context(), dataDir, retryTimeout,
					func(ctx context.Context, c controlv1.ControlServiceClient) (*controlv1.ShowFailedResponse, error) {
						return c.ShowFailed(ctx, &controlv1.ShowFailedRequest{MessageId: id, OfMaster: !output.json(), Choices: []*controlv1.RetryChoice{{}}})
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
	mayHave := fmt.Sprint(m.PossibleDuplicate)
	if !m.PossibleDuplicate && len(r.Plans) > 0 && len(r.Plans[0].Writes) > 1 { // the mark covers only the producer, and the plan each receiver
		mayHave = "see the writes below"
	}
	version := ""
	if len(r.Plans) > 0 {
		version = r.Plans[0].Version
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
		{"a retry begins", retryStart(m.Step)},
		{"a receiver may have it", mayHave},
		{"why", why(m)},
		{"version", version},
	})
	if err != nil {
		return err
	}
	for _, warning := range r.Warnings {
		fmt.Fprintln(w, "warning:", warning)
	}
	if m.PossibleDuplicate && !m.Held {
		fmt.Fprintln(w, "note: without --rest, edited content gets a new key, so a receiver that has the original can take it as a second message; check there first")
	}
	for _, plan := range r.Plans {
		if err := printPlan(w, plan); err != nil {
			return err
		}
	}
	return printParts(w, r.Parts, r.Truncated, "the folder has it", "the folder has it whole")
}

func newFailedDropCommand(dataDir func() (string, error)) *cobra.Command {
	var output outputFlag
	var all bool
	var version string
	var filter failedFilter
	cmd := &cobra.Command{
		Use: "drop ID...", Short: "discard messages permanently",
		RunE: func(cmd *cobra.Command, args []string) error {
			ids, _, err := filter.messageIDs(cmd, args, all, dataDir, io.Discard, nil)
			if err != nil {
				return err
			}
			resolve := failedResolver(dataDir, output).forDrop()
			resolve.exact = resolve.exact || all
			return eachMessage(cmd, ids, askTimeout, resolve.wrap(cmd.Context(), func(id string) error {
				r, err := askOnce(cmd, dataDir, askTimeout,
					func(ctx context.Context, c controlv1.ControlServiceClient) (*controlv1.DropFailedResponse, error) {
						return c.DropFailed(ctx, &controlv1.DropFailedRequest{MessageId: id, Version: version, Who: whoAmI()})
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
	cmd.Flags().BoolVar(&all, "all", false, "all messages, or all that match the filters")
	addIfVersion(cmd, &version)
	addRequestID(cmd)
	filter.add(cmd)
	return cmd
}
