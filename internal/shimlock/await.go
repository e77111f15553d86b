package shimlock

import (
	"context"
	"time"
)

// Await returns when no process holds any of the locks, or the cause of ctx.
func Await(ctx context.Context, dataDir string) error {
	poll := time.NewTicker(time.Millisecond)
	defer poll.Stop()
	for {
		if free, err := Released(dataDir); free || err != nil {
			return err
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
