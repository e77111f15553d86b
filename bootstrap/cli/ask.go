package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/bootstrap/management"
	"github.com/understudy-ha/understudy/bootstrap/node"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// askTimeout bounds a question to a running node that it can answer at once.
const askTimeout = 5 * time.Second

// drainPatience is the extra time allowed for a response, on top of the drain timeout and the cluster's own timeouts.
const drainPatience = 15 * time.Second

// outputFlag is -o of a subcommand: text or json.
type outputFlag string

const (
	outputText outputFlag = "text"
	outputJSON outputFlag = "json"
)

func (o *outputFlag) add(cmd *cobra.Command) {
	*o = outputText
	cmd.Flags().VarP(o, "output", "o", "text or json")
}

// Set implements pflag.Value.
func (o *outputFlag) Set(value string) error {
	*o = outputFlag(value)
	if *o != outputText && *o != outputJSON {
		return errors.New("want text or json")
	}
	return nil
}

// String implements pflag.Value.
func (o *outputFlag) String() string { return string(*o) }

// Type implements pflag.Value.
func (o *outputFlag) Type() string { return "format" }

func (o *outputFlag) json() bool { return *o == outputJSON }

// timeoutFlag is --timeout of a subcommand, which is not negative.
type timeoutFlag time.Duration

func (t *timeoutFlag) add(cmd *cobra.Command, standard time.Duration, usage string) {
	*t = timeoutFlag(standard)
	cmd.Flags().Var(t, "timeout", usage)
}

// Set implements pflag.Value.
func (t *timeoutFlag) Set(value string) error {
	d, err := time.ParseDuration(value)
	if err != nil || d < 0 {
		return errors.New("want a time such as 30s")
	}
	*t = timeoutFlag(d)
	return nil
}

// String implements pflag.Value. No default is shown where the node decides it.
func (t *timeoutFlag) String() string {
	if *t == 0 {
		return ""
	}
	return time.Duration(*t).String()
}

// Type implements pflag.Value.
func (t *timeoutFlag) Type() string { return "duration" }

// lateError is the error of a request that timed out.
type lateError struct{ after time.Duration }

func (e lateError) Error() string { return fmt.Sprintf("the node did not answer within %s", e.after) }

// show writes a response as JSON, or passes it to print with its control characters escaped.
func show[T proto.Message](w io.Writer, output outputFlag, answer T, print func(io.Writer, T) error) error {
	if output.json() {
		return writeJSON(w, answer)
	}
	return print(w, forPeople(answer))
}

func writeJSON(w io.Writer, m proto.Message) error {
	text, err := management.JSON(m)
	if err != nil {
		return err
	}
	_, err = unnamed(w).Write(text)
	return err
}

// ask sends a request to the node that uses this data folder. A refusal is returned as a plain error, without gRPC's wrapping.
func ask[T any](ctx context.Context, dataDir func() (string, error), timeout time.Duration,
	question func(context.Context, controlv1.ControlServiceClient) (T, error),
) (T, error) {
	var none T
	dir, err := dataDir()
	if err != nil {
		return none, usageError{err}
	}
	conn, err := management.Dial(node.ControlSocket(dir))
	if err != nil {
		return none, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, lateError{timeout})
	defer cancel()
	answer, err := question(ctx, controlv1.NewControlServiceClient(conn))
	if err == nil {
		return answer, nil
	}
	switch {
	case errors.Is(context.Cause(ctx), context.Canceled):
		return none, errors.New("interrupted; the operation continues, and bootstrap status shows its state")
	case isOver(ctx): // the node may have noticed first
		return none, lateError{timeout}
	case status.Code(err) == codes.Unavailable: // gRPC says so, no node does
		return none, fmt.Errorf("the connection to the node was lost before it answered (%s); bootstrap status shows whether it is running", status.Convert(err).Message())
	case status.Code(err) == codes.NotFound:
		return none, notFoundError{errors.New(status.Convert(err).Message())}
	}
	return none, errors.New(status.Convert(err).Message())
}

// isOver reports whether the deadline of ctx has passed, even if ctx has not been cancelled yet.
func isOver(ctx context.Context) bool {
	deadline, _ := ctx.Deadline()
	return ctx.Err() != nil || !time.Now().Before(deadline)
}

func askStatus(ctx context.Context, dataDir func() (string, error)) (*controlv1.StatusResponse, error) {
	return askStatusOf(ctx, dataDir, false)
}

// askStatusOf also has the node ask the others, if ofCluster is set.
func askStatusOf(ctx context.Context, dataDir func() (string, error), ofCluster bool) (*controlv1.StatusResponse, error) {
	return ask(ctx, dataDir, askTimeout, func(ctx context.Context, c controlv1.ControlServiceClient) (*controlv1.StatusResponse, error) {
		return c.Status(ctx, &controlv1.StatusRequest{OfCluster: ofCluster})
	})
}

// askWhenUp is askStatus for commands that need a node that is up.
func askWhenUp(ctx context.Context, dataDir func() (string, error)) (*controlv1.StatusResponse, error) {
	return requireUp(askStatus(ctx, dataDir))
}

// requireUp turns the status of a node that is starting into an error.
func requireUp(s *controlv1.StatusResponse, err error) (*controlv1.StatusResponse, error) {
	if err == nil && node.IsStarting(s) {
		err = fmt.Errorf("this node is starting, and cannot answer yet: %s", s.Reason)
	}
	return s, err
}
