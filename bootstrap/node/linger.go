package node

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/node/loader"
	"github.com/understudy-ha/understudy/internal/property"
)

var errLingering = errors.New("a process that an earlier start of this node left behind still holds it")

// linger waits for the election plugin of a crashed predecessor, which may still be resigning, and returns which plugins may do the same
// for this process. Without a quorum the built-in election needs no resignation: the standbys watch the liveness socket.
func (s *setup) linger(ctx context.Context, log *slog.Logger) loader.Linger {
	linger := loader.Linger{
		Plugins: []string{property.NATS, property.Etcd, property.Kubernetes}, DataDir: s.cfg.DataDir, Timeout: s.cfg.FailoverLease(),
	}
	if s.cfg.FailoverMembers > 0 {
		linger.Plugins = append(linger.Plugins, electionPlugin)
	}
	waiting, cancel := context.WithTimeoutCause(ctx, linger.KillAfter()+2*time.Second, errLingering)
	defer cancel()
	var err error
	if linger.Lock, err = loader.LockLinger(waiting, s.cfg.DataDir); err != nil && ctx.Err() == nil {
		log.Warn("the election plugin will not resign when this process crashes, so a takeover may take the detection time", "error", err)
	}
	return linger
}

// awaitLingering waits until the election plugin of a crashed node has exited, so that a command can change the node's files.
func awaitLingering(ctx context.Context, dataDir string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, 10*time.Second, errLingering)
	defer cancel()
	lock, err := loader.LockLinger(ctx, dataDir)
	if lock == nil {
		return err
	}
	return lock.Close()
}
