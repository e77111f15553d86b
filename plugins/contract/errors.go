package contract

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var (
	// ErrGone is wrapped by the error of a call whose plugin, or the connection to it, is gone.
	ErrGone = errors.New("the plugin is gone")
	// ErrNotServed is wrapped by the error of a call to a service or method that the plugin does not have.
	ErrNotServed = errors.New("the plugin does not serve this")
)

// fromStatus turns the failure of a call to a plugin into an error that names the plugin and what was asked. It is the only place where
// gRPC's codes are read. ctx is the call's: gRPC reports "cancelled" both for a caller that gave up and for a connection that was closed
// because the process had died.
func fromStatus(ctx context.Context, plugin, operation string, err error) error {
	if err == nil {
		return nil
	}
	s, ok := status.FromError(err)
	if !ok {
		// Not from gRPC: an error of our own side.
		return fmt.Errorf("plugin %s: %s: %w", plugin, operation, err)
	}
	said := brief(s.Message())
	cause := errors.New(said)
	switch s.Code() {
	case codes.OK:
		return nil
	case codes.Canceled:
		kind := ErrGone
		if ctx.Err() != nil {
			kind = context.Canceled
		}
		cause = because(kind, said)
	case codes.DeadlineExceeded:
		cause = because(context.DeadlineExceeded, said)
	case codes.Unavailable:
		cause = because(ErrGone, said)
	case codes.Unimplemented:
		cause = because(ErrNotServed, said)
	}
	return fmt.Errorf("plugin %s: %s: %w", plugin, operation, cause)
}

// because wraps kind with the error's text, unless the two are the same.
func because(kind error, said string) error {
	if said == "" || said == kind.Error() {
		return kind
	}
	return fmt.Errorf("%w (%s)", kind, said)
}

// toStatus turns an error of a plugin's own code into what goes over the wire. Only a deadline keeps its kind: it is most likely the
// caller's. Any other error that the plugin has received, such as an unreachable peer, must not look to the host as if the plugin itself
// were unreachable.
func toStatus(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, context.DeadlineExceeded):
		return status.Error(codes.DeadlineExceeded, brief(err.Error()))
	}
	return status.Error(codes.Unknown, brief(err.Error()))
}

// maxText limits a plugin's error or reason, in bytes. The text appears in the log, possibly repeatedly, in the status, and in messages to
// other nodes.
const maxText = 4 << 10

// brief truncates a text to maxText bytes.
func brief(text string) string {
	if len(text) <= maxText {
		return text
	}
	end := fmt.Sprintf("... (%d bytes)", len(text))
	return strings.ToValidUTF8(text[:maxText-len(end)], "") + end
}
