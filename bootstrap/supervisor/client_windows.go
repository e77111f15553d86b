package supervisor

import (
	"context"
	"log/slog"
	"os"
	"time"
)

// shimProcess is a stub: there are no shims on Windows, see Supported.
type shimProcess struct {
	pid    int
	mark   string
	events chan event
}

const (
	markName  = "UNDERSTUDY_COMMAND_ID"
	byDescent = "descent"
)

func launchShim(context.Context, Options, shimKind, *os.File, lineLogger) (*shimProcess, error) {
	return nil, Supported()
}

func takeOver(context.Context, shimKind, string, time.Duration, *slog.Logger) (*os.File, error) {
	return nil, Supported()
}

func (*shimProcess) alive() bool                   { return false }
func (*shimProcess) contained() string             { return "" }
func (*shimProcess) order(order) error             { return Supported() }
func (*shimProcess) send(order, ...*os.File) error { return Supported() }
func (*shimProcess) end(context.Context) error     { return nil }
func (*shimProcess) destroy() error                { return nil }
func (*shimProcess) endProgram(time.Duration) int  { return 0 }
