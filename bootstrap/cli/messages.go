package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync/atomic"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/management"
	"github.com/understudy-ha/understudy/internal/logid"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// This file is what the subcommands on messages share, those in flight and those that have failed.

// messageIDs returns the ids from the arguments or, with --all, those that list returns.
func messageIDs(cmd *cobra.Command, args []string, all bool, list func(context.Context) ([]string, error)) ([]string, error) {
	switch {
	case all && len(args) > 0:
		return nil, usageError{errors.New("give either --all or ids, not both")}
	case all:
		ids, err := list(cmd.Context())
		if err == nil && len(ids) == 0 {
			fmt.Fprintln(cmd.ErrOrStderr(), "no message waits for that")
		}
		return ids, err
	case len(args) == 0:
		return nil, usageError{fmt.Errorf("which message? usage: bootstrap %s %s", cmd.Parent().Name(), cmd.Use)}
	}
	ids := make([]string, len(args))
	for i, arg := range args {
		ids[i] = ports.UnescapeID(arg)
	}
	return ids, nil
}

// eachMessage applies a change to each message, with a timeout for each. It continues if the node refuses one, and stops if the node no
// longer responds.
func eachMessage(cmd *cobra.Command, ids []string, each time.Duration, do func(id string) error) error {
	var done atomic.Int64
	left := func(context.Context) string {
		return fmt.Sprintf("%d of %d messages are left", len(ids)-int(done.Load()), len(ids))
	}
	until := time.Now().Add(time.Duration(len(ids)) * each)
	defer while(cmd.Context(), cmd.ErrOrStderr(), screenOf(cmd.ErrOrStderr()), until, left)()
	var errs []error
	for i, id := range ids {
		err := do(id)
		done.Add(1)
		if errors.As(err, new(lateError)) {
			err = fmt.Errorf("message %s: %w; it may still be done, as soon as the mirror takes changes: see bootstrap status", shownID(id), err)
		}
		errs = append(errs, err)
		if errors.Is(err, management.ErrNoNode) && i+1 < len(ids) {
			errs = append(errs, fmt.Errorf("%d more were not asked for", len(ids)-i-1))
			break
		}
	}
	return errors.Join(errs...)
}

// printRows prints names and values; a value that is empty is left out. The id of a message, which is a shownID, is followed by its digest
// if the log has that.
func printRows(w io.Writer, rows [][2]string) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		if row[1] != "" {
			fmt.Fprintf(t, "%s:\t%s\n", row[0], row[1])
		}
		if row[0] != "message" {
			continue
		}
		unquoted, _ := unquoteID(row[1])
		if id := ports.UnescapeID(unquoted); logid.Of(id) != id {
			fmt.Fprintf(t, "logged as:\t%s\n", shownID(logid.Of(id)))
		}
	}
	return t.Flush()
}

// printParts prints metadata and content. noText is the hint for binary content, and cut is the hint for truncated content.
func printParts(w io.Writer, parts []*controlv1.MessagePart, truncated bool, noText, cut string) error {
	unit := "bytes"
	if truncated {
		unit = "bytes shown"
	}
	for i, p := range parts {
		size := fmt.Sprintf("%d %s", len(p.Content), unit)
		if p.Bytes > uint64(len(p.Content)) {
			size += fmt.Sprintf(" of %d", p.Bytes)
		}
		fmt.Fprintf(w, "\npart %d of %d, %s\n", i+1, len(parts), size)
		for _, key := range slices.Sorted(maps.Keys(p.Metadata)) {
			fmt.Fprintf(w, "  %s = %s\n", key, p.Metadata[key])
		}
		content := string(p.Content)
		if truncated {
			content = withoutCutCharacter(content)
		}
		if isBinary(content) {
			fmt.Fprintf(w, "  (no text; %s)\n", noText)
			continue
		}
		if _, err := fmt.Fprintf(w, "%s\n", visibleLines(content)); err != nil {
			return err
		}
	}
	if truncated {
		_, err := fmt.Fprintf(w, "(cut; %s)\n", cut)
		return err
	}
	return nil
}

// askMaster reports where to run a command that needs to know all messages.
func askMaster(node, master, command string) error {
	if master == "" || master == node {
		return errors.New("only a master at work can do this, and this node is not one")
	}
	return fmt.Errorf("only the master has the complete list, and that is %s; run there: bootstrap %s", master, command)
}

// whereToAsk reports which node has the whole list, if this one may lack messages.
func whereToAsk(node, master, command string) string {
	switch master {
	case "":
		return "no master is known at the moment: ask again when one leads"
	case node:
		return "ask again when the work has begun, here or on the next master"
	}
	return "the master has them, and that is " + master + "; run there: bootstrap " + command
}
