package control

import (
	"errors"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/role/host"
)

// Text replaces invalid UTF-8, which protobuf rejects in a string.
func Text(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	return strings.ToValidUTF8(s, "\uFFFD")
}

func unixNano(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}

func fromUnixNano(nanos int64) time.Time {
	if nanos == 0 {
		return time.Time{}
	}
	return time.Unix(0, nanos)
}

// grpcError converts an error of the host to a gRPC status. A refusal is a failed precondition.
func grpcError(err error) error {
	if text, ok := strings.CutPrefix(err.Error(), host.ErrRefused.Error()+": "); ok && errors.Is(err, host.ErrRefused) {
		return status.Error(codes.FailedPrecondition, text)
	}
	return status.Error(codes.Unknown, err.Error())
}

func needsQuotes(r rune) bool {
	return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("_@%+=:,./-", r)
}

// ShellWord quotes text for a POSIX shell, if necessary.
func ShellWord(text string) string {
	if text != "" && !strings.ContainsFunc(text, needsQuotes) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
