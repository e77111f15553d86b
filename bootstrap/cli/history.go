package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	"github.com/understudy-ha/understudy/bootstrap/management"
	"github.com/understudy-ha/understudy/internal/logid"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

const (
	// historyTimeout bounds a query or a resend, and eraseTimeout an erasure, which may rewrite the whole history.
	historyTimeout = 30 * time.Second
	eraseTimeout   = 10 * time.Minute
)

func newHistoryCommand(dataDir func() (string, error)) *cobra.Command {
	var (
		output       outputFlag
		request      historyv1.SearchHistoryRequest
		since, until string
	)
	cmd := &cobra.Command{
		Use:   "history [TEXT]",
		Short: "find messages, and what happened to them",
		Long: "Lists the messages of the whole cluster that match all conditions, the newest first. TEXT is the id of a message, the name of\n" +
			"its file, or the value of one of its business keys. Whole words or numbers of it are enough, in upper or lower case: 4711 finds\n" +
			"PO-4711. The other conditions must match exactly.",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 {
				return usageError{errors.New("usage: bootstrap history [TEXT] [OPTIONS] | show ID | resend ID | erase --key NAME=VALUE")}
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(args) == 1 {
				request.Text, request.Match = args[0], cmp.Or(request.Match, defaultMatch(output))
			}
			if request.SinceUnixNano, err = timeOption("since", since); err != nil {
				return err
			}
			if request.UntilUnixNano, err = timeOption("until", until); err != nil {
				return err
			}
			request.Workflow = withoutChannel(request.Workflow)
			found, err := searchHistory(cmd.Context(), dataDir, &request)
			if err != nil {
				return err
			}
			return show(cmd.OutOrStdout(), output, found, func(w io.Writer, found *historyv1.SearchHistoryResponse) error {
				return printHistory(w, found, request.Outcome)
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&request.Match, "match", "", "`how` TEXT matches: words, substring or exact (default: words as text, exact as JSON)")
	flags.StringArrayVar(&request.Keys, "key", nil, "a business key, as `NAME=VALUE`; may be repeated")
	flags.StringVar(&request.File, "file", "", "the `name` of the file, without its folder")
	flags.StringArrayVar(&request.Ids, "id", nil, "the `id` of a message; may be repeated")
	flags.StringVar(&request.ParentId, "parent", "", "the parts, copies and groups of the message with this `id`")
	flags.StringVar(&request.Workflow, "workflow", "", "the `id` of a workflow")
	flags.StringVar(&request.Outcome, "outcome", "", "the `outcome`: "+strings.Join(timeline.Outcomes(), ", "))
	flags.StringVar(&since, "since", "", "arrived at or after this `time`: 2h (ago), 2026-03-01 or 2026-03-01T14:30")
	flags.StringVar(&until, "until", "", "arrived before this `time`")
	flags.Uint32Var(&request.Limit, "limit", 0, "the `number` of messages to list, up to 1000 (default 50)")
	flags.StringVar(&request.Cursor, "cursor", "", "continue after the `cursor` of an earlier search")
	output.add(cmd)
	cmd.AddCommand(newHistoryShowCommand(dataDir), newHistoryResendCommand(dataDir), newHistoryEraseCommand(dataDir))
	return cmd
}

// defaultMatch is generous with a person, who sees what was found. A script could take another order for the one that it asked about.
func defaultMatch(output outputFlag) string {
	if output.json() {
		return timeline.MatchExact
	}
	return timeline.MatchWords
}

func timeOption(name, text string) (int64, error) {
	if text == "" {
		return 0, nil
	}
	nanos, err := management.ParseTime(text, time.Now())
	if err != nil {
		return 0, usageError{fmt.Errorf("--%s: %w", name, err)}
	}
	return nanos, nil
}

func searchHistory(ctx context.Context, dataDir func() (string, error), request *historyv1.SearchHistoryRequest) (*historyv1.SearchHistoryResponse, error) {
	return ask(ctx, dataDir, historyTimeout, func(ctx context.Context, c controlv1.ControlServiceClient) (*historyv1.SearchHistoryResponse, error) {
		return c.SearchHistory(ctx, request)
	})
}

// historyID returns the id of the one message that a text names. match applies if none matches exactly. With whole, it refuses a key value
// that stands for only some of the message.
func historyID(ctx context.Context, dataDir func() (string, error), text, match string, whole bool) (string, error) {
	if text == "" {
		return "", usageError{errors.New("the id is empty")}
	}
	const mostListed = 10
	found, err := searchHistory(ctx, dataDir, &historyv1.SearchHistoryRequest{Text: text, Match: timeline.MatchExact, Limit: mostListed})
	if err == nil && len(found.Messages) == 0 && match != timeline.MatchExact {
		found, err = searchHistory(ctx, dataDir, &historyv1.SearchHistoryRequest{Text: text, Match: match, Limit: mostListed})
	}
	if err != nil {
		return "", err
	}
	if logid.IsDigest(text) {
		id, err := withDigest(text, each(found.Messages, (*historyv1.Summary).GetMessageId))
		return cmp.Or(id, text), err // the node reports an unknown digest
	}
	if slices.ContainsFunc(found.Messages, func(m *historyv1.Summary) bool { return m.OriginalId == "" }) {
		found.Messages = slices.DeleteFunc(found.Messages, func(m *historyv1.Summary) bool { return m.MessageId != text && isCopyBehindQueue(m) })
	}
	var ids, lines []string
	for _, m := range found.Messages {
		if m.MessageId == text {
			return text, nil
		}
		if !whole && slices.ContainsFunc(found.Messages, func(file *historyv1.Summary) bool { return slices.Contains(file.Item.GetMessageIds(), m.MessageId) }) {
			continue // the message that it was split off answers for it
		}
		ids, lines = append(ids, m.MessageId), append(lines, fmt.Sprintf("%s (%s, %s)", shownID(m.MessageId), historyTime(m.ReceivedUnixNano), cmp.Or(m.Item.GetOutcome(), m.Outcome)))
	}
	switch len(ids) {
	case 0:
		return text, nil // the node reports that
	case 1:
		m := found.Messages[0]
		isOnlyValue := func(k *historyv1.Key) bool { return k.InheritedFrom == "" && slices.Equal(k.Values, []string{text}) }
		if whole && m.File != text && !slices.ContainsFunc(m.Keys, isOnlyValue) {
			return "", fmt.Errorf("nothing was sent: the message with %q also has other values of that key, and a copy would repeat them all\n"+
				"to send the whole message again, give its id: %s", text, shownID(m.MessageId))
		}
		return ids[0], nil
	}
	return "", fmt.Errorf("several messages match %q; name one of them by its id:\n%s", text, strings.Join(lines, "\n"))
}

// isCopyBehindQueue reports whether a message is a copy of one that has inherited its keys. A key names the message that has brought it.
func isCopyBehindQueue(m *historyv1.Summary) bool {
	return m.OriginalId != "" && slices.ContainsFunc(m.Keys, func(k *historyv1.Key) bool { return k.InheritedFrom != "" })
}

func newHistoryShowCommand(dataDir func() (string, error)) *cobra.Command {
	var output outputFlag
	var payload, steps bool
	cmd := &cobra.Command{
		Use: "show ID", Short: "show the timeline of one message", Args: argsExactly(1),
		Long: "Prints everything that happened to a message, on all nodes. ID may also be a file name or the value of a business key, if only\n" +
			"one message has it. If that message has other values of the key too, the outcome for this value comes first.",
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := historyID(cmd.Context(), dataDir, args[0], defaultMatch(output), false)
			if err != nil {
				return err
			}
			shown, err := ask(cmd.Context(), dataDir, historyTimeout, func(ctx context.Context, c controlv1.ControlServiceClient) (*historyv1.ShowHistoryResponse, error) {
				return c.ShowHistory(ctx, &historyv1.ShowHistoryRequest{MessageId: id, Payload: payload, Steps: steps, Value: args[0]})
			})
			if err != nil {
				return err
			}
			return show(cmd.OutOrStdout(), output, shown, func(w io.Writer, shown *historyv1.ShowHistoryResponse) error {
				return printTimeline(w, shown, args[0])
			})
		},
	}
	cmd.Flags().BoolVar(&payload, "payload", false, "also print the message as it was received and its correction, if the history has kept them")
	cmd.Flags().BoolVar(&steps, "steps", false, "also print the content after each step and the replies, if the workflow has history: steps")
	output.add(cmd)
	return cmd
}

func newHistoryEraseCommand(dataDir func() (string, error)) *cobra.Command {
	var output outputFlag
	var keys, ids []string
	cmd := &cobra.Command{
		Use: "erase", Short: "remove the records of messages from all nodes", Args: argsExactly(0),
		Long: "Removes the records and payloads of all messages with a business key, or of one message, and those of their parts and copies.\n" +
			"Their values are removed from the audit trail too.\n" +
			"A node that is down removes them when it returns. The failed-message store, the log and the replies that are kept\n" +
			"for repeated requests are not changed.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(keys)+len(ids) != 1 {
				return usageError{errors.New("usage: bootstrap history erase --key NAME=VALUE | --id ID")}
			}
			request := &historyv1.EraseHistoryRequest{Key: cmp.Or(keys...), MessageId: cmp.Or(ids...), Who: whoAmI()}
			if logid.IsDigest(request.MessageId) {
				var err error
				if request.MessageId, err = historyID(cmd.Context(), dataDir, request.MessageId, timeline.MatchExact, false); err != nil {
					return err
				}
			}
			erased, err := ask(cmd.Context(), dataDir, eraseTimeout, func(ctx context.Context, c controlv1.ControlServiceClient) (*historyv1.EraseHistoryResponse, error) {
				return c.EraseHistory(ctx, request)
			})
			if err != nil {
				return err
			}
			return show(cmd.OutOrStdout(), output, erased, func(w io.Writer, erased *historyv1.EraseHistoryResponse) error {
				fmt.Fprintf(w, "messages erased: %d\n", erased.Messages)
				return printHistoryWarnings(w, erased.Warnings)
			})
		},
	}
	cmd.Flags().StringArrayVar(&keys, "key", nil, "a business key, as `NAME=VALUE`")
	cmd.Flags().StringArrayVar(&ids, "id", nil, "the `id` of a message")
	output.add(cmd)
	return cmd
}
