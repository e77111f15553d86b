package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/management"
	"github.com/understudy-ha/understudy/bootstrap/management/control"
	clusterv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cluster/v1"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

const requestIDFlag = "request-id"

// addRequestID adds the flag that askOnce reads.
func addRequestID(cmd *cobra.Command) {
	cmd.Flags().String(requestIDFlag, "", "a unique `text`; a repeat of the command with the same one has no second effect")
}

// askOnce is ask for a change that a repeat must not make again. If its answer is lost, the error says how to repeat it. The change
// continues when the command ends.
func askOnce[T any](cmd *cobra.Command, dataDir func() (string, error), timeout time.Duration,
	question func(context.Context, controlv1.ControlServiceClient) (T, error),
) (T, error) {
	return askPartOnce(cmd, "", dataDir, timeout, question)
}

// askPartOnce is askOnce for one of several changes that the node cannot distinguish by their requests. part is the same in a repeat.
func askPartOnce[T any](cmd *cobra.Command, part string, dataDir func() (string, error), timeout time.Duration,
	question func(context.Context, controlv1.ControlServiceClient) (T, error),
) (T, error) {
	flag, lost := cmd.Flags().Lookup(requestIDFlag), false
	if flag != nil && flag.Value.String() == "" {
		_ = flag.Value.Set(rand.Text()) // all requests of the command share it
	}
	id := rand.Text()
	if flag != nil {
		id = flag.Value.String()
	}
	answer, err := ask(cmd.Context(), dataDir, timeout, func(ctx context.Context, c controlv1.ControlServiceClient) (T, error) {
		answer, err := question(metadata.AppendToOutgoingContext(ctx, management.RequestIDHeader, strconv.QuoteToASCII(id)+part), c)
		code := status.Code(err)
		lost = code == codes.Unavailable || code == codes.DeadlineExceeded || code == codes.Canceled
		return answer, err
	})
	if lost && flag != nil {
		err = fmt.Errorf("%w; to repeat the command without a second effect, add --%s %s", err, requestIDFlag, control.ShellWord(id))
	}
	return answer, err
}

// addIfVersion adds the flag that binds a command for one message to what was shown of it.
func addIfVersion(cmd *cobra.Command, version *string) {
	cmd.Flags().StringVar(version, "if-version", "", "only if the message still has the `version` that failed show or failed retry --dry-run has printed")
	notWithAll(cmd, "if-version", "a version belongs to one message, so name that message by its id")
}

// addIfInflightVersion is addIfVersion for a message that may still be under way.
func addIfInflightVersion(cmd *cobra.Command, version *string) {
	cmd.Flags().StringVar(version, "if-version", "", "only if the message still has the `version` that inflight show has printed")
}

// termFlag is --if-term, as NUMBER or NUMBER:NODE.
type termFlag struct{ term *clusterv1.Term }

func (f *termFlag) add(cmd *cobra.Command) {
	cmd.Flags().Var(f, "if-term", "only if the master still has this term, as bootstrap status shows it")
}

// Set implements pflag.Value.
func (f *termFlag) Set(value string) error {
	digits, node, _ := strings.Cut(value, ":")
	number, err := strconv.ParseUint(digits, 10, 64)
	if err != nil || number == 0 {
		return errors.New("want a term such as 7:node-1")
	}
	f.term = &clusterv1.Term{Number: number, NodeId: node}
	return nil
}

// String implements pflag.Value.
func (f *termFlag) String() string { return termText(f.term) }

// Type implements pflag.Value.
func (f *termFlag) Type() string { return "term" }
