package fs

import (
	"context"
	"log/slog"
	"time"
)

// listWaiting lists the files that wait, for a files.Gauge. It may be called while next runs.
func (s *scan) listWaiting(ctx context.Context, visit func(string, func() time.Time)) error {
	config := s.config
	config.Logger = slog.New(slog.DiscardHandler)
	walk, err := newScan(config).newWalk()
	if err != nil {
		return err
	}
	defer walk.close()
	for whole := false; !whole && ctx.Err() == nil; {
		var entries []string
		if entries, whole, err = walk.next(); err != nil {
			return err
		}
		for _, entry := range entries {
			name := originalName(entry)
			// A claimed file counts as backlog only if its message has failed on this node.
			if config.hides(name) || !config.Filter.Matches(name) || isClaimed(entry) && s.known(entry).state != paused {
				continue
			}
			visit(name, func() time.Time {
				found, err := look(s.path(entry))
				if err != nil {
					return time.Now()
				}
				return time.Unix(0, found.modified)
			})
		}
	}
	return ctx.Err()
}
