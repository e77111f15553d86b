package winservice

import (
	"context"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc"
	"golang.org/x/sys/windows/svc/eventlog"
)

// The ids of the events.
const (
	eventStarted = 1 + iota
	eventStopped
	eventFailed
	eventLogLine
)

// waitHint is how long Windows waits for the next status of a service that is starting or stopping.
const waitHint = 30 * time.Second

// Node is what a service runs.
type Node struct {
	// Run runs the node until ctx ends or it fails.
	Run func(ctx context.Context, log *Log) error
	// Up reports whether the node has accepted its configuration and answers commands.
	Up func() bool
	// Permanent reports whether a restart cannot correct an error of Run.
	Permanent func(error) bool
}

// Run runs a node under the service control manager. If the node fails with an error that is not permanent, the process exits without
// reporting a stop, which is what makes Windows restart a service.
func Run(ctx context.Context, name string, node Node) error {
	events, err := eventlog.Open(name)
	if err != nil {
		return explain(name, err)
	}
	defer events.Close()
	err = svc.Run(name, &handler{ctx: ctx, node: node, events: events})
	if errors.Is(err, windows.ERROR_FAILED_SERVICE_CONTROLLER_CONNECT) {
		return errors.New("only Windows can run this command; use service start")
	}
	return explain(name, err)
}

type handler struct {
	ctx    context.Context
	node   Node
	events *eventlog.Log
}

// Execute implements svc.Handler. Errors of the event log are ignored, because there is no other place to report them.
func (h *handler) Execute(_ []string, requests <-chan svc.ChangeRequest, changes chan<- svc.Status) (specific bool, code uint32) {
	// Not cancelled by the context of the process: Go turns console events, such as a user's logoff, into signals.
	ctx, stop := context.WithCancelCause(context.WithoutCancel(h.ctx))
	defer stop(nil)
	log := &Log{events: h.events}
	defer log.close()
	done := make(chan error, 1)
	go func() { done <- h.node.Run(ctx, log) }()

	pending := svc.Status{State: svc.StartPending, WaitHint: uint32(waitHint.Milliseconds())}
	changes <- pending
	progress := time.NewTicker(pollInterval)
	defer progress.Stop()
	for {
		select {
		case <-progress.C:
			if pending.State == svc.StartPending && h.node.Up() {
				progress.Stop()
				// Before the shutdown proper, so that there is time to finish the messages and hand over.
				changes <- svc.Status{State: svc.Running, Accepts: svc.AcceptStop | svc.AcceptPreShutdown}
				_ = h.events.Info(eventStarted, "The node has started.")
				continue
			}
			pending.CheckPoint++
			changes <- pending
		case request := <-requests:
			if request.Cmd == svc.Stop || request.Cmd == svc.PreShutdown {
				stop(errors.New("the service is stopped"))
				pending.State = svc.StopPending
				changes <- pending
				progress.Reset(time.Second)
			}
		case err := <-done:
			if err == nil {
				_ = h.events.Info(eventStopped, "The node has stopped.")
				return false, 0
			}
			log.failure(err)
			if h.node.Permanent(err) {
				return true, 2
			}
			if ctx.Err() == nil {
				os.Exit(1)
			}
			return true, 1
		}
	}
}
