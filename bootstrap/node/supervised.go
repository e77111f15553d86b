package node

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
)

// notifySystemd notifies systemd, if that has started the node, that the node is up, also as a standby, and then at intervals that it still
// works, until ctx ends. If that stops, systemd restarts the node. answers asks the node something; it hangs if the node does, and systemd
// gets no further notifications. wait returns when the last message has been sent.
func notifySystemd(ctx context.Context, answers func(), log *slog.Logger) (wait func()) {
	tell := func(state string) {
		if _, err := daemon.SdNotify(false, state); err != nil {
			log.Warn("could not send the status to systemd", "state", state, "error", err)
		}
	}
	tell(daemon.SdNotifyReady)
	interval, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		log.Warn("systemd's watchdog is not served", "error", err)
	}
	var watching sync.WaitGroup
	watching.Go(func() {
		defer tell(daemon.SdNotifyStopping)
		if interval == 0 {
			<-ctx.Done()
			return
		}
		ticker := time.NewTicker(interval / 3)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
				answers()
				tell(daemon.SdNotifyWatchdog)
			}
		}
	})
	return watching.Wait
}
